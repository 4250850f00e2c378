// Package admin is the SDK for operators: nodes, the layout, metaservers, keys, identities, and the jobs
// that move blocks.
//
// A layout (which node stores which blocks) is changed in two steps. [Client.Plan] shows
// what the change would do and changes nothing. [Client.Apply] carries out exactly that
// plan. If the layout has changed since the plan was made, Apply fails with
// [protocol.Changed]: make a new plan.
//
//	plan, err := a.Plan(ctx, []*pb.NodeChange{{Node: 4, Kind: pb.NodeChange_ADD}})
//	...
//	applied, err := a.Apply(ctx, plan, "rack 2 came")
//
// Responses are messages of the wire format. Most of their fields come from the Raft log. A few are only the leader's
// own observations, such as which nodes respond, speeds and remaining times; the comments of these fields say so. Every
// call is idempotent: if a response was lost, call again, and the call succeeds if its change has already been made.
package admin

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Client sends an operator's requests over the connections of a client. It is safe for
// concurrent use.
type Client struct{ c *client.Client }

// New returns an operator's client that uses c. It never closes c.
func New(c *client.Client) *Client { return &Client{c} }

// response is a message that the response to a request is decoded into.
type response[A any] interface {
	*A
	rpc.Message
}

func call[A any, PA response[A]](ctx context.Context, a *Client, path string, q rpc.Message) (PA, error) {
	resp := PA(new(A))
	if err := a.c.Ask(ctx, path, q, resp); err != nil {
		return nil, err
	}
	return resp, nil
}

// Nodes lists the blockservers; with removed, also those that were removed. The leader
// responds. With stale, any metaserver may respond, but then the fields that only a leader
// observes are empty.
func (a *Client) Nodes(ctx context.Context, stale, removed bool) ([]*pb.NodeInfo, error) {
	q := &pb.NodeListRequest{Removed: removed}
	if stale {
		q.Level = pb.Level_LEVEL_STALE
	}
	resp, err := call[pb.NodeListAnswer](ctx, a, protocol.PathNodeList, q)
	return resp.GetNodes(), err
}

// MayStop asks whether a node may stop now. The response lists up to limit blocks that
// would have too few copies without the node. It is true only for the moment of the
// request.
func (a *Client) MayStop(ctx context.Context, node uint32, limit int) (*pb.NodeStopAnswer, error) {
	return call[pb.NodeStopAnswer](ctx, a, protocol.PathNodeStop, &pb.NodeStopRequest{Node: node, Limit: uint32(limit)})
}

// Maintain starts the maintenance of a node, or ends it if end is set. Starting fails
// with [protocol.PreconditionFailed] while the node may not stop (see MayStop), unless
// acceptRisk is set.
func (a *Client) Maintain(ctx context.Context, node uint32, end, acceptRisk bool) error {
	q := &pb.NodeSetRequest{Node: node, State: pb.NodeState_NODE_STATE_MAINTENANCE, AcceptRisk: acceptRisk}
	if end {
		q.State = pb.NodeState_NODE_STATE_UP
	}
	_, err := call[pb.NodeSetAnswer](ctx, a, protocol.PathNodeSet, q)
	return err
}

// Remove removes a node from the cluster permanently. Without acceptLoss it fails with
// [protocol.PreconditionFailed] if blocks would have too few copies afterwards. It also
// fails if the node still responds and has blocks, or responds and is needed because too few
// nodes would remain. The error says what to do first.
func (a *Client) Remove(ctx context.Context, node uint32, acceptLoss bool) error {
	return a.RemoveWith(ctx, &pb.NodeRemoveRequest{Node: node, AcceptLoss: acceptLoss})
}

// RemoveWith is Remove with all fields of the request.
func (a *Client) RemoveWith(ctx context.Context, q *pb.NodeRemoveRequest) error {
	_, err := call[pb.NodeRemoveAnswer](ctx, a, protocol.PathNodeRemove, q)
	return err
}

// LastResort starts or ends break-glass mode. For an hour, that mode allows the cluster operations that are normally
// forbidden because they could lose the blocks of locked objects. It does not unlock any object. With TLS, the client
// needs the certificate of a metaserver.
func (a *Client) LastResort(ctx context.Context, end bool) error {
	_, err := call[pb.LastResortAnswer](ctx, a, protocol.PathLastResort, &pb.LastResortRequest{End: end})
	return err
}

// Members lists the metaservers. The metaserver that responds also says which others do not
// respond to it. Normally this is the leader; with stale, it may be any metaserver.
func (a *Client) Members(ctx context.Context, stale bool) (*pb.MemberListAnswer, error) {
	q := &pb.MemberListRequest{}
	if stale {
		q.Level = pb.Level_LEVEL_STALE
	}
	return call[pb.MemberListAnswer](ctx, a, protocol.PathMemberList, q)
}

// RemoveMember removes a metaserver from the Raft group permanently. It fails with
// [protocol.PreconditionFailed] if the remaining metaservers would have no majority.
// Without acceptRisk it also fails if the group could survive the loss of another member
// now, but not afterwards. A leader hands over its leadership before it is removed.
func (a *Client) RemoveMember(ctx context.Context, id string, acceptRisk bool) (*pb.MemberRemoveAnswer, error) {
	return call[pb.MemberRemoveAnswer](ctx, a, protocol.PathMemberRemove, &pb.MemberRemoveRequest{Id: id, AcceptRisk: acceptRisk})
}

