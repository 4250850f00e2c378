package machine

import (
	"context"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol/pb"
)

// IsNeededNow reports whether the leader says that the cluster has no quorum without this machine now, although it would
// if all were well. It is false for a machine that is always needed, because no wait would change that.
func (m *Machine) IsNeededNow(ctx context.Context) bool {
	if !isClosed(m.connected) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	findings, err := admin.New(m.client).Findings(ctx, false)
	return err == nil && isNeededOnlyNow(findings.GetSurvives(), findings.GetSurvivesNow(), m.Name())
}

// isNeededOnlyNow ignores an outcome with lost data: one block that is lost already would make it so for every machine.
func isNeededOnlyNow(normally, now *pb.Survival, machine string) bool {
	find := func(s *pb.Survival) *pb.LossOutcome {
		for _, loss := range s.GetMachines() {
			if loss.GetName() == machine {
				return loss
			}
		}
		return nil
	}
	lacksQuorum := find(now).GetData() != pb.LossOutcome_LOST && !find(now).GetKeepsRunning()
	return lacksQuorum && find(normally).GetKeepsRunning()
}
