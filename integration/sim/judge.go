package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/integration/sim/told"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// readTruth reads the true state, which has all committed entries.
func (f *facts) readTruth() {
	r := f.w.log.truth.table
	var err, err2 error
	f.cluster, err = state.ClusterRow(r)
	f.members, err2 = state.Nodes(r)
	if err != nil || err2 != nil {
		f.w.fail("state", "%v %v", err, err2)
	}
	if f.w.opt.Stripes {
		f.stripes = f.w.readStripes(r)
	}
	for i := range f.rows {
		if f.rows[i], _, err = state.BlockRow(r, f.w.blocks[i].hash); err != nil {
			f.w.fail("state", "%v", err)
		}
	}
}

// checkEntry checks the changes of one applied entry. If the entry is a step of a prefix copy, objects has the objects
// from before the step.
func (f *facts) checkEntry(batch []proposal, results []*record.Result, objects map[told.Name]*told.Seen) {
	w := f.w
	before := append([]*record.Block(nil), f.rows...)
	members, cluster, stripes := f.members, f.cluster, f.stripes
	f.readTruth()
	f.checkAutomatic()
	f.checkTrashTimes(batch, results, cluster)
	f.checkCount(batch, results)
	f.checkVersions(batch)
	f.checkBackups(batch, results, before)
	for i, p := range batch {
		w.cover.CountCommand(p.cmd, results[i])
		there := func(n told.Name) protocol.Version { return f.versionBeforeMoves(n, batch[i:], results[i:]) }
		f.noteTold(p.cmd, results[i], f.checkOnce(p.cmd, results[i]), there)
		f.noteAcceptedLoss(p.cmd, results[i])
	}
	for i, p := range batch {
		if q := p.cmd.GetCommit(); q != nil && p.cmd.Request != impostor {
			f.checkContent(q, results[i])
			f.checkRemoved(q.Removes)
		}
	}
	copyStep := isCopyStep(batch[0])
	if copyStep {
		f.checkCopyStep(batch[0].cmd.GetCopyPrefixStep(), results[0], objects)
	}
	w.cover.CountNodes(members, f.members)
	changed := state.VersionFromPB(cluster.SettingsVersion) != state.VersionFromPB(f.cluster.SettingsVersion) && w.shape.changes
	if changed {
		w.cover.CountSettings(cluster.Settings, f.cluster.Settings)
	}
	steady := !slices.ContainsFunc(batch, endsTrust) && !changed
	for i, row := range f.rows {
		w.cover.CountTransition(before[i], row)
		w.cover.CountRedundancy(before[i], row, f.redundancyOf(before[i]), f.redundancyOf(row), f.cluster.Settings.GetQuorum())
		if !copyStep {
			f.checkQuorum(i, before[i], row, steady)
		}
		if !copyStep && steady && cluster.LayoutVersion == f.cluster.LayoutVersion {
			f.checkQuorumZones(i, before[i], row)
		}
		f.forgetLosses(i, before[i], row)
		f.followPromise(i, before[i], row, batch[0])
		if changed {
			f.followQuorum(i, row, cluster.Settings, len(batch))
		}
		f.endExcuse(i, before[i], row)
		f.checkFloors(i, row)
	}
	f.endRollbackExcuse()
	f.checkPlacement(batch, results, members, before)
	if w.opt.Stripes {
		f.checkStripeEntry(batch, results, before, stripes, members)
	}
	if w.opt.Born {
		f.checkWriteTimeEntry(batch, results, before, stripes)
	}
	if slices.ContainsFunc(batch, changesNames) {
		f.checkObjects()
	}
	if f.checked++; f.checked%40 == 0 {
		f.checkState()
	}
}

// noteTold adds the first result of a request to the clients' view of the objects.
func (f *facts) noteTold(cmd *record.Command, r *record.Result, first bool, there func(told.Name) protocol.Version) {
	if protocol.Kind(r.Kind) == protocol.InvalidArgument && f.told.IsForOtherBucket(cmd.GetCommit()) {
		f.w.cover.Points[cover.UploadElsewhere]++
	}
	if r.Kind != 0 || !first {
		return
	}
	if err := f.told.NoteResult(cmd, r, there); err != nil {
		f.w.fail("objects", "%v", err)
	}
}

// forgetLosses deletes the record of a lost file when the metadata no longer counts the
// copy.
func (f *facts) forgetLosses(i int, before, after *record.Block) {
	for _, c := range before.GetCopies() {
		if host := f.hostOf(c.Node); host != nil && copyOn(after, c.Node) == nil {
			f.lost[host.slot][i] = protocol.Version{}
			f.kept[host.slot][i] = false
		}
	}
}

