package identitycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

type exportOptions struct {
	public     bool
	descriptor bool
	card       bool
	out        string
	secret     bool
	next       nextRoots // the one to include with secret
}

func newIdentityExportCmd(a *command.Invocation) *cobra.Command {
	var o exportOptions
	c := &cobra.Command{
		Use:   "export [NAME] --public|--secret [-o FILE] [flags]",
		Short: "Export an identity's log, descriptor, card or keys",
		Long: `Export an identity's public key event log, which others can check offline with
ace kel verify.

--descriptor exports the last published descriptor, and --card the last
published card. Both contain the log, and both need the identity's passphrase.

--secret writes the root and the signing key, unencrypted, in the form that the
official ACE SDKs import. It asks first, and only you can read the file. Add
--next-root for the official command line, which refuses an export without it.
To move to another machine with ace, use ace identity backup create instead.`,
		Example:           "  ace identity export --public -o alice.kel.json",
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.BoolVar(&o.public, "public", false, "export only public data")
	f.BoolVar(&o.secret, "secret", false, "export the keys for an official ACE SDK")
	f.StringVar(&o.next.file, "next-root", "", "with --secret, include the recovery key from `FILE`")
	command.AddOptions(&o.next.pass, f, "next-root-passphrase", "the recovery key's passphrase")
	f.BoolVar(&o.descriptor, "descriptor", false, "export the published descriptor")
	f.BoolVar(&o.card, "card", false, "export the published card")
	f.StringVarP(&o.out, "output", "o", "", "write to `FILE`, which must not exist (default standard output)")
	return a.Leaf(c, 0, 1, []any{exportResult{}}, func(ctx context.Context, args []string) error { return runIdentityExport(ctx, a, args, o) })
}

// exportResult describes an exported document, and contains it if no file was named.
type exportResult struct {
	Name   string `json:"name"`
	ACEID  string `json:"ace_id"`
	Kind   string `json:"kind"` // kel, descriptor, card or keys
	KELSeq int64  `json:"kel_seq"`
	SHA256 string `json:"sha256"` // of the file
	// ExpiresAt is when a descriptor expires, and null for other documents.
	ExpiresAt *int64          `json:"expires_at"`
	Path      *string         `json:"path"`
	Document  json.RawMessage `json:"document,omitempty"` // when no file was named
}

func (r exportResult) Render(p *view.Page) {
	if r.Path == nil {
		fmt.Fprintf(p.W, "%s", r.Document) // canonical JSON and a line break
		return
	}
	sentence(p, "wrote the %s of %s to %s", r.Kind, r.Name, *r.Path)
}

func runIdentityExport(ctx context.Context, a *command.Invocation, args []string, o exportOptions) error {
	if o.secret {
		return exportSecret(ctx, a, args, o)
	}
	if o.next.file != "" {
		return apperr.Usagef("--next-root needs --secret")
	}
	if !o.public {
		return apperr.SetHint(apperr.Usagef("--public is required, or --secret for the keys"), "to copy the secret keys, create a backup: ace identity backup create -o FILE")
	}
	if o.card && o.descriptor {
		return apperr.Usagef("--descriptor and --card cannot be used together")
	}
	id, err := named(a, args)
	if err != nil {
		return err
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return err
	}
	answer := exportResult{Name: id.Name, ACEID: log.ACEID(), Kind: "kel", KELSeq: log.Seq()}
	raw := log.Raw()
	if o.descriptor {
		answer.Kind = "descriptor"
		if raw, answer.ExpiresAt, err = ownDescriptor(ctx, a, id); err != nil {
			return err
		}
	}
	if o.card {
		answer.Kind = "card"
		if raw, err = ownCard(ctx, a, id); err != nil {
			return err
		}
	}
	raw = append(raw[:len(raw):len(raw)], '\n')
	answer.SHA256 = suite.Hex256(raw)
	if o.out == "" {
		answer.Document = raw
		return a.Print(answer)
	}
	err = ownerfile.Create(o.out, raw)
	if errors.Is(err, fs.ErrExist) {
		return apperr.Usagef("%s already exists; choose another file", o.out)
	}
	if err != nil {
		return err
	}
	answer.Path = &o.out
	return a.Print(answer)
}

// ownDescriptor returns the last published descriptor if it is still valid.
func ownDescriptor(ctx context.Context, a *command.Invocation, id *app.Identity) (raw []byte, expires *int64, err error) {
	s, err := a.Unlock(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	if s.MeshOnly() { // there is nowhere to publish it
		if _, err := s.Endpoint().LocalAgent(ctx); err != nil {
			return nil, nil, err
		}
	}
	raw, err = s.Endpoint().OwnDocument(ctx, store.OwnDescriptor)
	if err != nil {
		return nil, nil, err
	}
	if raw != nil {
		d, err := descriptor.DecodeStored(raw)
		if err != nil {
			return nil, nil, err
		}
		if d.Usable(a.Now(), s.Keys().Identity.State()) {
			return raw, &d.ExpiresAt, nil
		}
	}
	return nil, nil, apperr.SetHint(fault.New(fault.IdentityUnavailable, "%s has no valid published descriptor", id.Name), "publish one: %s", commandFor(a, id.Name, "publish"))
}

// ownCard returns the last published card if it is still valid. A new signing key
// invalidates it (04#card-record).
func ownCard(ctx context.Context, a *command.Invocation, id *app.Identity) ([]byte, error) {
	s, err := a.Unlock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	card, relay, err := s.Endpoint().OwnCard(ctx)
	if err != nil {
		return nil, err
	}
	if card == nil || relay == "" || card.KELEnd() != s.Keys().Identity.State().LastHash() {
		return nil, apperr.SetHint(fault.New(fault.IdentityUnavailable, "%s has no valid published card", id.Name), "publish one: %s", commandFor(a, id.Name, "publish"))
	}
	return card.Raw(), nil
}
