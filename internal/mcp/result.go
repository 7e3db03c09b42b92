package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
)

// object is a JSON object.
type object = map[string]any

// result is the outcome of an action.
type result struct {
	members   object
	untrusted []string // paths of the members that other parties wrote
}

func newResult(members object, untrusted ...string) result { return result{members, untrusted} }

// answer runs a call and encodes its result or its error.
func (s *Server) answer(ctx context.Context, t tool, raw []byte, authorize authority) *sdk.CallToolResult {
	r, err := s.run(ctx, t, raw, authorize)
	if err != nil {
		return failure(err)
	}
	// The action has taken effect, so a failed count must not turn it into an error.
	r.members["unread"] = nil
	if unread, err := s.session.CountUnhandled(ctx); err == nil {
		r.members["unread"] = unread
	}
	return r.encode()
}

func failure(err error) *sdk.CallToolResult {
	encoded := errorResult(err).encode()
	encoded.IsError = true
	return encoded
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
	return newResult(object{"error": described}, "error.message")
}

// encode returns the result both as structured content and as text, for clients
// that pass only the text to the model.
func (r result) encode() *sdk.CallToolResult {
	text := r.json()
	return &sdk.CallToolResult{Content: []sdk.Content{&sdk.TextContent{Text: string(text)}}, StructuredContent: json.RawMessage(text)}
}

// json returns the result with invisible characters escaped, so that text hidden
// from a person is not plain text to a model either.
func (r result) json() []byte {
	r.members["untrusted"] = append([]string{}, r.untrusted...)
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(r.members); err != nil {
		return errorResult(err).json()
	}
	return termtext.JSON(bytes.TrimSpace(text.Bytes()))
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

// page converts the part of a list that the arguments cursor and limit select.
func page[T any](c *call, list []T, defaultLimit int, convert func(T) object) (items []object, cursor any, err error) {
	position, err := c.position()
	if err != nil {
		return nil, nil, err
	}
	start := int(min(position, int64(len(list))))
	end := min(start+c.args.integer("limit", defaultLimit), len(list))
	items = []object{}
	for _, item := range list[start:end] {
		items = append(items, convert(item))
	}
	if end < len(list) {
		cursor = cursorAt(int64(end))
	}
	return items, cursor, nil
}
