package journey

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/relaysvc"
)

// relay is a real relay behind a front that can be down, or can change its responses.
type relay struct {
	w       *world
	address string
	server  *relaysvc.Server
	handler http.Handler
	front   *http.Server // nil while the relay is down
	serving sync.WaitGroup

	mu        sync.Mutex
	tamper    func([]inboxEntry) []inboxEntry // changes the next inbox page that has entries
	stale     bool                            // serves the first version of each descriptor
	oldest    map[string][]byte               // by path
	onRequest func()
}

type inboxEntry struct {
	StreamID string          `json:"streamId"`
	Packet   json.RawMessage `json:"packet"`
}

func newRelay(w *world, name, address string) *relay {
	r := &relay{w: w, address: address, oldest: map[string][]byte{}}
	var err error
	r.server, err = relaysvc.New(relaysvc.Config{
		Development: true, PublicURL: r.url(), DBPath: filepath.Join(w.site.workDir(), name, "relay.db"), Clock: w.now,
	})
	must(w.t, err)
	r.handler = r.server.Handler()
	r.start()
	return r
}

func (r *relay) url() string { return "http://" + r.address }

func (r *relay) isUp() bool { return r.front != nil }

func (r *relay) start() {
	if r.isUp() {
		return
	}
	listener, err := net.Listen("tcp", r.address)
	must(r.w.t, err)
	front := &http.Server{Handler: r}
	r.front = front
	r.serving.Go(func() { _ = front.Serve(listener) }) // it returns when stop closes it
}

func (r *relay) stop() {
	if r.isUp() {
		r.front.Close()
		r.serving.Wait()
		r.front = nil
	}
}

func (r *relay) deleteExpired() { must(r.w.t, r.server.Operator().Collect(context.Background())) }

// set changes the relay's behaviour while requests may be in flight.
func (r *relay) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *relay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Date", time.Unix(r.w.now(), 0).UTC().Format(http.TimeFormat))
	path := request.URL.Path
	if path == "/v1/inbox/ack" {
		r.w.person(request.Header.Get("X-Ace-Id")).noteAcknowledgement()
	}
	var recorded bool
	r.set(func() {
		recorded = strings.HasPrefix(path, "/v1/descriptor/") || path == "/v1/inbox" && r.tamper != nil
		if r.onRequest != nil {
			r.onRequest()
		}
	})
	if !recorded {
		r.handler.ServeHTTP(w, request)
		return
	}
	response := httptest.NewRecorder()
	r.handler.ServeHTTP(response, request)
	body := response.Body.Bytes()
	if response.Code == http.StatusOK {
		r.set(func() { body = r.rewrite(path, body) })
	}
	maps.Copy(w.Header(), response.Header())
	w.Header().Del("Content-Length")
	w.WriteHeader(response.Code)
	_, _ = w.Write(body) // the client may have been killed
}

func (r *relay) rewrite(path string, body []byte) []byte {
	if path != "/v1/inbox" {
		if r.oldest[path] == nil {
			r.oldest[path] = body
		}
		if r.stale {
			return r.oldest[path]
		}
		return body
	}
	var page struct {
		Messages []inboxEntry    `json:"messages"`
		Cursor   json.RawMessage `json:"cursor"`
	}
	if json.Unmarshal(body, &page) != nil || len(page.Messages) == 0 || r.tamper == nil {
		return body
	}
	page.Messages, r.tamper = r.tamper(page.Messages), nil
	body, _ = json.Marshal(page) // it was just decoded
	return body
}

// repeatPacket serves the first packet again in place of the last.
func repeatPacket(page []inboxEntry) []inboxEntry {
	page[len(page)-1].Packet = page[0].Packet
	return page
}

func reversePackets(page []inboxEntry) []inboxEntry {
	for i, j := 0, len(page)-1; i < j; i, j = i+1, j-1 {
		page[i].Packet, page[j].Packet = page[j].Packet, page[i].Packet
	}
	return page
}

// corruptPacket changes one letter in the middle of the last packet.
func corruptPacket(page []inboxEntry) []inboxEntry {
	packet := page[len(page)-1].Packet
	if i := bytes.IndexByte(packet[len(packet)/2:], 'A'); i >= 0 {
		packet[len(packet)/2+i] = 'B'
	}
	return page
}