// TransferLeadership hands the metaservers' leadership to the voter whose id is in to. An
// empty to means the most up-to-date voter.
func (a *Client) TransferLeadership(ctx context.Context, to string) (*pb.MemberTransferAnswer, error) {
	return call[pb.MemberTransferAnswer](ctx, a, protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: to})
}

// Findings returns what is wrong with the cluster, the worst first, each with a remedy.
// The leader responds. With stale, any metaserver may respond from what it knows.
func (a *Client) Findings(ctx context.Context, stale bool) (*pb.FindingsAnswer, error) {
	q := &pb.FindingsRequest{}
	if stale {
		q.Level = pb.Level_LEVEL_STALE
	}
	return call[pb.FindingsAnswer](ctx, a, protocol.PathFindings, q)
}

// SetRedundancy changes the cluster's replication factor, its write quorum or both, and returns the old and the new
// values. An empty request changes nothing. Existing blocks gain or lose copies afterwards, in the job that the
// response names. It fails with [protocol.PreconditionFailed] if the cluster has too few nodes, and with
// [protocol.InvalidArgument] if the quorum would be above the replication factor. See also [Client.PlanRedundancy].
func (a *Client) SetRedundancy(ctx context.Context, q *pb.ClusterSetRequest) (*pb.ClusterSetAnswer, error) {
	return call[pb.ClusterSetAnswer](ctx, a, protocol.PathClusterSet, q)
}

// PlanRedundancy is [client.Client.PlanRedundancy] for the cluster's replication factor.
func (a *Client) PlanRedundancy(ctx context.Context, q *pb.ClusterSetRequest) (*pb.RedundancyPlan, error) {
	plan, err := call[pb.RedundancyPlan](ctx, a, protocol.PathRedundancyPlan, &pb.RedundancyPlanRequest{Cluster: q})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil, featurelevel.RefuseWithoutPlan()
	}
	return plan, err
}

// Plan shows what the changes would do to the layout. Without changes, it shows what a
// new balancing of the current nodes would do.
func (a *Client) Plan(ctx context.Context, changes []*pb.NodeChange) (*pb.LayoutPlanAnswer, error) {
	return call[pb.LayoutPlanAnswer](ctx, a, protocol.PathLayoutPlan, &pb.LayoutPlanRequest{Changes: changes})
}

// Apply carries out a plan from Plan. The reason appears in the list of layouts. It fails with
// [protocol.PreconditionFailed] if the plan changes zones so that objects no longer survive the loss of one.
func (a *Client) Apply(ctx context.Context, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error) {
	return a.apply(ctx, plan, reason, false)
}

// ApplyAcceptingZoneLoss is Apply, also for a plan after which objects no longer survive the loss of a zone.
func (a *Client) ApplyAcceptingZoneLoss(ctx context.Context, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error) {
	return a.apply(ctx, plan, reason, true)
}

func (a *Client) apply(ctx context.Context, plan *pb.LayoutPlanAnswer, reason string, acceptZoneLoss bool) (*pb.LayoutApplyAnswer, error) {
	return call[pb.LayoutApplyAnswer](ctx, a, protocol.PathLayoutApply, &pb.LayoutApplyRequest{
		IfLayoutVersion: plan.GetLayoutVersion(), Changes: plan.GetChanges(),
		Algorithm: plan.GetAlgorithm(), TableDigest: plan.GetTableDigest(), Reason: reason,
		AcceptZoneLoss: acceptZoneLoss,
	})
}

// Layouts lists the current layout and earlier ones, newest first.
func (a *Client) Layouts(ctx context.Context) ([]*pb.LayoutEvent, error) {
	resp, err := call[pb.LayoutHistoryAnswer](ctx, a, protocol.PathLayoutHistory, &pb.LayoutHistoryRequest{})
	return resp.GetLayouts(), err
}

// Jobs lists the running jobs: those that move blocks, and those that delete prefixes.
// With ended, it also lists jobs that ended recently.
func (a *Client) Jobs(ctx context.Context, ended bool) ([]*pb.JobInfo, error) {
	resp, err := call[pb.JobListAnswer](ctx, a, protocol.PathJobList, &pb.JobListRequest{Ended: ended})
	return resp.GetJobs(), err
}

// CancelJob cancels the job with this id. An access key without operator rights can cancel a bucket fork if it is
// allowed to start that fork or to delete the fork's snapshot.
func (a *Client) CancelJob(ctx context.Context, id string) error {
	_, err := call[pb.JobCancelAnswer](ctx, a, protocol.PathJobCancel, &pb.JobCancelRequest{Id: id})
	if kind, begun, ok := protocol.ParsePrefixJobID(id); ok && kind == protocol.JobFork && protocol.KindOf(err) == protocol.Unauthorized {
		return a.c.CancelPrefix(ctx, begun)
	}
	return err
}

// Audit returns a page of the audit log.
func (a *Client) Audit(ctx context.Context, q *pb.AuditRequest) (*pb.AuditAnswer, error) {
	return call[pb.AuditAnswer](ctx, a, protocol.PathAudit, q)
}
