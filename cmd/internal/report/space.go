package report

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Savings break down the difference between the logical size of the objects and one stored copy. They leave out the
// backups of the metadata.
type Savings struct {
	// LogicalBytes counts all objects: current and noncurrent ones, the trash, and what only snapshots keep.
	LogicalBytes uint64 `json:"logical_bytes"`
	// The bytes saved by deduplication and by compression.
	DeduplicatedBytes uint64 `json:"deduplicated_bytes"`
	CompressedBytes   uint64 `json:"compressed_bytes"`
	// StoredBytes excludes additional replicas and parity.
	StoredBytes uint64 `json:"stored_bytes"`
}

func savingsOf(s *pb.ClusterStatus) Savings {
	n := s.GetCounters()
	inline := n.GetInlineBytes() + n.GetTrashInlineBytes() + n.GetNoncurrentInlineBytes() + n.GetSnapshotInlineBytes()
	logical := n.GetLogicalBytes() + n.GetNoncurrentLogicalBytes() + n.GetTrashLogicalBytes() + n.GetSnapshotLogicalBytes()
	unique := n.GetLivePlainBytes() - min(s.GetBackupPlainBytes(), n.GetLivePlainBytes()) + inline
	stored := n.GetLiveStoredBytes() - min(s.GetBackupStoredBytes(), n.GetLiveStoredBytes()) + inline
	// The totals of live blocks include parity shards and "spent" blocks (unreferenced, but still needed by a stripe),
	// so subtract them. Only their compressed size is known.
	others := n.GetParityStoredBytes() + n.GetSpentStoredBytes()
	unique, stored = unique-min(others, unique), stored-min(others, stored)
	// The block totals include unfinished uploads, which the logical size does not, so clamp the differences at zero.
	return Savings{
		LogicalBytes: logical, DeduplicatedBytes: logical - min(unique, logical),
		CompressedBytes: unique - min(stored, unique), StoredBytes: stored,
	}
}

// Sum returns the bytes that deduplication and compression save.
func (s Savings) Sum() uint64 { return s.DeduplicatedBytes + s.CompressedBytes }

// Text formats the savings for the "saved" line of the status output.
func (s Savings) Text() string {
	return fmt.Sprintf("%s by deduplication and %s by compression, of %s",
		text.Size(s.DeduplicatedBytes), text.Size(s.CompressedBytes), text.Size(s.LogicalBytes))
}

// FreeSpace says how much more the blockservers can store.
type FreeSpace struct {
	// RawBytes are free on the disks of the nodes that respond. Each file system counts once.
	RawBytes uint64 `json:"raw_bytes"`
	// Fits has one entry for each replication factor and erasure code in use. That of new buckets is first.
	Fits []Fit `json:"fits"`
	// Shortfalls has the machines whose loss could not be repaired for lack of space, the largest shortfall first.
	Shortfalls []Shortfall `json:"shortfalls,omitempty"`
}

// Shortfall compares the bytes on a machine with how many of them repair could store on the others.
type Shortfall struct {
	Machine        string `json:"machine"`
	NeededBytes    uint64 `json:"needed_bytes"`
	AvailableBytes uint64 `json:"available_bytes"`
}

// Fit says how much more data fits until a node is full, if none of it is compressed or deduplicated.
type Fit struct {
	// Either Copies or Code is set.
	Copies uint32        `json:"copies,omitempty"`
	Code   protocol.Code `json:"code,omitempty"`
	Bytes  uint64        `json:"bytes"`
	// FirstFullNode is absent if the metaservers are full.
	FirstFullNode uint32 `json:"first_full_node,omitempty"`
}

// freeSpaceOf returns nil if nothing is known.
func freeSpaceOf(wire *pb.FreeSpace) *FreeSpace {
	if len(wire.GetFits()) == 0 {
		return nil
	}
	space := &FreeSpace{RawBytes: wire.GetFreeBytes()}
	for _, f := range wire.GetFits() {
		fit := Fit{Copies: f.GetRedundancy(), Bytes: f.GetBytes(), FirstFullNode: f.GetNode()}
		if fit.Copies > protocol.MaxRedundancy {
			fit.Copies, fit.Code = 0, protocol.Code(fit.Copies)
		}
		space.Fits = append(space.Fits, fit)
	}
	for _, s := range wire.GetShortfalls() {
		space.Shortfalls = append(space.Shortfalls, Shortfall{s.GetMachine(), s.GetNeededBytes(), s.GetAvailableBytes()})
	}
	return space
}

// RepairText formats the "repair" line of the status output. It is empty if no loss of a machine would lack space.
func (s *FreeSpace) RepairText() string {
	if s == nil || len(s.Shortfalls) == 0 {
		return ""
	}
	worst := s.Shortfalls[0]
	line := fmt.Sprintf("would lack space after the loss of machine %s: it holds %s, and the others can take %s",
		worst.Machine, text.Size(worst.NeededBytes), text.Size(worst.AvailableBytes))
	if more := len(s.Shortfalls) - 1; more > 0 {
		line += "; likewise for " + text.Count(uint64(more), "other machine")
	}
	return line
}

// Text formats the remaining capacity for the "fits" line of the status output.
func (s *FreeSpace) Text() string {
	first := s.Fits[0]
	if first.FirstFullNode == 0 {
		return "nothing more, because the metaservers are full"
	}
	parts := []string{fmt.Sprintf("%s more %s, until node %d is full", text.Size(first.Bytes), first.HowText(), first.FirstFullNode)}
	for _, f := range s.Fits[1:] {
		parts = append(parts, fmt.Sprintf("or %s %s", text.Size(f.Bytes), f.HowText()))
	}
	return strings.Join(parts, "; ")
}

// HowText names the replication factor or the code.
func (f Fit) HowText() string {
	switch {
	case f.Code != 0:
		return "with the code " + f.Code.String()
	case f.Copies == 1:
		return "with 1 copy"
	}
	return fmt.Sprintf("with %d copies", f.Copies)
}

// DiskBytes returns the raw disk space that f.Bytes of data need, including replicas or parity.
func (f Fit) DiskBytes() uint64 {
	if f.Code != 0 {
		return f.Bytes / uint64(f.Code.Data()) * uint64(f.Code.Pieces())
	}
	return f.Bytes * uint64(f.Copies)
}
