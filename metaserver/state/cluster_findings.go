package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MaxPastFindings bounds the history of findings.
const MaxPastFindings = 500

func validateNoteFindings(q *pb.FindingHistory) error {
	if len(q.Findings) > MaxPastFindings {
		return protocol.Errorf(protocol.TooLarge, "the history must have at most %d findings, not %d", MaxPastFindings, len(q.Findings))
	}
	return nil
}

// noteFindings replaces the history of findings, which only the leader writes. It allocates no log version, because
// nothing that clients see has changed.
func (a *applier) noteFindings(q *pb.FindingHistory) *record.Result {
	a.store([]byte{tableFindings}, q)
	return a.success()
}

// FindingHistory returns what the leaders have found wrong. It is empty below feature level 8.
func FindingHistory(r Reader) (*pb.FindingHistory, error) {
	history := &pb.FindingHistory{}
	_, err := load(r, []byte{tableFindings}, history)
	return history, err
}
