package sim

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/integration/sim/told"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// facts is the checkers' ground truth: the committed metadata, the responses that clients got, and the injected disk
// faults.
type facts struct {
	w       *world
	cluster *record.Cluster
	members []*record.Node
	rows    []*record.Block
	stripes []stripe
	born    writeTimeFacts
	// decoded has the sets of shards that the checker has already decoded.
	decoded map[decoding]bool
	// hurt[i] is true after a disk has lost a copy of block i, or the metadata was restored, until a write quorum (Q)
	// of copies is known to exist again. Meanwhile the checkers excuse a missing copy.
	hurt []bool
	// promised[i] is the previous write quorum of block i, while the block lacks the copies for a higher one that a
	// pending copy, a conversion or the settings require. Otherwise it is 0.
	promised []int
	// lost[slot][i] is the metadata's version at the time when the node's disk lost the file of block i. A write
	// acknowledgement up to that version may be false. The zero version means no loss.
	lost [][]protocol.Version
	// fell[slot][i] is the metadata's version at the time when the node's disk was rolled back. Write acknowledgements
	// up to that version may be false, as after a loss. But here a recorded copy that is missing is a failure: the
	// node's acknowledgement counter is too low then, so the metadata can detect the rollback.
	fell [][]protocol.Version
	// kept[slot][i] is true if the copy existed when its node first saw the current generation. From then on the node
	// refuses older orders, so the copy must stay, whether it is trusted yet or not.
	kept [][]bool
	// orders[slot][i] is the highest version of a delete order of this generation for the
	// block.
	orders [][]protocol.Version
	// floors[i] is the version below which files of block i may be deleted. Neither it nor watermark ever decreases.
	floors    []protocol.Version
	watermark protocol.Version
	outcomes  map[string]*outcome
	// told is the clients' view of the objects, derived from responses.
	told *told.Objects
	// versions has the object versions after the last entry that could change them; nil in a world without versioning.
	versions *told.Versions
	// tables has every partition table that was ever in force. layout is the version of the current layout, and sweep
	// the number of the last placement scan that has ended.
	tables        map[string]bool
	layout, sweep uint64
	// table is the current layout, and running is the running placement scan, or nil.
	table     *record.Layout
	tablesFor uint32
	running   *record.Sweep
	// canceled: a placement scan was canceled, and none has begun since. balanced: the operator has rebalanced the
	// nodes, and nothing was stored since.
	canceled, balanced bool
	starts             map[string]start
	// trashed says when each object in the trash was really deleted. deletions also has the
	// objects that have left the trash, because a restore of the metadata brings some back.
	trashed, deletions map[string]deletion
	// ahead is the minimum, over all earlier commands, of the log's elapsed time minus the true time of the proposal;
	// nil before feature level 2.
	ahead *int64
	// backups are the automatic backups whose blocks must stay: those that began at backupsFrom or later.
	backups     []*autoBackup
	backupsFrom protocol.Version
	// checked counts the entries. Some checks run only after every 40th.
	checked int
}

// outcome is the result of one request of a session, and the entry that it was in.
type outcome struct {
	text  string
	entry int
}

// start is one start of a node.
type start struct {
	node   *node
	number int
}

func (f *facts) init(w *world) {
	*f = facts{
		w: w, decoded: map[decoding]bool{}, born: newWriteTimeFacts(),
		outcomes: map[string]*outcome{}, told: told.New(), tables: map[string]bool{}, starts: map[string]start{}, cluster: &record.Cluster{},
	}
}

func (f *facts) addBlock() {
	var none protocol.Version
	f.rows, f.hurt, f.promised, f.floors = append(f.rows, nil), append(f.hurt, false), append(f.promised, 0), append(f.floors, none)
	for slot := range f.lost {
		f.lost[slot], f.fell[slot] = append(f.lost[slot], none), append(f.fell[slot], none)
		f.orders[slot], f.kept[slot] = append(f.orders[slot], none), append(f.kept[slot], false)
	}
}

func (f *facts) addNode() {
	f.lost = append(f.lost, make([]protocol.Version, len(f.rows)))
	f.fell = append(f.fell, make([]protocol.Version, len(f.rows)))
	f.orders = append(f.orders, make([]protocol.Version, len(f.rows)))
	f.kept = append(f.kept, make([]bool, len(f.rows)))
}

func (f *facts) noteStart(n *node, id []byte) { f.starts[string(id)] = start{n, n.starts} }

// hostOf returns the machine that was the last to register with a node's number. After a
// restore, a number may belong to another machine than before.
func (f *facts) hostOf(id uint32) *node {
	if id == 0 || int(id) > len(f.members) {
		return nil
	}
	return f.starts[string(f.members[id-1].Start)].node
}

