package schedule

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Plan says what to do now. It is only data: nothing has been sent or proposed yet.
type Plan struct {
	// Orders go to nodes, sorted by node. Their ids are unique within one node's batch.
	Orders []NodeOrders
	// Commands go to the log, in this order. The proposer adds its time and term to them.
	Commands []*record.Command
	// Waiting lists the work that cannot be done now, and what it waits for.
	Waiting []Waiting
	// NextDueUnixMs is when the earliest postponed work item is due, or 0 if there is none.
	NextDueUnixMs int64
	// Backup says how urgently garbage collection needs a new backup of the metadata.
	Backup BackupNeed
	// Coding is set if the plan has considered erasure coding work: building, replacing and finalizing stripes.
	Coding bool
	// SweepIsAhead is set if the rebalancing scan (sweep) has queued enough block moves to keep all nodes busy, and can
	// pause.
	SweepIsAhead bool
	// Cursors must be passed to the next plan in Observation.Cursors.
	Cursors []Cursor
}

// NodeOrders is a batch of orders for one node.
type NodeOrders struct {
	Node    protocol.NodeID
	Address string
	Orders  []*pb.Order
}

// Waiting counts the items of one work queue (lane) that are waiting for the same reason.
type Waiting struct {
	Class, Lane uint32
	// Count is how many items wait. If it equals Limits.Count, there may be more.
	Count int
	// Why is the reason, such as a node, a setting or an error.
	Why string
	// LacksSpace means that the nodes that should take the work are full, and LacksSlots that they are busy.
	LacksSpace, LacksSlots bool
}

// reason says why work waits, for people and for code.
type reason struct {
	text                   string
	lacksSpace, lacksSlots bool
}

// ClassName returns the word for a class of work.
func ClassName(class uint32) string {
	switch class {
	case state.ClassRedundancy:
		return "redundancy"
	case state.ClassMove:
		return "move"
	case state.ClassDelete:
		return "delete"
	case state.ClassCondemn:
		return "condemn"
	case state.ClassReap:
		return "reap"
	case state.ClassScrub:
		return "scrub"
	case state.ClassCode:
		return "code"
	case state.ClassRebuild:
		return "rebuild"
	case state.ClassRecode:
		return "recode"
	case state.ClassSeal:
		return "seal"
	}
	return fmt.Sprintf("class-%d", class)
}

// OrderKindName returns the word for a kind of order.
func OrderKindName(k pb.OrderKind) string {
	return strings.ToLower(strings.TrimPrefix(k.String(), "ORDER_KIND_"))
}

// IsEmpty reports whether the plan has neither orders nor commands.
func (p Plan) IsEmpty() bool { return len(p.Orders) == 0 && len(p.Commands) == 0 }

// Lines prints the plan for display, one line for each item: its steps, then the work that waits.
func (p Plan) Lines() []string {
	out := p.Steps()
	for _, w := range p.Waiting {
		out = append(out, fmt.Sprintf("%s, lane %d: %d wait: %s", ClassName(w.Class), w.Lane, w.Count, w.Why))
	}
	return out
}

// Steps prints the orders and commands of the plan, one line for each.
func (p Plan) Steps() []string {
	var out []string
	for _, n := range p.Orders {
		for _, o := range n.Orders {
			line := fmt.Sprintf("node %s at %s: %s %x at %s", n.Node, n.Address, OrderKindName(o.Kind), o.Hash, state.VersionFromPB(o.Version))
			if len(o.Sources) > 0 {
				line += " from " + strings.Join(o.Sources, ", ")
			}
			if o.Recipe != nil {
				line += fmt.Sprintf(" for stripe %016x", o.Recipe.Stripe)
			}
			out = append(out, line)
		}
	}
	for _, c := range p.Commands {
		out = append(out, "log: "+describeCommand(c))
	}
	return out
}

// String returns Lines as one text.
func (p Plan) String() string { return strings.Join(p.Lines(), "\n") }

// describeCommand says in words what a command of a plan does.
func describeCommand(c *record.Command) string {
	switch b := c.Body.(type) {
	case *record.Command_Condemn:
		return fmt.Sprintf("condemn %d blocks", len(b.Condemn.Hashes)/protocol.HashSize)
	case *record.Command_ReleaseBackup:
		return "stop keeping garbage for the last backup of the metadata"
	case *record.Command_Reap:
		return fmt.Sprintf("reap %d blocks, W to %s", len(b.Reap.Hashes)/protocol.HashSize, state.VersionFromPB(b.Reap.Upto))
	case *record.Command_CleanNode:
		return fmt.Sprintf("clean mentions of node %d", b.CleanNode.Node)
	case *record.Command_Reindex:
		return "carry changed settings through"
	case *record.Command_SweepStep:
		return fmt.Sprintf("step of sweep %d", b.SweepStep.Sweep)
	case *record.Command_MoveSettled:
		return fmt.Sprintf("judge the marks of %d blocks", len(b.MoveSettled.Hashes)/protocol.HashSize)
	case *record.Command_Drop:
		return fmt.Sprintf("drop %d surplus copies", len(b.Drop.Items))
	case *record.Command_Deleted:
		return fmt.Sprintf("%d copies are deleted", len(b.Deleted.Items))
	case *record.Command_Copied:
		return fmt.Sprintf("%d copies are held", len(b.Copied.Claims))
	case *record.Command_Lost:
		return fmt.Sprintf("%d copies are lost", len(b.Lost.Items))
	case *record.Command_AddStripes:
		return fmt.Sprintf("begin %d stripes", len(b.AddStripes.Stripes))
	case *record.Command_PlacePieces:
		return fmt.Sprintf("%d shards are held", len(b.PlacePieces.Items))
	case *record.Command_SealStripes:
		return fmt.Sprintf("seal %d stripes", len(b.SealStripes.Stripes))
	case *record.Command_EndStripes:
		return fmt.Sprintf("give the blocks of %d stripes copies again", len(b.EndStripes.Stripes))
	case *record.Command_DissolveStripes:
		return fmt.Sprintf("dissolve %d stripes", len(b.DissolveStripes.Stripes))
	case *record.Command_LeaveOver:
		return fmt.Sprintf("%d blocks find no stripe", len(b.LeaveOver.Hashes)/protocol.HashSize)
	case *record.Command_Postpone:
		return fmt.Sprintf("postpone %d rows", len(b.Postpone.Items))
	}
	return state.CommandName(c)
}