func copyOn(b *record.Block, node uint32) *record.Held {
	for _, c := range b.GetCopies() {
		if c.Node == node {
			return c
		}
	}
	return nil
}

// endExcuse stops tolerating missing copies of a block when a commit adds references to it, because a write quorum of
// copies exists then. They stay tolerated if another recorded copy is missing.
func (f *facts) endExcuse(i int, before, after *record.Block) {
	if after.GetRefs() > before.GetRefs() && f.isSound(after, i) {
		f.hurt[i] = false
	}
}

// isSound reports whether all recorded copies of a block exist, they make a write quorum, and the metadata knows about
// every loss.
func (f *facts) isSound(row *record.Block, i int) bool {
	for _, c := range row.Copies {
		host := f.hostOf(c.Node)
		if !f.copyExists(c, i) || host.restored > 0 || !f.lost[host.slot][i].Less(state.HeldVersion(c)) || !f.fell[host.slot][i].Less(state.HeldVersion(c)) {
			return false
		}
	}
	return len(row.Copies) >= f.quorumOf(row)
}

// checkQuorum checks that a live or unreferenced block gains references only with a write quorum of trusted copies, or
// a stripe of equivalent redundancy. The checker counts the copies itself. steady means that no command in the entry
// can make copies untrusted; otherwise nothing is checked.
func (f *facts) checkQuorum(i int, before, after *record.Block, steady bool) {
	if p := before.GetPhase(); p != record.Block_LIVE && p != record.Block_UNREFERENCED {
		return
	}
	if !steady || after.GetRefs() <= before.GetRefs() {
		return
	}
	if strength := f.strength(i, after, f.stripes); strength < f.quorumOf(after) {
		f.w.fail("quorum", "%s gains references with the strength %d: %s", f.w.blockLabel(i), strength, f.explainBlock(i))
	}
}

// checkMarks checks that a live block's misplaced copies will be moved. A copy is misplaced if it is on a node that is
// being drained, or if the block has more copies than its replication factor R. Then the block must be marked as
// moving, or lie ahead of the running placement scan. There are two exceptions: an operator has canceled the scan and
// must start another, or there are fewer than R nodes to place the block on. Blocks in stripes are checked only at the
// end, by the checker "quiet".
func (f *facts) checkMarks(i int, row *record.Block) {
	if f.canceled || row.GetPhase() != record.Block_LIVE || row.Moving > 0 || len(row.Stripes) > 0 || f.isStillToSweep(i) {
		return
	}
	targets, full := f.targetsOf(i, row)
	f.checkZoneMark(i, row, targets)
	for _, c := range row.Copies {
		n := f.members[c.Node-1]
		emptied := n.State == pb.NodeState_NODE_STATE_DRAINING || n.State == pb.NodeState_NODE_STATE_DRAINED
		// An absent node may return, so its copies are left alone.
		surplus := len(row.Copies) > len(targets) && f.isMember(c.Node) && !n.Away && !slices.Contains(targets, c.Node)
		if full && (emptied || surplus) {
			f.w.fail("marks", "%s is to stand on %v, is counted on node %d, which is %s, and nothing will move it: %s",
				f.w.blockLabel(i), targets, c.Node, state.NodeStateName(n.State), f.explainBlock(i))
		}
	}
}

// targetsOf returns the nodes that a block belongs on. full means that there are R of them.
func (f *facts) targetsOf(i int, row *record.Block) (nodes []uint32, full bool) {
	s := f.cluster.Settings
	placing := state.Placing{Layout: f.table, Nodes: f.members, Away: f.cluster.Away, Redundancy: s.Redundancy, ByZones: s.QuorumZones > 0}
	nodes = placing.WantedNodes(f.w.blocks[i].hash[:], row)
	if len(nodes) < int(f.redundancyOf(row)) && len(nodes) < placing.CountPlaceable() {
		// Target nodes outside the partition depend on the feature level, which only the slower ReadPlacing sets.
		whole, err := state.ReadPlacing(f.w.log.truth.table)
		if err != nil {
			f.w.fail("state", "%v", err)
			return nil, false
		}
		nodes = whole.WantedNodes(f.w.blocks[i].hash[:], row)
	}
	return nodes, len(nodes) == int(f.redundancyOf(row))
}

