package diagnosis

import (
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// JudgeOthers returns the findings about OtherStores and Undelivered. They are not part of [Diagnose], because they
// explain no symptom of the cluster.
func (m Machine) JudgeOthers() (found []*pb.Finding) {
	for _, store := range m.OtherStores {
		found = append(found, store.Judge())
	}
	if len(m.Undelivered) == 0 {
		return found
	}
	f := advice.NotifyFailed.New(m.subject(), "notifications of this machine cannot be delivered",
		advice.Show("repair the receiver or its setting, and send a test message", "notify", "test"))
	f.Evidence = m.Undelivered
	return append(found, f)
}
