package packetlog

// A sync of an append must also commit the file's new size and blocks to the file
// system's journal. So the last segment is extended with zeros in advance, and most syncs
// write only data. fallocate would not help: the first write to its blocks changes the
// journal too.
//
// The format is unchanged. Zeros are not a group, so recovery truncates them like the rest
// of an interrupted write, and Close removes them. A full segment has none.
const (
	// preallocation is how far a segment is extended at a time.
	preallocation = 512 << 10
	// maxPreallocatedGroup is the size from which a group is cheaper to append than to
	// write twice.
	maxPreallocatedGroup = 32 << 10
)

// preallocate extends s if the group that was just written has used up its zeros. A
// failure is ignored, because the next group can be appended.
func (l *Log) preallocate(s *segment, b *Batch) {
	end := b.End() - s.start
	if !l.options.Preallocate || end < s.allocated || b.End()-b.start >= maxPreallocatedGroup {
		return
	}
	s.allocated = min(end+preallocation, l.options.SegmentSize)
	_ = l.zero(s, s.start+end, s.start+s.allocated)
}

// trim removes the zeros of preallocate. If it fails, recovery does.
func (l *Log) trim(s *segment) {
	size := s.size.Load()
	if s.allocated > size && l.options.Before(Change{Kind: Truncate, Path: s.path, Size: size}) == nil {
		_ = s.file.Truncate(size)
	}
}
