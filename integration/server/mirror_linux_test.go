//go:build scenarios

package server

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

const wasInSync, wasRestarted = "This machine was in sync", "This machine was restarted"

// mirrorRound is a mirror under load.
type mirrorRound struct {
	t             *testing.T
	network       *machines.Network
	hosts         [2]*machines.Machine
	first, second *Machine
	line          []string
	// writer uses the gateway of the first machine, and reader that of the second.
	writer, reader *s3test.Client
	load           *Load
}

func newMirrorRound(t *testing.T, disks ...string) *mirrorRound {
	return newMirrorRoundOn(t, disks, []string{"a"})
}

// newMirrorRoundOn takes the folders of each machine's command line.
func newMirrorRoundOn(t *testing.T, disks, secondDisks []string) *mirrorRound {
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	r := &mirrorRound{t: t, network: network}
	for i, name := range []string{"one", "two"} {
		r.hosts[i], err = network.Add(name)
		must(t, err)
	}
	r.first, r.second = NewMachine(t, ashlar, r.hosts[0]), NewMachine(t, ashlar, r.hosts[1])
	r.line = append(disks, "--listen", r.first.Address, "--zone", "one")
	started := r.first.Start(r.line...)
	r.writer = r.first.S3(started, started.Key())
	r.load = NewLoad(t, r.writer)
	r.load.Write(r.writer, 4)
	joined := r.second.Start(slices.Concat(r.first.JoinWords(), secondDisks, []string{"--listen", r.second.Address, "--zone", "two"})...)
	r.reader = r.second.S3(joined, started.Key())
	return r
}

// silenceSecond pauses the second machine, or cuts it off.
func (r *mirrorRound) silenceSecond(byCut bool) (end func()) {
	if byCut {
		must(r.t, r.network.CutBoth(r.hosts[0], r.hosts[1]))
		return func() { must(r.t, r.network.Heal()) }
	}
	r.second.signal(syscall.SIGSTOP)
	return func() { r.second.signal(syscall.SIGCONT) }
}

// writeFor writes one object after the other, and gives up on the one that is not acknowledged within limit.
func (r *mirrorRound) writeFor(limit time.Duration) {
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	for ctx.Err() == nil {
		_ = r.load.put(ctx, r.writer)
	}
}

// letSecondLead needs a first machine with two voters.
func (r *mirrorRound) letSecondLead() {
	awaitRoles(r.first, "one one two")
	r.first.AwaitSuccess("member", "transfer", r.second.Address+":7400")
}

// recoverOnSecond gives up the first machine, which must be dead. The refusal without consent must have these words.
func (r *mirrorRound) recoverOnSecond(words string) {
	remove := []string{"node", "remove", "--machine", "one"}
	awaitRefusal(r.second, words, remove...)
	r.second.AwaitSuccess(append(remove, "--accept-loss")...)
	wait.Until(r.t, "the second machine serves", func() bool { return r.load.put(r.t.Context(), r.reader) == nil })
}

// keepDeleting writes and deletes objects until a request fails. wait returns the paths whose deletes were acknowledged.
func (r *mirrorRound) keepDeleting() (wait func() []string) {
	var deleted []string
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ; n++ {
			path := fmt.Sprintf("/%s/deleted-%d", loadBucket, n)
			if _, err := send(r.t.Context(), r.writer, s3test.Request{Method: http.MethodPut, Path: path, Body: []byte(path)}); err != nil {
				return
			}
			a, err := r.writer.Do(r.t.Context(), s3test.Request{Method: http.MethodDelete, Path: path})
			if err != nil || a.Status != http.StatusNoContent {
				return
			}
			deleted = append(deleted, path)
		}
	})
	return func() []string {
		running.Wait()
		return deleted
	}
}

