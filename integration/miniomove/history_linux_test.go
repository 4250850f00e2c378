//go:build scenarios

package miniomove

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// maxDifferences ends a history whose reads keep differing.
const maxDifferences = 10

var historyBuckets = []string{"locked", "plain", "store", "suspended", "versioned"}

// history sends the same requests to an Ashlar that is moving in, and to a MinIO that has a copy of the same drives.
type history struct {
	fullWorld
	here, there side
	// originals has the paths that MinIO had before the move, in the order of the move.
	originals []string
	// versions has the ids that each path has had.
	versions map[string][]string
	// limit is the last path that the move may copy, and changed has the paths that requests may have made it copy.
	limit   string
	changed []string
	// lost is the number of the drive that is lost, or -1.
	lost int
	// met counts the requests that have met unmoved names.
	met         struct{ reads, listings, changes, interrupted int }
	differences int
}

// TestHistoriesGoOnThroughTheMove holds the move at random names. On its way to each, it is killed or loses power.
func TestHistoriesGoOnThroughTheMove(t *testing.T) {
	holds, steps := 4, 50
	if tier.Includes(tier.Release) {
		holds, steps = 10, 120
	}
	for _, drives := range []int{1, 4, 8} {
		t.Run(fmt.Sprint(drives), func(t *testing.T) {
			if drives != 4 { // Four drives meet every kind of fault.
				tier.Need(t, tier.Release)
			}
			h := newHistory(t, drives)
			h.startPaused()
			h.here.Endpoint = h.endpoint
			h.expectEqual(h.observeSettings(h.here.Endpoint), h.observeSettings(h.there.Endpoint))
			if tier.Includes(tier.Release) {
				h.compareAll()
			}
			h.deleteLocked()
			h.deleteVersionsTwice("versioned/deleted")
			h.takeSteps(steps)
			h.order("free-", h.awaitBlocked("not enough free space"))
			for i, limit := range h.drawLimits(holds) {
				h.takeSteps(steps)
				if i%2 == 0 {
					h.interruptChanges(pick(h, h.Kill, h.killAndCutPower))
				}
				h.resumeUntil(limit)
				h.takeSteps(steps / 5)
				h.interruptChanges([]func(){h.Kill, h.killAndCutPower}[i%2])
				h.resumeUntil(limit) // A restart pauses at once.
				h.awaitLimit()
			}
			if drives > 1 {
				h.loseDrive(steps)
			}
			h.finish(steps)
			h.compareAll()
			h.deleteVersionsTwice("versioned/a", "suspended/a", "suspended/deleted", "plain/empty")
			h.expectEqual(h.observeSettings(h.here.Endpoint), h.observeSettings(h.there.Endpoint))
			t.Logf("requests that met unmoved names: %+v", h.met)
			if least := holds * steps / 20; h.met.reads < 3*least || h.met.listings < least || h.met.changes < least || h.met.interrupted < holds {
				t.Error("these are too few")
			}
		})
	}
}

func newHistory(t *testing.T, drives int) *history {
	h := &history{versions: map[string][]string{}, lost: -1}
	v := fullVolume(drives)
	v.stop = func(w *world) {
		h.world = w
		h.addNames()
		h.minio.Stop()
	}
	h.fullWorld = newFullWorld(t, v)
	h.there = side{oldIDs: map[string]bool{}, stopped: time.Now()}
	twin := h.startTwin(miniotest.Config{Compress: true}, historyBuckets...)
	h.there.Client = s3test.Client{Endpoint: twin.URL, Key: rootKey, HTTP: &http.Client{Transport: &http.Transport{DisableCompression: true}}}
	h.here = h.there
	for _, bucket := range historyBuckets {
		got, err := h.there.Do(t.Context(), h.there.prepare(read(bucket, "versions")))
		must(t, err)
		for _, e := range parseElement(got.Body).Children {
			if name := e.find("Key"); name != "" {
				h.there.oldIDs[e.find("VersionId")] = true
				h.originals = append(h.originals, bucket+"/"+name)
				h.noteVersion(bucket+"/"+name, e.find("VersionId"))
			}
		}
	}
	h.originals = slices.Compact(h.originals)
	wait.Until(t, "new dates differ from old ones in their seconds", func() bool { return time.Since(h.there.stopped) > time.Second })
	return h
}

