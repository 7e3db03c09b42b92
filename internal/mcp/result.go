package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// maxNoticeBytes limits a sentence that is added to a result.
const maxNoticeBytes = 300

// object is a JSON object.
type object = map[string]any

// result is the outcome of an action.
type result struct {
	members   object
	untrusted []string          // paths of the members that other parties wrote
	status    int               // of the HTTP API; 0 for 200
	image     *sdk.ImageContent // follows the text of an MCP result, unless it is nil
}

func newResult(members object, untrusted ...string) result {
	return result{members: members, untrusted: untrusted}
}

// answer runs a call and encodes its result or its error.
func (s *Server) answer(ctx context.Context, t tool, raw []byte, authorize authority) *sdk.CallToolResult {
	r, err := s.run(ctx, t, raw, authorize)
	encoded := s.complete(ctx, r, err).encode()
	encoded.IsError = err != nil
	return encoded
}

// complete returns the result or the error of a call, with the members that all have.
func (s *Server) complete(ctx context.Context, r result, err error) result {
	defer s.session.Hold()()
	if err != nil {
		return s.withRelayState(errorResult(err))
	}
	if _, counted := r.members["unread"]; counted { // see addUnread
		return s.withRelayState(r)
	}
	// The action has taken effect, so a failed count must not turn it into an error.
	r.members["unread"] = nil
	if unread, err := s.news.CountUnhandled(ctx); err == nil {
		r.members["unread"] = unread
	}
	return s.withRelayState(r)
}

// errorResult describes an error. Its message may quote a peer or a relay.
func errorResult(err error) result {
	r := apperr.NewReport(err, "")
	if r.Hint == "" {
		r.Hint = "correct the arguments and call the tool again"
	}
	described := object{
		"code": r.Code, "retryable": r.Retryable, "hint": r.Hint,
		"message": strings.ReplaceAll(r.Message, "--thread", "threadId"), // the argument has another name than the flag
	}
	if r.Reason != "" {
		described["reason"] = r.Reason
	}
	if r.RetryAfter != nil {
		described["retryAfterSeconds"] = *r.RetryAfter
	}
	if gap, ok := errors.AsType[offsetError](err); ok {
		return newResult(object{"error": described, "offset": gap.offset}, "error.message")
	}
	if listed, ok := errors.AsType[*candidatesError](err); ok {
		described["candidates"] = listed.candidates
		return newResult(object{"error": described}, "error.message", "error.candidates[].body")
	}
	return newResult(object{"error": described}, "error.message")
}

// encode returns the result both as structured content and as text, for clients
// that pass only the text to the model.
func (r result) encode() *sdk.CallToolResult {
	text := r.json()
	if r.image != nil { // a client may show the model only the structured content, if there is any
		return &sdk.CallToolResult{Content: []sdk.Content{&sdk.TextContent{Text: string(text)}, r.image}}
	}
	return &sdk.CallToolResult{Content: []sdk.Content{&sdk.TextContent{Text: string(text)}}, StructuredContent: json.RawMessage(text)}
}

func (r result) json() []byte {
	r.members["untrusted"] = append(append([]string{}, r.untrusted...), displayNamePaths(r.members)...)
	text, err := encode(r.members)
	if err != nil {
		return errorResult(err).json()
	}
	return text
}

// encode returns JSON with invisible characters escaped, so that text hidden from a
// person is not plain text to a model either.
func encode(v any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return termtext.JSON(bytes.TrimSpace(text.Bytes())), err
}

// position returns the argument cursor as a number, or 0 if it is absent.
func (c *call) position() (int64, error) {
	cursor := c.args.text("cursor")
	if cursor == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(cursor, 10, 64)
	if err != nil || n < 0 {
		return 0, badArgument("give the cursor of the previous result, or omit it to start again", "%.80q is not a cursor of this list", cursor)
	}
	return n, nil
}

// cursorAt returns the cursor for a position, or null for 0.
func cursorAt(position int64) any {
	if position == 0 {
		return nil
	}
	return strconv.FormatInt(position, 10)
}

// page converts the part of all that the arguments cursor, limit and maxBytes select.
func page[T any](c *call, all []T, defaultLimit int, convert func(T) object) (l *list, cursor any, err error) {
	l = c.newList(defaultLimit)
	position, err := c.position()
	for ; err == nil && position < int64(len(all)); position++ {
		if !l.add(convert(all[position])) {
			return l, cursorAt(position), nil
		}
	}
	return l, nil, err
}
