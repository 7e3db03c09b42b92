package mcpcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/internal/mcp"
)

// NewAPICmd returns ace api, which reports version to its clients.
func NewAPICmd(a *command.Invocation, version string) *cobra.Command {
	return a.Group(&cobra.Command{Use: "api", Short: "Use your mailbox from any language over HTTP"}, newAPIServeCmd(a, version), newOpenAPICmd(a, version))
}

func newAPIServeCmd(a *command.Invocation, version string) *cobra.Command {
	o := mcp.Options{Version: version}
	var address string
	c := &cobra.Command{
		Use:   "serve [--http ADDR] [--public-url URL] [flags]",
		Short: "Serve the local HTTP API",
		Long: `Serve a JSON API on loopback or a Unix socket, and print its address. This is
the server of ace mcp --http with more routes. Each request needs a token from
ace token create, and your policy applies.

  POST /v1/tools/NAME     call a tool, such as ace_send or ace_inbox
  GET  /v1/events         server-sent events that resume with Last-Event-ID
  POST /v1/files          send the body as a file: ?to=PEER&name=NAME
  GET  /v1/files/ID       get the content of a received file
  GET  /v1/openapi.json   the description of all routes
  POST /mcp               the Model Context Protocol

For callers on other machines, put a proxy or tunnel with TLS in front of the
server, and give its address as --public-url. ace service install api keeps the
server running.

The server receives messages and does upkeep. While ace listen runs, the server
reads what the listener stores. --timeout limits each call, apart from its wait.`,
		Example: `  export ACE_API_TOKEN=$(ace token create my-program)
  ace api serve &
  curl -H "Authorization: Bearer $ACE_API_TOKEN" 127.0.0.1:8765/v1/events`,
	}
	addAPIFlags(c, &address, &o)
	return a.Leaf(c, 0, 0, nil, func(ctx context.Context, _ []string) (err error) {
		if o.Files, err = filesFolder(a, o.Files); err != nil {
			return err
		}
		return serveHTTP(ctx, a, address, o, httpService{"", (*mcp.Server).ServeAPI})
	})
}

func addAPIFlags(c *cobra.Command, address *string, o *mcp.Options) {
	c.Flags().StringVar(address, "http", mcp.DefaultAPIAddress, "listen at `ADDR`: 127.0.0.1:PORT or unix:PATH")
	command.AddPublicURLFlag(c, &o.PublicURL)
	c.Flags().BoolVar(&o.AllowAdmission, "allow-admission", false, admissionUsage)
	c.Flags().StringVar(&o.Files, "files", "", filesUsage)
}

// APIServer describes ace api serve to ace service.
func APIServer(a *command.Invocation) services.Server {
	addFlags := func(c *cobra.Command) func() ([]string, error) {
		var typed string
		var o mcp.Options
		addAPIFlags(c, &typed, &o)
		return func() ([]string, error) {
			words, err := command.ServiceAddress(typed, o.PublicURL)
			if err != nil {
				return nil, err
			}
			files, err := filesFolder(a, o.Files)
			return append(words, serverFlags{admission: o.AllowAdmission, files: files}.words()...), err
		}
	}
	return services.Server{Name: "api", Command: []string{"api", "serve"}, AddFlags: addFlags, Example: "  ace service install api --public-url https://ann.example"}
}

func newOpenAPICmd(a *command.Invocation, version string) *cobra.Command {
	c := &cobra.Command{
		Use:     "openapi",
		Short:   "Print the API's OpenAPI document",
		Long:    "Print the OpenAPI 3.1 document of ace api serve, for a client generator. This\nneeds no identity and no server.",
		Example: "  ace api openapi >openapi.json",
	}
	return a.Leaf(c, 0, 0, nil, func(context.Context, []string) error {
		_, err := fmt.Fprintf(a.IO.Out, "%s\n", mcp.OpenAPI(version))
		return err
	})
}
