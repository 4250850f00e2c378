//go:build scenarios

package cluster

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

func TestCodingTask(t *testing.T) {
	if tasks := describeCoding(&report.Status{}); len(tasks) != 0 {
		t.Errorf("without codes: %+v", tasks)
	}
	for want, s := range map[string]*report.Status{
		"Nothing to do": {Coding: &report.Coding{StripesByLack: []uint64{5}}},
		"Waiting":       {Coding: &report.Coding{WaitingBlocks: 1}},
		"Running":       {Coding: &report.Coding{WaitingBlocks: 1, FormingStripes: 1}, Paused: []string{"rebuild"}},
		"Rebuilding":    {Coding: &report.Coding{FormingStripes: 1, StripesByLack: []uint64{5, 1}}},
		"Paused":        {Coding: &report.Coding{StripesByLack: []uint64{5, 1}}, Paused: []string{"rebuild"}},
	} {
		if got := describeCoding(s)[0]; got.State != want {
			t.Errorf("want %s, got %+v", want, got)
		}
	}
}
