package mcp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// A confined token has one conversation: the posts of a room, or the direct messages with a
// peer. It cannot write to, read or learn of any other.
//
//   - This file says which actions and routes it may use.
//   - confine_calls.go checks and rewrites the arguments of each.
//   - confine_results.go removes what results, errors and events would reveal.

// rule says how a confined token uses an action or a route. The zero value refuses it.
type rule struct {
	rooms, peers bool   // the kinds of conversation for which it is allowed
	path         string // of a route, as in the OpenAPI document
	// confine runs the action within the conversation. It is nil for a route that runs none.
	confine func(c *call, ctx context.Context, run runner) (result, error)
}

type runner = func(*call, context.Context) (result, error)

func allowed(confine func(*call, context.Context, runner) (result, error)) rule {
	return rule{rooms: true, peers: true, confine: confine}
}

func (r rule) at(path string) rule {
	r.path = path
	return r
}

// confinement has a rule for each action of a tool, as "TOOL ACTION", and for each route, by the
// name of its action. What it lacks is refused.
func confinement() map[string]rule {
	var refused rule
	return map[string]rule{
		"ace_identity identity": allowed((*call).confineIdentity),

		"ace_send send": allowed((*call).confineSend),
		"ace_ask ask":   allowed((*call).confineSend),

		"ace_inbox read":         allowed((*call).confineRead),
		"ace_inbox conversation": allowed((*call).confineList),
		"ace_inbox search":       allowed((*call).confineList),
		"ace_inbox file":         allowed((*call).confineFile),
		"ace_inbox ack":          allowed((*call).confineAck),

		"ace_outbox list":     allowed((*call).confineOutbox),
		"ace_outbox retry":    allowed((*call).confineEntry),
		"ace_outbox abandon":  allowed((*call).confineEntry),
		"ace_outbox withdraw": {rooms: true, confine: (*call).confineEntry},

		"ace_threads threads": {peers: true, confine: (*call).confineThreads},

		"ace_rooms list":     {rooms: true, confine: (*call).confineRooms},
		"ace_rooms create":   refused,
		"ace_rooms invite":   refused,
		"ace_rooms accept":   refused,
		"ace_rooms remove":   refused,
		"ace_rooms transfer": refused,
		"ace_rooms leave":    refused,

		"ace_network discover":          refused,
		"ace_network lookup":            refused,
		"ace_network requests":          refused,
		"ace_network peers":             refused,
		"ace_network import":            refused,
		"ace_network import_invitation": refused,
		"ace_network publish":           refused,
		"ace_network connect":           refused,
		"ace_network join":              refused,
		"ace_network reject":            refused,
		"ace_network block":             refused,
		"ace_network invite":            refused,
		"ace_network pair":              refused,
		"ace_network accept":            refused,
		"ace_network unblock":           refused,

		// The folder for files is shared with other conversations.
		"ace_files send": refused,
		"ace_files save": refused,

		"upload":   allowed((*call).confineSend).at(filesPath),
		"download": allowed((*call).confineDownload).at(filesPath + "/{messageId}"),
		"events":   allowed((*call).filtered).at(eventsPath), // by seesNews
		"news":     allowed((*call).filtered).at(NewsPath),   // by its cursor
		"openapi":  allowed(nil).at(openAPIPath),
	}
}

func (r rule) allows(only string) bool {
	if _, inRoom := room.ParseAddress(only); inRoom {
		return r.rooms
	}
	return r.peers
}

// ruleKey returns the key of an action in [confinement]. The tool of a route has no name.
func ruleKey(t tool, a action) string { return strings.TrimSpace(t.name + " " + a.name) }

// errConfined is the cause of every refusal that is due to a token's confinement.
var errConfined = errors.New("this token is confined to one conversation")

func refuseConfined(hint, format string, args ...any) error {
	return apperr.SetHint(confinedError(format, args...), "%s", hint)
}

// confinedError is refuseConfined without a hint.
func confinedError(format string, args ...any) error {
	return fault.Wrap(fault.NotPermitted, fmt.Errorf("%w, so %s", errConfined, fmt.Sprintf(format, args...)))
}

const unconfinedHint = "ask the owner for a token without --only"

// permitAction is [Server.permit], and also applies the caller's confinement.
func (s *Server) permitAction(caller token.Token, t tool, a action) error {
	if r := s.rules[ruleKey(t, a)]; caller.Only != "" && (!r.allows(caller.Only) || r.confine == nil) {
		return refuseConfined(unconfinedHint, "it cannot use the action %s", a.name)
	}
	if t.name == askName { // it returns the answer
		if err := s.permit(caller, action{name: a.name, scope: token.Read}); err != nil {
			return err
		}
	}
	return s.permit(caller, a)
}

// permitRoute fails unless the caller's confinement allows the path of a request. The rules of
// their actions confine the tools.
func (s *Server) permitRoute(caller token.Token, r *http.Request) error {
	path := r.URL.Path
	if caller.Only == "" || path == Path || strings.HasPrefix(path, toolsPath) {
		return nil
	}
	for _, route := range s.rules {
		prefix, _, hasParameter := strings.Cut(route.path, "{")
		if route.path != "" && route.allows(caller.Only) && (path == route.path || hasParameter && strings.HasPrefix(path, prefix)) {
			return nil
		}
	}
	return refuseConfined("GET "+openAPIPath+" lists the routes", "it cannot use this path")
}

// runConfined runs an action that [Server.permitAction] has allowed for a confined token.
func (c *call) runConfined(ctx context.Context, t tool, a action) (r result, err error) {
	key := ruleKey(t, a)
	cursor, err := c.caller.OpenPosition(key, c.args.text("cursor"))
	if err != nil {
		return r, badArgument("give the cursor of the previous result, or omit it to start again", "the cursor is not valid: %v", err)
	}
	if cursor != "" {
		c.set("cursor", cursor)
	}
	if r, err = c.rules[key].confine(c, ctx, a.run); err != nil {
		return r, err
	}
	c.concealNames(c.lifetime, r.members)
	if cursor, ok := r.members["cursor"].(string); ok {
		r.members["cursor"], err = c.caller.SealPosition(key, cursor)
	}
	return r, err
}
