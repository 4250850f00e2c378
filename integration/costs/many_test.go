//go:build scenarios

package costs

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/proxy"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	manyObjects = flag.Int("many.objects", 100_000, "objects in TestManyObjects, at least 100,000; a tenth of them have a block file")
	manyInline  = flag.Int("many.inline", usualLargestInline, "bytes of the largest object without a block file; at least 200")
	manyMemory  = flag.Int("many.memory", 2048, "the most resident memory of each process, in MiB")
	manyLink    = flag.Int64("many.link", 7_000_000, "bytes per second of the slow link")
)

const (
	// writeEvery is the pause between the PUTs that run beside the steps.
	writeEvery = 10 * time.Millisecond
	// missedWrites is how many of them a restarted metaserver misses.
	missedWrites = 1000
	// verifiedObjects is how many objects of the fill are read at each check.
	verifiedObjects = 10_000
	// listedPages is how many pages of the flat folder are measured.
	listedPages = 50
	// scatteredObjects is how many small objects are added between those of the fill. They have 48 MB.
	scatteredObjects = 30_000
)

// manyStore is the store of TestManyObjects.
type manyStore struct {
	*store
	filled, beside series
	// written counts the objects of beside that were acknowledged.
	written atomic.Int64
	link    *proxy.Proxy
}

// TestManyObjects fills a cluster through one metaserver, which is cheapest. Then, under writes, it adds two more, restarts
// one, restores all from the backup in the blocks, and deletes half of the objects.
func TestManyObjects(t *testing.T) {
	tier.Need(t, tier.Release)
	tier.NeedLinux(t, "/proc")
	limit := cluster.ScenarioTimeout + time.Duration(*manyObjects)*10*time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	s := &manyStore{store: &store{t: t, ctx: ctx, random: chance.New(t)}}
	s.startCluster(cluster.Config{
		Metaservers: 1, Blockservers: 1, StartTimeout: limit, MetaFlags: []string{"--backup-every=1h", "--redundancy=1", "--quorum=1"},
	})
	must(t, errorOf(s.sdk.CreateBucket(ctx, plainBucket, client.BucketChange{})))
	s.filled, s.beside = s.newSeries(plainBucket, 10), s.newSeries(plainBucket, 10)
	s.filled.largestInline = *manyInline

	s.runStep("fill", func() { s.put(s.filled, *manyObjects) })
	s.runStep("back up", s.backUp)
	s.put(s.newSeries(plainBucket, 0), 1)
	s.runStep("back up after one PUT", s.backUp)
	s.measureScans()
	s.measureScatteredWrites()

	stopWriting := s.startWriting()
	s.runStep("add a metaserver", func() { s.addMetaserver() })
	s.runStep("add one through a slow link", s.addSlowMetaserver)
	s.restartFollower()
	backedUp := s.written.Load()
	s.runStep("back up under writes", s.backUp)
	stopWriting()

	s.kill()
	s.runStep("restore all three", s.restore)
	s.written.Store(backedUp)
	s.verifyObjects(func(int) bool { return true })

	stopWriting = s.startWriting()
	before := s.measureMetadata()
	s.runStep("delete half", func() { s.awaitJob(s.sdk.DeletePrefix(ctx, plainBucket, s.filled.prefix+"flat/")) })
	stopWriting()
	s.runStep("collect their blocks and space", func() {
		s.collectGarbage()
		deletedInline := int64(*manyObjects) / 2 * 9 / 10 * int64(smallestInline+*manyInline) / 2
		wait.Within(t, ctx, "the metadata shrinks", func() bool { return s.measureMetadata() < before-deletedInline/2 })
	})
	s.verifyObjects(func(n int) bool { return !isFlat(n) })
	s.runStep("verify", func() { s.run("verify") })
}

func (s *manyStore) runStep(name string, step func()) {
	s.t.Helper()
	meter, begun := s.startMeter(), time.Now()
	step()
	peak := 0
	for _, pid := range s.listPIDs() {
		peak = max(peak, cluster.PeakMiB(pid))
	}
	s.t.Logf("%-31s %6.0f s %v; peak %4d MiB; metadata %6d MB", name, time.Since(begun).Seconds(), meter().sum(), peak, s.measureMetadata()/1e6)
	if peak > *manyMemory {
		s.t.Errorf("a server has needed %d MiB of memory", peak)
	}
}

func (s *manyStore) measureScans() {
	s.runStep(fmt.Sprintf("list %d pages", listedPages), func() {
		s.listPages(plainBucket, listedPages, client.WithPrefix(s.filled.prefix+"flat/"))
	})
	s.runStep("lifecycle pass", func() { s.runLifecyclePass(plainBucket) })
	must(s.t, s.sdk.SetLifecycle(s.ctx, plainBucket, lifecycle.Config{}))
}

// measureScatteredWrites adds objects all over the flat folder, and deletes them again after a backup.
func (s *manyStore) measureScatteredWrites() {
	scattered := s.newSeries(plainBucket, 0)
	scattered.prefix = s.filled.prefix
	s.runStep("scattered PUTs", func() {
		must(s.t, forEach(s.ctx, scatteredObjects, func(ctx context.Context, n int) error { return scattered.put(ctx, s.sdk, 2*n) }))
	})
	before := s.readReceivedBytes()
	s.runStep("back up after them", s.backUp)
	s.t.Logf("that backup has stored %.0f MB", (s.readReceivedBytes()-before)/1e6)
	must(s.t, forEach(s.ctx, scatteredObjects, func(ctx context.Context, n int) error {
		name, _ := scattered.object(2 * n)
		return s.sdk.Delete(ctx, plainBucket, name)
	}))
}

