package machine

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maintenancePause delays the requests of a maintenance check. The check needs no key, and makes the leader read a sample
// of the blocks, so its rate must be bounded. A cached result could be out of date.
const maintenancePause = 300 * time.Millisecond

// CheckMaintenance fails unless this machine may stop now, by the rules of `ashlar node may-stop`.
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

// IsDispensable reports whether the cluster keeps serving without this machine. `ashlar node may-stop` refuses while any
// node is down. Here, nodes may be down if their blocks have been re-replicated. Another machine's node in maintenance
// has been promised that it can stop, although it may still run.
func (m *Machine) IsDispensable(ctx context.Context) bool {
	if m.askMayStop(ctx) == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := m.readLeaderStatus(ctx)
	isAboutToStop := func(n *pb.BlockNode) bool { return !m.isHere(n) && n.GetState() == pb.NodeState_NODE_STATE_MAINTENANCE }
	if err != nil || status.GetAtRiskBlocks() > 0 || slices.ContainsFunc(status.GetNodes(), isAboutToStop) {
		return false
	}
	findings, err := admin.New(m.client).Findings(ctx, false)
	return err == nil && slices.ContainsFunc(findings.GetSurvivesNow().GetMachines(), func(loss *pb.LossOutcome) bool {
		return loss.GetName() == m.Name() && loss.GetKeepsRunning()
	})
}

// askMayStop fails unless the leader says that the quorum and the blocks can do without this machine now.
func (m *Machine) askMayStop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := m.readLeaderStatus(ctx)
	if err != nil {
		return err
	}
	r := m.disks.Record()
	if !hasQuorumWithout(status.GetMembers(), r.Disks) {
		return errMayNotStop("the metadata has no quorum without this machine", "`ashlar doctor` names the voters and links that fail")
	}
	for _, e := range r.Disks {
		for _, node := range m.site().ListNodes(status, e) {
			answer, err := admin.New(m.client).MayStop(ctx, node, 1)
			if err != nil {
				return err
			}
			if !answer.GetMayStop() {
				return errMayNotStop("blocks or writes need this machine now", "`ashlar node may-stop` says why")
			}
		}
	}
	return nil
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

// hasQuorumWithout reports whether a majority of the voters could elect a leader, apart from those on these disks.
func hasQuorumWithout(members []*pb.MetaMember, own []disks.Entry) bool {
	var voters int
	var left []*pb.MetaMember
	for _, member := range members {
		if !member.GetVoter() {
			continue
		}
		voters++
		if !member.GetSilent() && !slices.ContainsFunc(own, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() }) {
			left = append(left, member)
		}
	}
	return links.CountElectors(left, links.IsBroken) > voters/2
}

func errMayNotStop(why, next string) error {
	return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{Why: why, Next: next})
}
