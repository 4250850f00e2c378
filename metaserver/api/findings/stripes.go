package findings

import (
	"fmt"
	"slices"
	"time"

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
		j.add(warning, "stripes-broken", "the remaining blocks get copies automatically; `ashlar scrub damaged` lists objects that have lost a block",
			"%s too few shards to compute the missing ones", countThatHave(broken, "stripe"))
	}
	if degraded <= broken {
		return
	}
	next := "shards are rebuilt automatically, the weakest stripes first; `ashlar resync list --class rebuild` shows the work"
	if j.Status.GetPausedClasses()&(1<<classRebuild) != 0 {
		next = "rebuilding is paused: `ashlar resync resume rebuild` continues it"
	} else if silent := j.silentNodes(); len(silent) > 0 {
		next = j.startAgain(silent) + "; " + next
	} else if j.lacksNodesForStripes() {
		next = moreNodesForCode
	}
	j.add(warning, "stripes-degraded", next, "%s lost shards; all their blocks can still be computed", countThatHave(degraded-broken, "stripe"))
}

func (j *judge) judgeCrowdedStripes() {
	if !j.HasCrowdedStripes {
		return
	}
	next := "keep all machines running until the shards have moved; `ashlar resync list --class move` shows the work"
	if j.Status.GetPausedClasses()&(1<<state.ClassMove) != 0 {
		next = "rebalancing is paused: `ashlar resync resume move` continues it"
	} else if silent := j.silentNodes(); len(silent) > 0 {
		next = j.startAgain(silent) + "; the shards then move automatically"
	}
	j.add(warning, "stripes-crowded", next, "some stripes have so many shards in one zone that they may not survive its loss")
}

// wrongParityShown is how long a parity mismatch keeps being reported. A fixed period is used because the cluster
// cannot detect that the cause has been fixed.
const wrongParityShown = 7 * 24 * time.Hour

// judgeUnverifiedStripes reports wrong parity, and a backlog of parity checks.
func (j *judge) judgeUnverifiedStripes() {
	wrong := j.Status.GetWrongParity()
	if age := j.Now.Sub(time.UnixMilli(wrong.GetLastUnixMs())); wrong != nil && age < wrongParityShown {
		j.add(warning, "parity-wrong", "test the memory of the machines that run gateways and blockservers; the blocks get copies automatically",
			"a gateway and a blockserver have computed different parity for %s, last %s ago", text.Count(wrong.GetStripes(), "stripe"), text.Age(age))
	}
	unverified := j.Status.GetCounters().GetBornStripes()
	if unverified < state.MaxBornStripes {
		return
	}
	next := "`ashlar resync list --class seal` shows what they wait for"
	if j.Status.GetPausedClasses()&(1<<classSeal) != 0 {
		next = "the checks are paused: `ashlar resync resume seal` continues them"
	}
	j.add(warning, "parity-unchecked", next, "%d new stripes wait for a check of their parity, so gateways write copies", unverified)
}

const moreNodesForCode = "add blockservers; or give these buckets a smaller erasure code with `ashlar bucket set`"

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
			j.add(warning, "code-needs-nodes", moreNodesForCode,
				"buckets have the erasure code %s, which needs %d blockservers, and the layout has %d: no block is coded, and lost shards are not rebuilt",
				code, code.Pieces(), fit.Nodes)
		case fit.LosesZone() && !use.GetAcceptsZoneLoss():
			j.add(warning, "code-needs-zones",
				fmt.Sprintf("add blockservers to other zones; or run `ashlar bucket set BUCKET --code %s --accept-zone-loss`", code),
				"buckets have the erasure code %s, which would not survive the loss of one of the %d zones: new blocks keep their copies", code, fit.Zones)
		}
	}
}

// MaxConverting bounds how many buckets are reported as being converted between replication and erasure coding.
const MaxConverting = 5

// Converting is a bucket whose objects are being converted to its erasure code, or to replication if Code is 0.
type Converting struct {
	Bucket             string
	Code               protocol.Code
	Converted, Objects uint64
}

func (j *judge) noteConversions() {
	next := "nothing: the leader goes on, and the bucket can be used meanwhile"
	if j.Status.GetPausedClasses()&(1<<state.PausedConvert) != 0 {
		next = "conversions are paused: `ashlar resync resume convert` continues them"
	}
	for _, c := range j.Converting {
		target := "copies"
		if c.Code != 0 {
			target = "the code " + c.Code.String()
		}
		j.add(note, "converting", next, "the objects of bucket %s are being converted to %s: %d of %d so far",
			c.Bucket, target, c.Converted, max(c.Converted, c.Objects))
	}
}