func (f *facts) isMember(id uint32) bool {
	return id > 0 && int(id) <= len(f.members) && state.IsMember(f.members[id-1])
}

func (f *facts) isTrusted(c *record.Held) bool {
	return f.isMember(c.Node) && !state.HeldVersion(c).Less(state.VersionFromPB(f.members[c.Node-1].InventoryDue))
}

// redundancyOf returns the replication factor (R) of a block, and quorumOf its write quorum (Q).
func (f *facts) redundancyOf(b *record.Block) uint32 {
	return (&state.Placing{Redundancy: f.cluster.Settings.GetRedundancy()}).RedundancyOf(b)
}

func (f *facts) quorumOf(b *record.Block) int {
	if len(b.GetStripes()) > 0 {
		return int(f.cluster.Settings.GetQuorum()) // no code of the simulation is worth less
	}
	return int(min(f.cluster.Settings.GetQuorum(), f.redundancyOf(b)))
}

// checkBlocks checks that every block has the copies that it must have.
func (w *world) checkBlocks() {
	f := &w.facts
	for i, row := range f.rows {
		for _, c := range row.GetCopies() {
			f.checkCopy(i, c)
		}
		if len(row.GetStripes()) > 0 {
			f.hurt[i] = true // until it has left its stripes, and has Q copies
			continue
		}
		if row.GetRefs() > 0 && f.hurt[i] {
			f.endRestoreExcuse(i, row)
		}
		if row.GetRefs() > 0 && !f.hurt[i] {
			if n := f.countExisting(row, i); n < f.promisedCopies(i, row) {
				w.fail("survival", "%s has %d references and %d copies that exist: %s", w.blockLabel(i), row.Refs, n, f.explainBlock(i))
			}
		}
	}
}

// noteGenerationMet notes which recorded copies a node has when it first sees the current generation.
func (f *facts) noteGenerationMet(n *node) {
	for i, row := range f.rows {
		if c := copyOn(row, uint32(n.id)); c != nil && f.hostOf(c.Node) == n {
			f.kept[n.slot][i] = f.copyExists(c, i)
		}
	}
}

// checkCopy checks that a copy recorded in the metadata exists if it is trusted (its node is a member and not suspect),
// or if the node had it on first seeing this generation. No delete order that was sent may remove it.
func (f *facts) checkCopy(i int, c *record.Held) {
	host := f.hostOf(c.Node)
	if host == nil || !f.isMember(c.Node) || !f.isTrusted(c) && !f.kept[host.slot][i] {
		return
	}
	u := state.HeldVersion(c)
	if f.mayHaveLost(host, i, u) {
		f.hurt[i] = f.hurt[i] || !f.copyExists(c, i)
		f.kept[host.slot][i] = false
		return
	}
	if !f.copyExists(c, i) {
		f.w.fail("copies", "%s is counted on node %d at %s: %s", f.w.blockLabel(i), c.Node, u, f.explainBlock(i))
	}
	if t := f.orders[host.slot][i]; u.Less(t) {
		f.w.fail("orders", "%s is counted on node %d at %s and a delete below %s was sent there: %s", f.w.blockLabel(i), c.Node, u, t, f.explainBlock(i))
	}
}

// mayHaveLost reports whether a fault that the log cannot know yet may have invalidated a node's write acknowledgement
// at version u.
func (f *facts) mayHaveLost(n *node, i int, u protocol.Version) bool {
	lost := f.lost[n.slot][i]
	return n.gone || n.restored > 0 || n.rotten[i] || !lost.IsZero() && !lost.Less(u)
}

// checkState runs the state's own invariants.
func (f *facts) checkState() {
	if err := state.Check(f.w.log.truth.table); err != nil {
		f.w.fail("state", "%v", err)
	}
}

// checkPlacement checks how an entry has changed the placement, the blocks and the nodes.
func (f *facts) checkPlacement(batch []proposal, results []*record.Result, members []*record.Node, rows []*record.Block) {
	for i, p := range batch {
		f.noteForOperator(p.cmd, results[i])
	}
	f.followSweeps()
	f.followLayouts(batch, results)
	for i, m := range f.members {
		if i < len(members) && members[i].State != m.State && len(batch) == 1 {
			f.checkNodeState(uint32(i+1), m, batch[0].cmd.GetSetNodeState())
		}
	}
	if !slices.ContainsFunc(batch, invalidatesDrops) && !(slices.ContainsFunc(batch, addsReferences) && slices.ContainsFunc(batch, takesReferences)) {
		for i, row := range f.rows {
			f.checkDrop(i, rows[i], row)
		}
	}
	for i, row := range f.rows {
		f.checkMarks(i, row)
		f.checkRedundancy(i, row)
	}
}

