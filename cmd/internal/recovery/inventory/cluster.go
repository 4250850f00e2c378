package inventory

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// OpenNodes opens the blockservers of a cluster, and calls leftOut for each that does not respond. A command with
// --retry-for first retries those that the leader can reach.
func OpenNodes(
	ctx context.Context, a *app.App, c *client.Client, status *pb.ClusterStatus, leftOut func(node uint32, err error),
) (map[protocol.NodeID]Source, error) {
	certificate, err := a.Trust()
	if err != nil {
		return nil, err
	}
	nodes := map[protocol.NodeID]Source{}
	for _, n := range status.GetNodes() {
		id := protocol.NodeID(n.GetNode())
		err := outage.ForCluster(c).Do(ctx, func() error {
			s, err := OpenNode(ctx, n.GetAddress(), id, certificate)
			switch {
			case err == nil:
				nodes[id] = s
			case outage.Limit(ctx) > 0 && n.GetReachable() && outage.IsTemporary(err):
				return outage.Mark(err, outage.Transient)
			}
			return outage.Mark(err, outage.Permanent)
		})
		if ctx.Err() != nil {
			_ = CloseAll(slices.Collect(maps.Values(nodes)))
			return nil, context.Cause(ctx)
		} else if err != nil {
			leftOut(n.GetNode(), err)
		}
	}
	return nodes, nil
}

// RecordsOf returns the Records that list has.
func RecordsOf(list func(context.Context, *pb.BlockListRequest) (*pb.BlockListAnswer, error)) Records {
	return func(ctx context.Context, after protocol.Hash) (*pb.BlockListAnswer, error) {
		q := &pb.BlockListRequest{}
		if !after.IsZero() {
			q.After = after[:]
		}
		return list(ctx, q)
	}
}

// withGaps compares the metadata with the files of the nodes that respond, and passes the result to use.
func withGaps(
	ctx context.Context, a *app.App, c *client.Client, status *pb.ClusterStatus,
	leftOut func(uint32, error), use func(*Gaps) error,
) (err error) {
	nodes, err := OpenNodes(ctx, a, c, status, leftOut)
	if err != nil {
		return err
	}
	sources := slices.Collect(maps.Values(nodes))
	defer func() { _ = CloseAll(sources) }()
	gaps := NewGaps(spill.DefaultParent(), sources)
	defer func() { err = cmp.Or(err, gaps.Close()) }()
	for b, err := range Compare(ctx, RecordsOf(admin.New(c).Blocks), sources) {
		if err != nil {
			return err
		}
		gaps.Note(b)
	}
	return use(gaps)
}

// Salvaged is the result of `ashlar salvage`. It counts the referenced blocks that have no intact copy on any reachable
// node.
type Salvaged struct {
	// Salvaged counts the blocks reconstructed from parity. They were also stored, unless DryRun is set.
	Salvaged uint64 `json:"salvaged_blocks"`
	DryRun   bool   `json:"dry_run"`
	// Decodable counts the blocks that the cluster rebuilds by itself, and Lost those that cannot be reconstructed.
	Decodable uint64 `json:"decodable_blocks"`
	Lost      uint64 `json:"lost_blocks"`
	// Unasked are the nodes that did not respond.
	Unasked []uint32 `json:"unasked_nodes"`
}

// Salvage computes lost blocks from parity that the metadata does not record.
func Salvage(ctx context.Context, a *app.App, c *client.Client, dryRun bool) (Salvaged, error) {
	out := Salvaged{DryRun: dryRun, Unasked: []uint32{}}
	status, err := c.Status(ctx)
	if err != nil {
		return out, err
	}
	leftOut := func(node uint32, err error) {
		out.Unasked = append(out.Unasked, node)
		a.Screen.Notef("node %d is left out: %v", node, err)
	}
	err = withGaps(ctx, a, c, status, leftOut, func(gaps *Gaps) error {
		for gap, err := range gaps.Judge(ctx) {
			if err == nil && gap.Fate == Salvageable && !dryRun {
				_, err = c.RepairBlock(ctx, gap.Plain)
			}
			if err != nil {
				return err
			}
			switch gap.Fate {
			case Salvageable:
				out.Salvaged++
			case Decodable:
				out.Decodable++
			case Lost:
				out.Lost++
			}
		}
		return nil
	})
	return out, err
}

// CheckParityMayGo returns an error if garbage collection could delete parity that a block needs, but that the restored
// metadata does not record. It calls ifNeeded if it has found such parity.
func CheckParityMayGo(ctx context.Context, a *app.App, c *client.Client, ifNeeded func()) error {
	status, err := c.Status(ctx)
	if err != nil || status.GetPausedClasses()&(1<<state.PausedNames) == 0 || !MayLackCopies(status) {
		return err
	}
	var silent []uint32
	leftOut := func(node uint32, _ error) { silent = append(silent, node) }
	err = withGaps(ctx, a, c, status, leftOut, func(gaps *Gaps) error {
		return gaps.CheckParityMayGo(ctx, silent, len(status.GetCodes()) > 0)
	})
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		ifNeeded()
	}
	if err != nil {
		return fmt.Errorf("%w; `ashlar gc resume --without-salvage` skips this check", err)
	}
	return nil
}
