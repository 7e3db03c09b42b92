package diagnosis

import (
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/store"
)

// checkInstallations reports that another installation has published the identity.
func (x *exam) checkInstallations(tx *store.Tx) error {
	at, err := presence.OtherInstallation(tx, x.now)
	if at != 0 && !x.Answer.KeysReplaced { // that has its own finding
		x.add(Warning, "other_installation", "this identity is also in use on another machine, last seen %s, and each message reaches only one of the two", x.when(at)).
			advise("stop using ace on one of them; then, on the one that you keep, run", "publish --force")
	}
	return err
}
