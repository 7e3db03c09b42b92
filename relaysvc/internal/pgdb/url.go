package pgdb

import (
	"cmp"
	"errors"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/ace-toolkit/ace/core/fault"
)

const (
	poolConnections = 16              // unless the URL sets pool_max_conns
	connectTimeout  = 5 * time.Second // for each host, unless the URL sets connect_timeout
)

// socketFolder removes the encoded slashes of a host that is the folder of a Unix
// socket, which net/url refuses.
var socketFolder = strings.NewReplacer("%2F", "", "%2f", "")

// CheckURL validates the form of a connection URL without reading any file. Its
// error never quotes the URL.
func CheckURL(text string) error {
	scheme, rest, _ := strings.Cut(text, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		return errors.New("must be a URL such as postgres://USER:PASSWORD@HOST/DATABASE")
	}
	// Errors show the host, port and database name, so no part of a password may be
	// taken for them. The driver ends the password at the first @.
	authority, tail := rest, ""
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		authority, tail = rest[:end], rest[end:]
	}
	user, hosts := "", authority
	if at := strings.Index(authority, "@"); at >= 0 {
		user, hosts = authority[:at+1], authority[at+1:]
	}
	for host := range strings.SplitSeq(hosts, ",") {
		if _, err := url.Parse("postgres://" + user + socketFolder.Replace(host) + tail); err != nil || strings.Contains(host, "@") || hasStrayAt(tail) {
			return errors.New("is not a valid URL; check the port, and percent-encode special characters in the password, such as %2F for / and %40 for @")
		}
	}
	location, query, _ := strings.Cut(hosts+tail, "?")
	if strings.Contains(location, "=") {
		return errors.New("has a parameter in its host or database name; put ? before the first parameter and & between them")
	}
	if err := checkPasswordIsLast(query); err != nil {
		return err
	}
	return checkParameters(query)
}

// hasStrayAt reports whether the text after the hosts has an @ that may be the end of a
// password. After a path, a parameter's value may contain one, as in /ace?user=me@example.
// Without a path, the driver ends the password even there.
func hasStrayAt(tail string) bool {
	path, query, _ := strings.Cut(tail, "?")
	if !strings.HasPrefix(path, "/") {
		return strings.Contains(tail, "@")
	}
	for parameter := range strings.SplitSeq(query, "&") {
		if name, _, _ := strings.Cut(parameter, "="); strings.Contains(name, "@") {
			return true
		}
	}
	return strings.Contains(path, "@")
}

// checkPasswordIsLast refuses a parameter after a password. It could be the rest of a
// password that contains &, and errors quote the names and values of parameters. Only
// parameters that no error quotes may follow.
func checkPasswordIsLast(query string) error {
	afterPassword := false
	for parameter := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(parameter, "=")
		if afterPassword && !slices.Contains([]string{"password", "sslpassword", "sslmode"}, name) {
			return errors.New("has a parameter after a password; put the password last, and write & in it as %26")
		}
		if decoded, err := url.PathUnescape(name); err == nil {
			name = decoded
		}
		afterPassword = afterPassword || strings.Contains(strings.ToLower(name), "password")
	}
	return nil
}

// invalidParameter names the parameter without which the driver accepts the URL.
func invalidParameter(text string) string {
	base, query, _ := strings.Cut(text, "?")
	all := strings.Split(query, "&")
	for i, parameter := range all {
		rest := strings.Join(slices.Delete(slices.Clone(all), i, i+1), "&")
		if _, err := pgxpool.ParseConfig(base + "?" + rest); err == nil {
			name, _, _ := strings.Cut(parameter, "=")
			return name
		}
	}
	return "sslmode, the certificate files and any numbers"
}

func parseURL(text string) (*pgxpool.Config, error) {
	if err := CheckURL(text); err != nil {
		return nil, fault.Wrapf(fault.InvalidArgument, err, "the database URL")
	}
	c, err := pgxpool.ParseConfig(text)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fault.Wrapf(fault.InvalidArgument, file, "the database URL names a file that cannot be read")
	}
	if err != nil { // its text quotes the URL
		return nil, fault.New(fault.InvalidArgument, "the database URL has an invalid port or parameter; check %s", invalidParameter(text))
	}
	if err := applyParameters(&c.ConnConfig.Config); err != nil {
		return nil, fault.Wrapf(fault.InvalidArgument, err, "the database URL")
	}
	if !strings.Contains(text, "pool_max_conns=") {
		c.MaxConns = poolConnections
	}
	conn := c.ConnConfig
	conn.ConnectTimeout = cmp.Or(conn.ConnectTimeout, connectTimeout)
	// Named statements do not survive a transaction pooler, and their cached plans
	// would outlive the table sizes that they were made for.
	conn.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	if conn.ValidateConnect == nil { // picks the primary from a list of hosts
		conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	conn.OnNotice = func(c *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			c.CustomData()[warningKey] = n.Message
		}
	}
	return c, nil
}
