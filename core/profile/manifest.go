package profile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// maxManifestText limits a manifest's text before parsing, in bytes.
	// 08#manifest-format limits only the canonical form; the rest allows for white
	// space and escapes.
	maxManifestText = 16 * wire.MaxManifestBytes

	// maxManifestDepth limits the nesting of that text. Chapter 08 does not limit
	// the depth of enum members, so this refuses only what is too large anyway:
	// each level takes two canonical bytes.
	maxManifestDepth = wire.MaxManifestBytes / 2

	maxMessages = 32
)

// Manifest is a parsed profile manifest (08#manifest-format). It is immutable.
type Manifest struct {
	ID       string
	Messages []*Message
	Digest   string // profile digest
	raw      []byte
}

// Raw returns the canonical JSON of m, at most 65536 bytes. The caller must
// not change it.
func (m *Manifest) Raw() []byte { return m.raw }

// Message is one message type of a manifest.
type Message struct {
	Type    string
	Digest  string // message digest, the schemaDigest of private content
	Profile string // ID of the manifest
	Schema  *Schema
}

// ParseManifest reads a third-party manifest (08#manifest-format), which uses
// no identifier with the reserved prefix ace:. Code: invalid_argument.
func ParseManifest(data []byte) (*Manifest, error) {
	m, err := parseManifest(data)
	if err == nil {
		err = m.checkUnreserved()
	}
	if err != nil {
		return nil, fault.Wrap(fault.InvalidArgument, err)
	}
	return m, nil
}

// checkUnreserved reports an identifier of m that only the specification may
// define (08#manifest-format).
func (m *Manifest) checkUnreserved() error {
	if strings.HasPrefix(m.ID, reservedPrefix) {
		return fmt.Errorf("manifest.id: %q has the reserved prefix %s", m.ID, reservedPrefix)
	}
	for i, msg := range m.Messages {
		if strings.HasPrefix(msg.Type, reservedPrefix) {
			return fmt.Errorf("manifest.messages[%d].type: %q has the reserved prefix %s", i, msg.Type, reservedPrefix)
		}
	}
	return nil
}

func parseManifest(data []byte) (*Manifest, error) {
	if len(data) > maxManifestText {
		return nil, fmt.Errorf("manifest: text of %d bytes, more than %d", len(data), maxManifestText)
	}
	v, err := wire.Parse(data, maxManifestDepth)
	if err != nil {
		return nil, err
	}
	raw := v.AppendCanonical(make([]byte, 0, min(len(data), wire.MaxManifestBytes)))
	if len(raw) > wire.MaxManifestBytes {
		return nil, fmt.Errorf("manifest: canonical size of %d bytes, more than %d", len(raw), wire.MaxManifestBytes)
	}
	r := wire.NewReader(v, "manifest")
	m := &Manifest{ID: r.Matching("id", "namespaced identifier, such as example:note:1", wire.IsNamespacedID), Digest: suite.Hex256(raw), raw: raw}
	messages := r.Array("messages", 1, maxMessages)
	for i, item := range messages {
		m.Messages = append(m.Messages, readMessage(r.Element("messages", i, item), m.ID))
	}

	outerErr := r.Close()
	schemaErr := m.parseSchemas(messages)
	return m, errors.Join(outerErr, schemaErr)
}

// readMessage reads the closed object {type, schema}; the schema is left for
// parseSchemas.
func readMessage(r *wire.Reader, id string) *Message {
	msg := &Message{Type: r.Matching("type", "namespaced identifier, such as example:note:1", wire.IsNamespacedID), Profile: id}
	r.Value("schema")
	_ = r.Close() // the parent reader reports the same error
	return msg
}

// parseSchemas sets the schema and the digest of each message. Its error lists the faults
// of all schemas.
func (m *Manifest) parseSchemas(messages []wire.Value) error {
	var parser schemaParser
	types := map[string]bool{}
	scratch := make([]byte, 0, len(m.raw))

	for i, msg := range m.Messages {
		path := fmt.Sprintf("manifest.messages[%d]", i)
		if types[msg.Type] {
			parser.fail(path+".type", "%q is a duplicate", msg.Type)
		}
		types[msg.Type] = true

		node, ok := messages[i].Get("schema")
		if !ok {
			continue // readMessage has failed
		}
		msg.Schema = parser.parse(node, path+".schema", 0)
		if msg.Schema.kind != wire.Object {
			parser.fail(path+".schema.type", `must be "object"; make any other value a member of an object`)
		}
		msg.Digest = messageDigest(scratch, msg.Type, node)
	}
	return parser.err()
}