// addNames makes the names outlast the changes of a history.
func (h *history) addNames() {
	h.minio.Do(http.MethodDelete, "plain/outer", nil) // It hides other names from MinIO's listings.
	for range 250 {
		bucket := pick(h, "plain", "plain", "versioned", "versioned", "versioned", "suspended", "suspended", "locked")
		target := sigv4.Escape(h.drawFreshPath(bucket), true)
		for range pick(h, 1, 1, 2) {
			h.minio.Do(http.MethodPut, target, append([]byte("<"), h.drawContent()...), "X-Amz-Tagging", pick(h, "", "", "a=b"))
		}
		if h.random.IntN(8) == 0 {
			h.minio.Do(http.MethodDelete, target, nil)
		}
	}
}

// startTwin starts a MinIO on a copy of the drives.
func (w *world) startTwin(c miniotest.Config, buckets ...string) *miniotest.Server {
	c.Program = miniotest.Releases(w.t)[0]
	c.Drives = len(w.minio.Folders)
	twin := miniotest.Start(w.t, c)
	twin.Stop()
	for i, folder := range twin.Folders {
		must(w.t, os.RemoveAll(folder))
		must(w.t, os.Mkdir(folder, 0o700))
		for _, name := range append([]string{".minio.sys"}, buckets...) {
			must(w.t, exec.Command("cp", "-a", filepath.Join(w.minio.Folders[i], name), folder).Run())
		}
	}
	twin.Restart()
	twin.Await(buckets[0] + "?versioning")
	return twin
}

func (h *history) noteVersion(path, id string) {
	if id != "" && !slices.Contains(h.versions[path], id) {
		h.versions[path] = append(h.versions[path], id)
	}
}

// isUnmoved relies on the buckets' names, none of which begins with another.
func (h *history) isUnmoved(path string) bool {
	return path > h.limit && slices.Contains(h.originals, path) && !slices.Contains(h.changed, path)
}

// drawLimits returns a random name from each stretch of the move, except the last.
func (h *history) drawLimits(count int) (limits []string) {
	stretch := len(h.originals) / (count + 1)
	for i := range count {
		limits = append(limits, h.originals[i*stretch+h.random.IntN(stretch)])
	}
	return limits
}

func (h *history) resumeUntil(limit string) {
	h.t.Logf("the move goes on until %s", limit)
	h.limit = limit
	h.Run("minio", "move", "resume", "--until", limit)
}

func (h *history) awaitLimit() {
	p := h.awaitState(paused)
	// The cursor does not meet the names that were freed ahead of it.
	isMissed := func(path string) bool { return path > p.Last && path <= h.limit && !slices.Contains(h.changed, path) }
	if p.Last > h.limit || slices.ContainsFunc(h.originals, isMissed) || p.Versions >= p.TotalVersions || !p.Freeing {
		h.t.Fatalf("the move was not held at %s: %s", h.limit, p.text)
	}
}

func (h *history) restart() {
	h.start(h.minio.Folders...)
	h.here.Endpoint = h.endpoint
}

func (h *history) killAndCutPower() {
	h.Kill()
	survivors := h.fullWorld
	if h.lost >= 0 {
		survivors.drives = slices.Delete(slices.Clone(h.drives), h.lost, h.lost+1)
	}
	survivors.cutPower()
}

// loseDrive lets a drive die for good under the running server. Without it, nothing more is freed, so the operator adds space.
func (h *history) loseDrive(steps int) {
	if len(h.find("locked/*/xl.meta")) > 0 {
		h.t.Error("the first originals are not freed")
	}
	h.awaitRedundancy()
	h.lost = h.random.IntN(len(h.drives))
	h.t.Logf("%s dies", h.drives[h.lost].Dir)
	must(h.t, h.drives[h.lost].Die())
	h.t.Cleanup(func() { // The cleanup of MinIO needs all drives.
		h.Kill()
		h.remount(h.drives[h.lost])
	})
	h.takeSteps(steps)
	h.interruptChanges(h.killAndCutPower)
	h.resumeUntil(h.originals[len(h.originals)-1])
	h.takeSteps(steps / 2)
	p := h.awaitBlocked("keep-")
	for i, d := range h.drives {
		if i != h.lost {
			must(h.t, d.Free())
		}
	}
	h.order("keep-", p)
}

