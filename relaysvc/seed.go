package relaysvc

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Seeded counts what [Server.Seed] stored.
type Seeded struct {
	Agents, Cards int
	// Elsewhere counts the agents and cards that name only other relays. They are
	// served unchanged, so clients that look them up will contact those relays.
	Elsewhere int
}

// maxSeedLine limits one line, in bytes. A canonical document has at most 1 MiB;
// the rest allows for white space and escapes.
const maxSeedLine = 2 * wire.MaxPublishedAgentBytes

// Seed stores published agents and card bundles, given as one JSON object per
// line in the form that lookups return. It skips empty lines.
//
// Each document is verified as on publication (04#verification, 04#card-record).
// Seed registers its identity without a signed request, so it is for development
// only. That registration has timestamp 0, and any real one replaces it. Unlike
// on publication, a document may name only other relays, and neither rate limits
// nor the daily handle limit apply.
//
// Seed stops at the first failing line and names it in the error. Earlier lines
// stay stored. Codes: invalid_argument (not a development relay, an unknown kind
// of document, a line over 2 MiB), storage_failed, and those of POST
// /v1/descriptor and POST /v1/card.
func (s *Server) Seed(ctx context.Context, documents io.Reader) (Seeded, error) {
	var done Seeded
	if !s.config.Development {
		return done, fault.New(fault.InvalidArgument, "only a development relay can be seeded")
	}
	now := s.config.Clock()
	lines := bufio.NewScanner(documents)
	lines.Buffer(nil, maxSeedLine)
	number := 1
	for ; lines.Scan(); number++ {
		line := bytes.Clone(bytes.TrimSpace(lines.Bytes())) // the scanner reuses its buffer
		if len(line) == 0 {
			continue
		}
		if err := s.seedLine(ctx, line, now, &done); err != nil {
			return done, fault.Wrapf(seedCode(err), err, "line %d", number)
		}
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return done, fault.New(fault.InvalidArgument, "line %d: longer than %d bytes", number, maxSeedLine)
	case err != nil:
		return done, fault.Wrapf(fault.StorageFailed, err, "after line %d", number-1)
	}
	return done, nil
}

// seedCode returns the code that an HTTP response would have for err.
func seedCode(err error) fault.Code {
	var refusal relaydb.Refusal
	if errors.As(err, &refusal) {
		return codes[refusal]
	}
	return fault.CodeOf(err)
}

func (s *Server) seedLine(ctx context.Context, line []byte, now int64, done *Seeded) error {
	v, err := wire.Parse(line, wire.MaxJSONDepth)
	if err != nil {
		return fault.Wrap(fault.InvalidArgument, err)
	}
	if _, ok := v.Get("descriptor"); ok {
		return s.seedAgent(ctx, v, now, done)
	}
	if _, ok := v.Get("card"); ok {
		return s.seedCard(ctx, v, now, done)
	}
	return fault.New(fault.InvalidArgument, "expected a published agent {kel, descriptor} or a card bundle {kel, card}")
}

func (s *Server) seedAgent(ctx context.Context, v wire.Value, now int64, done *Seeded) error {
	agent, err := descriptor.VerifyValue(v, now, s.descriptorOptions())
	if err != nil {
		return err
	}
	if err := s.vouch(ctx, agent.State()); err != nil {
		return err
	}
	if err := s.storeDescriptor(ctx, agent); err != nil {
		return err
	}
	done.Agents++
	if !slices.Contains(agent.Relays, s.audience) {
		done.Elsewhere++
	}
	return nil
}

func (s *Server) seedCard(ctx context.Context, v wire.Value, now int64, done *Seeded) error {
	bundle, err := descriptor.VerifyCardValue(v, now, s.descriptorOptions())
	if err != nil {
		return err
	}
	if err := s.vouch(ctx, bundle.State()); err != nil {
		return err
	}
	if err := s.storeCard(ctx, bundle, seedNetwork(bundle.ACEID), now); err != nil {
		return err
	}
	done.Cards++
	if bundle.Home != s.audience {
		done.Elsewhere++
	}
	return nil
}

// vouch registers the identity of a log unless it is already registered. If it
// is registered with a different log, its documents are refused as on
// publication.
func (s *Server) vouch(ctx context.Context, state *kel.State) error {
	_, record, err := s.record(ctx, state.ACEID())
	if err != nil || record != nil && record.Registered {
		return err
	}
	_, err = s.register(ctx, &relayapi.Registration{ACEID: state.ACEID(), MDigest: state.LastHash(), State: state}, seedNetwork(state.ACEID()))
	return err
}

// seedNetwork gives each seeded identity its own client network and budgets.
func seedNetwork(aceID string) string { return "seed " + aceID }
