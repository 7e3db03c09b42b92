package storerule

// Left is what a sender can still queue for a recipient.
type Left struct {
	Known          bool
	Entries, Bytes int64
}

// largePacket is the size from which counting a share costs little beside storing the packet.
const largePacket = 256 << 10

// CountShare reports whether [LeftIn] needs the sender's exact share after a packet of
// the given size. Otherwise the whole queue serves as an upper bound for it.
func CountShare(queue Usage, size int64, limit Usage) bool {
	return size >= largePacket || ShareFull(queue, size, limit)
}

// LeftIn returns the least room among a queue, the sender's share of it and the byte
// budget of the recipient's network. An eighth of that budget is not reported, because
// all identities of the network depend on it.
func LeftIn(queue, queueLimit, share, shareLimit Usage, network, networkLimit int64) Left {
	entries, bytes := queueLimit.Entries-queue.Entries, queueLimit.Bytes-queue.Bytes
	if shareLimit.Entries > 0 {
		entries = min(entries, shareLimit.Entries-share.Entries)
	}
	if shareLimit.Bytes > 0 {
		bytes = min(bytes, shareLimit.Bytes-share.Bytes)
	}
	if networkLimit > 0 {
		bytes = min(bytes, networkLimit-networkLimit/8-network)
	}
	return Left{Known: true, Entries: max(0, entries), Bytes: max(0, bytes)}
}
