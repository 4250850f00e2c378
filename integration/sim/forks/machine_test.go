//go:build scenarios || mutants

package forks

import (
	"bytes"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// disk is what a clone of a machine gets.
type disk struct {
	identity, start []byte
	files           map[protocol.Hash]protocol.Version
	acks            uint64
	seen            protocol.Version
}

// machine has one blockserver. follows is the history that it has registered with; nil while it is stopped.
type machine struct {
	disk
	w           *world
	address     string
	follows     *history
	node        uint32
	incarnation uint64
}

func (w *world) machineAt(address string) *machine {
	for _, m := range w.machines {
		if m.follows != nil && m.address == address {
			return m
		}
	}
	return nil
}

// register starts the blockserver anew. It ends if it is refused.
func (m *machine) register(h *history) {
	w := m.w
	m.follows = nil
	q := &pb.RegisterRequest{
		Identity: m.identity, Address: m.address, Start: seeded.IDOf(w.drawName()), HighestSeen: state.VersionToPB(m.seen),
		Disks: []*pb.DiskInfo{{Disk: m.identity, Acks: m.acks, CapacityBytes: 1 << 30}},
	}
	if m.start != nil && w.without != lastStart {
		q.LastStarts = [][]byte{m.start}
	}
	if splitbrain.CheckRegister(q, h.lookFor(m.identity)) != nil {
		w.Counts["start refused"]++
		return
	}
	if ans := h.apply(&record.Command{Body: &record.Command_Register{Register: q}}).GetRegister(); ans != nil {
		m.follows, m.start, m.node, m.incarnation = h, q.Start, ans.Node, ans.Incarnation
	}
}

func (h *history) lookFor(identity []byte) splitbrain.Known {
	known := splitbrain.Known{Version: h.Version()}
	for i, row := range h.nodes() {
		there := h.w.machineAt(row.Address)
		if !bytes.Equal(row.Identity, identity) {
			known.OthersServe = known.OthersServe || there != nil && there.follows == h && h.w.without != stranger
			continue
		}
		known.Node, known.Address = protocol.NodeID(i+1), row.Address
		// A copy of the cluster may begin on an isolated network.
		isReached := h == h.w.original || h.w.rng.IntN(4) == 0
		if there != nil && isReached && h.w.without != oneProcess {
			known.Responder = &pb.BlockserverStatus{Identity: there.identity, Start: there.start}
		}
	}
	return known
}

// obeys reports whether the node carries out a batch of this sender.
func (m *machine) obeys(sender *history) bool {
	w, asked := m.w, m.follows
	if sender.isListed && w.without == stay {
		asked = sender
	}
	seen := m.seen
	if w.without == confirmVersion {
		seen = protocol.Version{}
	}
	switch splitbrain.Judge(m.start, seen, &pb.ConfirmAnswer{
		Sent: asked == sender || w.without == confirm, Start: asked.nodes()[m.node-1].Start, Version: state.VersionToPB(asked.Version()),
	}) {
	case splitbrain.Obey:
		m.seen = m.seen.Max(protocol.Version{Generation: sender.Version().Generation})
		return true
	case splitbrain.RegisterAgain:
		m.register(asked)
	case splitbrain.Refuse:
		w.Counts["orders refused"]++
	}
	return false
}
