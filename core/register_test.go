package core_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// A registration that the relay refused at every timestamp counted as made
// (07#registration step 6).
func TestRegistrationInConflictToTheEnd(t *testing.T) {
	t.Parallel()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusConflict)
		w.Write([]byte(`{"error":"identity_conflict","message":"no"}`))
	}))
	defer refusing.Close()
	report, err := newAgent(t, &relay{url: refusing.URL}, open()).Upkeep(t.Context())
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	var refusal *fault.Error
	if f := report.Failures[0]; f.Step != core.UpkeepRegistration || !errors.As(f.Err, &refusal) || refusal.Remote != string(relayapi.IdentityConflict) {
		t.Errorf("%+v", f)
	}
}
