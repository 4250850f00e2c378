package space

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// estimateError is the factor by which the estimate of a change may exceed the free space before the change is refused.
const estimateError = 1.25

// Planner plans changes for one state.
type Planner struct {
	r       state.Reader
	cluster *record.Cluster
	placing *state.Placing
	disksOf func(node uint32) []*pb.DiskStatus
}

// NewPlanner reads the cluster's settings and nodes. disksOf returns the working data folders that a node has last
// reported. A node without any counts as having enough space.
func NewPlanner(r state.Reader, disksOf func(node uint32) []*pb.DiskStatus) (*Planner, error) {
	cluster, errCluster := state.ClusterRow(r)
	placing, errPlacing := state.ReadPlacing(r)
	return &Planner{r, cluster, placing, disksOf}, cmp.Or(errCluster, errPlacing)
}

// change gives some data another redundancy. before and after are replication factors or erasure codes, and never 0.
type change struct {
	subject       string
	before, after uint32
	// bytes is the size of one copy.
	bytes uint64
	// nodes will hold the data.
	nodes []uint32
}

// PlanBucket plans a command for the objects that its bucket has, and refuses it if it does not fit or lacks consent.
func (p *Planner) PlanBucket(q *record.PutBucket) (*pb.RedundancyPlan, error) {
	if err := state.Validate(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}}); err != nil {
		return nil, err
	}
	row, errRow := state.BucketRow(p.r, q.Bucket)
	usage, errUsage := state.BucketUsage(p.r, &pb.UsageRequest{Bucket: q.Bucket})
	clusters := p.placing.Redundancy
	strongest, errSample := state.SampleStrongest(p.r, q.Bucket, clusters)
	if err := cmp.Or(errRow, errUsage, errSample); err != nil {
		return nil, err
	}
	c := change{
		subject: "bucket " + q.Bucket, before: cmp.Or(row.Code, row.Redundancy, clusters), after: cmp.Or(q.Code, q.Redundancy, clusters),
		bytes: p.estimateStoredBytes(usage.Buckets[0].GetTotal().GetBytes()), nodes: p.placing.ListPlaced(),
	}
	if q.Code != 0 && q.Code != row.Code {
		if err := p.placing.CheckCode(protocol.Code(q.Code), q.AcceptZoneLoss); err != nil {
			return nil, err
		}
	}
	plan := p.plan(c)
	if plan.Weakens() && row.ObjectLock {
		plan.Text += ". Locked versions keep their redundancy"
	}
	waitsWithFewerCopies := q.Code != 0 && !q.CodeWrites && clusters < state.WorthOf(q.Code)
	weakensNewObjects := waitsWithFewerCopies && row.Code == 0 && row.Redundancy > clusters
	if weakensNewObjects && plan.Text == "" {
		plan.Text = c.describe()
	}
	if plan.Text != "" && waitsWithFewerCopies {
		plan.Text += fmt.Sprintf(". New objects have %s until they are coded, unless --code-writes is on", text.Count(clusters, "copy"))
	}
	if !plan.Weakens() && c.countSurvived(max(strongest, 1)) > c.countSurvived(c.after) {
		plan.Text = cmp.Or(plan.Text, c.subject+" has "+nameOf(c.after)) +
			". Some objects still have " + nameOf(strongest) + " from an earlier setting, which only --accept-less-redundancy changes"
	}
	if plan.Weakens() && row.Code == 0 && q.Code == 0 {
		if err := p.CheckLowering(); err != nil {
			return nil, err
		}
	}
	if weakensNewObjects && !plan.Weakens() {
		plan.SurvivesBefore, plan.SurvivesAfter = c.countSurvived(c.before), c.countSurvived(clusters)
	}
	return plan, judge(plan, q.MayWeaken)
}

// CheckLowering returns an error if the cluster cannot take copies from existing objects yet.
func (p *Planner) CheckLowering() error {
	return featurelevel.Check("taking copies from existing objects", state.LowersCopiesLevel, p.cluster.Settings.GetFeatureLevel())
}

// IsOnEveryNode reports whether a command gives each node a copy, so that no other redundancy survives more.
func (p *Planner) IsOnEveryNode(q *record.PutBucket) bool {
	return q.Code == 0 && int(cmp.Or(q.Redundancy, p.placing.Redundancy)) >= len(p.placing.ListPlaced())
}

// estimateStoredBytes assumes that a bucket is compressed and deduplicated as the whole cluster is.
func (p *Planner) estimateStoredBytes(logical uint64) uint64 {
	n := p.cluster.Counters
	all := n.GetLogicalBytes() + n.GetTrashLogicalBytes() + n.GetNoncurrentLogicalBytes() + n.GetSnapshotLogicalBytes()
	stored := n.GetLiveStoredBytes() - min(n.GetParityStoredBytes()+n.GetSpentStoredBytes(), n.GetLiveStoredBytes())
	return uint64(math.Ceil(float64(stored) * float64(logical) / float64(max(all, logical, 1))))
}

