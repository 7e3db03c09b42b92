package sqlconn

import (
	"testing"

	sqlite3 "modernc.org/sqlite/lib"
)

func TestKeepPlansCompilesAStatementOnce(t *testing.T) {
	for _, keep := range []bool{false, true} {
		c, err := Open(":memory:", func(err error) error { return err })
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if keep {
			c.KeepPlans()
		}
		s, err := c.Prepare("SELECT name FROM sqlite_schema LIMIT ?")
		if err != nil {
			t.Fatal(err)
		}
		for limit := range int64(3) {
			if err := s.Bind([]any{limit + 1}); err != nil {
				t.Fatal(err)
			}
			if err := s.Run(); err != nil {
				t.Fatal(err)
			}
		}
		if again := sqlite3.Xsqlite3_stmt_status(c.tls, s.p, sqlite3.SQLITE_STMTSTATUS_REPREPARE, 0); (again == 0) != keep {
			t.Errorf("with KeepPlans %v, the statement was compiled again %d times", keep, again)
		}
	}
}
