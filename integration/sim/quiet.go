package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// runQuiet stops the faults and lets the cluster converge. The network is reliable, existing machines restart, and
// nodes whose machine has vanished are removed. All clients are gone. In half of the seeds all objects are deleted too.
// Within QuietSteps events, all garbage must be collected.
func (w *world) runQuiet() {
	if w.shape.strands {
		w.strandBlock()
	}
	w.calm, w.draining, w.holding = true, true, false
	w.logf("the faults stop")
	for _, c := range w.clients {
		c.life++
	}
	w.after(1, w.finishWork)
	why := ""
	for begun := w.step; w.failure == nil && w.step < begun+QuietSteps; {
		w.runNext()
		if w.step%40 == 0 {
			if why = w.facts.whyNotQuiet(w.isEmptying()); why == "" {
				w.facts.checkState()
				return
			}
		}
	}
	w.fail("quiet", "after %d events without faults: %s; the plan waits for %v", QuietSteps, why, w.waiting)
}

// isEmptying reports whether this seed deletes all objects at the end.
func (w *world) isEmptying() bool { return w.opt.Seed%2 == 0 }

// finishWork does what the operator has to do at the end. It also deletes all objects if
// isEmptying.
func (w *world) finishWork() {
	w.after(200, w.finishWork)
	s := w.leader()
	if s == nil {
		w.elect(w.servers[0])
		return
	}
	members := 0
	for i, m := range w.facts.members {
		host := w.facts.hostOf(uint32(i + 1))
		if !state.IsMember(m) {
			continue
		}
		if host == nil || host.gone {
			s.propose(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: uint32(i + 1), AcceptLoss: true}}}, nil)
			continue
		}
		members++
	}
	if w.shape.copiesPrefixes || w.opt.Stripes {
		w.restartRemovedNodes()
	}
	w.addMissingNodes(members)
	w.placeJoining(s)
	if !w.facts.hasStrandedBlock() {
		w.resumeWork(s)
	}
	if w.opt.Stripes {
		s.retryFailedCoding()
	}
	if w.shape.moves {
		w.finishLayout(s)
	}
	if !w.isEmptying() {
		return
	}
	for _, bucket := range w.shape.buckets {
		s.setBucket(bucket, func(b *pb.BucketInfo) { b.TrashKeepMs = 0 })
		w.deleteAll(s, bucket)
		w.deleteAllVersions(s, bucket)
	}
}

// restartRemovedNodes lets removed nodes that still run learn of their removal, so that new
// machines take their place. A job that copies a prefix waits while there are fewer than Q nodes, and a
// stripe while there are fewer than k+m.
func (w *world) restartRemovedNodes() {
	for _, n := range w.nodes {
		if id := uint32(n.id); n.isUp() && w.facts.hostOf(id) == n && !w.facts.isMember(id) {
			n.kill()
		}
	}
}

// leader returns the real leader, or nil if there is none.
func (w *world) leader() *server {
	for _, s := range w.servers {
		if s.right && s.leading {
			return s
		}
	}
	return nil
}

// whyNotQuiet says what still has to be done. It returns "" if nothing has to be done.
func (f *facts) whyNotQuiet(emptied bool) string {
	c := f.cluster.Counters
	switch {
	case c.Sessions+c.Uploads > 0:
		return fmt.Sprintf("%d sessions and %d uploads are open", c.Sessions, c.Uploads)
	case c.UnreferenceJobs > 0:
		return fmt.Sprintf("%d jobs are left", c.UnreferenceJobs)
	case c.PrefixJobs > 0:
		return fmt.Sprintf("%d jobs on prefixes run", c.PrefixJobs)
	case emptied && c.TrashObjects > 0:
		return fmt.Sprintf("%d objects are in the trash", c.TrashObjects)
	case emptied && c.Objects+c.NoncurrentObjects+c.DeleteMarkers > 0:
		return fmt.Sprintf("%d objects, %d noncurrent versions and %d delete markers are left", c.Objects, c.NoncurrentObjects, c.DeleteMarkers)
	case c.UnreferencedBlocks+c.CondemnedBlocks > 0:
		return fmt.Sprintf("%d unreferenced and %d condemned blocks are left: %s", c.UnreferencedBlocks, c.CondemnedBlocks, f.explainAll())
	case c.MovingBlocks > 0:
		return fmt.Sprintf("%d blocks are marked to be moved", c.MovingBlocks)
	case emptied && c.LiveBlocks+c.CountedCopies+c.References+c.LiveStoredBytes+c.CopiesStoredBytes > 0:
		return fmt.Sprintf("nothing is left and the counters say %v", c)
	}
	if number, sweep, err := state.RunningSweep(f.w.log.truth.table); err != nil || sweep != nil {
		return fmt.Sprintf("sweep %d runs, %v", number, err)
	}
	if why := f.whyNotConverted(); why != "" {
		return why
	}
	for i, m := range f.members {
		switch {
		case m.State == pb.NodeState_NODE_STATE_JOINING:
			return fmt.Sprintf("node %d is not placed on", i+1)
		case m.State == pb.NodeState_NODE_STATE_DOWN || m.State == pb.NodeState_NODE_STATE_MAINTENANCE || m.State == pb.NodeState_NODE_STATE_DRAINING:
			return fmt.Sprintf("node %d is %s, with %d copies and %d deletes", i+1, state.NodeStateName(m.State), m.Copies, m.OwedDeletes)
		case m.State == pb.NodeState_NODE_STATE_DRAINED && m.Copies+m.OwedDeletes > 0:
			return fmt.Sprintf("node %d is drained, with %d copies and %d deletes", i+1, m.Copies, m.OwedDeletes)
		case !state.IsMember(m) && !m.Cleaned:
			return fmt.Sprintf("records mention node %d, which was removed", i+1)
		case state.IsMember(m) && m.InventoryDue != nil:
			return fmt.Sprintf("node %d is suspect below %s, incarnation %d", i+1, state.VersionFromPB(m.InventoryDue), m.Incarnation)
		}
	}
	for i, row := range f.rows {
		if why := f.whyBlockNotQuiet(i, row); why != "" {
			return why
		}
	}
	if emptied {
		return f.findLeftovers()
	}
	if f.w.opt.Stripes {
		return cmp.Or(f.whyStripesNotQuiet(), f.whyMisplaced())
	}
	return f.whyMisplaced()
}

