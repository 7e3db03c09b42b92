package tui

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// NewIdentity is what the first run asks for. Each member may be empty, except Name.
type NewIdentity struct {
	Name, Relay, Handle string
	RecoveryFile        string // "" for the default place
	Passphrase          []byte
	Code                relayapi.RegistrationCode // for a private relay

	link string // the pairing link that named the relay, or ""
}

// askForIdentity opens the form of the first run.
func (m *model) askForIdentity() {
	name := cmp.Or(m.startup.name, m.app.Options.Identity, "default")
	asks := !m.app.Options.Passphrase.Given() && m.app.ConfiguredSource(name).Source == "" && m.options.Getenv("ACE_PASSPHRASE") == ""
	recovery := "The recovery key gets the identity back after theft or loss. Save it on removable storage if you can."
	if asks {
		recovery += " It needs the passphrase too."
	}
	intro := draw.Paragraph(theme.Plain, "Peers leave messages for you at your relay. If you were given a link, paste it as the relay. A handle is your permanent name there.").Gap().
		Text(theme.Plain, recovery)
	f := &widget.Form{Title: "Create your identity", Verb: "create", Intro: intro, AskToDiscard: true}
	f.Add("Relay", cmp.Or(m.app.Options.Relay, m.app.Config().Identities[name].Relay, m.app.Config().Relay, m.app.Options.RegistrationCode.Relay()), "https://relay.example, or a link").
		AddOptionalSecret("Registration code", "only for a private relay").
		Add("Handle", "", "such as alice (optional)").
		Add("Recovery key", m.app.RecoveryPath(name), "")
	if asks {
		f.AddSecret("Passphrase").AddSecret("Repeat it")
	}
	f.Submit = func(values []string) bool {
		id, problem := m.newIdentity(name, values)
		f.Error = problem
		if problem != "" {
			return false
		}
		if doc := identityWarnings(id, asks); doc != nil {
			m.ask("Create the identity?", "create", doc, func() { m.createIdentity(f, id) })
		} else {
			m.createIdentity(f, id)
		}
		return false
	}
	m.openDialog(f)
}

// newIdentity reads the form. It returns what the user has to correct, or "".
func (m *model) newIdentity(name string, values []string) (id NewIdentity, problem string) {
	relay, code, handle, path, secrets := userinput.Trim(values[0]), userinput.Trim(values[1]), values[2], userinput.Trim(values[3]), values[4:]
	id = NewIdentity{Name: name, Code: m.app.Options.RegistrationCode}
	var err error
	if code != "" {
		codes, err := pastedCodes(code)
		if err != nil {
			return id, explain(err) + " Paste the whole code, or leave the field empty."
		}
		id.Code = codes[0]
	}
	switch link, err := peers.ParseLink(relay); {
	case errors.Is(err, pairing.ErrNoLink):
	case err != nil:
		return id, explain(err)
	default:
		relay, id.link = m.app.LinkAddress(link), link.Reveal()
		if dev, _ := m.app.DevRelays().Find(); dev == link.Relay {
			relay = app.RelayDev
		}
		if id.Code.Relay() == "" {
			id.Code = link.Code
		}
	}
	if id.Relay = cmp.Or(relay, id.Code.Relay()); id.Relay == "" {
		return id, "Enter the URL of a relay. ace relay serve --dev starts one on this machine, whose name here is dev."
	}
	if userinput.Trim(handle) != "" {
		if id.Handle, err = userinput.Handle("the handle", handle); err != nil {
			return id, explain(err)
		}
	}
	if path != "" && path != m.app.RecoveryPath(name) {
		if id.RecoveryFile, err = m.typedPath(path); err != nil {
			return id, explain(err)
		}
	}
	if len(secrets) == 2 {
		if secrets[0] != secrets[1] {
			return id, "The two passphrases differ. Type both again."
		}
		id.Passphrase = []byte(secrets[0])
	}
	return id, ""
}

// identityWarnings returns what the user must confirm, or nil.
func identityWarnings(id NewIdentity, askedForPassphrase bool) *draw.Doc {
	var warnings []string
	if id.Handle != "" {
		address := "@" + id.Handle
		if url, _, _ := strings.Cut(id.Relay, "#"); strings.Contains(url, "://") {
			address = config.HandleAddress(id.Handle, strings.TrimSuffix(url, "/"))
		}
		warnings = append(warnings, "The handle "+address+" is permanent.") // 04#card-record
	}
	if askedForPassphrase && len(id.Passphrase) == 0 {
		warnings = append(warnings, "Without a passphrase, only file permissions protect your keys.")
	}
	if warnings == nil {
		return nil
	}
	return draw.Paragraph(theme.Warn, strings.Join(warnings, "\n"))
}

// createIdentity creates the identity, opens it and shows where its recovery key is.
func (m *model) createIdentity(f *widget.Form, id NewIdentity) {
	f.Busy, m.startup.opening = true, true
	recoveryFile := cmp.Or(id.RecoveryFile, m.app.RecoveryPath(id.Name)) // afterwards, RecoveryPath is the next unused one
	m.background.Go(func() {
		var (
			report string
			err    error
		)
		if m.app.Options.Passphrase.Given() { // Create finds any other source itself
			id.Passphrase, err = m.app.Passphrase(m.lifetime, id.Name)
		}
		if err == nil {
			report, err = m.options.Create(m.lifetime, id)
		}
		m.events.post(func() {
			f.Busy, m.startup.opening = false, false
			// The identity also exists if only publishing it has failed.
			if names, _ := m.app.Identities(); len(names) == 0 {
				f.Error = explain(cmp.Or(err, errCancelled))
				if m.dialog() != f {
					m.openDialog(f)
				}
				return
			}
			m.closeDialog(f)
			m.showCreated(id, recoveryFile, report, err)
		})
	})
}

func (m *model) showCreated(id NewIdentity, recoveryFile, report string, publishErr error) {
	doc := draw.Paragraph(theme.Plain, strings.TrimSpace(report)).Gap().Rule("recovery key").
		Text(theme.Strong, recoveryFile).
		Text(theme.Warn, "Move this file to a safe place away from this machine. Without it, a stolen or lost identity cannot be recovered.")
	if publishErr != nil {
		doc.Gap().Text(theme.Bad, "✗ "+explain(publishErr))
	}
	open := func() {
		m.newPassphrase = id.Passphrase
		m.openIdentity(id.Name)
		m.startup.link = id.link
	}
	m.inform("Your identity is created", doc).Closed = func() { m.offerToStayUnlocked(id, open) }
}

// offerToStayUnlocked asks whether later commands may skip the passphrase that the user has
// just chosen. It calls then after the answer, or at once if there is nothing to ask.
func (m *model) offerToStayUnlocked(id NewIdentity, then func()) {
	created, err := m.app.FindIdentity(id.Name)
	if err != nil || len(id.Passphrase) == 0 || !m.app.UnlockWouldHelp(created) {
		then() // opening the identity reports the error
		return
	}
	doc := draw.Paragraph(theme.Plain, "Your programs can then use this identity without its passphrase, as after ace unlock. ace lock or a reboot ends that, and usually a logout does too.")
	m.ask("Stay unlocked?", "stay unlocked", doc, func() {
		pass := slices.Clone(id.Passphrase) // opening the identity clears the original
		m.background.Go(func() {
			defer clear(pass)
			m.app.StayUnlocked(created, pass)
		})
	}).Closed = then
}
