package diagnosis

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// JudgeOthers returns the findings about OtherStores, Move and Undelivered. They are not part of [Diagnose], because
// they explain no symptom of the cluster.
func (m Machine) JudgeOthers() (found []*pb.Finding) {
	for _, store := range m.OtherStores {
		found = append(found, store.Judge())
	}
	if m.Move != nil {
		found = append(found, m.Move.Findings()...)
	}
	if len(m.Undelivered) == 0 {
		return found
	}
	f := advice.NotifyFailed.New(m.subject(), "notifications of this machine cannot be delivered",
		advice.Show("repair the receiver or its setting, and send a test message", "notify", "test"))
	f.Evidence = m.Undelivered
	return append(found, f)
}

// OtherStore is a store that the same user has served at the same address, and whose folders still exist.
type OtherStore struct {
	Folders []string
	// IsNewer means that it began while the store in question existed. Otherwise it was there first.
	IsNewer bool
	// Reminder is the file that records this. Deleting it ends the finding.
	Reminder string
}

// Judge returns the finding about the other store.
func (s OtherStore) Judge() *pb.Finding {
	folders := strings.Join(s.Folders, " ")
	dismiss := "delete this reminder: rm " + advice.Join(s.Reminder)
	if s.IsNewer {
		f := advice.OtherStore.New("store "+folders, "a new store in "+folders+" has run at this address, and has whatever clients wrote meanwhile",
			advice.Read("if its name was mistyped, serve it with another --base-port, copy its objects here, and delete its folders"),
			advice.Read("if you want both stores, "+dismiss).Else())
		f.Severity = pb.Finding_NOTE
		return f
	}
	return advice.OtherStore.New("store "+folders, "this store began empty, but the store in "+folders+" was served at this address before",
		advice.Read("if a folder's name is mistyped, stop the server before clients write, and start it with "+folders),
		advice.Read("if you want the new store, "+dismiss).Else())
}
