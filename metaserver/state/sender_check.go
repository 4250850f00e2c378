package state

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkSenders checks that the senders are numbered without gaps, and that the index finds each of them and of their
// names. No object names a sender that does not exist.
func checkSenders(w *world) error {
	last, counted := w.cluster.LastSender, uint64(0)
	for row := range w.senders.withPrefix([]byte{senderByNumber}) {
		counted++
		sender := &pb.Sender{}
		if err := decodeExactly(row.key, row.row, sender); err != nil {
			return err
		}
		isUnlisted := func(name *pb.SenderName) bool {
			_, hasID := w.senders.find(keyInSenders(senderByID, name.Id)[1:])
			_, hasName := w.senders.find(keyInSenders(senderByName, name.Name, name.Owner, name.Id)[1:])
			return !hasID || !hasName
		}
		if !slices.Equal(row.key, keySender(counted)[1:]) || slices.ContainsFunc(sender.Names, isUnlisted) {
			return brokenInvariant("senders", "sender %d has the key %x, or the index lacks a name of %v", counted, row.key, sender)
		}
	}
	listed := uint64(0)
	for row := range w.senders.withPrefix([]byte{senderNumber}) {
		listed++
		if len(row.row) != 8 || binary.BigEndian.Uint64(row.row) > last {
			return brokenInvariant("senders", "the sender %q has the number %x", row.key, row.row)
		}
	}
	if counted != last || listed != last {
		return brokenInvariant("senders", "%d senders; %d are listed, and the last number is %d", counted, listed, last)
	}
	var highest uint64
	note := func(o *record.Object) { highest = max(highest, o.By, o.EndedBy) }
	for o := range w.objects.all {
		note(o.row)
	}
	for o := range w.history.all {
		note(o.row)
	}
	for t := range w.trash.all {
		note(trashedObject(t.row))
	}
	if highest > last {
		return brokenInvariant("senders", "an object names sender %d, and the last number is %d", highest, last)
	}
	return nil
}
