//go:build scenarios

package product

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/ashlar/ashlar/integration/wait"
)

var exportSteps = []step{
	{name: "export", weight: 2, most: 2, run: exportUnderWrites},
	{name: "kill-export", weight: 1, most: 1, run: killExport},
	{name: "heal-from-export", weight: 1, most: 1, run: healFromExport},
}

// disasterStep ends each seed, because no site survives it.
var disasterStep = step{name: "disaster", run: restoreAfterDisaster}

// writesInExport is the number of writes that accompany one run.
const writesInExport = 12

// exported is the model of one site's export.
type exported struct {
	// place has the folder, and the flags that open it.
	place []string
	runs  []exportedRun
}

type exportedRun struct {
	number int
	// moments has each state that a bucket had during the run.
	moments    map[string][]*bucket
	principals []*principal
	limits     map[string]int
}

func (w *world) exportOf(s *site) *exported {
	if w.exports[s] == nil {
		e := &exported{place: []string{w.t.TempDir()}}
		if w.oneIn(2) {
			//lint:ignore SA1019 Most users have such a key.
			identity, err := age.GenerateX25519Identity()
			w.must(err)
			e.place = append(e.place, "--age-identity", s.write("age.key", identity.String()))
		}
		w.exports[s] = e
	}
	return w.exports[s]
}

func (e *exported) command(words ...string) []string { return slices.Concat(words, e.place) }

func (e *exported) exportCommand(w *world) []string {
	args := append(e.command("export"), "--keys", "--temp-dir", w.t.TempDir())
	if len(e.place) == 1 {
		args = append(args, "--allow-unencrypted")
	}
	// Accidents and recoveries start new generations.
	return append(args, "--accept-rollback")
}

// background is a command that runs beside the steps.
type background struct {
	kill   func()
	ended  chan struct{}
	result result
}

func (s *site) begin(args ...string) *background {
	s.w.note("%s: ashlar %s &", s.name, strings.Join(args, " "))
	ctx, kill := context.WithTimeout(s.w.t.Context(), 2*wait.Limit)
	b, cmd := &background{kill: kill, ended: make(chan struct{})}, s.command(ctx, args...)
	go func() {
		defer close(b.ended)
		defer kill()
		out, err := cmd.CombinedOutput()
		b.result = result{cmd.ProcessState.ExitCode(), string(out), fmt.Sprint(err)}
	}()
	return b
}

func (b *background) hasEnded() bool {
	select {
	case <-b.ended:
		return true
	default:
		return false
	}
}

// pollUntil does not pause, because the states that it looks for last milliseconds. The command's timeout bounds it.
func (b *background) pollUntil(isReached func() bool) {
	for !b.hasEnded() && !isReached() {
		runtime.Gosched()
	}
}

// frozen returns a copy that later steps do not change.
func (b *bucket) frozen() *bucket {
	c := b.w.newBucket(b.name, b.owner)
	c.settings = maps.Clone(b.settings)
	for name, v := range b.all {
		c.insert(name, new(*v))
	}
	return c
}

func (r *exportedRun) noteMoment(s *site) {
	for _, name := range bucketNames {
		if b := s.buckets[name]; b != nil {
			r.moments[name] = append(r.moments[name], b.frozen())
		}
	}
}

func (w *world) beginRun() exportedRun {
	run := exportedRun{moments: map[string][]*bucket{}, limits: maps.Clone(w.limits)}
	for _, p := range w.principals {
		run.principals = append(run.principals, new(*p))
	}
	run.noteMoment(w.active)
	return run
}

// noteRun adds a run to the model if the export has committed it.
func (e *exported) noteRun(s *site, run exportedRun) (isCommitted bool) {
	listed := decode[struct {
		Runs []struct{ Number, Problems int }
	}](s.w, s.run(e.command("export", "runs")...)).Runs
	if len(listed) == 0 {
		return false
	}
	last := listed[len(listed)-1]
	if last.Problems > 0 || len(e.runs) > 0 && e.runs[len(e.runs)-1].number == last.Number {
		return false
	}
	run.number = last.Number
	e.runs = append(e.runs, run)
	return true
}

// awaitWriting waits until a run has changed the files of the export.
func (e *exported) awaitWriting(running *background, before string) {
	running.pollUntil(func() bool { return e.listFiles() != before })
}

func (e *exported) listFiles() (names string) {
	_ = filepath.WalkDir(e.place[0], func(path string, d fs.DirEntry, err error) error { // Files come and go.
		if err == nil && !d.IsDir() && !strings.Contains(path, ".ashlar-work") {
			names += path
		}
		return nil
	})
	return names
}