// finish lets the move end, while requests go on.
func (h *history) finish(steps int) {
	h.takeSteps(steps)
	h.limit = h.originals[len(h.originals)-1]
	h.Run("minio", "move", "resume")
	h.takeSteps(steps / 2)
	h.awaitState(ended)
	h.takeSteps(steps / 5)
	h.killAndCutPower()
	h.restart()
}

// deleteLocked is no random step, because the bucket with locks is the first to move.
func (h *history) deleteLocked() {
	for _, path := range []string{"locked/default", "locked/held", "locked/strict", "locked/released"} {
		r := change(http.MethodDelete, path, "versionId="+h.versions[path][0])
		h.compare(r.with(pick(h, "", "X-Amz-Bypass-Governance-Retention: true")))
		h.compare(listNear(path))
	}
}

// deleteVersionsTwice is no random step, because those rarely delete a version that is already gone.
func (h *history) deleteVersionsTwice(paths ...string) {
	for _, path := range paths {
		for _, id := range h.versions[path] {
			r := change(http.MethodDelete, path, "versionId="+id)
			h.compare(r)
			h.compare(r)
		}
		h.compare(listNear(path))
	}
}

func (h *history) takeSteps(count int) {
	for range count {
		for _, r := range h.drawStep() {
			h.compare(r)
		}
	}
}

func (h *history) ask(s *side, r request) []string {
	facts, err := s.ask(h.t.Context(), r)
	if err != nil {
		h.t.Fatalf("%v at %s: %v", r, s.Endpoint, err)
	}
	return facts
}

// compare sends a request to both sides, and returns MinIO's facts.
func (h *history) compare(r request) []string {
	h.compareVersionsBefore(r)
	there := h.askMinIO(r)
	h.judge(r, h.ask(&h.here, r), there)
	return there
}

// compareVersionsBefore precedes the delete of a version, because S3's response does not say whether the version has existed.
func (h *history) compareVersionsBefore(r request) {
	if r.findDeletedID() == "" {
		return
	}
	here, there := h.listVersionsOf(&h.here, r.path), h.listVersionsOf(&h.there, r.path)
	if !slices.Equal(here, there) {
		h.t.Fatalf("before %v\n%s", r, describeDifference(here, there))
	}
}

// deleteVersionInMinIO adds the two headers that S3 sends and MinIO omits: the id of a version that is already gone, and
// x-amz-delete-marker for a marker that is removed while versioning is suspended.
func (h *history) deleteVersionInMinIO(r request, id string) []string {
	versions := h.listVersionsOf(&h.there, r.path)
	at := slices.IndexFunc(versions, func(fact string) bool { return findField(fact, "VersionId") == id })
	facts := h.ask(&h.there, r)
	switch {
	case at < 0:
		return append(facts, "VersionId="+id)
	case strings.HasPrefix(versions[at], "DeleteMarker{") && strings.HasPrefix(r.path, "suspended/"):
		return append(facts, "X-Amz-Delete-Marker=true")
	}
	return facts
}

// askMinIO avoids two faults of its listings: small pages can end too early, and a folder with only deleted objects is shown.
func (h *history) askMinIO(r request) []string {
	if id := r.findDeletedID(); id != "" && id != "null" {
		return h.deleteVersionInMinIO(r, id)
	}
	r.query = slices.DeleteFunc(slices.Clone(r.query), func(parameter string) bool { return strings.HasPrefix(parameter, "max-keys=") })
	return slices.DeleteFunc(h.ask(&h.there, r), func(fact string) bool {
		isFolder := strings.HasPrefix(fact, "CommonPrefixes{") && !r.hasAny("versions")
		return isFolder && len(h.ask(&h.there, read(r.path, "prefix="+findField(fact, "Prefix")))) == 0
	})
}

// judge ends the history if a change has had different effects, because the stores differ from then on.
func (h *history) judge(r request, here, there []string) {
	meetsUnmoved := h.count(r, there)
	if !slices.Equal(here, there) {
		h.t.Errorf("%v, which meets unmoved names: %t\n%s", r, meetsUnmoved, describeDifference(here, there))
		h.differences++
		if !r.isRead() || h.differences >= maxDifferences {
			h.t.FailNow()
		}
	}
	for _, fact := range there {
		if id, found := strings.CutPrefix(fact, "VersionId="); found {
			h.noteVersion(r.path, id)
		}
	}
}

