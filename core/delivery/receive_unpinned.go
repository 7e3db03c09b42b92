package delivery

import "github.com/ace-toolkit/ace/core/fault"

// awaitPin returns the retry of step 3. It records the waiting packet, so that
// checkOrder can keep the sender's later packets behind it until the inbox is
// refetched.
func (in *incoming) awaitPin(why error) error {
	from, seq := in.packet.From, in.packet.Signature.Seq
	if lowest, ok := in.jobs.unpinned[from]; !ok || seq < lowest {
		in.jobs.unpinned[from] = seq
	}
	return retry(why)
}

// checkOrder defers a packet if an earlier packet from the same sender is waiting for a
// pin that has now arrived. An earlier packet that the pin still cannot authenticate
// defers nothing, because anyone could have forged it.
func (in *incoming) checkOrder() error {
	seq, waits := in.jobs.unpinned[in.packet.From]
	if !waits || seq > in.sender.pin.Delegated().Seq {
		return nil
	}
	in.result.early = true
	return retry(fault.New(fault.FetchFailed, "an earlier packet from %s was waiting for its key event log and must be processed first", in.packet.From))
}
