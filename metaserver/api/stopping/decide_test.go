package stopping

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newFacts asks for node 1 and a voter of a healthy cluster with four nodes.
func newFacts() Facts {
	f := Facts{Stop: survival.Stop{Nodes: []uint32{1}, HasVoter: true}, Cluster: &record.Cluster{Settings: &record.Settings{Quorum: 2}}}
	f.Cluster.Counters = &pb.Counters{ReferencedByCopies: make([]uint64, 4)}
	for id := range uint32(4) {
		f.Nodes = append(f.Nodes, Node{ID: id + 1, Node: &record.Node{State: pb.NodeState_NODE_STATE_UP, Copies: 100}})
	}
	return f
}

func TestDecide(t *testing.T) {
	type changes []func(*Facts)
	var (
		lacksCopies = func(f *Facts) {
			f.Nodes[0].CriticalBlocks += 2
			f.Cluster.Counters.ReferencedByCopies[1] += 2
			f.Lacking = Lacking{Work: &pb.WorkListAnswer{Rows: make([]*pb.WorkRow, 2)}, Holders: [][]uint32{{1}, {1}}, SingleCopies: 2}
		}
		theyArrive    = func(f *Facts) { f.HaveArrived = true }
		isCritical    = func(f *Facts) { f.Nodes[0].CriticalBlocks++ }
		hasSingleCopy = func(f *Facts) { f.Cluster.Counters.ReferencedByCopies[1]++ }
		hasNarrowCode = func(f *Facts) { f.Nodes[0].StripesByStrength = []uint64{0, 0, 7} }
		hasWeakStripe = func(f *Facts) { f.Nodes[0].StripesByStrength = []uint64{0, 7} }
		isOnAllNodes  = func(f *Facts) { f.Lacking.Holders[0] = []uint32{1, 2, 3, 4} }
		isPaused      = func(f *Facts) { f.Cluster.Settings.PausedClasses = RepairClasses }
		lacksSpace    = func(f *Facts) { f.RepairLacksSpace = true }
		otherReturns  = func(f *Facts) { f.Nodes[1].State = pb.NodeState_NODE_STATE_DOWN }
		hasBacklog    = func(f *Facts) { f.Lacking.Work = &pb.WorkListAnswer{More: true} }
		otherIsSilent = func(f *Facts) { f.Nodes[1].IsSilent = true }
		isNoticed     = func(f *Facts) { f.Nodes[1].IsNoticed = true }
		isAtRisk      = func(f *Facts) { f.AtRisk = 1 }
		otherIsEmpty  = func(f *Facts) { f.Nodes[1].Copies = 0 }
		otherIsFull   = func(f *Facts) { f.Nodes[1].IsFull = true }
		hasThreeNodes = func(f *Facts) { f.Nodes = f.Nodes[:3] }
		hasTwoNodes   = func(f *Facts) { f.Nodes = f.Nodes[:2] }
		otherLeaves   = func(f *Facts) { f.Nodes[1].IsLeaving = true }
		otherRests    = func(f *Facts) { f.Nodes[1].State = pb.NodeState_NODE_STATE_MAINTENANCE }
		otherLists    = func(f *Facts) { f.Nodes[1].InventoryDue = &pb.Version{} }
		otherIsGone   = func(f *Facts) { f.Nodes[1].State = pb.NodeState_NODE_STATE_REMOVED }
		voterLeaves   = func(f *Facts) { f.LeavingVoter = "h2:7400" }
		hasBothNodes  = func(f *Facts) { f.Stop.Nodes = []uint32{1, 2} }
		onlyVoter     = func(f *Facts) { f.Stop.Nodes = nil }
		onlyNode      = func(f *Facts) { f.Stop.HasVoter = false }
		ownIsSlow     = func(f *Facts) { f.Nodes[0].IsSilent = true }
		ownIsSilent   = func(f *Facts) { f.Nodes[0].IsSilent, f.Nodes[0].IsNoticed = true, true }
		takesQuorum   = func(f *Facts) { f.Stop.Why = "no quorum" }
		asAlways      = func(f *Facts) { f.Stop.IsAlways = true }
	)
	for name, c := range map[string]struct {
		changes  changes
		want     Obstacle
		says     string
		isAlways bool
	}{
		"healthy":                             {nil, None, "", false},
		"copies that do not arrive":           {changes{lacksCopies}, LastCopies, "cannot be read (2)", false},
		"copies in flight":                    {changes{lacksCopies, theyArrive}, None, "", false},
		"copies in flight hide no other":      {changes{lacksCopies, theyArrive, hasSingleCopy}, Shape, "only one copy", true},
		"copies without space":                {changes{lacksCopies, hasTwoNodes, otherIsFull}, LastCopies, "free space", true},
		"copies with space on other nodes":    {changes{lacksCopies, hasThreeNodes, otherIsFull}, LastCopies, "blocks", false},
		"copies for a node that has returned": {changes{lacksCopies, hasTwoNodes, otherReturns}, LastCopies, "blocks", false},
		"a stripe that is on all nodes":       {changes{lacksCopies, isOnAllNodes}, LastCopies, "another node", true},
		"repairs are paused":                  {changes{lacksCopies, isPaused}, LastCopies, "paused", true},
		"a higher factor does not fit":        {changes{hasBacklog, lacksSpace}, LastCopies, "free space", true},
		"two copies":                          {changes{isCritical}, None, "", false},
		"two copies beside a stopped node":    {changes{isCritical, otherIsSilent}, Fault, "node 2 does not respond", false},
		"one copy":                            {changes{isCritical, hasSingleCopy}, Shape, "only one copy", true},
		"one copy on another node":            {changes{hasSingleCopy}, None, "", false},
		"a stripe without a spare shard":      {changes{hasWeakStripe}, Shape, "no shard to spare", true},
		"copies on a disk that has failed":    {changes{lacksCopies, ownIsSilent}, LastCopies, "blocks", true},
		"a slow node waits for its turn":      {changes{onlyNode, ownIsSlow, otherLeaves}, OtherStop, "node 2", false},
		"a narrow code":                       {changes{hasNarrowCode}, None, "", false},
		"a long repair":                       {changes{hasBacklog}, LastCopies, "so many blocks", false},
		"a long repair that has just begun":   {changes{hasBacklog, theyArrive}, LastCopies, "so many blocks", false},
		"a node that has just ended":          {changes{otherIsSilent}, Fault, "node 2 does not respond", false},
		"a node whose copies are missed":      {changes{otherIsSilent, isNoticed, isAtRisk}, Fault, "node 2 does not respond", false},
		"a node whose copies are rebuilt":     {changes{otherIsSilent, isNoticed, otherLists}, None, "", false},
		"a silent node without copies":        {changes{otherIsSilent, otherIsEmpty}, None, "", false},
		"an inventory":                        {changes{otherLists}, Fault, "inventory of node 2", false},
		"a removed node":                      {changes{otherIsGone}, Fault, "still mention node 2", false},
		"another node leaves":                 {changes{otherLeaves, takesQuorum}, OtherStop, "node 2 is about to stop", false},
		"another node is in maintenance":      {changes{otherRests}, OtherStop, "maintenance", false},
		"a node of the same process leaves":   {changes{otherLeaves, hasBothNodes}, None, "", false},
		"another voter leaves":                {changes{voterLeaves}, OtherStop, "h2:7400", false},
		"a node needs no voter":               {changes{voterLeaves, onlyNode}, None, "", false},
		"a voter needs no node":               {changes{otherLeaves, otherIsSilent, onlyVoter}, None, "", false},
		"the quorum":                          {changes{takesQuorum}, Fault, "no quorum", false},
		"a small cluster":                     {changes{takesQuorum, asAlways}, Shape, "no quorum", true},
		"a small cluster with a fault":        {changes{takesQuorum, asAlways, otherIsSilent}, Fault, "node 2", false},
		"a node that does not work restarts":  {changes{onlyNode, ownIsSilent, otherIsSilent}, Fault, "node 2", true},
	} {
		f := newFacts()
		for _, change := range c.changes {
			change(&f)
		}
		if got := Decide(f); got.Obstacle != c.want || !strings.Contains(got.Why, c.says) || got.IsAlwaysNeeded != c.isAlways {
			t.Errorf("%s: %+v", name, got)
		} else if got.Obstacle == Fault && got.IsFinal() {
			t.Errorf("%s: a script gives up, although the fault may pass", name)
		}
	}
}
