package local_test

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/local"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAskGetsTheReply(t *testing.T) {
	testsize.Long(t)
	defer setUpAliceAndBob()()
	must(0, os.Remove(filepath.Join(os.Getenv("HOME"), ".config", "ace", "config.toml")))
	ctx, stop := context.WithCancel(t.Context())
	alice, bob := must(local.Open(ctx, local.Options{Name: "alice"})), must(local.Open(ctx, local.Options{Name: "bob"}))
	defer alice.Close()
	defer bob.Close()
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		_ = bob.Run(ctx, core.RunOptions{OnMessage: func(ctx context.Context, m core.Message) error { // it ends with ctx
			_, err := bob.Enqueue(ctx, m.Reply(profile.TextBody("re: "+profile.TextOf(m.Body))))
			return err
		}})
	})
	to := must(alice.Resolve(ctx, "bob"))
	question, answer, err := alice.Ask(ctx, core.OutMessage{To: to, Body: profile.TextBody("ready?")})
	if err != nil || profile.TextOf(answer.Body) != "re: ready?" || answer.InReplyTo != question.MessageID || !answer.Handled {
		t.Fatalf("%+v, %v", answer, err)
	}
	for _, m := range []core.OutMessage{{To: to, Body: profile.TextBody("plain")}, core.NewQuestion(to, profile.TextBody("built"))} {
		out := must(alice.Enqueue(ctx, m))
		answer := must(alice.AwaitAnswer(ctx, out))
		if stored := must(alice.Message(ctx, answer.MessageID, to)); stored.InReplyTo != out.MessageID {
			t.Errorf("the answer to %s is %+v", out.MessageID, stored)
		}
	}
}
