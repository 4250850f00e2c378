package report

import (
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Scrub is the progress of the blockservers' checksum verification.
type Scrub struct {
	// OldestUnixMs is the earliest of the times at which the parts of the disks were last
	// verified. It is 0 while some part was never verified.
	OldestUnixMs int64 `json:"oldest_unix_ms"`
	// UnverifiedUnixMs is the time since which some part has not been verified. It is
	// OldestUnixMs, or the beginning of the first pass.
	UnverifiedUnixMs int64 `json:"unverified_unix_ms"`
	// WithinSeconds is the scrub interval.
	WithinSeconds uint64 `json:"within_seconds"`
	Paused        bool   `json:"paused"`
	// PassPermille is how much of the current pass is done; 1000 between two passes.
	PassPermille uint32 `json:"pass_permille"`
	Files        uint64 `json:"files"`
	Bytes        uint64 `json:"bytes"`
	// Bad counts the bad copies that were found, and Waiting those that have not been
	// replaced by a good copy yet.
	Bad      uint64 `json:"bad"`
	Repaired uint64 `json:"repaired"`
	Waiting  uint64 `json:"waiting"`
	// Problem says why the verification cannot continue, or that it has skipped files.
	Problem string `json:"problem,omitempty"`
}

// ScrubOf converts the progress from the wire format.
func ScrubOf(s *pb.Scrub) Scrub {
	return Scrub{
		OldestUnixMs: s.GetOldestUnixMs(), UnverifiedUnixMs: s.GetUnverifiedUnixMs(),
		WithinSeconds: s.GetWithinSeconds(), Paused: s.GetPaused(), PassPermille: s.GetPermille(),
		Files: s.GetFiles(), Bytes: s.GetBytes(), Bad: s.GetBad(), Repaired: s.GetBad() - min(s.GetBad(), s.GetWaiting()), Waiting: s.GetWaiting(),
		Problem: s.GetProblem(),
	}
}

// SumScrubs adds up the progress of all nodes. It returns nil if the leader knows of none.
func SumScrubs(nodes []*pb.BlockNode) *Scrub {
	var all *pb.Scrub
	for _, n := range nodes {
		if n.GetScrub() == nil || n.GetState() == pb.NodeState_NODE_STATE_REMOVED {
			continue
		}
		if all == nil {
			all = &pb.Scrub{}
		}
		all.Add(n.GetScrub())
	}
	if all == nil {
		return nil
	}
	s := ScrubOf(all)
	return &s
}

// IsLate reports whether some data has gone unverified for longer than the scrub interval.
func (s *Scrub) IsLate(now time.Time) bool {
	return s.UnverifiedUnixMs != 0 && now.Sub(time.UnixMilli(s.UnverifiedUnixMs)) > s.passPeriod()
}

func (s *Scrub) passPeriod() time.Duration { return time.Duration(s.WithinSeconds) * time.Second }

// Summary describes the progress in one sentence.
func (s *Scrub) Summary(now time.Time) string {
	var line string
	switch oldest := text.Time(time.UnixMilli(s.OldestUnixMs)); {
	case s.Problem != "":
		line = "NOT everything can be verified: " + s.Problem
	case s.OldestUnixMs == 0:
		line = fmt.Sprintf("%d.%d%% of the first check of everything is done", s.PassPermille/10, s.PassPermille%10)
		if s.IsLate(now) {
			line += ", which should have taken " + daysText(s.passPeriod())
		}
	case s.IsLate(now):
		line = fmt.Sprintf("NOT everything was verified within %s; the oldest check is of %s", daysText(s.passPeriod()), oldest)
	default:
		line = fmt.Sprintf("everything verified within %s; the oldest check is of %s", daysText(s.passPeriod()), oldest)
	}
	if s.Bad > 0 {
		line += fmt.Sprintf("; %d bad copies found, %d repaired, %d not yet", s.Bad, s.Repaired, s.Waiting)
	}
	if s.Paused {
		line += "; paused"
	}
	return line
}

func daysText(d time.Duration) string {
	if d%(24*time.Hour) == 0 {
		return text.Count(uint64(d/(24*time.Hour)), "day")
	}
	return d.String()
}

// NodeScrub is what `ashlar scrub status` prints of one node.
type NodeScrub struct {
	Node    uint32 `json:"node"`
	Address string `json:"address"`
	// Told is set if the node has reported its progress to the leader. Otherwise the fields of Scrub are zero.
	Told bool `json:"told"`
	Scrub
}

// ScrubOfNodes lists the progress of all nodes that have not been removed.
func ScrubOfNodes(nodes []*pb.BlockNode) []NodeScrub {
	out := []NodeScrub{}
	for _, n := range nodes {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			out = append(out, NodeScrub{Node: n.GetNode(), Address: n.GetAddress(), Told: n.GetScrub() != nil, Scrub: ScrubOf(n.GetScrub())})
		}
	}
	return out
}

// Damaged is an object that cannot be read completely.
type Damaged struct {
	// Kind is "object", "noncurrent version", "trashed object" or "object of a snapshot".
	Kind      string `json:"kind"`
	Bucket    string `json:"bucket"`
	Name      string `json:"name"`
	Version   string `json:"version"`
	VersionID string `json:"version_id,omitempty"`
	// MissingBlocks is how many blocks of the object cannot be read. UnreachableBlocks of them are not lost, but on
	// nodes or disks that do not respond.
	MissingBlocks     uint64 `json:"missing_blocks"`
	UnreachableBlocks uint64 `json:"unreachable_blocks,omitempty"`
}

// DamagedOf converts a damaged object from the wire format.
func DamagedOf(h *pb.Holder) Damaged {
	return Damaged{
		Kind: h.GetKind(), Bucket: h.GetBucket(), Name: h.GetName(), Version: versionText(h.GetVersion()), VersionID: h.GetVersionId(),
		MissingBlocks: h.GetReferences(), UnreachableBlocks: h.GetUnreachableReferences(),
	}
}
