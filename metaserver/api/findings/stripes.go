package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Fit says how an erasure code suits the nodes of the layout.
type Fit = placement.Fit

// FitOf evaluates an erasure code against the nodes in a cluster's status.
func FitOf(code protocol.Code, nodes []*pb.BlockNode) Fit {
	var zones []string
	for _, n := range nodes {
		if isPlaced(n.GetState()) && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			zones = append(zones, n.GetZone())
		}
	}
	return placement.FitOf(code, zones)
}

// CountDegraded counts the stripes that lack shards, and those of them that have too few left to compute the others.
func CountDegraded(n *pb.Counters) (degraded, broken uint64) {
	for lack, stripes := range n.GetStripesByLack() {
		if lack > 0 {
			degraded += stripes
		}
	}
	if byStrength := n.GetStripesByStrength(); len(byStrength) > 0 {
		broken = byStrength[0]
	}
	return degraded, broken
}

// judgeStripes reports erasure-coded stripes with lost shards. Shards on unreachable nodes are not treated as lost
// here; they are reported as blocks at risk.
func (j *judge) judgeStripes() {
	degraded, broken := CountDegraded(j.Status.GetCounters())
	if broken > 0 {
		next := steps{
			advice.Wait("the remaining blocks get copies automatically"),
			advice.Show("list the objects that have lost a block", "scrub", "damaged"),
		}
		j.add(advice.StripesBroken, "", next,
			"%s too few shards to compute the missing ones", countThatHave(broken, "stripe"))
	}
	if degraded <= broken {
		return
	}
	next := awaitWork("shards are rebuilt automatically, the weakest stripes first", "--class", "rebuild")
	if j.Status.GetPausedClasses()&(1<<state.ClassRebuild) != 0 {
		next = resume("rebuilding is paused; resume it", "rebuild")
	} else if silent := j.silentNodes(); len(silent) > 0 {
		next = append(j.reviveNodes(silent).likely, next...)
	} else if j.lacksNodesForStripes() {
		next = moreNodesForCode()
	}
	j.add(advice.StripesDegraded, "", next, "%s lost shards; all their blocks can still be computed", countThatHave(degraded-broken, "stripe"))
}

func (j *judge) judgeCrowdedStripes() {
	if !j.HasCrowdedStripes {
		return
	}
	next := awaitWork("keep all machines running until the shards have moved", "--class", "move")
	if j.Status.GetPausedClasses()&(1<<state.ClassMove) != 0 {
		next = resume("rebalancing is paused; resume it", "move")
	} else if silent := j.silentNodes(); len(silent) > 0 {
		next = append(j.reviveNodes(silent).likely, advice.Wait("the shards then move automatically"))
	}
	j.add(advice.StripesCrowded, "", next, "some stripes have so many shards in one zone that they may not survive its loss")
}

// wrongParityShown is how long a parity mismatch keeps being reported. A fixed period is used because the cluster
// cannot detect that the cause has been fixed.
const wrongParityShown = 7 * 24 * time.Hour

// judgeUnverifiedStripes reports wrong parity, and a backlog of parity checks.
func (j *judge) judgeUnverifiedStripes() {
	wrong := j.Status.GetWrongParity()
	if age := j.Now.Sub(time.UnixMilli(wrong.GetLastUnixMs())); wrong != nil && age < wrongParityShown {
		next := steps{advice.Read("test the memory of the machines that run gateways and blockservers; the blocks get copies automatically")}
		j.add(advice.ParityWrong, "", next,
			"a gateway and a blockserver have computed different parity for %s, last %s ago", text.Count(wrong.GetStripes(), "stripe"), text.Age(age))
	}
	unverified := j.Status.GetCounters().GetBornStripes()
	if unverified < state.MaxBornStripes {
		return
	}
	next := steps{advice.Show("see what they wait for", "resync", "list", "--class", "seal")}
	if j.Status.GetPausedClasses()&(1<<state.ClassSeal) != 0 {
		next = resume("the checks are paused; resume them", "seal")
	}
	j.add(advice.ParityUnchecked, "", next, "%d new stripes wait for a check of their parity, so gateways write copies", unverified)
}

func moreNodesForCode() steps {
	return steps{advice.InsertDisk("add blockservers", ""), advice.Read("or give these buckets a smaller erasure code with `ashlar bucket set`").Else()}
}

// lacksNodesForStripes reports whether shards are lost while a code has too few nodes to rebuild them.
func (j *judge) lacksNodesForStripes() bool {
	degraded, broken := CountDegraded(j.Status.GetCounters())
	return degraded > broken && slices.ContainsFunc(j.Codes, func(use *pb.CodeUse) bool {
		code := protocol.Code(use.GetCode())
		return FitOf(code, j.Status.GetNodes()).Nodes < code.Pieces()
	})
}

// judgeCodes finds erasure codes that the nodes can no longer support. It evaluates only codes that buckets or stripes
// have now, because a retired code would cause a permanent warning.
func (j *judge) judgeCodes() {
	for _, use := range j.Codes {
		code := protocol.Code(use.GetCode())
		switch fit := FitOf(code, j.Status.GetNodes()); {
		case fit.Nodes < code.Pieces():
			j.add(advice.CodeNeedsNodes, code.String(), moreNodesForCode(),
				"buckets have the erasure code %s, which needs %d blockservers, and the layout has %d: no block is coded, and lost shards are not rebuilt",
				code, code.Pieces(), fit.Nodes)
		case fit.LosesZone() && !use.GetAcceptsZoneLoss():
			next := steps{
				advice.InsertDisk("add blockservers to other zones", ""),
				advice.Read(fmt.Sprintf("or run `ashlar bucket set` for each bucket with `--code %s --accept-zone-loss`", code)).Else(),
			}
			j.add(advice.CodeNeedsZones, code.String(), next,
				"buckets have the erasure code %s, which would not survive the loss of one of the %d zones: new blocks keep their copies", code, fit.Zones)
		}
	}
}

// MaxConverting bounds how many buckets are reported as being converted.
const MaxConverting = 5

// Converting is a bucket whose objects are being converted to its erasure code, or to replication if Code is 0. Copies
// is 0 for the cluster's replication factor. Bucket is empty while the leader searches for buckets to convert.
type Converting struct {
	Bucket             string
	Code               protocol.Code
	Copies             uint32
	Converted, Objects uint64
}

func (j *judge) noteConversions() {
	next := steps{advice.Wait("nothing: the leader goes on, and the bucket can be used meanwhile")}
	if j.Status.GetPausedClasses()&(1<<state.PausedConvert) != 0 {
		next = resume("conversions are paused; resume them", "convert")
	}
	for _, c := range j.Converting {
		if c.Bucket == "" {
			j.add(advice.Converting, "", next, "the buckets are being checked for objects with fewer copies than their bucket asks for")
			continue
		}
		target := fmt.Sprint("the replication factor ", cmp.Or(c.Copies, j.Status.GetRedundancy()))
		if c.Code != 0 {
			target = "the code " + c.Code.String()
		}
		j.add(advice.Converting, "bucket "+c.Bucket, next, "the objects of bucket %s are being converted to %s: %d of %d so far",
			c.Bucket, target, c.Converted, max(c.Converted, c.Objects))
	}
}
