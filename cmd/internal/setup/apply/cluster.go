package apply

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// cluster has the settings of the whole cluster.
type cluster struct {
	client *client.Client
	status *pb.ClusterStatus
	// redundancy collects the replication factor and the quorum. They limit each other, so one request sets both.
	redundancy *pb.ClusterSetRequest
}

// clusterSettings lists the cluster-wide settings that a setup file may contain.
func clusterSettings() []row[*cluster] {
	count := expect(ParseNumberOrAuto)
	return []row[*cluster]{
		workSetting("gc-grace", parseTime(time.Millisecond, math.MaxInt64), (*pb.WorkSettings).GetGraceMs,
			func(q *pb.WorkSetRequest, ms *uint64) { q.GraceMs = ms }, (*cluster).refuseShorterGrace),
		newBucketsSetting(),
		blockSizeSetting(),
		workSetting("code-after", expect(ParseCodeWait), (*pb.WorkSettings).GetCodeAfterMs,
			func(q *pb.WorkSetRequest, ms *uint64) { q.CodeAfterMs = ms }, nil),
		workSetting("recode-within", expect(ParseCodeWait), (*pb.WorkSettings).GetRecodeWithinMs,
			func(q *pb.WorkSetRequest, ms *uint64) { q.RecodeWithinMs = ms }, nil),
		setting[*cluster, time.Duration]{
			"pause-keys-after", expect(parsePause), text.Duration, (*cluster).pauseKeysAfter, (*cluster).setPauseKeysAfter, nil,
		},
		setting[*cluster, uint32]{"copies", count, numberOrAutoText, (*cluster).copies, (*cluster).askForCopies, nil},
		setting[*cluster, uint32]{"quorum", count, numberOrAutoText, (*cluster).quorum, (*cluster).askForQuorum, nil},
	}
}

// workSetting is a time among the settings of background work, which the cluster keeps in milliseconds.
func workSetting(
	name string, parse func(node) (time.Duration, error), get func(*pb.WorkSettings) uint64, set func(*pb.WorkSetRequest, *uint64),
	refuse func(*cluster, context.Context, time.Duration, time.Duration) (string, error),
) row[*cluster] {
	read := func(c *cluster, ctx context.Context) (time.Duration, error) {
		s, err := admin.New(c.client).WorkSettings(ctx)
		return time.Duration(get(s)) * time.Millisecond, err
	}
	write := func(c *cluster, ctx context.Context, d time.Duration) error {
		q := &pb.WorkSetRequest{}
		set(q, new(uint64(d.Milliseconds())))
		_, err := admin.New(c.client).SetWork(ctx, q)
		return err
	}
	return setting[*cluster, time.Duration]{name, parse, text.Duration, read, write, refuse}
}

func parseCluster(n node) ([]wanted[*cluster], error) {
	list, err := parseSettings(n, clusterSettings())
	copies, _ := ParseNumberOrAuto(findWanted(list, "copies").text)
	if quorum, _ := ParseNumberOrAuto(findWanted(list, "quorum").text); copies > 0 && quorum > copies {
		err = findWanted(list, "quorum").at.errorf("the write quorum cannot be above the replication factor, which is %d", copies)
	}
	return list, err
}

func planCluster(ctx context.Context, p *Plan, sdk *client.Client, list []wanted[*cluster]) error {
	if len(list) == 0 {
		return nil
	}
	status, err := sdk.Status(ctx)
	if err != nil {
		return err
	}
	c, single := &cluster{sdk, status, &pb.ClusterSetRequest{}}, &Plan{}
	if err := planSettings(ctx, single, Change{Kind: "cluster"}, c, list); err != nil {
		return err
	}
	if code, err := ParseNewBuckets(findWanted(list, "code").text); err == nil {
		if warning := report.DescribeUnfitCode(code, status); warning != "" {
			p.Warnings = append(p.Warnings, "until more disks or machines have joined, "+warning)
		}
	}
	var together []Change
	for _, s := range single.steps {
		if name := s.changes[0].Setting; name != "copies" && name != "quorum" {
			p.steps = append(p.steps, s)
			continue
		}
		if err := s.run(ctx, nil); err != nil { // It only fills the request.
			return err
		}
		together = append(together, s.changes...)
	}
	if len(together) == 0 {
		return nil
	}
	if together[0].Refused = c.refuseImpossible(); !isRefused(together[0]) && together[0].Setting == "copies" {
		accepted := proto.CloneOf(c.redundancy)
		accepted.AcceptLessRedundancy = true
		plan, err := admin.New(sdk).PlanRedundancy(ctx, accepted)
		if together[0].Refused, err = p.judgeRedundancy(plan, err, "ashlar cluster set"+flagsOf(together)); err != nil {
			return err
		}
	}
	p.add(func(ctx context.Context, _ *Result) error {
		_, err := admin.New(sdk).SetRedundancy(ctx, c.redundancy)
		return err
	}, together...)
	return nil
}

