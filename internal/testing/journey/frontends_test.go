package journey

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// callMCP starts ace mcp for one call. agent may be "".
func (p *person) callMCP(agent, tool, arguments string) (text string, ok bool) {
	in, requests := io.Pipe()
	c := &process{args: []string{"mcp"}, agent: agent, in: in, piped: true}
	c.stdout = writerFunc(func(line []byte) {
		var response struct {
			ID     int
			Result struct {
				IsError           bool
				StructuredContent json.RawMessage
			}
		}
		if json.Unmarshal(line, &response) == nil && response.ID == 2 {
			text, ok = string(response.Result.StructuredContent), !response.Result.IsError
			requests.Close()
		}
	})
	var writing sync.WaitGroup
	writing.Go(func() {
		fmt.Fprintf(requests, `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"journey","version":"1"}}}
{"jsonrpc":"2.0","method":"notifications/initialized"}
{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{"name":%q,"arguments":%s}}
`, tool, arguments)
	})
	p.start(c)
	in.Close()
	writing.Wait()
	p.received(tool+" "+arguments, text)
	return text, ok && text != ""
}

// received checks a response of a server.
func (p *person) received(request, text string) {
	p.w.log("%s: %s\n%.6000s", p, request, text)
	p.checkSecrecy(request, text)
}

var (
	listenAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	signInLink    = regexp.MustCompile(`http://\S+/sign-in/\w+`)
)

// createToken returns a new token, or "".
func (p *person) createToken(name string, flags ...string) string {
	return query[struct{ Token string }](p, append([]string{"token", "create", name, "--expires", "365d"}, flags...)...).Token
}

func (p *person) startAPI() bool {
	if p.machine.api == nil {
		p.machine.api = p.serve(listenAddress, "api", "serve", "--http", "127.0.0.1:0")
	}
	return p.machine.api != nil
}

func (p *person) stopAPI() {
	if p.machine.api != nil {
		p.machine.api.stop()
		p.machine.api = nil
	}
}

func newClient() *http.Client {
	jar, _ := cookiejar.New(nil) // it fails only for invalid options
	return &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}, Timeout: commandTimeout}
}

