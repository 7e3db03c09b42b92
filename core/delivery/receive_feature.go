package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// addMessage puts a message into the inbox and shows it to the features.
func (n *Node) addMessage(tx *store.Tx, m store.Message, body wire.Value, now int64) error {
	return n.features.Receive(tx, featureMessage(m, body), now, func() error { return tx.AddMessage(m) })
}

// refuseMessage turns a feature's error about a message into a disposition, as [refusal]
// does. It also deletes the parts of a rejected file.
func (in *incoming) refuseMessage(tx *store.Tx, m store.Message, cause error) error {
	disposition := refusal(cause)

	_, rejected := errors.AsType[*stop](disposition)
	if rejected && m.Type == file.ID {
		if _, err := CancelIncomingFile(tx, m.Peer, m.MessageID); err != nil {
			return err
		}
	}
	return disposition
}

// checkDiscarded treats a message that a feature discards like the retry of a deleted one. A
// file is cancelled instead.
func (in *incoming) checkDiscarded(tx *store.Tx, m store.Message) error {
	discards, err := in.n.features.Discards(tx, featureMessage(m, in.content.Body), in.now)
	if err != nil || !discards {
		return err
	}
	if m.Type == file.ID {
		return in.refuseMessage(tx, m, fault.New(file.Cancelled, "the file is deleted"))
	}
	return &stop{Duplicate, errSeen}
}

// processControl is step 10 for a feature's control message.
func (in *incoming) processControl(tx *store.Tx, m store.Message) error {
	clear(in.cache.peers) // the feature may change any contact

	control := featureMessage(m, in.content.Body)
	control.Withholds = func(carried feature.Message) (bool, error) {
		withheld, _, err := in.n.withholdsMessage(tx, carried)
		return withheld, err
	}
	return refusal(in.n.features.Control(tx, control, in.now))
}
