package overview

import "github.com/ashlar/ashlar/cmd/ashlar/internal/report"

// space leads from the size of the objects to the bytes on the disks.
type space struct {
	// Logical counts all objects: current and noncurrent ones, the trash, and what only snapshots keep.
	Logical uint64
	// Unique is Logical after deduplication, and Stored is Unique after compression.
	Unique, Stored           uint64
	Deduplicated, Compressed uint64
	// Garbage is one copy of the blocks that wait for garbage collection.
	Garbage uint64
	// Capacity and Free are those of the blockservers that answer. They are 0 without a leader.
	Capacity, Free, Used uint64
}

func measureSpace(s *report.Status) (out space) {
	n := s.Counters
	inline := n.InlineBytes + n.TrashInlineBytes + n.NoncurrentInlineBytes + n.SnapshotInlineBytes
	out.Logical = n.LogicalBytes + n.NoncurrentLogicalBytes + n.TrashLogicalBytes + n.SnapshotLogicalBytes
	out.Unique, out.Stored = n.PlainBytes+inline, n.StoredBytes+inline
	// Blocks of unfinished uploads are live, but belong to no object yet.
	out.Deduplicated, out.Compressed = out.Logical-min(out.Unique, out.Logical), out.Unique-min(out.Stored, out.Unique)
	out.Garbage = n.UnreferencedStoredBytes + n.CondemnedStoredBytes
	for _, b := range s.Blockservers {
		if b.Reachable && s.IsFromLeader() {
			out.Used, out.Free = out.Used+b.UsedBytes, out.Free+b.FreeBytes
		}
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