func describeDifference(here, there []string) string {
	same := 0
	for same < min(len(here), len(there)) && here[same] == there[same] {
		same++
	}
	const shown = 4
	return fmt.Sprintf("after %d equal facts, Ashlar has %.2000q\nand MinIO has %.2000q",
		same, here[same:min(same+shown, len(here))], there[same:min(same+shown, len(there))])
}

// count reports whether a request has met an unmoved name.
func (h *history) count(r request, facts []string) (hasMet bool) {
	counter := &h.met.changes
	switch {
	case r.isListing():
		counter = &h.met.listings
		hasMet = slices.ContainsFunc(facts, func(fact string) bool { return h.isUnmoved(r.path + "/" + findField(fact, "Key")) })
	case r.isRead():
		counter = &h.met.reads
		hasMet = h.isUnmoved(r.path)
	default:
		hasMet = slices.ContainsFunc(r.takes, h.isUnmoved)
		h.changed = append(h.changed, r.takes...)
	}
	if hasMet {
		*counter++
	}
	return hasMet
}

// listVersionsOf returns a fact for each version of a name.
func (h *history) listVersionsOf(s *side, path string) []string {
	_, name, _ := strings.Cut(path, "/")
	return slices.DeleteFunc(h.ask(s, listNear(path)), func(fact string) bool { return findField(fact, "Key") != name })
}

// describeName returns all versions of a name, with their content, headers and tags.
func (h *history) describeName(s *side, path string) (facts []string) {
	for _, version := range h.listVersionsOf(s, path) {
		facts = append(facts, version)
		if strings.HasPrefix(version, "Version{") {
			id := "versionId=" + findField(version, "VersionId")
			facts = slices.Concat(facts, h.ask(s, read(path, id)), h.ask(s, read(path, id, "tagging")))
		}
	}
	return facts
}

// interruptChanges sends changes of several names at once, and ends the server when a random number of them is answered.
// Those must have taken effect. Each of the others must have taken effect wholly, or not at all.
func (h *history) interruptChanges(end func()) {
	const parallel = 6
	var requests []request
	for len(requests) < parallel {
		if path := h.drawPath(); !slices.ContainsFunc(requests, func(r request) bool { return r.path == path }) {
			r := h.drawSimpleChange(path)
			h.compareVersionsBefore(r)
			requests = append(requests, r)
		}
	}
	answers, done := make([]*s3test.Answer, parallel), make(chan struct{}, parallel)
	var clients sync.WaitGroup
	for i, r := range requests {
		q := h.here.prepare(r)
		clients.Go(func() {
			if got, err := h.here.Do(h.t.Context(), q); err == nil {
				answers[i] = got
			}
			done <- struct{}{}
		})
	}
	for range 1 + h.random.IntN(parallel/2) {
		<-done
	}
	end()
	clients.Wait()
	h.restart()
	for i, r := range requests {
		h.checkInterrupted(r, answers[i])
	}
}

func (h *history) checkInterrupted(r request, answer *s3test.Answer) {
	if h.isUnmoved(r.path) {
		h.met.interrupted++
	}
	if answer != nil {
		h.judge(r, h.here.describe(r, answer), h.askMinIO(r))
	}
	h.changed = append(h.changed, r.path)
	here, there := h.describeName(&h.here, r.path), h.describeName(&h.there, r.path)
	if answer == nil && !slices.Equal(here, there) {
		h.ask(&h.there, r)
		there = h.describeName(&h.there, r.path)
	}
	if !slices.Equal(here, there) {
		h.t.Fatalf("after a crash during %v, which was answered: %t\n%s", r, answer != nil, describeDifference(here, there))
	}
}

// compareAll reads every version on both sides. It counts for no minimum of requests.
func (h *history) compareAll() {
	met := h.met
	defer func() { h.met = met }()
	for _, bucket := range historyBuckets {
		h.compare(read(bucket, "list-type=2"))
		for _, fact := range h.compare(read(bucket, "versions")) {
			path, id := bucket+"/"+findField(fact, "Key"), "versionId="+cmp.Or(findField(fact, "VersionId"), "null")
			if strings.HasPrefix(fact, "Version{") {
				h.compare(read(path, id))
				h.compare(read(path, id, "tagging"))
			}
		}
	}
}