// refuseShorterGrace protects blocks that await garbage collection: a restored metadata backup may need them.
func (c *cluster) refuseShorterGrace(_ context.Context, old, next time.Duration) (string, error) {
	if next > old || c.status.GetCounters().GetUnreferencedBlocks() == 0 {
		return "", nil
	}
	return fmt.Sprintf("garbage collection would delete unreferenced blocks earlier; to do that on purpose, run `ashlar gc set --grace %s`",
		text.Duration(next)), nil
}

func parsePause(word string) (time.Duration, error) {
	ms, err := ParseKeyTime(word)
	return time.Duration(ms) * time.Millisecond, err
}

func (c *cluster) pauseKeysAfter(ctx context.Context) (time.Duration, error) {
	s, err := admin.New(c.client).IdentitySettings(ctx, &pb.IdentitySettingsRequest{})
	return time.Duration(s.GetPauseKeysAfterMs()) * time.Millisecond, err
}

func (c *cluster) setPauseKeysAfter(ctx context.Context, after time.Duration) error {
	_, err := admin.New(c.client).IdentitySettings(ctx, &pb.IdentitySettingsRequest{PauseKeysAfterMs: new(uint64(after.Milliseconds()))})
	return err
}

// automatic stands for a replication factor or a quorum that is derived from the number of nodes.
const automatic = 0

func numberOrAutoText(n uint32) string {
	if n == automatic {
		return "auto"
	}
	return strconv.Itoa(int(n))
}

func (c *cluster) copies(context.Context) (uint32, error) {
	if c.status.GetAutoRedundancy() {
		return automatic, nil
	}
	return c.status.GetRedundancy(), nil
}

func (c *cluster) quorum(context.Context) (uint32, error) {
	if c.status.GetAutoQuorum() {
		return automatic, nil
	}
	return c.status.GetQuorum(), nil
}

func (c *cluster) askForCopies(_ context.Context, n uint32) error {
	c.redundancy.Redundancy, c.redundancy.AutoRedundancy = n, n == automatic
	return nil
}

func (c *cluster) askForQuorum(_ context.Context, n uint32) error {
	c.redundancy.Quorum, c.redundancy.AutoQuorum = n, n == automatic
	return nil
}

// countNodes returns how many nodes may hold blocks.
func (c *cluster) countNodes() (nodes uint32) {
	for _, n := range c.status.GetNodes() {
		switch n.GetState() {
		case pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
			nodes++
		default:
		}
	}
	return nodes
}

// copiesFor returns the effective replication factor if the setting "copies" is n, where 0 means automatic.
func (c *cluster) copiesFor(n uint32) uint32 {
	return cmp.Or(n, min(max(c.countNodes(), 1), protocol.DefaultRedundancy))
}

// refuseImpossible detects during planning a replication factor or quorum that the metaservers would refuse. A server
// that starts before enough machines have joined then warns instead of failing, and the last machine to start makes the
// change.
func (c *cluster) refuseImpossible() string {
	q, copies, quorum := c.redundancy, c.status.GetRedundancy(), c.redundancy.GetQuorum()
	if q.GetRedundancy() > 0 || q.GetAutoRedundancy() {
		copies = c.copiesFor(q.GetRedundancy())
	}
	if quorum == 0 && !q.GetAutoQuorum() && !c.status.GetAutoQuorum() {
		quorum = c.status.GetQuorum()
	}
	switch needed := max(q.GetRedundancy(), q.GetQuorum()); {
	case needed > c.countNodes():
		return fmt.Sprintf("this needs %d nodes, and the cluster has %d; add nodes first, or write auto", needed, c.countNodes())
	case quorum > copies:
		return fmt.Sprintf("the write quorum (%d) would be above the replication factor (%d); name both copies and quorum", quorum, copies)
	}
	return ""
}

// CodeFits reports whether new buckets would get this erasure code now, and not copies.
func CodeFits(code *pb.NewBuckets, status *pb.ClusterStatus) bool {
	return report.DescribeUnfitCode(code, status) == ""
}
