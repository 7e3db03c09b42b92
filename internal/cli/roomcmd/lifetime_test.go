package roomcmd_test

import "testing"

func TestAConfiguredExpiryLimitsPosts(t *testing.T) {
	const hours = " --jq (.expires_at-.queued_at)/3600"
	s := newTeam(t)
	s.form("1", "bob")
	s.prints("2160", "ann send team first"+hours)

	s.run("ann config set outbox.expire 1h")
	s.prints("1", "ann send team second"+hours)
	s.prints("2", "ann send team third --expire 2h"+hours)
}