// PlanCluster is PlanBucket for the cluster's replication factor.
func (p *Planner) PlanCluster(q *pb.ClusterSetRequest) (*pb.RedundancyPlan, error) {
	after, err := p.placing.PlanRedundancy(p.cluster, q)
	if err != nil {
		return nil, err
	}
	c := p.changeCluster(after.Redundancy, nil)
	hasObjects := false
	if c.before != c.after {
		err = state.ScanUsage(p.r, func(u *pb.BucketUsage) {
			isClustersOwn := u.Bucket == protocol.BackupBucket || u.Bucket == protocol.GatewayBucket
			hasObjects = hasObjects || !isClustersOwn && u.GetTotal().GetBytes() > 0
		})
	}
	if err != nil || !hasObjects {
		return &pb.RedundancyPlan{}, err
	}
	plan := p.plan(c)
	if plan.Weakens() && p.cluster.Locks.GetBuckets() > 0 {
		plan.Text += ". Object lock allows it only after `ashlar cluster last-resort`"
	}
	return plan, judge(plan, q.AcceptLessRedundancy)
}

func (p *Planner) changeCluster(after uint32, joining []uint32) change {
	n := p.cluster.Counters
	return change{
		subject: "the cluster", before: p.placing.Redundancy, after: after, nodes: slices.Concat(p.placing.ListPlaced(), joining),
		// Blocks that wait for an erasure code have the cluster's factor too, and the estimate may miss them.
		bytes: max(state.EstimateBytesFollowingCluster(p.cluster), n.GetWaitingStoredBytes()),
	}
}

func judge(plan *pb.RedundancyPlan, hasConsent bool) error {
	switch more := float64(plan.MoreBytes); {
	case plan.Weakens() && !hasConsent:
		return protocol.Errorf(protocol.PreconditionFailed, "%s. To accept that it survives less, add --accept-less-redundancy", plan.Text)
	case plan.LackingBytes > 0 && more > estimateError*(more-float64(plan.LackingBytes)):
		return protocol.Errorf(protocol.Full, "%s. Add disks or delete objects first", plan.Text)
	}
	return nil
}

func (p *Planner) plan(c change) *pb.RedundancyPlan {
	if c.bytes == 0 || c.before == c.after {
		return &pb.RedundancyPlan{}
	}
	more := float64(c.bytes) * (c.costOf(c.after) - c.costOf(c.before))
	plan := &pb.RedundancyPlan{SurvivesBefore: c.countSurvived(c.before), SurvivesAfter: c.countSurvived(c.after), MoreBytes: int64(more)}
	// The sum is off by rounding, so a thousandth does not count.
	if available := p.sumAvailable(c); available < more*0.999 {
		plan.LackingBytes = uint64(more - available)
	}
	plan.Text = fmt.Sprintf("%s. Its data survives the loss of %s now, and of %s afterwards%s",
		c.describe(), nameNodes(plan.SurvivesBefore), nameNodes(plan.SurvivesAfter), describeSpace(plan))
	return plan
}

func (c change) describe() string {
	return fmt.Sprintf("%s goes from %s to %s", c.subject, nameOf(c.before), nameOf(c.after))
}

// costOf returns the bytes that are stored for each byte of data.
func (c change) costOf(redundancy uint32) float64 {
	if _, code := state.SplitRedundancy(redundancy); code != 0 {
		return float64(code.Pieces()) / float64(code.Data())
	}
	return float64(min(int(redundancy), len(c.nodes)))
}

func (c change) countSurvived(redundancy uint32) uint32 {
	return min(state.WorthOf(redundancy), uint32(max(len(c.nodes), 1))) - 1
}

// sumAvailable returns the space that background work may use for a change. A node takes at most one copy of each block.
func (p *Planner) sumAvailable(c change) (sum float64) {
	held, room := SharesOfNodes(p.placing, c.before), p.divideRoom(c.nodes, true)
	for _, node := range c.nodes {
		takes := float64(c.bytes) * max(1-held[node], 0)
		if bytes, isKnown := room[node]; isKnown {
			takes = min(takes, float64(bytes))
		}
		sum += takes
	}
	return sum
}

func (p *Planner) divideRoom(nodes []uint32, forOrders bool) map[uint32]uint64 {
	disks := Disks{ForOrders: forOrders}
	for _, node := range nodes {
		disks.Add(node, slices.DeleteFunc(slices.Clone(p.disksOf(node)), func(d *pb.DiskStatus) bool { return d.GetRoom() == nil }))
	}
	return disks.DivideRoom()
}

func nameOf(redundancy uint32) string {
	if _, code := state.SplitRedundancy(redundancy); code != 0 {
		return "the erasure code " + code.String()
	}
	return text.Count(redundancy, "copy")
}

func nameNodes(count uint32) string {
	if count == 0 {
		return "no node"
	}
	return text.Count(count, "node")
}

func describeSpace(plan *pb.RedundancyPlan) string {
	switch more := plan.MoreBytes; {
	case more < 0:
		return ". That frees about " + text.Size(uint64(-more))
	case plan.LackingBytes > 0:
		return fmt.Sprintf(". That takes about %s more, and only %s fit beside the space that is kept for clients",
			text.Size(uint64(more)), text.Size(uint64(more)-plan.LackingBytes))
	case more > 0:
		return fmt.Sprintf(". That takes about %s more, which fits", text.Size(uint64(more)))
	}
	return ""
}
