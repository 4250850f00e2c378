package movein

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/lastcopies"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// redundancyTimeout is how long a batch waits for its last copies. Then the move says why, and tries again.
	redundancyTimeout = time.Minute
	statusPause       = 50 * time.Millisecond
	// maxAwaitedStripes bounds the list of stripes whose parity is not verified.
	maxAwaitedStripes = 1000
)

var errUnsafeToFree = errors.New("it is not safe to free originals")

// awaitRedundancy returns when every block that exists now has all its copies or verified parity, every metaserver follows, and
// the cluster has freeingLevel. It does not wait for what clients write meanwhile.
func (r *run) awaitRedundancy(ctx context.Context) error {
	var parity parityWaiter
	for begun := time.Now(); ; {
		lack, err := r.findLack(ctx, &parity)
		switch {
		case err != nil || lack == "":
			return err
		case time.Since(begun) > redundancyTimeout:
			return fmt.Errorf("%w: %s", errUnsafeToFree, lack)
		case !sleep.For(ctx, statusPause):
			return context.Cause(ctx)
		}
	}
}

// findLack looks at the parity first, because a stripe that fails its check leaves its blocks short of copies.
func (r *run) findLack(ctx context.Context, parity *parityWaiter) (string, error) {
	operator := admin.New(r.client)
	isVerified, err := parity.poll(ctx, operator.Work)
	if err != nil {
		return "", err
	}
	status, err := r.client.Status(ctx)
	if err != nil {
		return "", err
	}
	r.shown.lacksDrive.Store(countWorking(status) < r.drives())
	if lack := r.describeLack(status); lack != "" {
		return lack, nil
	}
	if !isVerified {
		return "new parity is not verified", nil
	}
	lacking := countLacking(status)
	if lacking > 0 && countLackingStripes(status) == 0 && status.GetUnreadableBlocks() == 0 {
		haveArrived, err := new(lastcopies.Waiter).Await(ctx, status, operator.Work, lastCopiesTimeout)
		if err != nil {
			return "", err
		}
		if haveArrived {
			lacking = 0
		}
	}
	if lacking > 0 {
		return "copies or parity are missing for " + text.Count(lacking, "block"), nil
	}
	r.verifier.copies = int(status.GetRedundancy())
	return "", nil
}

func (r *run) describeLack(status *pb.ClusterStatus) string {
	members := status.GetMembers()
	switch working := countWorking(status); {
	case working < r.drives():
		return fmt.Sprintf("only %d of %d drives work", working, r.drives())
	case len(members) < r.metaservers() || slices.ContainsFunc(members, (*pb.MetaMember).GetSilent):
		return "the metadata is not on " + text.Count(r.metaservers(), "working drive")
	case int(status.GetRedundancy()) < r.verifier.copies:
		return fmt.Sprintf("the replication factor is below %d", r.verifier.copies)
	case !status.GetAtRiskIsListed() && status.GetLostBlocks() > 0:
		return "the cluster has lost " + text.Count(status.GetLostBlocks(), "block")
	case !status.GetAtRiskIsListed():
		return "the cluster is checking its copies"
	}
	return ""
}

func countWorking(status *pb.ClusterStatus) (working int) {
	for _, n := range status.GetNodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_UP && n.GetReachable() && n.GetBadDisks() == 0 && !n.GetSuspect() {
			working++
		}
	}
	return working
}

// parityWaiter has the stripes that were unverified in its first complete list, and still are.
type parityWaiter struct{ awaited map[string]bool }

func (w *parityWaiter) poll(ctx context.Context, list lastcopies.List) (isVerified bool, err error) {
	if w.awaited != nil && len(w.awaited) == 0 {
		return true, nil
	}
	work, err := list(ctx, &pb.WorkListRequest{Class: state.ClassSeal, Limit: maxAwaitedStripes})
	if err != nil || work.GetMore() {
		return false, err
	}
	unverified := map[string]bool{}
	for _, row := range work.GetRows() {
		if row.GetLane() == state.SealBorn {
			unverified[string(row.GetHash())] = true
		}
	}
	if w.awaited == nil {
		w.awaited = unverified
	}
	maps.DeleteFunc(w.awaited, func(stripe string, _ bool) bool { return !unverified[stripe] })
	return len(w.awaited) == 0, nil
}
