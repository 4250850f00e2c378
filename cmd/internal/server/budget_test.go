package server

import (
	"math"
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
)

func TestAllRolesFitIntoTheProcess(t *testing.T) {
	for _, limit := range []int64{256 << 20, 512 << 20, 1 << 30, 2 << 30, 64 << 30, math.MaxInt64} {
		for _, disks := range []int{1, 2, 6, 24, 60} {
			cfg, alone := machine.Config{Disks: make([]store.Dir, disks)}, gateway.Resources{Memory: limit, Files: 1 << 20}
			process := DivideMemory(alone, &cfg)
			given := gateway.Limits{Cache: process.FitCache(256 << 20)}
			limits, err := process.Fit(given)
			most, _ := alone.Fit(given)
			switch {
			case err != nil, cfg.NodeMemory < blockserver.MinMaxMemory, cfg.MetadataCache < MinMetadataCache:
				t.Errorf("%d MiB, %d disks: a node has %d bytes, and a metaserver %d: %v", limit>>20, disks, cfg.NodeMemory, cfg.MetadataCache, err)
			case limit >= 512<<20 && process.FullLoad(limits) > limit-limit/10:
				t.Errorf("%d MiB, %d disks: the roles need %d MiB", limit>>20, disks, process.FullLoad(limits)>>20)
			case (limit == 256<<20 || limit >= 64<<30) && limits != most:
				t.Errorf("%d MiB, %d disks: the gateway has %+v, not %+v", limit>>20, disks, limits, most)
			}
		}
	}
}

func TestWriteWindowFitsTheRoles(t *testing.T) {
	for _, c := range []struct {
		limitMiB, disks, wantMiB int64
	}{{512, 12, 16}, {2048, 12, 64}, {4096, 12, 128}, {8192, 12, 256}, {8192, 1, 256}} {
		cfg, alone := machine.Config{Disks: make([]store.Dir, c.disks)}, gateway.Resources{Memory: c.limitMiB << 20, Files: 1 << 20}
		process := DivideMemory(alone, &cfg)
		limits, err := process.Fit(gateway.Limits{Cache: process.FitCache(256 << 20)})
		if got := process.MaxMemoryBudget(limits) >> 20; err != nil || got != c.wantMiB {
			t.Errorf("%+v: the window may grow to %d MiB: %v", c, got, err)
		}
	}
}