// writeDuringExport leaves out writes with suspended versioning, which remove a noncurrent version or a delete marker.
// An export reads those after its moment.
func (s *site) writeDuringExport() {
	b, name := s.w.pickBucket(func(b *bucket) bool { return b.versioning() != suspended }), pick(s.w, objectNames...)
	switch {
	case b == nil:
	case b.current(name) != nil && s.w.oneIn(3):
		s.change(request{key: b.owner, method: "DELETE", path: b.path(name)})
		b.delete(name)
	default:
		s.put(b, name, pick(s.w, inlineBytes, blockBytes))
	}
	s.checkChanges()
}

func exportUnderWrites(w *world) bool {
	if w.pickBucket(anyBucket) == nil {
		return false
	}
	s, e, run := w.active, w.exportOf(w.active), w.beginRun()
	running := s.begin(e.exportCommand(w)...)
	for range writesInExport {
		s.writeDuringExport()
		run.noteMoment(s)
	}
	if <-running.ended; running.result.exit == exitTryAgain {
		running.result = s.try(e.exportCommand(w)...)
	}
	if running.result.exit != 0 || !e.noteRun(s, run) {
		w.fail("the export has no new complete run, and has ended with %v", running.result)
	}
	return true
}

// killExport kills a run, and sometimes the server too, once it has begun to change the export.
func killExport(w *world) bool {
	s, e := w.active, w.exports[w.active]
	if e == nil || w.pickBucket(anyBucket) == nil {
		return false
	}
	for range 3 {
		s.writeDuringExport()
	}
	run, files := w.beginRun(), e.listFiles()
	running := s.begin(e.exportCommand(w)...)
	for range 1 + w.IntN(3) {
		e.awaitWriting(running, files)
		files = e.listFiles()
	}
	withServer := w.oneIn(3)
	if withServer {
		s.machine.Kill()
	}
	running.kill()
	if <-running.ended; withServer {
		s.restart()
	}
	w.note("    killed; its run is committed: %v", e.noteRun(s, run))
	s.run(e.command("export", "verify")...)
	return true
}

func healFromExport(w *world) bool {
	s, b := w.active, w.pickBucket(func(b *bucket) bool { return len(b.findOriginals()) > 0 })
	if b == nil {
		return false
	}
	e, run := w.exportOf(s), w.beginRun()
	s.run(e.exportCommand(w)...)
	e.noteRun(s, run)
	s.loseContents(b.findOriginals())
	s.run(e.command("heal", "--from-export")...)
	s.checkAll()
	return true
}

// restoreAfterDisaster follows docs/recover/export.md, with an import that is killed once.
func restoreAfterDisaster(w *world) bool {
	if !exportUnderWrites(w) {
		return false
	}
	if w.oneIn(2) {
		killExport(w)
	}
	e := w.exports[w.active]
	if other := w.exports[w.standby]; other != nil && w.oneIn(3) {
		e = other
	}
	run := pick(w, e.runs...)
	killAll(slices.Concat(w.active.hosts, w.standby.hosts))
	w.note("both sites are destroyed")

	s := w.newSite("C", []int{pick(w, 1, 1, 3)}, false)
	w.active, w.standby, w.principals, w.limits = s, nil, run.principals, run.limits
	args := append(e.command("import"), "--keys", "--accept-old-keys", "--at", fmt.Sprint(run.number))
	running, watched := s.begin(args...), pick(w, slices.Sorted(maps.Keys(run.moments))...)
	running.pollUntil(func() bool {
		a, _ := s.send(request{key: operator, method: "GET", path: watched, query: "versions"})
		return a != nil && (bytes.Contains(a.Body, []byte("the first copy")) || bytes.Contains(a.Body, []byte("<Key>")))
	})
	running.kill()
	<-running.ended
	w.note("    killed: %v", running.result)
	s.run(args...)

	for name, moments := range run.moments {
		got := s.observe(operator, name, everything)
		at := slices.IndexFunc(moments, func(b *bucket) bool { return got != nil && b.hasVersionsOf(got) })
		w.note("    %s is at moment %d of %d", name, at+1, len(moments))
		s.buckets[name] = moments[max(at, 0)] // Without a match, the check names the difference.
	}
	s.checkAll()
	deleteVersion(w) // Locks must hold, and not only show.
	s.checkServes()
	return true
}

func (b *bucket) hasVersionsOf(other *bucket) bool {
	return !slices.ContainsFunc(objectNames, func(name string) bool { return list(b.versions[name]) != list(other.versions[name]) })
}
