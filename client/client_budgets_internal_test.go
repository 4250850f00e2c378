package client

import (
	"testing"

	"github.com/ashlar/ashlar/client/internal/blocks"
)

func TestSizeBudgets(t *testing.T) {
	const mib, fast = 1 << 20, 1 << 30
	for name, c := range map[string]struct {
		most        int64
		cores       int
		disks, link int64
		want        budgets
	}{
		"fixed":        {0, 32, 60, fast, budgets{32 * mib, 32 * mib, 32 * mib}},
		"one disk":     {256 * mib, 4, 1, fast, budgets{32 * mib, 32 * mib, 32 * mib}},
		"many cores":   {256 * mib, 32, 1, fast, budgets{144 * mib, 144 * mib, 72 * mib}},
		"twelve disks": {256 * mib, 2, 12, fast, budgets{200 * mib, 200 * mib, 100 * mib}},
		"a rack":       {256 * mib, 2, 600, fast, budgets{256 * mib, 256 * mib, 128 * mib}},
		"a slow link":  {256 * mib, 2, 12, 6 * mib, budgets{32 * mib, 200 * mib, 100 * mib}},
	} {
		cfg := &Config{MemoryBudget: DefaultMemoryBudget, MaxMemoryBudget: c.most}
		if got := sizeBudgets(cfg, c.cores, blocks.Capacity{Disks: c.disks, Link: c.link}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
