package identity

import (
	"context"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// mayUseKind reserves limits for operators. A tenant reads its own quota with OwnerUsage.
func (m manager) mayUseKind(kind pb.IdentityKind) error {
	if kind == identities.Limit {
		return m.requireOperator("manage quotas and rate limits")
	}
	return nil
}

// countOwners computes the usage of all owners, which the cluster's first quota needs. Each step is stored, so the retry
// of a request that has timed out continues the scan.
func (v *Verbs) countOwners(ctx context.Context) error {
	for {
		isCounted := false
		_, err := v.read(ctx, func(_ state.Reader, cluster *record.Cluster) error {
			isCounted = cluster.GetOwnersCounted()
			return nil
		})
		if err != nil || isCounted {
			return err
		}
		step := &record.CountOwners{Count: protocol.MaxListPage}
		if _, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_CountOwners{CountOwners: step}}); err != nil {
			return err
		}
	}
}

// OwnerUsage returns one page of owners with their usage and limits. A tenant gets only its own.
func (v *Verbs) OwnerUsage(ctx context.Context, q *pb.OwnerUsageRequest) (ans *pb.OwnerUsageAnswer, err error) {
	_, _, err = v.readAs(ctx, func(m manager, r state.Reader) error {
		owner, err := m.chooseOwner(q.GetOwner())
		if err != nil {
			return err
		}
		if m.isOperator {
			owner = q.GetOwner()
		}
		ans, err = state.ListOwnerUsage(r, &pb.OwnerUsageRequest{Owner: owner, After: q.GetAfter()})
		return err
	})
	return ans, err
}
