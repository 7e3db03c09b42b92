package store

import (
	"cmp"
	"math"
)

// Arrival numbers the received messages in the order in which they were stored. It is 0 for an
// outgoing message.
func (m Mail) Arrival() int64 { return max(m.source, 0) }

// ArrivalRange selects the first Limit received messages behind an arrival, in all folders.
type ArrivalRange struct {
	MessageFilter
	SkipQuiet   bool // see [Tx.SetQuiet]
	OldestFirst bool
	Behind      int64 // the last [Mail.Arrival] of the previous range, or 0
	Before      int64 // only below this position in the mailbox; 0 means no bound
}

// MailByArrival returns the rows of a range. If the range has only unhandled messages, the cost
// does not depend on the number of handled ones.
func (tx *Tx) MailByArrival(r ArrivalRange) ([]Mail, error) {
	query, args := r.statement()
	return rows(tx, scanMail, query, args...)
}

func (r ArrivalRange) statement() (query string, args []any) {
	index := "NOT INDEXED"
	switch {
	case r.Unhandled && r.SkipQuiet:
		index = "INDEXED BY message_waiting"
	case r.Unhandled:
		index = "INDEXED BY message_unhandled"
	}

	where, args := r.where()
	if r.SkipQuiet {
		where += " AND quiet = 0"
	}
	if r.Before != 0 {
		where += " AND (SELECT position FROM mail WHERE source = seq) < ?"
		args = append(args, r.Before)
	}

	order := "ASC"
	if r.OldestFirst {
		where += " AND seq > ?"
		args = append(args, r.Behind)
	} else {
		order = "DESC"
		where += " AND seq < ?"
		args = append(args, cmp.Or(r.Behind, math.MaxInt64))
	}

	// With a bare parameter as its limit, SQLite would compile the statement again for each poll.
	arrivals := "SELECT seq FROM message " + index + " WHERE " + where + " ORDER BY seq " + order + " LIMIT ? + 0"
	return selectMail + "source IN (" + arrivals + ") ORDER BY source " + order, append(args, r.Limit)
}
