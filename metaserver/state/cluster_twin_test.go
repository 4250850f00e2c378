package state_test

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// twinAuto is the part of the twin for a redundancy and quorum that change, and for zones.
type twinAuto struct {
	autoRedundancy, autoQuorum, alwaysByZones bool
	quorumZones                               int
}

type twinNumbers struct{ redundancy, quorum, zones int }

func (w *twin) numbers() twinNumbers { return twinNumbers{w.redundancy, w.quorum, w.quorumZones} }

func (w *twin) setNumbers(n twinNumbers) {
	w.redundancy, w.quorum, w.quorumZones = n.redundancy, n.quorum, n.zones
}

func (w *twin) placedNodes() (out []uint32) {
	for id, n := range w.nodes {
		if !n.removed && isPlaced(n.state) {
			out = append(out, id)
		}
	}
	return out
}

func (w *twin) nodesByZone(nodes []uint32) map[string]int {
	zones := map[string]int{}
	for _, id := range nodes {
		if w.isMember(id) {
			zones[w.nodes[id].zone]++
		}
	}
	return zones
}

func (w *twin) countZones(nodes []uint32) int { return len(w.nodesByZone(nodes)) }

func (w *twin) isQuorum(nodes []uint32, quorum int) bool {
	return len(nodes) >= quorum && w.countZones(nodes) >= min(quorum, w.quorumZones)
}

// numbersFor returns what the settings amount to if these nodes hold the blocks.
func (w *twin) numbersFor(placed []uint32) twinNumbers {
	n, zones := twinNumbers{redundancy: w.redundancy, quorum: w.quorum}, w.nodesByZone(placed)
	if w.autoQuorum {
		first := 0
		for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
			first = cmp.Or(first, zones[w.nodes[id].zone])
		}
		if n.quorum = 1; len(zones) >= 3 || first >= 2 {
			n.quorum = 2
		}
	}
	if w.autoRedundancy {
		n.redundancy = max(min(len(placed), 3), n.quorum)
	}
	n.quorum = min(n.quorum, n.redundancy)
	if w.autoRedundancy || w.autoQuorum || w.alwaysByZones {
		if n.zones = 1; len(zones) >= 3 && n.quorum >= 2 {
			n.zones = 2
		}
	}
	return n
}

// followNodes updates the numbers after a change of nodes.
func (w *twin) followNodes() {
	before := w.numbers()
	if w.setNumbers(w.numbersFor(w.placedNodes())); w.numbers() != before {
		w.settings = w.version
		w.auditNumbers(before, w.twinAuto)
	}
}

func (w *twin) auditNumbers(before twinNumbers, was twinAuto) {
	number := map[bool]uint64{true: 1}
	changed := printSetting("redundancy", uint64(before.redundancy), uint64(w.redundancy)) + printSetting("quorum", uint64(before.quorum), uint64(w.quorum)) +
		printSetting("auto_redundancy", number[was.autoRedundancy], number[w.autoRedundancy]) + printSetting("auto_quorum", number[was.autoQuorum], number[w.autoQuorum]) +
		printSetting("quorum_zones", uint64(before.zones), uint64(w.quorumZones))
	if changed != "" {
		w.addAuditLine(20, "%s", changed)
	}
}

func (w *twin) setRedundancy(q *record.SetRedundancy) string {
	redundancy, quorum, placed := int(q.Asked.Redundancy), int(q.Asked.Quorum), w.placedNodes()
	switch {
	case q.IfVersion.Counter != w.settings:
		return w.answerText(protocol.Changed)
	case max(redundancy, quorum) > len(placed):
		return w.answerText(protocol.PreconditionFailed)
	}
	before, was := w.numbers(), w.twinAuto
	if redundancy > 0 || q.Asked.AutoRedundancy {
		w.autoRedundancy, w.redundancy = q.Asked.AutoRedundancy, redundancy
	}
	if w.autoRedundancy {
		w.redundancy = max(1, min(len(placed), 3))
	}
	if quorum > 0 || q.Asked.AutoQuorum {
		w.autoQuorum, w.quorum = q.Asked.AutoQuorum, quorum
	}
	if !w.autoQuorum && w.quorum > w.redundancy {
		w.twinAuto = was
		w.setNumbers(before)
		return w.answerText(protocol.InvalidArgument)
	}
	w.alwaysByZones = w.alwaysByZones || q.AlwaysByZones
	w.settings = w.takeVersion()
	if w.setNumbers(w.numbersFor(placed)); w.numbers() != before {
		w.newLayout()
		w.startSweep(1, 0)
	}
	w.auditNumbers(before, was)
	return w.answerText(0)
}

// lacksZones reports whether a block has a copy outside its wanted nodes, and these are in more zones.
func (w *twin) lacksZones(hash string) bool {
	wanted, holders := w.wantedNodes(hash), slices.Collect(maps.Keys(w.blocks[hash].copies))
	outside := slices.ContainsFunc(holders, func(node uint32) bool { return !slices.Contains(wanted, node) })
	return w.quorumZones > 0 && outside && w.countZones(holders) < w.countZones(wanted)
}

// survivesWithout reports whether no referenced block has exactly one copy, and all other holders are up.
func (w *twin) survivesWithout(node uint32) bool {
	for _, b := range w.blocks {
		for id := range b.copies {
			if b.refs > 0 && len(b.copies) == 1 || id != node && w.isMember(id) && w.nodes[id].state != up {
				return false
			}
		}
	}
	return true
}