// In every round, status shows a mirror in sync before the first machine dies, and the second is silent for the last
// moments. They are too short for the first to go on alone, so every acknowledged write must survive.
func TestTheSecondMachineHasEveryAcknowledgedWrite(t *testing.T) {
	needMachines(t)
	const rounds, writers, lastMoments = 20, 4, 300 * time.Millisecond
	seeds := chance.New(t)
	for round := range rounds {
		random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel()
			r := newMirrorRound(t, []string{"a", "b", "c"}[:1+round%3]...)
			awaitMirror(r.first, "in-sync")
			if round%5 == 4 {
				r.first.Kill()
				r.first.Start(r.line...)
			}
			var stops []func()
			for range writers {
				stops = append(stops, r.load.Start(r.writer))
			}
			awaitDeleted := r.keepDeleting()
			r.load.AwaitMore(writers)

			end := r.silenceSecond(random.IntN(2) == 0)
			if round%2 == 0 {
				r.writeFor(time.Duration(random.Int64N(int64(time.Second))))
			} else {
				r.load.AwaitMore(4 * writers)
				awaitMirror(r.first, "alone")
			}
			end()
			r.load.AwaitMore(writers)
			awaitMirror(r.first, "in-sync")

			if round%6 == 1 {
				r.letSecondLead()
				r.load.AwaitMore(writers)
			}
			end = r.silenceSecond(random.IntN(4) > 0)
			r.writeFor(lastMoments)
			r.first.Kill()
			for _, stop := range stops {
				stop()
			}
			deleted := awaitDeleted()
			end()

			r.recoverOnSecond(wasInSync)
			r.load.Verify(r.reader)
			for _, path := range deleted {
				if a, err := r.reader.Do(t.Context(), s3test.Request{Method: http.MethodHead, Path: path}); err != nil || a.Status != http.StatusNotFound {
					t.Fatalf("%s was deleted, and gives %+v, %v", path, a, err)
				}
			}
			t.Logf("%d objects and %d deletes have survived", len(r.load.written()), len(deleted))
		})
	}
}

