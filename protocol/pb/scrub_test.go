package pb_test

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestSumOfScrubsHasTheFirstDeadline(t *testing.T) {
	t.Parallel()
	const week = 7 * 24 * 60 * 60
	late := &pb.Scrub{OldestUnixMs: 5_000, UnverifiedUnixMs: 5_000, WithinSeconds: week}
	punctual := &pb.Scrub{OldestUnixMs: 9_000, UnverifiedUnixMs: 9_000, WithinSeconds: week}
	withoutDisks := &pb.Scrub{}
	for _, parts := range [][]*pb.Scrub{{late, punctual}, {punctual, late}, {late, withoutDisks}, {withoutDisks, late}} {
		sum := &pb.Scrub{}
		for _, part := range parts {
			sum.Add(part)
		}
		if sum.UnverifiedUnixMs != 5_000 || sum.WithinSeconds != week {
			t.Errorf("the sum of %v is unverified since %d, within %d s", parts, sum.UnverifiedUnixMs, sum.WithinSeconds)
		}
	}
}