// fetch returns the response to a request, with its body.
func (p *person) fetch(client *http.Client, method, address, body string, header http.Header) (*http.Response, string) {
	request, err := http.NewRequestWithContext(p.w.t.Context(), method, address, strings.NewReader(body))
	must(p.w.t, err)
	request.Header = header
	response, err := client.Do(request)
	must(p.w.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(p.w.t, err)
	p.received(method+" "+address+" "+body, string(text))
	return response, string(text)
}

func (p *person) callAPI(token, tool, arguments string) (text string, ok bool) {
	header := http.Header{"Authorization": {"Bearer " + token}}
	response, text := p.fetch(newClient(), http.MethodPost, "http://"+p.machine.api.ready+"/v1/tools/"+tool, arguments, header)
	return text, response.StatusCode == http.StatusOK
}

// browser is signed in to a running ace web.
type browser struct {
	*server
	p      *person
	client *http.Client
	home   *url.URL
}

// openPage starts ace web and signs in. It returns nil if the server does not start.
func (p *person) openPage() *browser {
	s := p.serve(signInLink, "web", "--http", "127.0.0.1:0")
	if s == nil {
		return nil
	}
	b := &browser{server: s, p: p, client: newClient()}
	// The page after the sign-in may show the quarantine, so the browser does not open it.
	b.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, _ := p.fetch(b.client, http.MethodPost, s.ready, "", http.Header{})
	var err error
	b.home, err = response.Location()
	must(p.w.t, err)
	return b
}

func (b *browser) resolve(link string) string {
	target, err := b.home.Parse(html.UnescapeString(link))
	must(b.p.w.t, err)
	return target.String()
}

func (b *browser) get(link string) string {
	_, page := b.p.fetch(b.client, http.MethodGet, b.resolve(link), "", http.Header{})
	return page
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)

// submit posts the first form whose action contains a text, and reports whether the server accepted it.
func (b *browser) submit(page, action string, fields url.Values) bool {
	form := regexp.MustCompile(`(?s)<form [^>]*action="([^"]*` + action + `[^"]*)"(.*?)</form>`).FindStringSubmatch(page)
	if form == nil {
		return false
	}
	for _, field := range hiddenField.FindAllStringSubmatch(form[2], -1) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	response, _ := b.p.fetch(b.client, http.MethodPost, b.resolve(form[1]), fields.Encode(), header)
	return response.StatusCode == http.StatusSeeOther
}

var olderLink = regexp.MustCompile(`href="([^"]*)">Older messages`)

// readRoom returns all pages of a room.
func (b *browser) readRoom(id string) (all string) {
	for link := []string{"", "with/room/" + id}; link != nil; {
		page := b.get(link[1])
		all, link = all+page, olderLink.FindStringSubmatch(page)
	}
	return all
}

func (p *person) postOnPage(room, word string) bool {
	b := p.openPage()
	if b == nil {
		return false
	}
	defer b.stop()
	return b.submit(b.get("with/room/"+p.showRoom(room).ID), "/with/", url.Values{"text": {word}})
}

var recipientsField = regexp.MustCompile(`(?s)Recipients</dt>(.*?)</dd>`)

func (p *person) approveOnPage(m *message) {
	hit, _ := p.find(m.word)
	b := p.openPage()
	if b == nil {
		return
	}
	page := b.get("held/" + cmp.Or(hit.MessageID, m.id))
	b.submit(page, "/approve", url.Values{})
	b.stop()
	shown, field := map[*person]bool{}, recipientsField.FindString(page)
	for _, other := range p.w.people {
		shown[other] = regexp.MustCompile(`\b` + other.name + `\b`).MatchString(field)
	}
	p.noteApproval(m, shown)
}

// typist types at the TUI's prompts. next gets the output since the last line, and returns ""
// to end the input.
type typist struct {
	c    *process
	read int
	next func(printed string) string
}

func (t *typist) Read(buffer []byte) (int, error) {
	printed := t.c.out.String()
	line := t.next(printed[t.read:])
	if t.read = len(printed); line == "" {
		return 0, io.EOF
	}
	return copy(buffer, line+"\n"), nil
}

// useTUI runs the TUI in linear mode, which drives the same model as the full screen.
func (p *person) useTUI(next func(printed string) string) result {
	c := &process{args: []string{"tui", "--linear"}, inTTY: true}
	c.in = &typist{c: c, next: next}
	return p.start(c)
}

func (p *person) postInTUI(room, word string) bool {
	lines := []string{"compose", room, word, ":send", "quit"}
	p.useTUI(func(printed string) (line string) {
		if len(lines) == 0 || lines[0] == word && !strings.Contains(printed, "Draft to everyone in "+room) {
			return ""
		}
		line, lines = lines[0], lines[1:]
		return line
	})
	return false // the TUI has no exit status for one message
}

// readInTUI returns the TUI's row of a room, and what it prints for that row. Both are "" if no
// mailbox lists the room.
func (p *person) readInTUI(room string) (listed, text string, inArchive bool) {
	row := regexp.MustCompile(`(?m)^(\d+)\. ` + room + `, .*`)
	lookIn, pages := []string{"more", "more", "archive", "more"}, 0
	p.useTUI(func(printed string) (line string) {
		if pages > 0 {
			if text, pages = text+printed, pages+1; pages > 12 || strings.Contains(printed, "There is no more.") {
				return ""
			}
			return "more"
		}
		if match := row.FindStringSubmatch(printed); match != nil {
			listed, pages, inArchive = match[0], 1, !slices.Contains(lookIn, "archive")
			return match[1]
		}
		if len(lookIn) > 0 {
			line, lookIn = lookIn[0], lookIn[1:]
		}
		return line
	})
	return listed, text, inArchive
}