// The first machine's log ends with a write that was neither acknowledged nor sent. A client that finds its object may
// delete its own copy.
func TestTheSecondMachineHasWhatAReadOnlyFirstOneShows(t *testing.T) {
	needMachines(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	drive, err := machines.NewQuickDrive(filepath.Join(t.TempDir(), "a"), 2<<30)
	must(t, err)
	t.Cleanup(func() { _ = drive.Close() })
	r := newMirrorRound(t, drive.Dir)
	awaitMirror(r.first, "in-sync")
	path := "/" + loadBucket + "/unacknowledged"

	end := r.silenceSecond(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := send(ctx, r.writer, s3test.Request{Method: http.MethodPut, Path: path, Body: []byte(path)}); err == nil {
		t.Fatal("a write that the second machine lacks is acknowledged")
	}
	r.first.Kill()
	must(t, drive.TurnReadOnly())
	// The kernel of the first machine would still deliver the entry to the old connection.
	r.second.Kill()
	r.second.Launch("a", "--listen", r.second.Address, "--zone", "two")
	awaitRefusal(r.second, wasRestarted, "node", "remove", "--machine", "one")
	end()
	r.first.Start(r.line...)
	var shown int
	wait.Until(t, "the first machine serves reads", func() bool {
		a, err := r.writer.Do(t.Context(), s3test.Request{Method: http.MethodHead, Path: path})
		if err == nil {
			shown = a.Status
		}
		return shown == http.StatusOK || shown == http.StatusNotFound
	})
	if text, _ := r.first.Try("status"); strings.Contains(text, "in sync") {
		t.Errorf("the status without a leader:\n%s", text)
	}

	r.first.Kill()
	r.recoverOnSecond(wasRestarted)
	r.load.Verify(r.reader)
	if a, err := r.reader.Do(t.Context(), s3test.Request{Method: http.MethodHead, Path: path}); err != nil || a.Status != shown {
		t.Errorf("the first machine gave %d, and the second gives %+v, %v", shown, a, err)
	}
	t.Logf("the first machine gave %d", shown)
}

// The metadata of the second machine keeps up, and only its blocks do not.
func TestAMirrorWithoutItsBlockserverSaysSo(t *testing.T) {
	needMachines(t)
	t.Parallel()
	r := newMirrorRound(t, "a")
	awaitMirror(r.first, "in-sync")
	must(t, r.network.Drop(r.hosts[1], "tcp dport 7420", "tcp dport 7400")) // the metaserver would relay the blocks
	r.load.Write(r.writer, 4)
	if text, _ := r.first.Try("status"); strings.Contains(text, "in sync") || !strings.Contains(text, "on one machine only") {
		t.Errorf("the status after writes without the second machine:\n%s", text)
	}
	awaitFinding(r.first, "mirror-behind")
	must(t, r.network.Heal())
	awaitMirror(r.first, "in-sync")

	r.first.AwaitSuccess("node", "drain", "--machine", "two", "--wait")
	awaitMirror(r.first, "")
	r.second.Kill()
	r.load.Write(r.writer, 4)
	r.load.Verify(r.writer)
}

func TestTwoDisksAndAMirrorWriteWithoutAnyOneOfThem(t *testing.T) {
	needMachines(t)
	t.Parallel()
	r := newMirrorRound(t, "a", "b")
	awaitRoles(r.first, "one one two")
	awaitMirror(r.first, "in-sync")
	writeAgain := func(what string) {
		wait.Until(t, "a write "+what, func() bool { return r.load.put(t.Context(), r.writer) == nil })
	}

	r.letSecondLead()
	r.load.Write(r.writer, 4)
	awaitMirror(r.first, "in-sync")
	end := r.silenceSecond(true)
	writeAgain("without the mirror, which has led")
	awaitMirror(r.first, "alone")
	end()
	awaitMirror(r.first, "in-sync")
	awaitRoles(r.first, "one one two")

	r.first.Kill()
	must(t, os.RemoveAll(filepath.Join(r.first.Dir, "a")))
	r.first.Start(r.line...)
	writeAgain("without a disk")
	r.load.Write(r.writer, 4)
	if text, _ := r.second.Try("doctor"); strings.Contains(text, "store is down") || strings.Contains(text, "--accept-loss") {
		t.Errorf("doctor on the mirror:\n%s", text)
	}

	r.first.AwaitSuccess("disk", "forget", "a")
	awaitRoles(r.first, "[two] one", "one one two")
	awaitMirror(r.first, "in-sync")
	r.load.Verify(r.reader)
}

func TestTheMetadataMovesBesideAMirrorThatLeads(t *testing.T) {
	needMachines(t)
	t.Parallel()
	r := newMirrorRound(t, "a", "b")
	r.letSecondLead()
	wait.Until(t, "the first machine leads again", func() bool {
		var members []struct{ Machine, Role string }
		text, _ := r.first.Try("member", "list", "-o", "json")
		return json.Unmarshal([]byte(text), &members) == nil && slices.Contains(members, struct{ Machine, Role string }{"one", "leader"})
	})

	r.first.Stop()
	r.first.Start(append(r.line, "--metadata-dir", "ssd")...)
	awaitMetadataOn(r.first, []string{"ssd"}, []string{"a", "b"})
	awaitRoles(r.first, "[two] one")
	awaitMirror(r.first, "in-sync")
	r.load.Verify(r.reader)
}

func TestAHungMirrorStallsWritesBriefly(t *testing.T) {
	needMachines(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	// The leader needs nine seconds to notice the hang by itself.
	const longestStall, objects = 7 * time.Second, 40
	for name, flags := range map[string][]string{"blocks and log": nil, "only blocks": {"--metadata-dir", "ssd"}} {
		t.Run(name, func(t *testing.T) {
			drive, err := machines.NewDrive(filepath.Join(t.TempDir(), "a"), 2<<30)
			must(t, err)
			t.Cleanup(func() { _ = drive.Close() })
			r := newMirrorRoundOn(t, []string{"a"}, append([]string{drive.Dir}, flags...))
			awaitMirror(r.first, "in-sync")
			r.load.Write(r.writer, 4)

			must(t, drive.Hang())
			t.Cleanup(func() { _ = drive.Resume() })
			var stalled time.Duration
			for range objects {
				begun := time.Now()
				r.load.Write(r.writer, 1)
				if took := time.Since(begun); took > time.Second/2 {
					t.Logf("a write took %v", took)
					stalled += took
				}
			}
			if stalled > longestStall {
				t.Errorf("writes have stalled for %v", stalled)
			}
			if state, err := readMirror(r.first); err != nil || state == "in-sync" {
				t.Errorf("the mirror is %q: %v", state, err)
			}
			must(t, drive.Resume())
			awaitMirror(r.first, "in-sync")
			r.load.Verify(r.reader)
		})
	}
}

func TestAMirrorThatWasStoppedSaysWhatItMayLack(t *testing.T) {
	needMachines(t)
	t.Parallel()
	r := newMirrorRound(t, "a")
	awaitMirror(r.first, "in-sync")
	r.second.Stop()
	r.load.Write(r.writer, 4)
	r.first.Kill()
	r.second.Launch("a", "--listen", r.second.Address, "--zone", "two")
	text := awaitRefusal(r.second, wasRestarted, "node", "remove", "--machine", "one")
	expect(t, text, "may lack newer objects", "All changes after version")
	if strings.Contains(text, "in sync") {
		t.Errorf("the refusal:\n%s", text)
	}
}
