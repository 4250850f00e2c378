package pb_test

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

// TestLateScrubOfOlderNodes: older nodes do not send UnverifiedUnixMs. A sum with them still
// has the deadline that ends first, in any order.
func TestLateScrubOfOlderNodes(t *testing.T) {
	t.Parallel()
	const week = 7 * 24 * 60 * 60
	late := &pb.Scrub{OldestUnixMs: 5_000, UnverifiedUnixMs: 5_000, WithinSeconds: week}
	olderLate := &pb.Scrub{OldestUnixMs: 5_000, WithinSeconds: week}
	punctual := &pb.Scrub{OldestUnixMs: 9_000, UnverifiedUnixMs: 9_000, WithinSeconds: week}
	olderPunctual := &pb.Scrub{OldestUnixMs: 9_000, WithinSeconds: week}
	olderFirstPass := &pb.Scrub{WithinSeconds: week / 7}
	for name, parts := range map[string][]*pb.Scrub{
		"a new node is late, an older one is not":   {late, olderPunctual},
		"an older node is late, a new one is not":   {olderLate, punctual},
		"an older node is in its first pass":        {late, olderFirstPass},
		"both are older, and one in its first pass": {olderLate, olderFirstPass},
	} {
		for _, order := range [][]*pb.Scrub{parts, {parts[1], parts[0]}} {
			sum := &pb.Scrub{}
			for _, part := range order {
				sum.Add(part)
			}
			if sum.UnverifiedUnixMs != 5_000 || sum.WithinSeconds != week {
				t.Errorf("%s: the sum is unverified since %d, within %d s", name, sum.UnverifiedUnixMs, sum.WithinSeconds)
			}
		}
	}
	alone := &pb.Scrub{}
	alone.Add(olderFirstPass)
	if alone.UnverifiedUnixMs != 0 || alone.WithinSeconds != olderFirstPass.WithinSeconds {
		t.Errorf("an older node in its first pass: %v", alone)
	}
}
