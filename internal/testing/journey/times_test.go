package journey

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// timeTolerance covers a wrong clock, and a retry that is too early to state its time of writing.
const timeTolerance = 20 * minute

// shownTimes has the time that a view shows for each word.
type shownTimes map[string]int64

// checkTimes checks that a view dates each message by its writing.
func (p *person) checkTimes(viewName string, times shownTimes) {
	for word, shown := range times {
		m := p.w.message(word)
		if m == nil || (m.isFile && m.room == "") { // a private file does not state when it was written
			continue
		}
		if off := shown - m.at; max(off, -off) > timeTolerance {
			p.w.report("agreement", viewName+" shows another time", "%s sees %s dated %d s after its writing", p, word, off)
		}
	}
}

// compareTimes checks the times in the views of a room, and in the lists of the whole mailbox.
func (p *person) compareTimes(views []view) {
	for _, v := range views {
		p.checkTimes(v.name, p.timesIn(v))
	}
	p.checkTimes("ace search", timesInJSON(query[json.RawMessage](p, "search", "word")))
	p.checkTimes("ace inbox", timesOnTerminal(p.run("inbox", "list", "--time", "unix").out))
}

func (p *person) timesIn(v view) shownTimes {
	switch v.name {
	case "MCP", "the API":
		var result struct{ Messages json.RawMessage }
		_ = json.Unmarshal([]byte(v.text), &result) // compareViews reports a result without the posts
		return timesInJSON(result.Messages)
	case "the page":
		return timesOnPage(v.text)
	case "the TUI":
		return p.w.timesInTUI(v.text)
	case "the terminal":
		return timesOnTerminal(v.text)
	}
	return nil
}

// timesInJSON reads the received messages in the list of a command or a tool.
func timesInJSON(list json.RawMessage) shownTimes {
	var messages []struct {
		Direction       string
		OfCommand       int64 `json:"written_at"`
		OfTool          int64 `json:"writtenAt"`
		Untrusted, Body json.RawMessage
	}
	_ = json.Unmarshal(list, &messages) // a failed query is already reported

	times := shownTimes{}
	for _, m := range messages {
		if m.Direction != "out" {
			times[wordPattern.FindString(string(m.Untrusted)+string(m.Body))] = max(m.OfCommand, m.OfTool)
		}
	}
	return times
}

var (
	terminalEntry = regexp.MustCompile(`(?m)^[0-9a-f]{8} .*? (\d{10})\b.*?(?:\n  .*?)?(word1\d\d)`)
	pageEntry     = regexp.MustCompile(`(?s)<article .*?<time datetime="([^"]*)"(.*?)</article>`)
	tuiEntry      = regexp.MustCompile(`(?m)^[^>\n].*?(\d{4}-\d\d-\d\d )?(\d\d:\d\d).*\n> (word1\d\d)`)
)

// timesOnTerminal reads a list or a transcript that was printed with --time unix.
func timesOnTerminal(text string) shownTimes {
	times := shownTimes{}
	for _, match := range terminalEntry.FindAllStringSubmatch(text, -1) {
		times[match[2]], _ = strconv.ParseInt(match[1], 10, 64) // it has only digits
	}
	return times
}

func timesOnPage(page string) shownTimes {
	times := shownTimes{}
	for _, match := range pageEntry.FindAllStringSubmatch(page, -1) {
		at, _ := time.Parse(time.RFC3339, match[1]) // a zero time is reported
		if found := wordPattern.FindAllString(match[2], -1); len(found) > 0 {
			times[found[len(found)-1]] = at.Unix() // an earlier word is that of the answered message
		}
	}
	return times
}

// timesInTUI reads a conversation. The TUI omits the date that the system's clock has.
func (w *world) timesInTUI(text string) shownTimes {
	now := time.Now()
	midnightHasPassed := now.Add(-commandTimeout).Day() != now.Day()

	times := shownTimes{}
	for _, match := range tuiEntry.FindAllStringSubmatch(text, -1) {
		date := match[1]
		if date == "" {
			date = now.Format(time.DateOnly + " ")
		}

		at, _ := time.ParseInLocation("2006-01-02 15:04", date+match[2], now.Location()) // a zero time is reported
		if midnightHasPassed && at.Unix() > w.message(match[3]).at+timeTolerance {
			at = at.AddDate(0, 0, -1)
		}
		times[match[3]] = at.Unix()
	}
	return times
}

// The relay has dropped the first packets, so both messages arrive as fresh retries.
func TestEveryReaderSeesTheAgeOfLateMessages(t *testing.T) {
	testsize.Long(t)
	if testing.Short() {
		t.Skip("the journeys are too slow for the race detector")
	}

	w := newSite(t).open(t)
	defer w.close()
	steps, err := parseSteps(`ann$ ace send team "word101 @bob"
		ann$ ace send team/bob word102
		14 days pass without bob`)
	must(t, err)
	for _, s := range steps {
		if !w.do(s) {
			t.Fatalf("%s is not possible", s)
		}
	}
	w.settle()

	ann := w.person("ann")
	bob := w.person("bob")
	check := func(viewName, word string, times shownTimes) {
		t.Helper()
		if _, shown := times[word]; !shown {
			t.Errorf("%s has no time for %s", viewName, word)
		}
		bob.checkTimes(viewName, times)
	}

	check("ace room read", "word101", timesOnTerminal(bob.mustRun("room", "read", "team", "--time", "unix").out))
	for _, c := range []struct{ word, address, row string }{
		{"word101", "room/" + bob.showRoom("team").ID, "team"},
		{"word102", ann.id, `\S*ann`},
	} {
		check("ace inbox", c.word, timesOnTerminal(bob.mustRun("inbox", "list", "--time", "unix").out))
		check("ace search", c.word, timesInJSON(query[json.RawMessage](bob, "search", c.word)))

		hit, _ := bob.find(c.word)
		_, row, _ := strings.Cut(bob.mustRun("read", hit.id(), "--time", "unix").out, "\nwritten ")
		var written int64
		_, err := fmt.Sscan(row, &written)
		must(t, err)
		check("ace read", c.word, shownTimes{c.word: written})

		result, _ := bob.callMCP("", "ace_inbox", fmt.Sprintf(`{"messageId": %q}`, hit.MessageID))
		if !regexp.MustCompile(`"ageWarning":"Written \d\d d ago`).MatchString(result) {
			t.Errorf("the agent is not told that %s is old: %s", c.word, result)
		}
		_, screen, _ := bob.readInTUI(c.row)
		b := bob.openPage()
		page := b.get("with/" + c.address)
		b.stop()
		for _, v := range []view{{name: "MCP", text: result}, {name: "the TUI", text: screen}, {name: "the page", text: page}} {
			check(v.name, c.word, bob.timesIn(v))
		}
	}

	handled := shownTimes{}
	for range 2 {
		r := bob.mustRun("listen", "--once", "--exec", "--", "/bin/sh", "-c", `read -r word _; echo "got $word $ACE_WRITTEN_AT"`)
		_, line, _ := strings.Cut(r.err, "got ")
		var word string
		var written int64
		_, err := fmt.Sscan(line, &word, &written)
		must(t, err)
		handled[word] = written
	}
	check("a handler", "word101", handled)
	check("a handler", "word102", handled)

	for _, v := range w.violations {
		t.Error(v)
	}
}
