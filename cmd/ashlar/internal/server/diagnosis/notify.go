package diagnosis

import (
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// JudgeReceivers returns the finding about Undelivered, if any. It is not part of [Diagnose], because it explains no
// symptom of the cluster.
func (m Machine) JudgeReceivers() []*pb.Finding {
	if len(m.Undelivered) == 0 {
		return nil
	}
	f := advice.NotifyFailed.New(m.subject(), "notifications of this machine cannot be delivered",
		advice.Show("repair the receiver or its setting, and send a test message", "notify", "test"))
	f.Evidence = m.Undelivered
	return []*pb.Finding{f}
}