// whyNotConverted checks that no conversion runs, and that no current object asks for fewer copies than its bucket. It
// returns the first problem, or "".
func (f *facts) whyNotConverted() string {
	table, clusters := f.w.log.truth.table, f.cluster.Settings.Redundancy
	if running, err := state.Conversions(table, 1); err != nil || len(running) > 0 {
		return fmt.Sprintf("the conversion %v runs, %v", running, err)
	}
	for _, bucket := range f.w.shape.buckets {
		row, errRow := state.BucketRow(table, bucket)
		list, errList := state.ListObjects(table, &pb.ListRequest{Bucket: bucket, Limit: 100})
		if err := cmp.Or(errRow, errList); err != nil {
			return err.Error()
		}
		for _, o := range list.Objects {
			isReplicated := !o.IsInline && o.Code == 0 && row.Code == 0
			if isReplicated && cmp.Or(o.Redundancy, clusters) < cmp.Or(row.Redundancy, clusters) {
				return fmt.Sprintf("%s/%s asks for %d copies, and its bucket for %d", bucket, o.Name, o.Redundancy, row.Redundancy)
			}
		}
	}
	return ""
}

// whyMisplaced checks that every live block is on all nodes that the layout chose for it.
// If these are R nodes, no other node may have a copy. All earlier layouts must be retired.
// It returns the first problem, or "".
func (f *facts) whyMisplaced() string {
	if !f.w.shape.moves || f.cluster.Counters.LiveBlocks == 0 {
		return ""
	}
	if !f.balanced {
		return "the nodes are still to be balanced"
	}
	placing, err := state.ReadPlacing(f.w.log.truth.table)
	history, err2 := state.LayoutHistory(f.w.log.truth.table)
	if err != nil || err2 != nil {
		f.w.fail("state", "%v %v", err, err2)
		return ""
	}
	for i, row := range f.rows {
		if row == nil || len(row.Copies) == 0 {
			continue
		}
		targets := placing.WantedNodes(f.w.blocks[i].hash[:], row)
		lacks := slices.ContainsFunc(targets, func(node uint32) bool { return copyOn(row, node) == nil })
		extra := slices.ContainsFunc(row.Copies, func(c *record.Held) bool { return !slices.Contains(targets, c.Node) && !state.HasPieceOn(row, c.Node) })
		if full := len(targets) == int(placing.RedundancyOf(row)); lacks || full && extra {
			return fmt.Sprintf("%s is to stand on %v: %s", f.w.blockLabel(i), targets, f.explainBlock(i))
		}
	}
	for _, l := range history.Layouts[1:] {
		if l.State != "retired" {
			return fmt.Sprintf("layout %d is %s", l.LayoutVersion, l.State)
		}
	}
	return ""
}

// whyBlockNotQuiet checks that a block which still has a copy has R copies, or one on each
// node if there are fewer nodes. Every file must be a copy that the log counts. It returns
// the first problem, or "".
func (f *facts) whyBlockNotQuiet(i int, row *record.Block) string {
	members := 0
	for id := range f.members {
		if f.isMember(uint32(id + 1)) {
			members++
		}
	}
	if row != nil {
		standing := f.countExisting(row, i)
		if standing < len(row.Copies) || len(row.Drops) > 0 || standing > 0 && standing < min(int(f.redundancyOf(row)), members) {
			return fmt.Sprintf("%s has %d copies that exist: %s", f.w.blockLabel(i), standing, f.explainBlock(i))
		}
	}
	for _, n := range f.w.nodes {
		if n.gone || n.files[i].version.IsZero() || f.hostOf(uint32(n.id)) == n && !f.isMember(uint32(n.id)) {
			continue
		}
		if !n.isUp() || f.hostOf(uint32(n.id)) != n || copyOn(row, uint32(n.id)) == nil {
			return fmt.Sprintf("node %d (ready %t) keeps a stray file of %s: %s", n.slot+1, n.ready, f.w.blockLabel(i), f.explainBlock(i))
		}
	}
	return ""
}

// findLeftovers looks for work and files that are left after all objects were deleted.
func (f *facts) findLeftovers() (why string) {
	err := state.ScanWork(f.w.log.truth.table, 0, func(d state.DueWork) bool {
		why = fmt.Sprintf("work is left: %+v", d)
		return false
	})
	if err != nil {
		f.w.fail("state", "%v", err)
	}
	for _, n := range f.w.nodes {
		if f.hostOf(uint32(n.id)) == n && f.isMember(uint32(n.id)) && n.isUp() && n.countFiles() > 0 {
			why = fmt.Sprintf("node %d counts %+v", n.slot+1, n.store.Disks())
		}
	}
	return why
}

func (f *facts) explainAll() (text string) {
	for i, row := range f.rows {
		if row != nil && row.Phase != record.Block_LIVE {
			text += f.w.blockLabel(i) + ": " + f.explainBlock(i) + "; "
		}
	}
	return text
}

// highest is a version above all that metaservers can give out.
var highest = protocol.Version{Generation: 1<<32 - 1, Counter: 1<<64 - 1}