// isStillToSweep reports whether the running placement scan has not reached the block yet.
func (f *facts) isStillToSweep(i int) bool {
	return f.running != nil && !f.running.Walked && bytes.Compare(f.running.Cursor, f.w.blocks[i].hash[:]) < 0
}

// endsTrust reports whether the command may make copies untrusted, so that they no longer count for quorums.
func endsTrust(p proposal) bool {
	switch p.cmd.Body.(type) {
	case *record.Command_Register, *record.Command_RemoveNode, *record.Command_Lost,
		*record.Command_Drop, *record.Command_StartGeneration, *record.Command_CleanNode:
		return true
	}
	return false
}

// endRestoreExcuse stops tolerating missing copies of a block after a restore, once its copies exist and their nodes
// refuse orders from before the restore.
func (f *facts) endRestoreExcuse(i int, row *record.Block) {
	for _, c := range row.Copies {
		if host := f.hostOf(c.Node); host == nil || host.met < f.cluster.Generation {
			return
		}
	}
	f.hurt[i] = !f.isSound(row, i)
}

// checkFloors checks that neither a block's floor fl(h), the version below which its files may be deleted, nor the reap
// watermark W ever decreases.
func (f *facts) checkFloors(i int, row *record.Block) {
	w := f.w
	first, watermark := state.VersionFromPB(f.cluster.First), state.VersionFromPB(f.cluster.Watermark)
	if watermark.Less(f.watermark) {
		w.fail("floors", "W falls from %s to %s", f.watermark, watermark)
	}
	f.watermark = watermark
	floor := first.Max(watermark)
	if row != nil {
		floor = first.Max(state.VersionFromPB(row.Floor))
	}
	if floor.Less(f.floors[i]) {
		w.fail("floors", "fl(%s) falls from %s to %s", w.blockLabel(i), f.floors[i], floor)
	}
	f.floors[i] = floor
}

// endRollbackExcuse stops tolerating the losses of a rolled-back disk once the Register entry of its node is applied.
// From then on, the metadata knows which write acknowledgements not to trust.
func (f *facts) endRollbackExcuse() {
	for _, m := range f.members {
		at := f.starts[string(m.Start)]
		if n := at.node; n != nil && n.restored > 0 && at.number >= n.restored {
			n.restored = 0
		}
	}
}

// checkOnce checks that a request of a session has the same result each time it is applied.
// It returns whether this is the first time.
func (f *facts) checkOnce(cmd *record.Command, r *record.Result) (first bool) {
	call := state.SessionCall(cmd)
	if call == nil {
		return true
	}
	if cmd.Request == impostor {
		if r.Kind == 0 {
			f.w.fail("once", "sequence %d of session %x was used before, and another request under it was told %v", call.Sequence, call.Session, r)
		}
		return false
	}
	switch protocol.Kind(r.Kind) {
	case protocol.Busy, protocol.SessionExpired, protocol.StaleRequest, protocol.LimitExceeded, protocol.Unavailable, protocol.Unsupported:
		return true
	}
	detail := r.Detail
	r.Detail = ""
	text, err := r.MarshalVT()
	r.Detail = detail
	if err != nil {
		f.w.fail("setup", "%v", err)
		return true
	}
	key := fmt.Sprintf("%x/%d", call.Session, call.Sequence)
	known := f.outcomes[key]
	if known == nil {
		f.outcomes[key] = &outcome{string(text), len(f.w.log.entries)}
		f.sendImpostor(call)
		return true
	}
	f.w.cover.Points[cover.Repeated]++
	if known.text != string(text) {
		f.w.fail("once", "sequence %s had one outcome in entry %d and has another in entry %d: %v", key, known.entry, len(f.w.log.entries), r)
	}
	return false
}

// impostor marks a different request that reuses the sequence number of an earlier one.
const impostor = "impostor"

// sendImpostor sometimes sends a different request with a used sequence number, in some worlds. At feature level 1, the
// state treats it as a retry of the first request.
func (f *facts) sendImpostor(call *pb.Call) {
	if f.w.opt.Seed%4 != 2 || f.w.shape.level < 2 || len(f.w.log.entries)%5 != 0 {
		return
	}
	f.w.log.propose(&record.Command{Request: impostor, Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Call: call, Bucket: f.w.shape.buckets[0], Name: impostor, Size: 1, Inline: []byte("x"),
	}}}, nil)
}

