package store_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
)

// The driver would take the text after an unescaped & for a parameter, which errors quote.
func TestPasswordParameterWithAnAmpersand(t *testing.T) {
	t.Parallel()
	const base, rest = "postgres://db.example/ace?", pgtest.Password
	for _, query := range []string{
		"password=ab&" + rest + "=ef", "password=ab&" + rest, "password=ab&user=" + rest, "password=ab&sslmode=x&host=" + rest,
		"user=ace&sslpassword=ab&sslkey=" + rest, "%70assword=ab&" + rest + "=ef", "Password=ab&" + rest + "=ef",
	} {
		fails(t, pgdb.CheckURL(base+query), "write & in it as %26")
	}
	for _, query := range []string{"user=ace&password=ab%26cd%3Def", "password=ab&sslmode=require", "sslkey=k&sslpassword=a&password=b"} {
		if err := pgdb.CheckURL(base + query); err != nil {
			t.Errorf("%s %v", query, err)
		}
	}
}

func TestUnsupportedParameterIsNamed(t *testing.T) {
	t.Parallel()
	for _, parameter := range []string{
		"gssencmode=require", "sslcrl=list", "requirepeer=postgres", "requiressl=1", "keepalives_idle=soon", "replication=database",
		"ssl_min_protocol_version=SSLv3", "hostaddr=a,b",
	} {
		name, _, _ := strings.Cut(parameter, "=")
		fails(t, pgdb.CheckURL("postgres://db.example/ace?"+parameter), name)
	}
	if err := pgdb.CheckURL("postgresql://%2Frun%2Fpostgresql/ace"); err != nil {
		t.Error(err)
	}
}

func TestPostgresAcceptsTheParametersOfPsql(t *testing.T) {
	t.Parallel()
	base := pgtest.Start(t).Schema(t)
	open := func(url string) error {
		db, err := pgdb.Open(t.Context(), pgdb.Options{URL: url, Clock: func() int64 { return 1 }, Maintenance: true})
		if err != nil {
			return err
		}
		defer db.Close()
		_, err = db.Used(t.Context())
		return err
	}
	for _, url := range []string{
		base + "&keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&tcp_user_timeout=9000&gssencmode=disable",
		base + "&keepalives=0&sslcompression=0&ssl_min_protocol_version=TLSv1.3&fallback_application_name=x&client_encoding=auto&replication=false",
		strings.Replace(base, "127.0.0.1", "db.invalid", 1) + "&hostaddr=127.0.0.1",
		base + "&application_name=relay@example",
	} {
		if err := open(url); err != nil {
			t.Error(err)
		}
	}
	fails(t, open(base+"&target_session_attrs=best&keepalives=1"), "check target_session_attrs")
}
