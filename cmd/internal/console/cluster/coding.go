package cluster

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

// describeCoding returns the status row for background erasure coding, or nil if no bucket has ever had an erasure
// code.
func describeCoding(s *report.Status) []task {
	c := s.Coding
	if c == nil {
		return nil
	}
	t := task{ID: "coding", Title: "Erasure coding", Tone: "ok", State: "Nothing to do", Text: "coded: " + c.SpaceText() + "; stripes: " + c.StripesText()}
	var classes []string
	switch {
	case len(c.StripesByLack) > 1:
		t.Tone, t.State, classes = "warn", "Rebuilding", []string{"rebuild"}
		t.Done, t.Total = c.StripesByLack[0], c.BornStripes+c.SealedStripes+c.EndingStripes
	case c.FormingStripes+c.BornStripes > 0:
		t.Tone, t.State, classes = "info", "Running", []string{"code", "seal"}
	case c.EndingStripes > 0:
		t.Tone, t.State, classes = "info", "Running", []string{"recode"}
	case c.WaitingBlocks > 0:
		t.Tone, t.State, classes = "info", "Waiting", []string{"code"}
		t.WaitsFor = "the delay set by `ashlar gc set --code-after`"
	}
	for _, class := range classes {
		if slices.Contains(s.Paused, class) {
			t.State, t.WaitsFor = "Paused", "`ashlar resync resume "+class+"`"
		}
	}
	return []task{t}
}
