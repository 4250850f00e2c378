package fleet

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Limits of the requests.
const (
	// DefaultCritical is how many critical blocks a response lists by default. A block is
	// critical if it would have too few copies without the node in question. MaxCritical is
	// the highest number of critical blocks that a request can ask for.
	DefaultCritical = 100
	MaxCritical     = 10_000
	// maxCriticalScan bounds the records examined to find blocks that would have too few copies without a given node.
	// criticalPage bounds the records read from one database snapshot.
	maxCriticalScan = 1_000_000
	criticalPage    = 2_000
)

// Leader is the part of the leader's background work that this package uses. It is safe for concurrent use.
type Leader interface {
	// DescribeNodes adds to nodes what the leader has observed of them, and what they wait
	// for.
	DescribeNodes(ctx context.Context, nodes []*pb.NodeInfo) error
	// IsAnswering reports whether a node responds, as far as the leader has observed. A node
	// that was not asked yet counts as responding.
	IsAnswering(node protocol.NodeID) bool
	// Jobs lists jobs with their measured speeds. It returns NotLeader on a server that is
	// not the leader.
	Jobs(ctx context.Context, ended bool) ([]*pb.JobInfo, error)
	// StartRound makes the leader start its next round of background work immediately.
	StartRound()
}

// Config connects Verbs to its server. Every field but FreeBytes is required.
type Config struct {
	// View returns a view of the state at a consistency level. The caller closes it.
	View func(ctx context.Context, level pb.Level) (state.View, error)
	// Propose validates and proposes a command. If the result has an error kind, it returns
	// that error.
	Propose func(ctx context.Context, cmd *record.Command) (*record.Result, error)
	Leader  Leader
	// CheckKeepsRunning returns PreconditionFailed if stopping the node would make the cluster unavailable.
	CheckKeepsRunning func(r state.Reader, node uint32) error
	// FreeBytes returns how many more bytes a node can store, if the node has reported that to this server.
	FreeBytes func(node uint32) (bytes uint64, known bool)
}

// Verbs serves the requests of this package. Make it with New.
type Verbs struct {
	cfg   Config
	scans removalScans
}

// New returns a Verbs that uses cfg.
func New(cfg Config) *Verbs {
	return &Verbs{cfg: cfg, scans: removalScans{byNode: map[uint32]removalScan{}}}
}

// read runs fn on a view of the state at level.
func (v *Verbs) read(ctx context.Context, level pb.Level, fn func(state.Reader) error) error {
	view, err := v.cfg.View(ctx, level)
	if err != nil {
		return err
	}
	err = fn(view)
	if cerr := view.Close(); err == nil {
		err = cerr
	}
	return err
}

// currentVersion returns the cluster-wide metadata version of the view r.
func currentVersion(r state.Reader) (*pb.Version, error) {
	c, err := state.ClusterRow(r)
	return pbversion.To(state.PresentVersion(c)), err
}

// errorDetail returns an error's text without its kind, so that another message can include
// it.
func errorDetail(err error) string { return protocol.AsError(err).Detail }

// nodeRow returns a node that was not removed.
func nodeRow(r state.Reader, id uint32) (*record.Node, error) {
	nodes, err := state.Nodes(r)
	if err != nil {
		return nil, err
	}
	if id == 0 || int(id) > len(nodes) {
		return nil, protocol.Errorf(protocol.NotFound, "no node has number %d; `ashlar node list` lists the nodes", id)
	}
	if n := nodes[id-1]; n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
		return n, nil
	}
	return nil, protocol.Errorf(protocol.Removed, "node %d was removed", id)
}

// NodeList lists the nodes.
func (v *Verbs) NodeList(ctx context.Context, q *pb.NodeListRequest) (*pb.NodeListAnswer, error) {
	ans, isAutomatic := &pb.NodeListAnswer{}, false
	err := v.read(ctx, q.GetLevel(), func(r state.Reader) (err error) {
		if ans.Nodes, err = state.NodeInfos(r, q.GetRemoved()); err != nil {
			return err
		}
		cluster, err := state.ClusterRow(r)
		ans.Version, isAutomatic = pbversion.To(state.PresentVersion(cluster)), cluster.GetSettings().GetAutoLayout()
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := v.cfg.Leader.DescribeNodes(ctx, ans.Nodes); err != nil {
		return nil, err
	}
	for _, n := range ans.Nodes {
		switch n.GetNode().GetState() {
		case pb.NodeState_NODE_STATE_JOINING:
			n.WaitsFor = fmt.Sprintf("an operator's `ashlar layout apply --add %d`", n.GetNode().GetNode())
			if isAutomatic {
				n.WaitsFor = "its place in the layout, which it gets automatically while it responds"
			}
		case pb.NodeState_NODE_STATE_DOWN:
			if !n.GetAway() {
				n.WaitsFor = "its response, or the time after which its blocks are re-replicated"
			}
		case pb.NodeState_NODE_STATE_UP:
			if n.GetNode().GetBadDisks() > 0 && n.GetNode().GetReachable() && n.WaitsFor == "" {
				n.WaitsFor = "a disk that is missing or has failed (`ashlar disk list`)"
			}
		}
	}
	return ans, nil
}

// NodeStop reports whether a node may stop now, and lists the blocks that would have too
// few copies without it. It changes nothing. NodeSet with maintenance checks this and
// changes the state in one step, so that two operators cannot both get permission.
func (v *Verbs) NodeStop(ctx context.Context, q *pb.NodeStopRequest) (*pb.NodeStopAnswer, error) {
	ans := &pb.NodeStopAnswer{}
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader) error {
		n, err := nodeRow(r, q.GetNode())
		if err != nil {
			return err
		}
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		ans.CriticalBlocks = n.GetCriticalBlocks() + state.CriticalStripes(cluster, n)
		if ans.Version, err = currentVersion(r); err != nil {
			return err
		}
		switch err = v.checkStop(r, q.GetNode()); protocol.KindOf(err) {
		case 0:
			ans.MayStop = true
		case protocol.PreconditionFailed, protocol.Unavailable:
			ans.Why, err = errorDetail(err), nil
		}
		return err
	})
	if err != nil || ans.CriticalBlocks == 0 {
		return ans, err
	}
	limit := int(min(q.GetLimit(), MaxCritical))
	if limit == 0 {
		limit = DefaultCritical
	}
	ans.Critical, err = v.criticalBlocks(ctx, q.GetNode(), limit)
	return ans, err
}