// readReceivedBytes only grows, unlike the stored bytes, which fall when older backups are collected.
func (s *manyStore) readReceivedBytes() float64 {
	received, err := s.readMetric(s.roles.Block[0].Address, "ashlar_blockserver_received_bytes_total")
	must(s.t, err)
	return received
}

// measureMetadata returns the size of the first metaserver's folder. Files of the same name and size count once, because
// snapshots are hard links.
func (s *manyStore) measureMetadata() (bytes int64) {
	type file struct {
		name string
		size int64
	}
	seen := map[file]bool{}
	_ = filepath.Walk(s.roles.Meta[0].Data, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !seen[file{info.Name(), info.Size()}] {
			seen[file{info.Name(), info.Size()}] = true
			bytes += info.Size()
		}
		return nil // compactions remove files meanwhile
	})
	return bytes
}

// startWriting puts one object after the other. Each must succeed.
func (s *manyStore) startWriting() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ticks := time.Tick(writeEvery); ctx.Err() == nil; <-ticks {
			err := s.beside.put(ctx, s.sdk, int(s.written.Load()))
			if err == nil {
				s.written.Add(1)
			} else if ctx.Err() == nil {
				s.t.Errorf("a PUT beside the step: %v", err)
			}
		}
	}()
	stop = func() {
		cancel()
		<-done
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *manyStore) addMetaserver(flags ...string) {
	m, err := s.roles.AddMetaserver(flags...)
	must(s.t, err)
	s.awaitStatus(m.Name+" votes", func(status *pb.ClusterStatus) bool {
		return slices.ContainsFunc(status.Members, func(x *pb.MetaMember) bool { return x.ClientAddress == m.Address && x.Voter })
	})
	s.awaitCaughtUp(m)
}

func (s *manyStore) addSlowMetaserver() {
	free, err := cluster.FreeAddresses(1)
	must(s.t, err)
	s.link, err = proxy.New("127.0.0.1:0", free[0], false)
	must(s.t, err)
	s.t.Cleanup(s.link.Close)
	s.link.SetRate(*manyLink)
	s.addMetaserver("--raft-listen", free[0], "--raft-advertise", s.link.Address())
}

func (s *manyStore) restartFollower() {
	m := s.findFollower()
	m.Kill()
	goal := s.written.Load() + missedWrites
	wait.Within(s.t, s.ctx, "the writes go on", func() bool { return s.written.Load() >= goal })
	s.runStep("restart one", func() {
		must(s.t, m.Start())
		s.awaitCaughtUp(m)
	})
}

// restore deletes all metadata, and begins again from the blockserver's folder.
func (s *manyStore) restore() {
	for _, m := range s.roles.Meta {
		must(s.t, os.RemoveAll(m.Data))
	}
	file := filepath.Join(s.t.TempDir(), "found")
	rebuild := s.command(slices.Concat([]string{"rebuild", file, "--data", s.roles.Block[0].Data, "-o", "json"}, s.roles.RecoveryFlags())...)
	var out, complaints strings.Builder
	rebuild.Stdout, rebuild.Stderr = &out, &complaints
	must(s.t, rebuild.Start())
	peak := 0
	wait.Within(s.t, s.ctx, "rebuild ends", func() bool {
		now := cluster.PeakMiB(rebuild.Process.Pid)
		peak = max(peak, now)
		return now == 0
	})
	if err := rebuild.Wait(); err != nil || peak > *manyMemory {
		s.t.Fatalf("rebuild has needed %d MiB of memory: %v\n%s", peak, err, &complaints)
	}
	s.t.Logf("rebuild: %.2f CPU s; peak %d MiB", (rebuild.ProcessState.UserTime() + rebuild.ProcessState.SystemTime()).Seconds(), peak)
	var found struct{ Generation int }
	must(s.t, json.Unmarshal([]byte(out.String()), &found))
	s.link.SetRate(0)
	must(s.t, s.roles.Restore(s.ctx, file, found.Generation))
	must(s.t, os.Remove(file))
	s.connect()
	s.awaitRedundancy()
	s.run("gc", "resume")
}

// verifyObjects reads every object that was acknowledged beside the steps, and a sample of the fill. It counts the others.
func (s *manyStore) verifyObjects(isKept func(n int) bool) {
	s.t.Helper()
	must(s.t, forEach(s.ctx, int(s.written.Load()), func(ctx context.Context, n int) error { return s.beside.verify(ctx, s.sdk, n) }))
	sample := make([]int, verifiedObjects)
	for i := range sample {
		sample[i] = s.random.IntN(*manyObjects)
	}
	must(s.t, forEach(s.ctx, len(sample), func(ctx context.Context, i int) error {
		err := s.filled.verify(ctx, s.sdk, sample[i])
		switch {
		case isKept(sample[i]):
			return err
		case errors.Is(err, client.ErrNotFound):
			return nil
		}
		return errors.Join(errors.New("a deleted object is not absent"), err)
	}))
	missing := 0
	for n := range *manyObjects {
		if isKept(n) {
			missing++
		}
	}
	for _, err := range s.sdk.List(s.ctx, plainBucket, client.WithPrefix(s.filled.prefix)) {
		must(s.t, err)
		missing--
	}
	if missing != 0 {
		s.t.Errorf("%d objects are missing from the listing", missing)
	}
}
