package health

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The kinds of jobs that move blocks. A job's id begins with its kind.
const (
	jobSweep = "sweep"
	jobDrain = "drain"
)

// SweepID returns the id of a rebalancing scan (sweep).
func SweepID(number uint64) string { return fmt.Sprintf("%s-%d", jobSweep, number) }

// DrainID returns the id of a node's drain.
func DrainID(node uint32) string { return fmt.Sprintf("%s-%d", jobDrain, node) }

// ParseID parses the id of a sweep or a drain: exactly one of sweep and node is not 0.
func ParseID(id string) (sweep uint64, node uint32, err error) {
	kind, digits, _ := strings.Cut(id, "-")
	n, bad := strconv.ParseUint(digits, 10, 32)
	switch {
	case bad != nil || n == 0:
	case kind == jobSweep:
		return n, 0, nil
	case kind == jobDrain:
		return 0, uint32(n), nil
	}
	return 0, 0, protocol.Errorf(protocol.InvalidArgument, "a job's name must look like %s, %s or %s, not %s; `ashlar job list --ended` lists them",
		SweepID(12), DrainID(3), protocol.PrefixJobID(protocol.JobDelete, protocol.Version{Generation: 1, Counter: 77}), protocol.Quote(id))
}

// Jobs lists the running rebalancing scans (sweeps), drains and jobs on prefixes, and on request the ended ones, from
// the state alone and so without speeds.
func Jobs(r state.Reader, ended bool) ([]*pb.JobInfo, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	sweeps, err := state.Sweeps(r)
	if err != nil {
		return nil, err
	}
	var out []*pb.JobInfo
	for _, s := range sweeps {
		if ended || s.State == record.Sweep_RUNNING {
			out = append(out, sweepJob(s, cluster.GetCounters()))
		}
	}
	nodes, err := state.Nodes(r)
	for i, n := range nodes {
		draining := n.State == pb.NodeState_NODE_STATE_DRAINING
		if draining || ended && n.State == pb.NodeState_NODE_STATE_DRAINED {
			out = append(out, drainJob(uint32(i+1), n))
		}
	}
	if err != nil {
		return nil, err
	}
	onPrefixes, err := state.PrefixJobs(r, ended)
	for _, j := range onPrefixes {
		out = append(out, prefixJob(j))
	}
	return out, err
}

// prefixJob describes a job on a prefix, as the state knows it. Its progress is a number of
// objects, without a total, because nobody has counted the objects that are left.
func prefixJob(j *record.PrefixJob) *pb.JobInfo {
	from := protocol.Quote(j.Bucket + "/" + j.Prefix)
	out := &pb.JobInfo{
		Id: state.PrefixJobName(j), Kind: state.PrefixJobKind(j), State: state.PrefixJobStateName(j.State),
		StartedUnixMs: j.StartedUnixMs, EndedUnixMs: j.EndedUnixMs,
		About: fmt.Sprintf("%s: %d objects deleted, %d kept", from, j.Objects, j.Kept),
	}
	if c := j.Copy; c != nil {
		if c.At != nil {
			from += " as of " + text.Moment(state.VersionFromPB(c.At))
		}
		out.About = fmt.Sprintf("%s to %s: %d objects done, %d skipped, %d kept, %d failed",
			from, protocol.Quote(c.ToBucket+"/"+c.ToPrefix), j.Objects, c.Skipped, j.Kept, c.Failed)
		if c.Restore != nil {
			out.About = fmt.Sprintf("%s: %d objects restored, %d deleted, %d unchanged, %d kept, %d failed",
				from, j.Objects, c.Deleted, c.Skipped, j.Kept, c.Failed)
		}
		if c.Fork != nil {
			out.About = describeFork(j)
		}
		if b := c.BucketReturn; b.GetLacksVersions() || b.GetLacksNotifications() || b.GetLacksOldSettings() {
			out.About += "; versions or settings of the deleted bucket are missing, and the same `ashlar snapshot restore` again says which"
		}
		if c.Lapsed {
			out.About += "; that version can no longer be read"
		}
		if c.Waits {
			out.WaitsFor = fmt.Sprintf("more copies of the blocks of %d objects", c.Pending)
		}
	}
	return out
}

func describeFork(j *record.PrefixJob) string {
	c, total := j.Copy, ""
	if c.Fork.Total > 0 {
		total = fmt.Sprintf(" of %d", c.Fork.Total)
	}
	about := fmt.Sprintf("%s as of version %s into %s: %d%s objects done, %d failed",
		j.Bucket, state.VersionFromPB(c.At), c.ToBucket, j.Objects, total, c.Failed)
	if j.State == record.PrefixJob_CANCELED || c.Failed > 0 {
		about += "; the fork is incomplete"
	}
	return about
}

func sweepJob(s state.NumberedSweep, c *pb.Counters) *pb.JobInfo {
	j := &pb.JobInfo{
		Id: SweepID(s.Number), State: strings.ToLower(s.State.String()), StartedUnixMs: s.StartedUnixMs, EndedUnixMs: s.EndedUnixMs,
		BlocksTotal: max(s.BlocksTotal, s.BlocksSeen), BlocksDone: s.BlocksSeen,
	}
	switch s.Cause {
	case state.SweepLayout:
		j.Kind, j.About = "layout", fmt.Sprintf("layout version %d", s.LayoutVersion)
	case state.SweepAway:
		j.Kind, j.About = "rebuild", fmt.Sprintf("node %d is gone or away", s.Node)
	case state.SweepBack:
		j.Kind, j.About = "return", fmt.Sprintf("node %d is back", s.Node)
	default:
		j.Kind, j.About = "rebalance", fmt.Sprintf("layout version %d", s.LayoutVersion)
	}
	if s.State != record.Sweep_RUNNING {
		return j
	}
	moving := c.GetMovingBlocks()
	j.BlocksDone -= min(moving, j.BlocksDone)
	j.BlocksLeft, j.BytesLeft = j.BlocksTotal-min(s.BlocksSeen, j.BlocksTotal)+moving, c.GetMovingStoredBytes()
	if s.Walked {
		j.BlocksDone, j.BlocksLeft = j.BlocksTotal-min(moving, j.BlocksTotal), moving
	}
	return j
}

// drainJob describes the job that moves all blocks off a node. It is done when the metadata records no copy on the
// node, and the node has acknowledged every delete.
func drainJob(id uint32, n *record.Node) *pb.JobInfo {
	return &pb.JobInfo{
		Id: DrainID(id), Kind: "drain", About: fmt.Sprintf("node %d", id), StartedUnixMs: n.StateSinceUnixMs,
		State:      map[bool]string{true: "running", false: "done"}[n.State == pb.NodeState_NODE_STATE_DRAINING],
		BlocksLeft: cmp.Or(n.Copies, n.OwedDeletes), BytesLeft: n.CopiesStoredBytes,
	}
}
