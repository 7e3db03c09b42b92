package news_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAFeatureAnnouncesALineToTheOwner(t *testing.T) {
	t.Parallel()
	posted := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body)
		posted <- string(line)
	}))
	defer server.Close()
	_, bob := apptest.Contacts(t)
	bob.Restart(fmt.Sprintf("[notify]\ndesktop = false\nurl = %q", server.URL))
	update(t, bob, func(tx *store.Tx) error {
		return errors.Join(notify.Owner(tx, "Old.", bob.Now()-2*86400), notify.Owner(tx, "Mail waits.", bob.Now()), notify.Owner(tx, "Mail waits.", bob.Now()))
	})
	for range 2 {
		news.AnnounceToOwner(bob.Session)()
	}
	if len(posted) != 1 {
		t.Fatalf("%d posts", len(posted))
	}
	if got := <-posted; got != "bob: Mail waits." {
		t.Errorf("posted %q", got)
	}
}

// phone is a server that records the line of every request.
type phone struct {
	url    string
	status atomic.Int32 // 0 for success; -1 closes the connection
	lines  chan string
}

func newPhone(t *testing.T) *phone {
	p := &phone{lines: make(chan string, 20)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body)
		status := int(p.status.Load())
		switch p.lines <- string(line); status {
		case 0:
		case -1:
			panic(http.ErrAbortHandler)
		case http.StatusTooManyRequests:
			w.Header().Set("Retry-After", "3600")
			fallthrough
		default:
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(server.Close)
	p.url = server.URL + "/topic"
	return p
}

func (p *phone) settings() string { return fmt.Sprintf("[notify]\ndesktop = false\nurl = %q", p.url) }

// expect checks the requests since the last call.
func (p *phone) expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for len(p.lines) > 0 {
		got = append(got, <-p.lines)
	}
	if !slices.Equal(got, want) {
		t.Errorf("posted %q, want %q", got, want)
	}
}

// phoneOwner is an identity with a clock that stands still between rounds.
type phoneOwner struct {
	*apptest.User
	t   *testing.T
	now atomic.Int64
}

func newPhoneOwner(t *testing.T, settings string) *phoneOwner {
	relay, _ := apptest.StartRelay(t)
	o := &phoneOwner{User: apptest.NewUser(t, relay, "bob"), t: t}
	o.now.Store(o.Now())
	o.App().Options.Now = o.now.Load
	o.Restart(settings)
	return o
}

func (o *phoneOwner) tell(line string) { news.TellOwner(o.App(), o.Identity(), o.App().Config(), line) }

func (o *phoneOwner) roundAfter(seconds int64) {
	o.now.Add(seconds)
	news.AnnounceToOwner(o.Session)()
}

// expectWarning checks that the only warning contains want, or that there is none for "".
func (o *phoneOwner) expectWarning(want string) {
	o.t.Helper()
	got := ""
	for _, f := range o.App().NotifyFindings(o.Identity()) {
		if f.Warns() {
			got += f.Message
		}
	}
	if !strings.Contains(got, want) || want == "" && got != "" {
		o.t.Errorf("the warning is %q, want %q", got, want)
	}
}

func TestAPostWaitsAsLongAsTheServerAsks(t *testing.T) {
	t.Parallel()
	p := newPhone(t)
	o := newPhoneOwner(t, p.settings())
	p.status.Store(http.StatusTooManyRequests)
	o.tell("One.")
	p.status.Store(0)
	o.tell("Two.")
	o.roundAfter(3599)
	p.expect(t, "bob: One.")
	o.expectWarning("429")
	o.roundAfter(1)
	p.expect(t, "bob: One. Two.")
	o.expectWarning("")
}

func TestAFailureEndsWithASuccessOrANewAddress(t *testing.T) {
	t.Parallel()
	p, other := newPhone(t), newPhone(t)
	o := newPhoneOwner(t, p.settings())
	p.status.Store(http.StatusNotFound)
	o.tell("One.")
	p.status.Store(0)
	o.roundAfter(2 * 86400) // the line is out of date
	o.roundAfter(3600)
	p.expect(t, "bob: One.", "bob: An earlier notice could not be posted. This address works again.")
	o.expectWarning("")

	p.status.Store(http.StatusNotFound)
	o.tell("Two.")
	o.expectWarning("404")
	o.Restart(other.settings())
	o.expectWarning("")
	o.roundAfter(0)
	other.expect(t, "bob: Two.")
}

func TestNoLineIsPostedTwice(t *testing.T) {
	t.Parallel()
	p := newPhone(t)
	o := newPhoneOwner(t, p.settings())
	p.status.Store(-1)
	o.tell("One.")
	p.status.Store(0)
	o.roundAfter(600)
	p.expect(t, "bob: One.")
	o.expectWarning("may not have arrived")

	update(t, o.User, func(tx *store.Tx) error { // as if the cursor could not be moved
		_, err := tx.ForFeature().Exec("DELETE FROM news_cursor")
		return err
	})
	o.tell("Two.")
	p.expect(t, "bob: Two.")
}

func TestRepeatsOfALineAreMerged(t *testing.T) {
	t.Parallel()
	p := newPhone(t)
	o := newPhoneOwner(t, p.settings())
	for range 3 {
		o.tell("One.")
	}
	p.expect(t, "bob: One.")
	o.roundAfter(60)
	p.expect(t, "bob: One.")
}

func TestAChangeOfTheAddressIsAnnouncedAtTheEarlierOne(t *testing.T) {
	t.Parallel()
	p, other := newPhone(t), newPhone(t)
	o := newPhoneOwner(t, p.settings())
	before := o.App().Config()
	o.Restart(other.settings())
	p.status.Store(http.StatusBadGateway)
	news.TellOwner(o.App(), o.Identity(), before, "Changed.")
	p.expect(t, "bob: Changed.")
	o.expectWarning("has not reached the address")

	p.status.Store(0)
	o.roundAfter(30)
	o.roundAfter(600)
	p.expect(t, "bob: Changed.")
	other.expect(t)
	o.expectWarning("")
	if state, err := os.ReadFile(o.Identity().StorePath() + "-notify.json"); err != nil || strings.Contains(string(state), p.url) {
		t.Errorf("the state keeps the address: %s, %v", state, err)
	}
}

func TestARunningProcessFollowsANewAddress(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	p := newPhone(t)
	o := newPhoneOwner(t, "[notify]\ndesktop = false")
	update(t, o.User, func(tx *store.Tx) error { return notify.Owner(tx, "One.", o.now.Load()) })
	defer news.AnnounceToOwner(o.Session)()
	reloaded := o.NextReload()
	o.Configure(p.settings())
	ctx, cancel := context.WithCancel(t.Context())
	var following sync.WaitGroup
	following.Go(func() { o.FollowConfig(ctx) })
	defer following.Wait()
	defer cancel()
	<-reloaded
	if got := <-p.lines; got != "bob: One." {
		t.Errorf("posted %q", got)
	}
}
