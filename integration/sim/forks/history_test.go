//go:build scenarios || mutants

package forks

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// history is one log, with its leader and its clients.
type history struct {
	*state.Machine
	w     *world
	table *table.Memory
	// isListed: the original's nodes have its address among those of their metaservers.
	isListed bool
}

func (w *world) load(rows []state.Mutation) *history {
	h := &history{w: w}
	h.table, h.Machine = w.Load(w.open, rows)
	return h
}

func (h *history) apply(c *record.Command) *record.Result { return h.w.Apply(h.Machine, 1, 0, c) }

func (h *history) nodes() []*record.Node {
	rows, err := state.Nodes(h.table)
	h.w.Require(err)
	return rows
}

// reach returns what runs at the addresses in the log, whomever it follows.
func (h *history) reach() (found []*machine) {
	for _, row := range h.nodes() {
		if m := h.w.machineAt(row.Address); m != nil {
			found = append(found, m)
		}
	}
	return found
}

// put stores a new block. Some clients die before their commit, which leaves strays.
func (h *history) put() {
	w, u := h.w, h.Version()
	hash := protocol.HashOf([]byte(w.drawName()))
	w.blocks = append(w.blocks, hash)
	q := &pb.CommitRequest{Bucket: "bucket", Name: hash.Short(), Size: 1, Blocks: &pb.Blocks{Hashes: hash[:], PlainSizes: []uint32{1}, StoredSizes: []uint32{1}}}
	for _, m := range h.reach() {
		// A node takes only a version that its own metaservers have given out.
		if !m.follows.Version().Less(u) {
			m.files[hash], m.seen, m.acks = u, m.seen.Max(u), m.acks+1
			q.Claims = append(q.Claims, &pb.Claim{Node: m.node, Incarnation: m.incarnation, Ack: m.acks, Generation: u.Generation, Counter: u.Counter})
		}
	}
	if w.rng.IntN(5) > 0 && h.apply(&record.Command{Body: &record.Command_Commit{Commit: q}}).GetKind() == 0 {
		w.Counts["committed"]++
	}
}

// tellNodes sends the empty batch with which each leadership begins.
func (h *history) tellNodes() {
	for _, m := range h.reach() {
		m.obeys(h)
	}
}

// collect raises W, and deletes the strays below it.
func (h *history) collect() {
	watermark := h.Version()
	if h.apply(&record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: state.VersionToPB(watermark)}}}).GetKind() != 0 {
		return
	}
	for _, m := range h.reach() {
		if !m.obeys(h) {
			continue
		}
		for hash, u := range m.files {
			_, found, err := state.BlockRow(h.table, hash)
			if h.w.Require(err); !found && u.Less(watermark) {
				delete(m.files, hash)
				h.w.Counts["deleted"]++
			}
		}
	}
}

// findMissing returns the counted copies that a node lacks.
func (h *history) findMissing(m *machine) (missing []*record.NodeBlock) {
	for _, hash := range h.w.blocks {
		if _, ok := m.files[hash]; ok {
			continue
		}
		row, _, err := state.BlockRow(h.table, hash)
		h.w.Require(err)
		for _, held := range row.GetCopies() {
			if held.Node == m.node {
				missing = append(missing, &record.NodeBlock{Hash: hash[:], Node: m.node, Version: state.VersionToPB(state.HeldVersion(held))})
			}
		}
	}
	return missing
}

func (h *history) takeInventories() {
	for _, m := range h.reach() {
		due := h.nodes()[m.node-1].InventoryDue
		if due == nil || !m.obeys(h) {
			continue
		}
		if missing := h.findMissing(m); len(missing) > 0 {
			h.apply(&record.Command{Body: &record.Command_Lost{Lost: &record.Lost{Items: missing}}})
			h.w.Counts["lost"]++
		}
		h.apply(&record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: &record.InventoryTaken{Node: m.node, Due: due}}})
	}
}
