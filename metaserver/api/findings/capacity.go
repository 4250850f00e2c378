package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteUnusableCapacity reports an unbalanced layout, in which one node would fill up while more than half of the total
// capacity is still free.
func (j *judge) noteUnusableCapacity() {
	var first *pb.BlockNode
	var capacity, places, perPlace uint64
	for _, n := range j.nodes {
		size := n.GetNode().GetCapacityBytes()
		switch {
		case n.GetPlaces() == 0:
			continue
		case n.GetWeight() > 0 || size == 0:
			return
		}
		capacity, places = capacity+size, places+uint64(n.GetPlaces())
		if each := size / uint64(n.GetPlaces()); first == nil || each < perPlace {
			first, perPlace = n.GetNode(), each
		}
	}
	// Use 49%, so that rounding does not trigger the finding at exactly one half.
	if usable := perPlace * places; usable < capacity/100*49 {
		next := steps{
			advice.InsertDisk("add a disk to the zone "+protocol.Quote(first.GetZone()), "").On(j.hostOf(first)),
			advice.Show("or look for a better layout", "layout", "plan").Else(),
		}
		j.add(advice.CapacityUnusable, "", next,
			"copies can fill only %s of the %s of all nodes: they must be on different nodes and zones, so node %d is full first",
			text.Size(usable), text.Size(capacity), first.GetNode())
	}
}

// waitsForSpace reports whether work of one of these classes waits for space.
func (j *judge) waitsForSpace(classes ...uint32) bool {
	return slices.ContainsFunc(j.nodes, func(n *pb.NodeInfo) bool {
		return slices.ContainsFunc(classes, func(class uint32) bool { return n.GetClassesWithoutSpace()&(1<<class) != 0 })
	})
}

// repairWaitsForSpace reports whether lost copies or shards wait for space. Those of a node that is away are replaced by moves.
func (j *judge) repairWaitsForSpace() bool {
	hasLostNode := slices.ContainsFunc(j.silentNodes(), (*pb.NodeInfo).GetAway)
	return j.waitsForSpace(state.ClassRedundancy, state.ClassRebuild) || hasLostNode && j.waitsForSpace(state.ClassMove)
}

// judgeWorkWithoutSpace says which background work has stopped in favour of clients.
func (j *judge) judgeWorkWithoutSpace() {
	j.judgeSmallNodes()
	var work []string
	if j.repairWaitsForSpace() {
		work = append(work, "repair")
	} else if j.waitsForSpace(state.ClassMove) {
		work = append(work, "rebalancing")
	}
	if j.waitsForSpace(state.ClassCode, state.ClassRecode, state.ClassSeal) {
		work = append(work, "erasure coding")
	}
	if len(work) == 0 {
		return
	}
	verb := "waits"
	if len(work) > 1 {
		verb = "wait"
	}
	filled := slices.DeleteFunc(slices.Clone(j.nodes), func(n *pb.NodeInfo) bool { return n.GetClassesWithoutSpace() == 0 })
	next := either(steps{advice.InsertDisk("add disks or blockservers", "")},
		steps{advice.Run("or delete objects that you no longer need, and then free their space at once", "gc", "run")}, j.planFewerCopies())
	j.add(advice.WorkWaitsForSpace, "", next,
		"%s %s for space on %s%s; the rest is left for clients, and for blocks that have lost all copies but one",
		strings.Join(work, " and "), verb, names(filled), j.describeLackingCopies())
}

// findLackingCopies returns nil if a failure may be the reason for them, because another setting is no remedy then.
func (j *judge) findLackingCopies() *state.LackingCopies {
	if len(j.silentNodes())+len(j.brokenNodes()) > 0 {
		return nil
	}
	return j.LackingCopies
}

func (j *judge) describeLackingCopies() string {
	lacking := j.findLackingCopies()
	if lacking == nil {
		return ""
	}
	subject := "the cluster"
	if len(lacking.Buckets) > 0 {
		subject = text.Plural(len(lacking.Buckets), "bucket") + " " + listSome(lacking.Buckets)
	}
	return fmt.Sprintf(": the replication factor %d of %s needs about %s more", lacking.Wanted, subject, text.Size(lacking.Bytes))
}

// planFewerCopies only shows the plan, because whoever pastes the step must not lose redundancy by it.
func (j *judge) planFewerCopies() steps {
	lacking := j.findLackingCopies()
	if lacking == nil {
		return nil
	}
	args := []string{"cluster", "set"}
	if len(lacking.Buckets) > 0 {
		args = []string{"bucket", "set", lacking.Buckets[0]}
	}
	args = append(args, "--copies", fmt.Sprint(lacking.Present), "--dry-run")
	return steps{advice.Show(fmt.Sprintf("or see what a lower replication factor than %d would free", lacking.Wanted), args...)}
}

func (j *judge) judgeSmallNodes() {
	for _, n := range j.nodes {
		if !n.GetIsTooSmall() {
			continue
		}
		keep := advice.Run("or keep the present replication factor, so that it adds capacity", "cluster", "set", "--copies", fmt.Sprint(j.Status.GetRedundancy()))
		next := either(steps{advice.InsertDisk("add a disk that is large enough for a copy of all data", "")}, steps{keep})
		j.add(advice.WorkWaitsForSpace, nodeSubject(n.GetNode()), next, "%s is not used yet, and waits for %s", nodeName(n.GetNode()), n.GetWaitsFor())
	}
}