// noteForOperator records what the operator has to know in the final, fault-free phase.
func (f *facts) noteForOperator(cmd *record.Command, r *record.Result) {
	switch b := cmd.Body.(type) {
	case *record.Command_CancelSweep:
		f.canceled = f.canceled || r.Kind == 0
	case *record.Command_ChangeLayout:
		f.balanced = r.Kind == 0 && len(b.ChangeLayout.Changes) == 0 || r.Kind != 0 && f.balanced
	case *record.Command_Commit, *record.Command_AppendUpload, *record.Command_CopyPage,
		*record.Command_Register, *record.Command_RemoveNode, *record.Command_SetNodeState:
		f.balanced = f.balanced && r.Kind != 0
	case *record.Command_CopyPrefixStep:
		f.balanced = f.balanced && (r.Kind != 0 || r.GetPrefixStep().Stale)
	}
}

// followSweeps records which placement scan runs and which have ended.
func (f *facts) followSweeps() {
	sweeps, err := state.Sweeps(f.w.log.truth.table)
	if err != nil {
		f.w.fail("state", "sweeps: %v", err)
	}
	f.running = nil
	for at := len(sweeps) - 1; at >= 0; at-- {
		s := sweeps[at]
		if s.Number <= f.sweep {
			continue
		}
		if s.State == record.Sweep_RUNNING {
			f.canceled, f.running = false, s.Sweep
			break
		}
		f.w.cover.CountSweep(s.State)
		f.sweep = s.Number
	}
}

// followLayouts records a new layout, and the replication factors that have their own partition tables.
func (f *facts) followLayouts(batch []proposal, results []*record.Result) {
	if f.layout == f.cluster.LayoutVersion && f.tablesFor == f.cluster.AskedRedundancies {
		return
	}
	f.layout, f.tablesFor = f.cluster.LayoutVersion, f.cluster.AskedRedundancies
	row, err := state.LayoutRow(f.w.log.truth.table)
	if err != nil {
		f.w.fail("state", "layout: %v", err)
	}
	undrains := func(p proposal) bool {
		return slices.ContainsFunc(p.cmd.GetChangeLayout().GetChanges(), func(c *pb.NodeChange) bool { return c.Kind == pb.NodeChange_CANCEL_DRAIN })
	}
	if len(batch) == 1 && results[0].Kind == 0 && undrains(batch[0]) && f.tables[string(row.Table)] {
		f.w.cover.Points[cover.DrainRestored]++
	}
	f.tables[string(row.Table)], f.table = true, row
}

// invalidatesDrops reports whether the command may change the facts on which a drop (the removal of a surplus copy) in
// the same entry was based.
func invalidatesDrops(p proposal) bool {
	switch p.cmd.Body.(type) {
	case *record.Command_Drop:
		return false
	case *record.Command_SetNodeState, *record.Command_ChangeLayout, *record.Command_SetRedundancy, *record.Command_PutSettings:
		return true
	}
	return endsTrust(p)
}

// addsReferences and takesReferences report whether the command may raise or lower a
// block's redundancy.
func addsReferences(p proposal) bool {
	return p.cmd.GetCommit() != nil || p.cmd.GetAppendUpload() != nil || p.cmd.GetCopyPage() != nil
}

func takesReferences(p proposal) bool { return p.cmd.GetUnreference() != nil }

// checkDrop checks that a live block still has R trusted copies after a surplus copy was dropped, on nodes that count
// for placement. Its replication factor R may have risen since the drop was proposed.
func (f *facts) checkDrop(i int, before, after *record.Block) {
	// A second drop on a node only raises the version of the first.
	isNew := func(d *record.Held) bool {
		return !slices.ContainsFunc(before.Drops, func(old *record.Held) bool {
			return old.Node == d.Node && state.HeldVersion(old) == state.HeldVersion(d)
		})
	}
	if before.GetPhase() != record.Block_LIVE || after.GetPhase() != record.Block_LIVE || !slices.ContainsFunc(after.Drops, isNew) {
		return
	}
	left, up := 0, 0
	for _, c := range after.Copies {
		if f.isTrusted(c) && !slices.Contains(f.cluster.Away, c.Node) {
			if left++; f.members[c.Node-1].State == pb.NodeState_NODE_STATE_UP {
				up++
			}
		}
	}
	redundancy := int(min(f.redundancyOf(before), f.redundancyOf(after)))
	if s := f.cluster.Settings; s.FeatureLevel >= 3 && up < min(redundancy, max(int(s.Quorum), 2)) {
		f.w.fail("drops", "a copy of %s is dropped, and %d are left on nodes that are up: %s", f.w.blockLabel(i), up, f.explainBlock(i))
	}
	if left < redundancy {
		f.w.fail("drops", "a copy of %s is dropped, and %d count for placement: %s, away %v", f.w.blockLabel(i), left, f.explainBlock(i), f.cluster.Away)
	}
}

