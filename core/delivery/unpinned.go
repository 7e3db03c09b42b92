package delivery

import "github.com/ace-toolkit/ace/core/fault"

// awaitPin is the retry of step 3. It keeps the packet's place before what its sender
// has written later, until the inbox is read from its start.
func (in *incoming) awaitPin(why error) error {
	from, seq := in.packet.From, in.packet.Signature.Seq
	if lowest, ok := in.jobs.unpinned[from]; !ok || seq < lowest {
		in.jobs.unpinned[from] = seq
	}
	return retry(why)
}

// checkOrder keeps a packet behind an earlier one of its sender that waits for the pin
// which is there now. One that the pin cannot authenticate yet holds back nothing:
// anybody can send that.
func (in *incoming) checkOrder() error {
	seq, waits := in.jobs.unpinned[in.packet.From]
	if !waits || seq > in.sender.pin.Delegated().Seq {
		return nil
	}
	in.result.early = true
	return retry(fault.New(fault.FetchFailed, "an earlier packet from %s was waiting for its key event log and must be processed first", in.packet.From))
}
