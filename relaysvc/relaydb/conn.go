package relaydb

import "github.com/ace-toolkit/ace/core/sqlconn"

// conn is a connection that one goroutine uses at a time, with scratch buffers
// for reading a queue.
type conn struct {
	*sqlconn.Conn
	found []located // entries of the current read
}

// openConn opens a connection to the file at path and runs the pragmas.
func openConn(path string, pragmas ...string) (*conn, error) {
	c, err := sqlconn.Open(sqlconn.FileURI(path), storage, pragmas...)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}
