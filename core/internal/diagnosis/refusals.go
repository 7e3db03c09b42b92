package diagnosis

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/store"
)

// maxFailingPeers limits the peers whose last attempt is examined.
const maxFailingPeers = 20

// checkRefusals reports the peers' relays that refused the last attempt of a waiting message.
func (x *exam) checkRefusals(tx *store.Tx) error {
	peers, err := tx.FailingPeers(maxFailingPeers)
	if err != nil {
		return err
	}
	for _, peer := range peers {
		failures, err := tx.RelayFailures(peer)
		if err != nil {
			return err
		}
		name, err := tx.Name(peer)
		if err != nil {
			return err
		}
		for _, f := range failures {
			if refusal := refusalBy(f.Relay, failures); refusal != nil && !relayerr.ClockRefused(refusal) {
				x.add(Warning, "messages_refused", "the relay %s refused your last message to %s", f.Relay, cmp.Or(name, peer)).
					about(peer).advise("this ends when the relay accepts the message, or when the message expires or you abandon it; for the cause, run", "why "+peer)
			}
		}
	}
	return nil
}

// refusalBy returns a relay's failure if it is a lasting refusal, or else nil.
func refusalBy(relay string, failures []store.RelayFailure) error {
	for _, f := range failures {
		if code := fault.Code(f.Code); f.Relay == relay && f.Status != 0 && code.Category() != fault.Transient {
			return &fault.Error{Code: code, Status: f.Status, Remote: f.RemoteCode}
		}
	}
	return nil
}
