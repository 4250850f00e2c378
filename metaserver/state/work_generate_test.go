package state_test

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anyReclamationCommand returns a random command about reclamation, mostly one that a
// leader could propose.
func (g *generator) anyReclamationCommand() *record.Command {
	switch g.draw(20) {
	case 0, 1, 2, 3:
		return &record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: g.anyBlocks().Hashes}}}
	case 4, 5, 6, 7, 8:
		return g.anyDeleted()
	case 9:
		return &record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: g.anyCopies(nil)}}}
	case 10, 11:
		return g.anyLost()
	case 12, 13:
		return g.anyReap()
	case 14:
		return g.anyInventoryTaken()
	case 15:
		return g.anyRemoveNode()
	case 16:
		return g.anyCleanNode()
	case 17:
		return g.anyPostpone()
	case 18:
		return g.anyRetryNow()
	}
	return g.anyPutSettings()
}

func (g *generator) presentVersion() *pb.Version { return versionPB(g.m.Version()) }

func (g *generator) clusterRow() *record.Cluster {
	c, err := state.ClusterRow(g.m.table)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	return c
}

// anyBlockRow returns the record of a random block; nil if it has none.
func (g *generator) anyBlockRow() (hash []byte, b *record.Block) {
	hash = blocksOf(g.anyName("block", someBlocks)).Hashes
	b, _, err := state.BlockRow(g.m.table, protocol.Hash(hash))
	if err != nil {
		g.m.tb.Fatal(err)
	}
	return hash, b
}

// anyCopies returns random pairs of blocks and nodes.
func (g *generator) anyCopies(v *pb.Version) (items []*record.NodeBlock) {
	for range 1 + g.draw(3) {
		hash, _ := g.anyBlockRow()
		items = append(items, &record.NodeBlock{Hash: hash, Node: uint32(1 + g.draw(len(g.incarnation)+1)), Version: v})
	}
	return items
}

// anyDeleted acknowledges random delete orders: present ones, old ones, and some that were
// never sent.
func (g *generator) anyDeleted() *record.Command {
	q := &record.Deleted{}
	for range 1 + g.draw(3) {
		hash, b := g.anyBlockRow()
		order := g.anyDeleteOrder(hash, b)
		item := &record.DeletedItem{Order: order}
		if g.chance(40) {
			v := protocol.Version{Generation: 1, Counter: order.Version.Counter + uint64(g.draw(5)) - 1}
			item.Kept = &pb.Ack{Hash: hash, Node: order.Node, Incarnation: g.incarnation[order.Node], Ack: uint64(g.draw(50)), Version: versionPB(v), PlainSize: 100, StoredSize: 60}
			if g.chance(10) {
				item.Kept.Incarnation++
			}
		}
		q.Items = append(q.Items, item)
	}
	return &record.Command{Body: &record.Command_Deleted{Deleted: q}}
}

func (g *generator) anyDeleteOrder(hash []byte, b *record.Block) *record.NodeBlock {
	order := &record.NodeBlock{Hash: hash, Node: uint32(1 + g.draw(len(g.incarnation)+1)), Version: g.presentVersion()}
	switch pending, drops := b.GetPending(), b.GetDrops(); {
	case g.chance(10):
	case len(pending) > 0:
		order.Node, order.Version = pending[g.draw(len(pending))], b.Floor
	case len(drops) > 0:
		d := drops[g.draw(len(drops))]
		order.Node, order.Version = d.Node, &pb.Version{Generation: d.Generation, Counter: d.Counter}
	}
	return order
}

// anyLost reports counted copies as lost, sometimes with an old version.
func (g *generator) anyLost() *record.Command {
	q := &record.Lost{}
	for range 1 + g.draw(2) {
		hash, b := g.anyBlockRow()
		item := &record.NodeBlock{Hash: hash, Node: 1, Version: g.presentVersion()}
		if copies := b.GetCopies(); len(copies) > 0 {
			c := copies[g.draw(len(copies))]
			item.Node, item.Version = c.Node, &pb.Version{Generation: c.Generation, Counter: c.Counter - uint64(g.draw(10)/9)}
		}
		q.Items = append(q.Items, item)
	}
	return &record.Command{Body: &record.Command_Lost{Lost: q}}
}

func (g *generator) anyReap() *record.Command {
	upto := g.presentVersion()
	upto.Counter -= min(upto.Counter-1, uint64(g.draw(12)))
	if g.chance(5) {
		upto.Counter += 20
	}
	return &record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: upto, Hashes: g.anyBlocks().Hashes}}}
}

