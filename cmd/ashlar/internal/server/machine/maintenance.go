package machine

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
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
		ctx, cancel := context.WithTimeout(m.metaservers.life, askTimeout)
		defer cancel()
		return nil, m.askMayStop(ctx)
	})
	select {
	case result := <-shared:
		return result.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *Machine) askMayStop(ctx context.Context) error {
	status, err := m.readLeaderStatus(ctx)
	if err != nil {
		return err
	}
	r := m.disks.Record()
	if !hasQuorumWithout(status.GetMembers(), r.Disks) {
		return errMayNotStop("the metadata has no quorum without this machine", "`ashlar member list` shows the voters")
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

// hasQuorumWithout reports whether a majority of the voters responds, apart from those on these disks.
func hasQuorumWithout(members []*pb.MetaMember, own []disks.Entry) bool {
	voters, left := 0, 0
	for _, member := range members {
		if !member.GetVoter() {
			continue
		}
		voters++
		if !member.GetSilent() && !slices.ContainsFunc(own, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() }) {
			left++
		}
	}
	return left > voters/2
}

func errMayNotStop(why, next string) error {
	return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{Why: why, Next: next})
}
