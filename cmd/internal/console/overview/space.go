package overview

import "github.com/ashlar/ashlar/cmd/internal/report"

// space breaks down the difference between the objects' logical size and the bytes on disk.
type space struct {
	report.Savings
	// Garbage is the size of the blocks that await garbage collection, counting one copy of each.
	Garbage uint64
	// Free is the free space, or nil if there is no leader. Used is the disk space in use on the blockservers that
	// respond.
	Free *report.FreeSpace
	Used uint64
}

func measureSpace(s *report.Status) space {
	out := space{Savings: s.Savings, Garbage: s.Counters.UnreferencedStoredBytes + s.Counters.CondemnedStoredBytes, Free: s.FreeSpace}
	for _, b := range s.Blockservers {
		if b.Reachable {
			out.Used += b.UsedBytes
		}
	}
	return out
}

// Usable returns the bytes on disk at which the cluster is full. Free must be set.
func (s space) Usable() uint64 { return s.Used + s.Free.Fits[0].DiskBytes() }

// Bar returns the widths of the stored, compressed and deduplicated bytes in percent, and where each begins.
func (s space) Bar() (parts []struct{ X, Width float64 }) {
	x := 0.0
	for _, bytes := range []uint64{s.StoredBytes, s.CompressedBytes, s.DeduplicatedBytes} {
		width := 100 * float64(bytes) / float64(max(1, s.StoredBytes+s.Sum()))
		parts, x = append(parts, struct{ X, Width float64 }{x, width}), x+width
	}
	return parts
}
