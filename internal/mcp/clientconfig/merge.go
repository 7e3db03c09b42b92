package clientconfig

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// serverName is our entry among the client's servers.
const serverName = "ace"

// Merge returns the text of a settings file with the server added or updated. Text
// outside that server stays as it is, including comments.
func (c Client) Merge(old []byte, server Server) ([]byte, error) {
	merge := c.mergeJSON
	if c.toml {
		merge = c.mergeTOML
	}
	text, err := merge(userinput.UTF8(old), server)
	if err != nil {
		return nil, uneditable(c.File, err)
	}
	return text, nil
}

func uneditable(file string, err error) error {
	return apperr.SetHint(apperr.Usagef("cannot change %s: %v", file, err), "nothing was changed; correct the file, or omit --write and add the settings yourself")
}

// over returns the server with what the user added to an earlier entry: members such
// as a timeout or a list of allowed tools, and variables that ace never writes.
func (s Server) over(earlier map[string]any) Server {
	merged := Server{}
	transport := []string{"type", "command", "args", "env", "environment", "url", "httpUrl", "headers", "bearer_token_env_var", "transport"}
	for name, value := range earlier {
		if !slices.Contains(transport, name) {
			merged[name] = value
		}
	}
	for name, value := range s {
		if w, ok := value.(withdrawn); !ok {
			merged[name] = value
		} else if merged[name] == w.value {
			delete(merged, name)
		}
	}
	for _, member := range []string{"env", "environment"} {
		if s[member] == nil {
			continue
		}
		all := object{}
		env, _ := earlier[member].(object)
		maps.Copy(all, env)
		maps.DeleteFunc(all, isOurVariable)
		switch ours := s[member].(type) {
		case object: // the result of an earlier call
			maps.Copy(all, ours)
		case map[string]string:
			for name, value := range ours {
				all[name] = value
			}
		}
		merged[member] = all
	}
	return merged
}

// withdrawn, as a member of a server, deletes that member of an earlier entry if it has
// the value.
type withdrawn struct{ value any }

// isOurVariable reports whether ace mcp config may have written a server's variable. It never
// writes a proxy with credentials.
func isOurVariable(name string, value any) bool {
	switch text, _ := value.(string); name {
	case "HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy":
		return !strings.Contains(text, "@")
	case "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_RUNTIME_DIR", "TMPDIR", "PATH", "SSL_CERT_FILE", "SSL_CERT_DIR",
		"DBUS_SESSION_BUS_ADDRESS", "GNUPGHOME", "PASSWORD_STORE_DIR":
		return true
	}
	return false
}

func (c Client) mergeTOML(old []byte, server Server) ([]byte, error) {
	settings, err := tomlfile.Parse(c.File, old)
	if err != nil {
		return nil, err
	}
	servers, _ := settings.Tree[c.table].(map[string]any)
	earlier, _ := servers[serverName].(map[string]any)
	server = server.over(earlier)
	if sameJSON(server, earlier) { // moving the entry to the end would change the file
		return old, nil
	}
	rest, err := tomlfile.Unset(c.File, old, tomlfile.Key{c.table, serverName})
	if err != nil {
		return nil, err
	}
	var entry bytes.Buffer
	encoder := toml.NewEncoder(&entry)
	encoder.Indent = ""
	if err := encoder.Encode(map[string]any{c.table: map[string]any{serverName: server}}); err != nil {
		return nil, err
	}
	text := bytes.TrimRight(rest, "\r\n")
	if len(text) > 0 {
		text = append(text, "\n\n"...)
	}
	text = append(text, bytes.TrimPrefix(entry.Bytes(), []byte("["+c.table+"]\n"))...) // the file may have that header
	_, err = tomlfile.Parse(c.File, text)
	return text, err
}

func sameJSON(a, b any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

func (c Client) mergeJSON(old []byte, server Server) ([]byte, error) {
	return c.editJSON(old, func(root node) error {
		earlier, _ := root.find(c.serverPath()...).decode().(object) // any other value has nothing to keep
		return root.set(server.over(earlier), c.serverPath()...)
	})
}
