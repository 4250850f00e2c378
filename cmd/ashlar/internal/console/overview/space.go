package overview

import (
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/protocol"
)

// FileSystems returns a number for the file system of some nodes. Nodes with the same number report the same free
// space. The cluster does not know this, but a process that runs blockservers does. It must not wait for a disk.
type FileSystems func() map[protocol.NodeID]uint64

// FindFileSystems looks at the folders of a cluster that has started in this process.
func FindFileSystems(cluster *embedded.Cluster) FileSystems {
	found := map[protocol.NodeID]uint64{}
	for i := range cluster.BlockEndpoints() {
		if device, err := mount.Device(cluster.BlockDir(i)); err == nil {
			found[cluster.NodeOf(i)] = device
		}
	}
	return func() map[protocol.NodeID]uint64 { return found }
}

// space leads from the size of the objects to the bytes on the disks.
type space struct {
	// Logical counts all objects: current and noncurrent ones, the trash, and what only snapshots keep.
	Logical uint64
	// Unique is Logical after deduplication, and Stored is Unique after compression.
	Unique, Stored           uint64
	Deduplicated, Compressed uint64
	// Garbage is one copy of the blocks that wait for garbage collection.
	Garbage uint64
	// Capacity and Free are those of the blockservers that respond. They are 0 without a leader.
	Capacity, Free, Used uint64
}

func measureSpace(s *report.Status, fileSystems map[protocol.NodeID]uint64) (out space) {
	n := s.Counters
	inline := n.InlineBytes + n.TrashInlineBytes + n.NoncurrentInlineBytes + n.SnapshotInlineBytes
	out.Logical = n.LogicalBytes + n.NoncurrentLogicalBytes + n.TrashLogicalBytes + n.SnapshotLogicalBytes
	out.Unique, out.Stored = n.PlainBytes+inline, n.StoredBytes+inline
	if c := s.Coding; c != nil {
		// Parity and spent blocks are live too. Only their stored size is known.
		others := c.ParityStoredBytes + c.SpentStoredBytes
		out.Unique, out.Stored = out.Unique-min(others, out.Unique), out.Stored-others
	}
	// Blocks of unfinished uploads are live, but belong to no object yet.
	out.Deduplicated, out.Compressed = out.Logical-min(out.Unique, out.Logical), out.Unique-min(out.Stored, out.Unique)
	out.Garbage = n.UnreferencedStoredBytes + n.CondemnedStoredBytes
	shared := map[uint64]uint64{}
	for _, b := range s.Blockservers {
		if !b.Reachable || !s.IsFromLeader() {
			continue
		}
		out.Used += b.UsedBytes
		if device, isKnown := fileSystems[protocol.NodeID(b.Node)]; isKnown {
			shared[device] = max(shared[device], b.FreeBytes) // a node that has just started reports 0
		} else {
			out.Free += b.FreeBytes
		}
	}
	for _, free := range shared {
		out.Free += free
	}
	out.Capacity = out.Used + out.Free
	return out
}

// Saved returns the bytes that deduplication and compression save.
func (s space) Saved() uint64 { return s.Deduplicated + s.Compressed }

// Bar returns the widths of Stored, Compressed and Deduplicated in percent, and where each begins.
func (s space) Bar() (parts []struct{ X, Width float64 }) {
	x := 0.0
	for _, bytes := range []uint64{s.Stored, s.Compressed, s.Deduplicated} {
		width := 100 * float64(bytes) / float64(max(1, s.Stored+s.Saved()))
		parts, x = append(parts, struct{ X, Width float64 }{x, width}), x+width
	}
	return parts
}
