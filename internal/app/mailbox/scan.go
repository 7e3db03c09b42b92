package mailbox

import (
	"cmp"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

// scan is the state of a search between its transactions.
type scan struct {
	rest      Query // selects what has not been read yet
	match     matcher
	byArrival bool
	size      int // the number of rows in the next batch
	done      bool
}

func newScan(q Query) scan {
	if q.Limit <= 0 {
		q.Limit = math.MaxInt
	}
	return scan{
		rest:      q,
		match:     newMatcher(q.Filter),
		byArrival: q.readsByArrival(),
		size:      min(q.Limit, batchSize),
	}
}

// readsByArrival reports whether q uses the indexes of received messages and not those of the
// folders. The store then skips handled messages and other senders without decrypting them.
func (q Query) readsByArrival() bool {
	if q.Conversation != (Key{}) {
		return false
	}

	needsArrivals := q.OldestFirst || q.Behind != 0 || q.SkipQuiet
	wantsAllReceived := q.Filter.Received && q.Filter.Folder == All && q.Cursor == 0
	return needsArrivals || wantsAllReceived || q.Filter.Unhandled
}

// scanBatch returns the matches among the next rows of s, and moves s behind those rows.
func (b *Mailbox) scanBatch(tx *store.Tx, s *scan) ([]Message, error) {
	rows, err := s.nextRows(tx)
	if err != nil {
		return nil, err
	}

	var found []Message
	folders := s.rest.Filter.folders()
	for _, row := range rows {
		s.moveBehind(row)
		if !slices.Contains(folders, Folder(row.Folder)) {
			continue
		}

		found, err = b.read(tx, found, row, s.match)
		if err != nil {
			return nil, err
		}
		if len(found) == s.rest.Limit {
			break
		}
	}

	s.rest.Limit -= len(found)
	s.done = s.rest.Limit == 0 || len(rows) < s.size
	s.size = batchSize // only the first batch assumes that every row matches
	return found, nil
}

// nextRows returns at most s.size rows of the index that may match.
func (s *scan) nextRows(tx *store.Tx) ([]store.Mail, error) {
	q := s.rest
	if s.byArrival {
		return tx.MailByArrival(q.arrivals(s.size))
	}

	var rows []store.Mail
	for _, folder := range q.Filter.folders() {
		batch := batchOf(q.Conversation, folder, q.before())
		batch.Limit = s.size
		more, err := tx.Mail(batch)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}

	slices.SortFunc(rows, func(x, y store.Mail) int { return cmp.Compare(y.Position, x.Position) })
	return rows[:min(len(rows), s.size)], nil
}

func (q Query) arrivals(limit int) store.ArrivalRange {
	return store.ArrivalRange{
		MessageFilter: store.MessageFilter{
			Peer:      q.Filter.Peer,
			Type:      q.Filter.Type,
			ThreadID:  q.Filter.Thread,
			Unhandled: q.Filter.Unhandled,
			Since:     q.Filter.Since,
			Limit:     limit,
		},
		SkipQuiet:   q.SkipQuiet,
		OldestFirst: q.OldestFirst,
		Behind:      int64(q.Behind),
		Before:      int64(q.Cursor),
	}
}

func (s *scan) moveBehind(row store.Mail) {
	if s.byArrival {
		s.rest.Behind = Arrival(row.Arrival())
	} else {
		s.rest.Cursor = Position(row.Position)
	}
}