// checkNodeState checks the new state of a node. A drained node has no counted copy. If a
// node may stop for maintenance, every block that it has keeps Q trusted copies on other
// nodes that are up.
func (f *facts) checkNodeState(id uint32, n *record.Node, q *record.SetNodeState) {
	for i, row := range f.rows {
		switch {
		case copyOn(row, id) == nil:
		case n.State == pb.NodeState_NODE_STATE_DRAINED:
			f.w.fail("drained", "node %d is drained, and %s is counted on it: %s", id, f.w.blockLabel(i), f.explainBlock(i))
		case n.State == pb.NodeState_NODE_STATE_MAINTENANCE && !q.GetAcceptRisk() && row.Refs > 0 && len(row.Stripes) == 0:
			left := 0
			for _, c := range row.Copies {
				if c.Node != id && f.isTrusted(c) && f.members[c.Node-1].State == pb.NodeState_NODE_STATE_UP {
					left++
				}
			}
			if left < f.quorumOf(row) {
				f.w.fail("maintenance", "node %d may stop, and %d copies of %s are left: %s", id, left, f.w.blockLabel(i), f.explainBlock(i))
			}
		}
	}
}

// explainBlock describes a block's row and its files on all nodes, for failures.
func (f *facts) explainBlock(i int) string {
	text := fmt.Sprintf("row %v, W %s, version %s, files", f.rows[i], state.VersionFromPB(f.cluster.Watermark), state.PresentVersion(f.cluster))
	for _, n := range f.w.nodes {
		text += fmt.Sprintf(" %d:%s", n.slot+1, n.files[i].version)
	}
	return text
}

// blockLabel returns the name of a block in traces.
func (w *world) blockLabel(i int) string {
	if i < 0 {
		return "unknown block"
	}
	if w.isParity(i) {
		return fmt.Sprintf("parity %d", 1+i-w.shape.blocks)
	}
	return fmt.Sprintf("block %c", 'A'+i)
}

// objectVersion returns the version of the object with this name; zero if there is none.
func (f *facts) objectVersion(n told.Name) protocol.Version {
	list, err := state.ListObjects(f.w.log.truth.table, &pb.ListRequest{Bucket: n.Bucket, Prefix: n.Name, Limit: 1})
	if err != nil || len(list.Objects) == 0 || list.Objects[0].Name != n.Name {
		return protocol.Version{}
	}
	return state.VersionFromPB(list.Objects[0].Version)
}

// changesNames reports whether the command may create or delete objects.
func changesNames(p proposal) bool {
	switch p.cmd.Body.(type) {
	case *record.Command_Commit, *record.Command_Undelete, *record.Command_Delete,
		*record.Command_DeleteVersions, *record.Command_DeletePrefixStep, *record.Command_CopyPrefixStep:
		return true
	}
	return false
}

// checkObjects checks that every acknowledged object still exists at its version, unless a later request has deleted or
// replaced it.
func (f *facts) checkObjects() {
	for _, name := range f.told.Names() {
		if there := f.objectVersion(name); there != f.told.Version(name) {
			f.w.fail("objects", "%s was stored at %s and is at %s", name, f.told.Version(name), there)
		}
	}
}

// checkRedundancy checks that a block's replication factor is at least what each of its objects requires.
func (f *facts) checkRedundancy(i int, row *record.Block) {
	asked := f.told.HighestRedundancy(f.w.blocks[i].hash, f.cluster.Settings.Redundancy)
	if has := f.redundancyOf(row); asked > 0 && has < asked {
		f.w.fail("redundancy", "%s is to have %d copies, and an object asks for %d: %s", f.w.blockLabel(i), has, asked, f.explainBlock(i))
	}
}

// resetTold replaces what clients know after a restore, as if they had read the restored
// metadata.
func (f *facts) resetTold() {
	f.layout, f.sweep = 0, 0
	f.canceled, f.balanced = true, false
	t := f.w.log.truth.table
	jobs, err := state.PrefixJobs(t, true)
	var known []*pb.ObjectInfo
	var asks []*pb.BucketInfo
	for _, bucket := range f.w.shape.buckets {
		list, err2 := state.ListObjects(t, &pb.ListRequest{Bucket: bucket, Limit: 100})
		ans, err3 := state.BucketSettings(t, &pb.BucketGetRequest{Bucket: bucket})
		if err != nil || err2 != nil || err3 != nil {
			f.w.fail("state", "%v %v %v", err, err2, err3)
			return
		}
		known, asks = append(known, list.Objects...), append(asks, ans.Bucket)
	}
	f.told.Reset(known, jobs, asks)
}
