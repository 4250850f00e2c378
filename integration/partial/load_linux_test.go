//go:build scenarios

package partial

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/harddisk"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	slowness    = flag.Int("load.slowness", 1, "how many times as long as a usual hard disk the emulated ones take")
	diskClients = flag.Int("load.clients", 16, "how many clients saturate the emulated hard disks")
)

// TestLoadIsNoFault saturates clusters that have a spare, and that would replace a voter after seconds.
func TestLoadIsNoFault(t *testing.T) {
	needSites(t)
	for _, layout := range tier.Pick(nil, []Layout{FourMachines}, []Layout{FourDisks, FourMachines, FourBlockservers}) {
		t.Run(layout.String(), func(t *testing.T) {
			s := NewSite(t, Config{Layout: layout, Binary: ashlar, Limit: *limit})
			defer func() { closeSite(t, s, t.Failed()) }()
			must(t, s.Start())
			must(t, s.ShortenAbsence())
			checkLoad(t, s, 64)
		})
	}
}

// TestLoadOnSlowHardDisks saturates clusters whose metadata and blocks are all on emulated hard disks.
func TestLoadOnSlowHardDisks(t *testing.T) {
	needSites(t)
	for _, layout := range tier.Pick(nil, []Layout{ThreeMachines}, []Layout{ThreeMachines, FourDisks, smallRoles}) {
		t.Run(layout.String(), func(t *testing.T) {
			var disks []*harddisk.Disk
			newDrive := func(dir string, _ int64) (*machines.Drive, error) {
				disk := harddisk.New(t)
				disks = append(disks, disk)
				return machines.BindDrive(dir, disk.Dir)
			}
			s := NewSite(t, Config{Layout: layout, Binary: ashlar, Limit: *limit, NewDrive: newDrive})
			defer func() { closeSite(t, s, t.Failed()) }()
			must(t, s.Start())
			for _, disk := range disks {
				disk.SetSlowness(*slowness)
			}
			checkLoad(t, s, *diskClients)
		})
	}
}

// checkLoad requires that a heavy load changes neither the leader nor the voters, and that doctor finds nothing wrong.
func checkLoad(t *testing.T, s *Site, clients int) {
	must(t, awaitShortTimeouts(s))
	before, err := s.AwaitProtection()
	must(t, err)
	begun := time.Now()
	saturate(t, s, clients, tier.Pick(0, 40*time.Second, 55*time.Second))
	after, err := s.AwaitProtection()
	must(t, err)
	if after.Term != before.Term || !slices.Equal(after.Metaservers, before.Metaservers) {
		t.Errorf("term %d with %+v has become term %d with %+v", before.Term, before.Metaservers, after.Term, after.Metaservers)
	}
	if err := s.Checker.CheckQuiet(begun); err != nil {
		t.Errorf("the load has raised an alarm: %v", err)
	}
	for _, h := range s.Hosts {
		if len(h.Exits) > 0 {
			t.Errorf("the server of %s has ended: %q", h.Name, h.Exits)
		}
	}
	must(t, s.Verify(s.Gateways()[0], 0))
}

// awaitShortTimeouts waits for the election that a first machine with several disks begins, 3 s after other machines have
// got votes. A fast machine has set the site up before that.
func awaitShortTimeouts(s *Site) error {
	first := s.Hosts[0]
	if first.program != allRoles || len(first.Drives) == 1 || len(s.Hosts) < seats {
		return nil
	}
	return s.Await("the timeouts for several machines", func() error {
		if !strings.Contains(first.Logs(), "raft restarts with other timeouts") {
			return errors.New("raft has not restarted on the first machine")
		}
		return nil
	})
}

// saturate writes and reads without a pause. After mostBytes, all objects are small, so that no disk fills up.
func saturate(t *testing.T, s *Site, clients int, duration time.Duration) {
	const mostBytes = driveSize / 4
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	var bytes, succeeded, failed atomic.Int64
	gateways := s.Gateways()
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			name := fmt.Sprint("load", i)
			for n := i; ctx.Err() == nil; n++ {
				size := []int{inlineSize, blockSize, inlineSize, blockSize, largeSize}[n%5]
				if bytes.Add(int64(size)) > mostBytes {
					size = inlineSize
				}
				writer, reader := gateways[n%len(gateways)].S3, gateways[(n+1)%len(gateways)].S3
				if s.Ledger.Put(t.Context(), writer, name, size) == nil && s.Ledger.Get(t.Context(), reader, name) == nil {
					succeeded.Add(1)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	err := s.Await("the end of the load", func() error {
		if ctx.Err() == nil {
			return errors.New("it still runs")
		}
		return nil
	})
	running.Wait()
	must(t, err)
	t.Logf("%d clients have written and read %d objects, and failed at %d", clients, succeeded.Load(), failed.Load())
	if succeeded.Load() < max(int64(clients), failed.Load()) {
		t.Error("too few requests have succeeded for a heavy load")
	}
}