// findNodes returns the numbers of the nodes for which fits is true.
func (g *generator) findNodes(fits func(*record.Node) bool) (ids []uint32) {
	nodes, err := state.Nodes(g.m.table)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	for i, n := range nodes {
		if fits(n) {
			ids = append(ids, uint32(i+1))
		}
	}
	return ids
}

func (g *generator) anyInventoryTaken() *record.Command {
	q := &record.InventoryTaken{Node: 1, Due: g.presentVersion()}
	if due := g.findNodes(func(n *record.Node) bool { return n.InventoryDue != nil }); len(due) > 0 && g.chance(90) {
		q.Node = due[g.draw(len(due))]
		nodes, _ := state.Nodes(g.m.table)
		q.Due = nodes[q.Node-1].InventoryDue
	}
	return &record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: q}}
}

// anyRemoveNode removes a random node, but always leaves enough for the test.
func (g *generator) anyRemoveNode() *record.Command {
	q := &record.RemoveNode{Node: uint32(1 + g.draw(len(g.incarnation)+1)), AcceptLoss: g.chance(30), Answers: g.chance(30), IfIncarnation: uint64(g.draw(3))}
	if g.members <= someNodes {
		q.Node = 1000
	}
	return &record.Command{Body: &record.Command_RemoveNode{RemoveNode: q}}
}

func (g *generator) anyCleanNode() *record.Command {
	q := &record.CleanNode{Node: 1, Count: uint32(1 + g.draw(3))}
	dirty := g.findNodes(func(n *record.Node) bool { return n.State == pb.NodeState_NODE_STATE_REMOVED && !n.Cleaned })
	if len(dirty) > 0 {
		q.Node = dirty[g.draw(len(dirty))]
		nodes, _ := state.Nodes(g.m.table)
		q.Cursor = nodes[q.Node-1].CleanCursor
	}
	if g.chance(10) {
		q.Cursor, _ = g.anyBlockRow()
	}
	return &record.Command{Body: &record.Command_CleanNode{CleanNode: q}}
}

// scheduleRows returns all rows of the schedule.
func (g *generator) scheduleRows() (rows []state.DueWork) {
	if err := state.ScanWork(g.m.table, 0, func(w state.DueWork) bool { rows = append(rows, w); return true }); err != nil {
		g.m.tb.Fatal(err)
	}
	return rows
}

func (g *generator) anyPostpone() *record.Command {
	q := &record.Postpone{}
	rows := g.scheduleRows()
	for range 1 + g.draw(3) {
		hash, _ := g.anyBlockRow()
		item := &record.PostponeItem{Class: state.ClassDelete, Lane: 1, Hash: hash, DueUnixMs: int64(g.draw(100)), Cause: 17, Detail: "detail"}
		if len(rows) > 0 {
			w := rows[g.draw(len(rows))]
			item.Class, item.Lane, item.Hash, item.IfAttempts = w.Class, w.Lane, w.Hash[:], w.Attempts
		}
		q.Items = append(q.Items, item)
	}
	return &record.Command{Body: &record.Command_Postpone{Postpone: q}}
}

func (g *generator) anyRetryNow() *record.Command {
	q := &record.RetryNow{Class: uint32(1 + g.draw(6)), Limit: uint32(1 + g.draw(3))}
	if rows := g.scheduleRows(); len(rows) > 0 && g.chance(50) {
		w := rows[g.draw(len(rows))]
		q.Hash = w.Hash[:]
		if g.chance(50) {
			q.Class = 0
		}
	}
	return &record.Command{Body: &record.Command_RetryNow{RetryNow: q}}
}

func (g *generator) anyPutSettings() *record.Command {
	q := &record.PutSettings{Settings: &record.Settings{Redundancy: 3, Quorum: 2, GraceMs: uint64(g.draw(2) * 50), FeatureLevel: g.m.Level()}, IfVersion: g.clusterRow().SettingsVersion}
	q.Settings.AuditKeepRows = uint32(g.draw(3) * 7)
	if g.draw(4) == 0 {
		q.Settings.PausedClasses = 1 << state.PausedNames // pauses nothing in this generation
	}
	switch g.draw(4) {
	case 0:
		q.Settings.Redundancy = 2
	case 1:
		q.Settings.Quorum = 1
	}
	return &record.Command{Body: &record.Command_PutSettings{PutSettings: q}}
}