// resetAfterRestore adapts the facts to the restored metadata.
func (f *facts) resetAfterRestore() {
	for key, o := range f.outcomes {
		if o.entry > len(f.w.log.entries) {
			delete(f.outcomes, key)
		}
	}
	for _, n := range f.w.nodes {
		f.noteBadFiles(n)
	}
	f.readTruth()
	f.resetTold()
	clear(f.born.stored)
	f.checkVersions(nil)
	f.resetBackups()
	f.watermark = protocol.Version{}
	f.checkTrashTimes(nil, nil, f.cluster)
	f.ahead = nil
	for i := range f.rows {
		f.hurt[i], f.promised[i], f.floors[i] = true, 0, protocol.Version{}
		for slot := range f.orders {
			f.orders[slot][i], f.kept[slot][i] = protocol.Version{}, false
		}
	}
}

// noteOrder records a delete order that a leader sends to a node.
func (f *facts) noteOrder(id, generation uint32, o *pb.Order) {
	i, host := f.w.indexOfBlock(o.Hash), f.hostOf(id)
	if o.Kind == pb.OrderKind_ORDER_KIND_DELETE && i >= 0 && host != nil && generation == f.cluster.Generation {
		at := &f.orders[host.slot][i]
		*at = at.Max(state.VersionFromPB(o.Version))
		f.checkBackupOrder(i, o)
	}
}

// checkClaim checks that a node has the block that it acknowledges.
func (f *facts) checkClaim(n *node, i int, c protocol.Claim) {
	if at := n.files[i]; !at.good || at.version.Less(c.Version) {
		if n.isUp() && !n.rotten[i] {
			f.w.fail("claims", "node %d claims %s at %s and holds %v", n.slot+1, f.w.blockLabel(i), c.Version, at)
		}
	}
}

// noteRot, noteRollback and noteVanished record what a disk has lost. noteRot is for a file
// whose bytes have changed.
func (f *facts) noteRot(n *node, i int) {
	f.lost[n.slot][i] = state.PresentVersion(f.cluster)
	f.hurt[i] = true
	n.rotten[i], n.admits[i] = n.isUp(), false
}

// noteRotFound is called when a corrupt file is removed that the running process had verified earlier. Everything that
// the node has acknowledged until now may be false.
func (f *facts) noteRotFound(n *node, i int) {
	f.lost[n.slot][i] = state.PresentVersion(f.cluster)
	n.rotten[i] = false
}

func (f *facts) noteRollback(n *node) {
	f.noteBadFiles(n)
	for i := range f.hurt {
		f.hurt[i], f.fell[n.slot][i] = true, state.PresentVersion(f.cluster)
	}
}

// noteBadFiles records the bad files of a node as lost again. It is called when a restore
// of the disk has brought them back, or a restore of the metadata has removed the record of
// their loss.
func (f *facts) noteBadFiles(n *node) {
	for i, at := range n.files {
		if !at.version.IsZero() && !at.good {
			f.lost[n.slot][i] = state.PresentVersion(f.cluster)
		}
	}
}

func (f *facts) noteVanished(*node) {
	for i := range f.hurt {
		f.hurt[i] = true
	}
}

// noteAcceptedLoss records a loss that the metadata knows about. Either an operator has
// removed a node and accepted the loss, or a node has reported a bad file as lost.
func (f *facts) noteAcceptedLoss(cmd *record.Command, r *record.Result) {
	switch b := cmd.Body.(type) {
	case *record.Command_RemoveNode:
		for i, row := range f.rows {
			if r.Kind == 0 && b.RemoveNode.AcceptLoss && f.countExisting(row, i) < f.quorumOf(row) {
				f.hurt[i] = true
			}
		}
	case *record.Command_Lost:
		for _, item := range b.Lost.Items {
			i, host := f.w.indexOfBlock(item.Hash), f.hostOf(item.Node)
			// A late report may be about an earlier file of the block.
			if i >= 0 && host != nil && host.admits[i] && copyOn(f.rows[i], item.Node) == nil {
				host.rotten[i] = false
			}
		}
	}
}

// copyExists reports whether a counted copy is really there, whatever the metadata says
// about its node.
func (f *facts) copyExists(c *record.Held, i int) bool {
	host := f.hostOf(c.Node)
	if host == nil || !f.isMember(c.Node) {
		return false
	}
	at := host.files[i]
	return at.good && !at.version.Less(state.HeldVersion(c))
}

// countExisting returns how many of a row's copies exist.
func (f *facts) countExisting(b *record.Block, i int) (count int) {
	for _, c := range b.GetCopies() {
		if f.copyExists(c, i) {
			count++
		}
	}
	return count
}
