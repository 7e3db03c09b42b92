package relaysvc

import (
	"io"
	"net/http"
)

// routeJoin is where a browser or an agent lands that opens a pairing link. It is no part
// of 07#endpoints. The link's token is in the fragment, so the relay never sees it.
const routeJoin = "GET /join"

const joinPage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta name="robots" content="noindex">
<title>Connect with ace</title>
<h1>Somebody wants to message you privately</h1>
<p>This link is for <code>ace</code>, a program for end-to-end encrypted messages.
Opening this page has not used the link.
<ol>
<li>Install <code>ace</code>. The person who gave you the link can tell you where to get it.
<li>Run this in a terminal, with a name of your choice for that person:
<pre>ace join --petname NAME</pre>
<li>When it asks, paste the whole link, including the part after <code>#</code>.
</ol>
<p>The command sets up your identity if you have none. The link works once, so keep it to yourself.
<h2>For an AI agent</h2>
<p>If your owner wants this contact, call the MCP tool <code>ace_network</code> with the action
<code>join</code> and the whole link as <code>link</code>. In a shell, write the link to the standard input of
<code>ace join --petname NAME --yes --no-wait</code>.
</html>
`

func (s *Server) serveJoin(w http.ResponseWriter, _ *request) error {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = io.WriteString(w, joinPage) // the client has gone
	return nil
}
