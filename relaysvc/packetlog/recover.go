package packetlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/ace-toolkit/ace/core/fault"
)

// Record is a packet in the log and its metadata.
type Record struct {
	Place, Size int64
	Said        []byte // the metadata; valid during the call
}

// Recover calls yield with every packet from the place from, in order. from must
// be a group boundary that the store knows to be synced, or the end of the log.
//
// The first incomplete group was being written during a power failure, so none
// of its sends were accepted. Recover truncates the log there, syncs the rest
// and returns the number of bytes dropped. Code: storage_failed.
func (l *Log) Recover(from int64, yield func(Record) error) (dropped int64, err error) {
	if err := l.checkReaches(from); err != nil {
		return 0, err
	}
	at := from
	for {
		next, err := l.group(at, yield)
		if err != nil {
			return 0, err
		}
		if next == at {
			break
		}
		at = next
	}
	if dropped, err = l.cutFrom(at); err != nil {
		return dropped, err
	}
	for _, s := range l.all() {
		if s.start+s.size.Load() >= from {
			l.appended(s) // a killed process may have left it unsynced
		}
	}
	l.end = at
	return dropped, l.Sync(at)
}

// checkReaches refuses a log with a gap at from, caused by a missing or short
// file. Recovery would otherwise drop the accepted packets after the gap.
func (l *Log) checkReaches(from int64) error {
	for _, s := range l.all() {
		switch {
		case s.start > from:
			return fault.New(fault.StorageFailed, "the packet log before %s is missing", s.path)
		case from <= s.start+s.size.Load():
			return nil
		}
	}
	return nil
}

// group yields the records of the group at a place and returns its end. It
// returns at if there is no complete group.
func (l *Log) group(at int64, yield func(Record) error) (next int64, err error) {
	s := l.holding(at)
	if s == nil {
		return at, nil
	}
	if at == s.start {
		return at + int64(segmentHeaderSize), nil
	}
	header := make([]byte, groupHeaderSize)
	if err := s.readAt(header, at); err != nil {
		return at, unlessMissing(err)
	}
	bodies, frames := int64(binary.BigEndian.Uint32(header[16:])), int64(binary.BigEndian.Uint32(header[20:]))
	left := s.start + s.size.Load() - at - groupHeaderSize
	if string(header[:4]) != groupMark || int64(binary.BigEndian.Uint64(header[8:])) != at || bodies+frames > left {
		return at, nil
	}
	data := make([]byte, bodies+frames)
	if err := s.readAt(data, at+groupHeaderSize); err != nil {
		return at, unlessMissing(err)
	}
	if binary.BigEndian.Uint32(header[4:]) != checksum(header, data[bodies:]) {
		return at, nil
	}
	records, whole := parse(data[:bodies], data[bodies:], at+groupHeaderSize)
	if !whole || len(records) != int(binary.BigEndian.Uint32(header[24:])) {
		return at, nil
	}
	for _, r := range records {
		if err := yield(r); err != nil {
			return at, err
		}
	}
	return at + groupHeaderSize + bodies + frames, nil
}

func unlessMissing(err error) error {
	if errors.Is(err, ErrMissing) {
		return nil
	}
	return err
}

// parse returns the records of a group whose bodies start at place, and whether
// all checksums match.
func parse(bodies, frames []byte, place int64) (records []Record, whole bool) {
	for len(frames) > 0 {
		if len(frames) < frameSize {
			return nil, false
		}
		size, sum, metaSize := int64(binary.BigEndian.Uint32(frames)), binary.BigEndian.Uint32(frames[4:]), int64(binary.BigEndian.Uint16(frames[8:]))
		frames = frames[frameSize:]
		if size+metaSize > int64(len(bodies)) || crc32.Checksum(bodies[:size+metaSize], castagnoli()) != sum {
			return nil, false
		}
		records = append(records, Record{Place: place, Size: size, Said: bodies[size : size+metaSize]})
		bodies, place = bodies[size+metaSize:], place+size+metaSize
	}
	return records, len(bodies) == 0
}

// cutFrom truncates the log at a place.
func (l *Log) cutFrom(at int64) (dropped int64, err error) {
	for _, s := range l.all() {
		end := s.start + s.size.Load()
		switch {
		case end <= at:
			continue
		case s.start >= at:
			err = l.Remove(s.start)
		default:
			err = l.cut(s, at)
		}
		if err != nil {
			return dropped, err
		}
		dropped += end - max(at, s.start)
	}
	return dropped, nil
}
