package files_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/files"
)

func TestStageRefusesThePassphraseUnlessTheOwnerAgrees(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	u := apptest.NewUser(t, relay, "alice")
	const passphrase = "correct horse battery staple"
	path := filepath.Join(t.TempDir(), "passphrase")
	apptest.Must(t, os.WriteFile(path, []byte(passphrase), 0o600))
	u.App().Options.Passphrase.File = path
	stage := func(ctx context.Context, content string) error {
		staged, err := files.Of(u.Session).Stage(ctx, "notes.txt", "", strings.NewReader(content))
		if err == nil {
			staged.Close()
		}
		return err
	}

	apptest.Must(t, stage(t.Context(), "a shopping list"))
	if err := stage(t.Context(), passphrase); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("staging the passphrase: %v, want not_permitted", err)
	}
	agree := func(context.Context, app.Question) error { return nil }
	apptest.Must(t, stage(app.WithSecretPrompt(t.Context(), agree), passphrase))
}
