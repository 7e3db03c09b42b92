package listencmd

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/url"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/handler"
	"github.com/ace-toolkit/ace/internal/text/span"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const (
	// defaultSecretFile is in the identity's folder.
	defaultSecretFile  = "webhook.secret"
	maxSecretFileBytes = 4096
)

// webhookOptions are the flags of --webhook.
type webhookOptions struct{ url, secretFile string }

func (o *webhookOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.url, "webhook", "", "post each message to `URL`, signed as a Standard Webhook")
	f.StringVar(&o.secretFile, "webhook-secret-file", "", "read the webhook's secret from `FILE`, which is created if it is missing")
}

func (o *webhookOptions) check(a *command.Invocation) error {
	if o.url = userinput.Trim(o.url); o.url == "" {
		if o.secretFile != "" {
			return apperr.Usagef("--webhook-secret-file needs --webhook URL")
		}
		return nil
	}
	u, err := url.Parse(o.url)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return apperr.Usagef("--webhook must be a URL such as http://127.0.0.1:8000/ace or https://agent.example/ace")
	case u.User != nil:
		return apperr.SetHint(apperr.Usagef("--webhook must not contain a user name or password, because other programs can read a command line"),
			"let the receiver verify the signature instead")
	case u.Scheme == "http" && !wire.IsLoopbackName(wire.RelayHost("http://"+u.Host)):
		a.Warn("messages go to %s unencrypted; use https unless that network is private", termtext.Line(u.Host))
	}
	return nil
}

// secret returns the secret and the path of its file, which it creates if necessary.
func (o webhookOptions) secret(a *command.Invocation, id *app.Identity) (secret, path string, err error) {
	if path = o.secretFile; path == "" {
		path = filepath.Join(id.Store.Dir(), defaultSecretFile)
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", "", err
	}
	text, err := ownerfile.Read(path, maxSecretFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(handler.NewSecret() + "\n")
		if err = ownerfile.Create(path, text); err == nil {
			a.Say("created the webhook's secret in %s; the receiver needs it to verify requests", path)
		}
	}
	return userinput.Trim(userinput.Text(text)), path, err
}

// open returns the handler, or nil without --webhook.
func (o webhookOptions) open(ctx context.Context, a *command.Invocation, id *app.Identity) (*handler.Webhook, error) {
	if o.url == "" {
		return nil, nil
	}
	secret, path, err := o.secret(a, id)
	if err != nil {
		return nil, err
	}
	network, err := a.Network(ctx)
	if err != nil {
		return nil, err
	}
	w, err := handler.NewWebhook(o.url, secret, network.RootCAs)
	if err != nil {
		return nil, apperr.SetHint(apperr.Usagef("%s: %v", path, err), "correct the file, or pass --webhook-secret-file with a new path to create another secret")
	}
	return w, nil
}

// webhookWords returns the flags of the webhook for a unit. It creates the secret now, so
// that the receiver can be set up first.
func (o handlerOptions) webhookWords(a *command.Invocation) ([]string, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	_, path, err := o.webhook.secret(a, id)
	return append([]string{"--webhook", o.webhook.url, "--webhook-secret-file", path}, o.limitWords()...), err
}

func (o handlerOptions) limitWords() []string {
	words := []string{"--exec-timeout", span.String(o.timeout), "--exec-concurrency", strconv.Itoa(o.concurrency), "--exec-attempts", strconv.Itoa(o.attempts)}
	if o.maxAge > 0 {
		words = append(words, "--max-age", span.String(o.maxAge))
	}
	return words
}

// webhookPayload returns a message in the envelope that Standard Webhooks recommends.
func webhookPayload(m core.Message) []byte {
	data, _ := json.Marshal(struct {
		Type      string             `json:"type"`
		Timestamp time.Time          `json:"timestamp"`
		Data      view.MessageResult `json:"data"`
	}{"message.received", time.Unix(m.ReceivedAt, 0).UTC(), view.NewMessageResult(m)})
	return termtext.JSON(data)
}
