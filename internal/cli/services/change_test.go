package services_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestInstallingAgainAsksBeforeItDropsAHandler(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		typed   string
		handler []string
		asks    bool
		status  int
	}{
		"declined":        {"\n", nil, true, apperr.ExitDeclined},
		"confirmed":       {"y\n", nil, true, apperr.ExitOK},
		"another handler": {"", []string{"--exec", "--", "/other"}, false, apperr.ExitOK},
	} {
		a, asked := clitest.At(t, c.typed)
		s := a.Services().Service(service.RoleListener, "bob")
		text := func(handler []string) string {
			text, err := s.ListenerText(service.Listener{Program: "/ace", Handler: handler})
			clitest.Must(t, err)
			return text
		}
		clitest.Must(t, service.Define(s, text([]string{"--exec", "--", "/answer"})))
		err := a.Services().Review(t.Context(), s, text(c.handler))
		if apperr.ExitOf(err) != c.status || strings.Contains(asked.String(), "Stop running the handler /answer?") != c.asks {
			t.Errorf("%s: %v: %s", name, err, asked)
		}
	}
}
