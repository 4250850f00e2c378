package machine

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maintenancePause delays the requests of a maintenance check. The check needs no key, and makes the leader read a sample
// of the blocks, so its rate must be bounded. A cached result could be out of date.
const maintenancePause = 300 * time.Millisecond

// CheckMaintenance fails unless this machine may stop now.
func (m *Machine) CheckMaintenance(ctx context.Context) error {
	if err := m.CheckRedundancy(ctx); err != nil {
		return err
	}
	shared := m.maintenance.DoChan("", func() (any, error) {
		time.Sleep(maintenancePause)
		return nil, m.askMayStop(m.metaservers.life)
	})
	select {
	case result := <-shared:
		return result.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// askMayStop gives no details, because anybody may read its error.
func (m *Machine) askMayStop(ctx context.Context) error {
	answer, err := m.monitor.AskToStop(ctx)
	if err != nil || answer.Why == "" {
		return err
	}
	why := "the cluster needs this machine now"
	if answer.IsAlwaysNeeded {
		why = "the cluster cannot do without this machine"
	}
	return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{Why: why, Next: "`ashlar node may-stop` says why"})
}

// ListOtherHosts returns the hosts of the other machines that are not drained, as of the last status of the cluster.
func (m *Machine) ListOtherHosts() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.otherHosts
}

// noteOtherNodes runs in every round of reconciliation, also while the store serves only reads.
func (m *Machine) noteOtherNodes(status *pb.ClusterStatus) {
	var hosts []string
	for _, n := range status.GetNodes() {
		if !m.isHere(n) && n.GetState() != pb.NodeState_NODE_STATE_DRAINED {
			hosts = append(hosts, hostport.Host(n.GetAddress()))
		}
	}
	slices.Sort(hosts)
	isAlone := m.isAlone(status)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.otherHosts, m.filling.isAlone = slices.Compact(hosts), isAlone
}
