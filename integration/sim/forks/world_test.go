//go:build scenarios || mutants

package forks

import (
	"fmt"
	"maps"
	"math/rand/v2"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

const steps, nodes = 150, 3

type world struct {
	seeded.Result
	rng     *rand.Rand
	open    seeded.Open
	without rule
	// other is nil until the metadata has been copied.
	original, other *history
	// machines has the original ones first. The very first never stops: Stranger needs one node that serves.
	machines []*machine
	blocks   []protocol.Hash
	names    int
}

func run(seed uint64, open seeded.Open, without rule) seeded.Result {
	w := &world{Result: seeded.Result{Counts: map[string]int{}}, rng: rand.New(rand.NewPCG(seed, 0x666f726b)), open: open, without: without}
	w.original = w.load(nil)
	w.original.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 2, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}})
	for range nodes {
		m := &machine{w: w, address: w.drawName(), disk: disk{identity: seeded.IDOf(w.drawName()), files: map[protocol.Hash]protocol.Version{}}}
		w.machines = append(w.machines, m)
		m.register(w.original)
	}
	for step := 0; step < steps && w.Failure == ""; step++ {
		w.step()
		w.check()
	}
	w.moveAll()
	w.rollBack()
	return w.Result
}

// drawName returns a new address, which also serves as any other unique name.
func (w *world) drawName() string {
	w.names++
	return fmt.Sprintf("host%d:1", w.names)
}

func (w *world) step() {
	h := w.original
	if w.other != nil {
		h = seeded.Pick(w.rng, w.original, w.other)
	}
	at := 1 + w.rng.IntN(len(w.machines)-1)
	switch m, n := w.machines[at], w.rng.IntN(100); {
	case n < 35:
		h.put()
	case n < 55:
		h.collect()
	case n < 62:
		h.takeInventories()
	case n < 65:
		w.copyMetadata()
	case n < 68:
		clone := &machine{w: w, disk: m.disk}
		clone.files = maps.Clone(m.files)
		w.machines = append(w.machines, clone)
	case n < 78:
		m.follows = nil
	case at < nodes:
		m.register(w.original)
	default:
		m.address = w.drawName()
		if m.register(h); m.follows == w.original {
			w.Counts["copy stood in"]++
		}
	}
}

// copyMetadata makes a clone or a trial restore. The latter may have an address that the nodes know.
func (w *world) copyMetadata() {
	w.other = w.load(w.CopyRows(w.original.table))
	if w.rng.IntN(3) == 0 {
		w.other.apply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
		w.other.isListed = w.rng.IntN(2) == 0
	}
}

func (w *world) check() {
	h := w.original
	if err := state.CheckServing(h.table); err != nil {
		w.Fail("serving", "%v", err)
	}
	rows := h.nodes()
	for _, m := range w.machines {
		if m.follows != h {
			continue
		}
		row := rows[m.node-1]
		if row.Address != m.address {
			w.Fail("identity", "node %d runs at %s, but the log has it at %s", m.node, m.address, row.Address)
		}
		if m.seen.Generation > h.Version().Generation {
			w.Fail("serving", "node %d has left for generation %d", m.node, m.seen.Generation)
		}
		if missing := h.findMissing(m); len(missing) > 0 && row.InventoryDue == nil {
			w.Fail("copies", "node %d lacks %d trusted copies", m.node, len(missing))
		}
	}
}

func (w *world) moveAll() {
	for _, m := range w.machines {
		m.follows = nil
	}
	for _, m := range w.machines[:nodes] {
		m.address = w.drawName()
		if m.register(w.original); m.follows == nil {
			w.Fail("moves", "node %d is refused at a new address", m.node)
		}
	}
	w.check()
}

// rollBack puts the metadata back in place, while the nodes run.
func (w *world) rollBack() {
	h := w.original
	rows := w.CopyRows(h.table)
	for range 20 {
		h.put()
	}
	h.table, h.Machine = w.Load(w.open, rows)
	deleted := w.Counts["deleted"]
	h.tellNodes()
	for range 30 {
		h.put()
		h.collect()
	}
	if w.Counts["deleted"] > deleted || state.CheckServing(h.table) == nil {
		w.Fail("rollback", "the metadata has gone on, and has deleted %d files", w.Counts["deleted"]-deleted)
	}
	w.Counts["rollback noticed"]++
}