// checkStop refuses to let a node stop if the metadata shows that this is unsafe, or if the cluster would become
// unavailable. It also refuses while another node is unreachable: the metadata may not reflect that outage yet, and two
// missing nodes could be too many.
func (v *Verbs) checkStop(r state.Reader, node uint32) error {
	if err := state.CheckStop(r, node); err != nil {
		return err
	}
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	for i, n := range nodes {
		other := uint32(i + 1)
		if other == node || n.GetAway() || n.GetState() == pb.NodeState_NODE_STATE_REMOVED || v.cfg.Leader.IsAnswering(protocol.NodeID(other)) {
			continue
		}
		return protocol.Errorf(protocol.PreconditionFailed, "node %d does not respond (its recorded state is %s)", other, state.NodeStateName(n.GetState()))
	}
	return v.cfg.CheckKeepsRunning(r, node)
}

// criticalBlocks returns the concatenated hashes of up to limit blocks that would have fewer copies than the write
// quorum without the node. It reads the metadata in batches, which may reflect different points in time.
func (v *Verbs) criticalBlocks(ctx context.Context, node uint32, limit int) (packed []byte, err error) {
	var after protocol.Hash
	for scanned, more := 0, true; more && scanned < maxCriticalScan && len(packed) < limit*protocol.HashSize; scanned += criticalPage {
		err = v.read(ctx, pb.Level_LEVEL_STALE, func(r state.Reader) error {
			var found []protocol.Hash
			found, after, more, err = state.FindCriticalBlocks(r, node, after, criticalPage)
			for _, h := range found[:min(len(found), limit-len(packed)/protocol.HashSize)] {
				packed = append(packed, h[:]...)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return packed, nil
}

// NodeSet begins or ends a node's maintenance.
func (v *Verbs) NodeSet(ctx context.Context, q *pb.NodeSetRequest) (*pb.NodeSetAnswer, error) {
	to := q.GetState()
	if to != pb.NodeState_NODE_STATE_MAINTENANCE && to != pb.NodeState_NODE_STATE_UP {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"a node can only be set to maintenance or up; to drain it, use `ashlar node drain`; the leader marks it down by itself")
	}
	var n *record.Node
	var refused error
	ans := &pb.NodeSetAnswer{}
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader) (err error) {
		if n, err = nodeRow(r, q.GetNode()); err == nil {
			ans.Version, err = currentVersion(r)
		}
		if to == pb.NodeState_NODE_STATE_MAINTENANCE && !q.GetAcceptRisk() {
			refused = v.checkStop(r, q.GetNode())
		}
		return err
	})
	if err != nil || n.GetState() == to {
		return ans, err
	}
	if refused != nil {
		return nil, addStopAdvice(refused, q.GetNode())
	}
	if to == pb.NodeState_NODE_STATE_UP && n.GetState() != pb.NodeState_NODE_STATE_MAINTENANCE {
		return nil, protocol.Errorf(protocol.PreconditionFailed, "node %d is %s, not in maintenance", q.GetNode(), state.NodeStateName(n.GetState()))
	}
	res, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
		Node: q.GetNode(), State: to, IfState: n.GetState(), IfIncarnation: n.GetIncarnation(), AcceptRisk: q.GetAcceptRisk(),
	}}})
	if err != nil && to == pb.NodeState_NODE_STATE_MAINTENANCE && !q.GetAcceptRisk() {
		err = addStopAdvice(err, q.GetNode())
	}
	if err != nil {
		return nil, err
	}
	v.cfg.Leader.StartRound()
	return &pb.NodeSetAnswer{Version: res.GetVersion()}, nil
}

// addStopAdvice adds to a refusal of maintenance what an operator can do.
func addStopAdvice(err error, node uint32) error {
	if protocol.KindOf(err) != protocol.PreconditionFailed {
		return err
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"%s; wait until that has passed (`ashlar node may-stop %d` tells), or accept the risk with --accept-risk", errorDetail(err), node)
}
