//go:build scenarios

package miniomove

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// newSmallWorld returns a world whose stopped MinIO has these objects, of 200 kB each, in the bucket files.
func newSmallWorld(t *testing.T, drives int, names ...string) *world {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	w := newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: drives})
	w.minio.Do(http.MethodPut, "files", nil)
	for _, name := range names {
		w.minio.Do(http.MethodPut, "files/"+name, noise(200_000))
	}
	w.stopMinIO()
	return w
}

func noise(size int) []byte {
	content := make([]byte, size)
	rand.Read(content)
	return content
}

// refused returns the error of a start that must fail with all these parts.
func (w *world) refused(parts ...string) string {
	w.t.Helper()
	said := w.RefusedRole("minio", slices.Concat([]string{"server", "--address", "127.0.0.1:0"}, w.minio.Folders)...)
	w.t.Log(said)
	for _, part := range parts {
		if !strings.Contains(said, part) {
			w.t.Fatalf("the refusal lacks %q", part)
		}
	}
	return said
}

// choose pastes a choice from a refusal into the environment, where it stays.
func (w *world) choose(verb, refusal string) {
	w.t.Helper()
	choice := regexp.MustCompile(`ASHLAR_MINIO_MOVE=` + verb + `[-0-9a-f]*`).FindString(refusal)
	if choice == "" {
		w.t.Fatalf("%s is not offered", verb)
	}
	w.Env = append(w.Env, choice)
}

func (w *world) expectStatus(want int, calls ...string) {
	w.t.Helper()
	for _, call := range calls {
		if got := w.send(w.endpoint, rootKey, call); got.Status != want {
			w.t.Fatalf("%s: got %d %.300s, want %d", call, got.Status, got.Body, want)
		}
	}
}

// find returns the paths below all drives that match pattern.
func (w *world) find(pattern string) (paths []string) {
	for _, drive := range w.minio.Folders {
		found, err := filepath.Glob(filepath.Join(drive, pattern))
		must(w.t, err)
		paths = append(paths, found...)
	}
	return paths
}

// killMoveAt starts a move, holds it with file leases when it opens the content of an object, and kills it there. Clients are
// served meanwhile.
func (w *world) killMoveAt(object string, meanwhile func()) {
	var leases []*os.File
	for _, path := range w.find(object + "/*/part.1") {
		f, err := os.Open(path)
		must(w.t, err)
		defer f.Close()
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
		must(w.t, err)
		leases = append(leases, f)
	}
	w.start(w.minio.Folders...)
	wait.Until(w.t, "the move reaches "+object, func() bool {
		if !w.IsRunning() {
			w.t.Fatal("the server has ended")
		}
		return slices.ContainsFunc(leases, func(f *os.File) bool {
			lease, _ := unix.FcntlInt(f.Fd(), unix.F_GETLEASE, 0)
			return lease != unix.F_WRLCK
		})
	})
	meanwhile()
	w.Kill()
}

// awaitReady asks repeatedly, because a health check fails if a busy machine has not finished its first probes in time.
func (w *world) awaitReady() {
	for _, check := range []string{"live", "ready", "cluster"} {
		wait.Until(w.t, "the health check "+check+" passes", func() bool {
			return w.send(w.endpoint, s3.OneKey{}, "GET /minio/health/"+check).Status == http.StatusOK
		})
	}
}

func TestMoveInThroughKills(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	for i, program := range miniotest.Releases(t) {
		for j, drives := range []int{1, 4} {
			t.Run(fmt.Sprint(filepath.Base(program), "-on-", drives), func(t *testing.T) {
				w := newWorld(t, miniotest.Config{Program: program, Drives: drives, Compress: true, KMS: i == j})
				if i == j {
					w.expectKeyNeeded()
				}
				w.killMoveAt("plain/large", func() {
					w.awaitReady()
					w.expectStatus(http.StatusOK, "GET /locked/held", "HEAD /plain/large", "GET /plain/text.txt", "GET /versioned/a")
					w.expectStatus(http.StatusNotFound, "GET /versioned/deleted")
					w.expect(exitPrecondition, "MinIO", "ls", "versioned")
				})
				w.killMoveAt("versioned/a", func() {
					w.expect(exitPrecondition, "has not finished", w.freeLine("--yes")...)
				})
				w.startOnVolume()
				w.expectMoved()
				w.expect(0, "scratch", "lifecycle", "show", "plain")

				w.Stop()
				w.minio.Restart()
				w.expectEqual(w.observe(w.minio.URL), w.shown)
				w.minio.Stop()
				w.startOnVolume()
				w.awaitRedundancy()
				w.expect(0, "; 0 more", w.freeLine("--yes")...)
				w.expectEqual(w.observe(w.endpoint), w.shown)
				if left := slices.Concat(w.find("[a-z]*/*/xl.meta"), w.find(".minio.sys")); len(left) > 0 {
					t.Errorf("not freed: %s", left)
				}
			})
		}
	}
}

func (w *world) expectKeyNeeded() {
	withKey := w.Env
	w.Env = append(slices.Clone(withKey), "MINIO_KMS_SECRET_KEY=")
	w.refused("MINIO_KMS_SECRET_KEY", "nothing was copied", "_ashlar-old-unencrypted")
	w.Env = withKey
}

// inMinIO goes back to MinIO for these requests.
func (w *world) inMinIO(calls ...string) {
	w.Kill()
	w.minio.Restart()
	for _, call := range calls {
		method, target, _ := strings.Cut(call, " /")
		w.minio.Do(method, target, nil)
	}
	w.minio.Stop()
}

func TestWayBack(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "b", "c")
	w.killMoveAt("files/c", func() {})
	settings := w.find(".minio.sys")[0]
	must(t, os.Rename(settings, settings+".away"))
	w.refused("not finished")
	must(t, os.Rename(settings+".away", settings))
	w.inMinIO("DELETE /files/a", "PUT /empty")
	w.choose("again", w.refused("unfinished move"))
	w.startOnVolume()
	w.expectStatus(http.StatusNoContent, "DELETE /files/b", "DELETE /empty")
	w.expectStatus(http.StatusOK, "PUT /files/of-ashlar")

	must(t, os.Mkdir(filepath.Join(w.minio.Folders[0], "by-script"), 0o700))
	w.inMinIO("GET /files/b")
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/of-ashlar", "GET /files/c")
	w.expectStatus(http.StatusNotFound, "GET /files/a", "GET /files/b", "GET /empty")

	w.inMinIO("PUT /files/of-minio")
	w.choose("keep", w.refused("MinIO has changed", "_ashlar"))
	w.startOnVolume()
	w.expectStatus(http.StatusNotFound, "GET /files/of-minio")
	w.expect(exitPartial, "stays: files/of-minio", w.freeLine()...)
	w.expect(exitPartial, "stays: bucket empty", w.freeLine()...)
	w.expect(0, "copied 1 version", w.importLine("files/of-minio")...)
	w.expectStatus(http.StatusOK, "GET /files/of-ashlar", "GET /files/of-minio")

	w.inMinIO("PUT /files/later")
	w.choose("again", w.refused("MinIO has changed"))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/later", "GET /files/b")
	if old := w.find("_ashlar-old-*/blocks"); len(old) != 2 {
		t.Errorf("both former stores must stay, not %s", old)
	}
}

func TestMinIOOnAVolumeOfAshlar(t *testing.T) {
	w := newSmallWorld(t, 1)
	must(t, os.RemoveAll(w.minio.Folders[0]))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "PUT /files", "PUT /files/a")
	w.inMinIO("PUT /files")
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/a")
	w.inMinIO("PUT /files/b")
	w.refused("MinIO has changed", "=keep-")
}

// The store has begun while MinIO's files were missing, and a script has created its bucket.
func TestMinIOsFilesArriveLate(t *testing.T) {
	w := newSmallWorld(t, 1)
	must(t, os.RemoveAll(w.minio.Folders[0]))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "PUT /files")
	w.inMinIO("PUT /files", "PUT /files/late")
	w.choose("again", w.refused("never moved in", "=keep-"))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/late")
}

func TestMoveInWithoutDamagedObjects(t *testing.T) {
	w := newSmallWorld(t, 1, "sound", "bad-content", "bad-metadata")
	w.minio.Restart()
	w.refused("still running")
	w.stopMinIO()
	w.flipBits(func(path string) bool {
		return strings.Contains(path, "/bad-content/") && strings.HasSuffix(path, "part.1")
	})
	must(t, os.Truncate(w.find("files/bad-metadata/xl.meta")[0], 20))
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=skip-00000000")
	w.startBlocked("files/bad-content", "files/bad-metadata")
	w.expectStatus(http.StatusOK, "GET /files/sound", "PUT /files/new")
	w.followStepThatLosesData()
	w.awaitState(ended)
	w.expect(exitPartial, "stays: files/bad-content", w.freeLine("--yes")...)
	if left := w.find("files/*/*/part.1"); len(left) != 2 || len(w.find("files/bad-*/xl.meta")) != 2 || len(w.find("files/sound")) > 0 {
		t.Errorf("exactly the damaged objects must stay, not %s", left)
	}
	w.Kill()
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/sound")
}

func TestMoveInWithoutAnUnreadableFolder(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "z")
	must(t, os.Symlink("unmounted", filepath.Join(w.minio.Folders[0], "linked")))
	w.order("skip", w.startBlocked("bucket linked", "cannot be listed"))
	w.awaitState(ended)
	w.expectStatus(http.StatusOK, "GET /files/a", "GET /files/z")
	w.expect(exitPartial, "stays: bucket linked", w.freeLine("--yes")...)
}

func TestMoveInOnAFullDisk(t *testing.T) {
	w := newSmallWorld(t, 1)
	drive := w.minio.Folders[0]
	if err := unix.Mount("tmpfs", drive, "tmpfs", 0, "size=2g"); err != nil {
		t.Skipf("cannot mount a small disk: %v", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(drive, unix.MNT_DETACH)) })
	resize := func(size string) { must(t, unix.Mount("tmpfs", drive, "tmpfs", unix.MS_REMOUNT, "size="+size)) }
	w.minio.Restart()
	w.minio.Do(http.MethodPut, "plain", nil)
	w.minio.Do(http.MethodPut, "locked", nil)
	for i := range 30 {
		w.minio.Do(http.MethodPut, fmt.Sprint("plain/", i), noise(4<<20))
	}
	w.stopMinIO()

	resize("340m") // The metaserver's reserve counts too.
	w.startBlocked("not enough free space")
	w.expectStatus(http.StatusOK, "GET /plain/0", "GET /plain/9")
	w.Kill()
	resize("260m")
	w.order("anyway", w.startBlocked("not enough free space"))
	p := w.awaitBlocked()
	if p.findChoice("skip") != "" {
		t.Error("a full disk must not be a reason to skip objects")
	}
	w.expectStatus(http.StatusOK, "GET /plain/0", "GET /plain/9")
	resize("1g")
	w.awaitState(ended)
	w.expectMoved()
	if out, _ := w.Try("doctor"); strings.Contains(out, "left something out") || strings.Contains(out, "not finished") {
		t.Errorf("a finding outlasts the move:\n%s", out)
	}

	w.expectStatus(http.StatusOK, "PUT /plain/of-ashlar")
	w.inMinIO("PUT /plain/of-minio")
	w.choose("again", w.refused("MinIO has changed"))
	resize("500m")
	w.startBlocked("not enough free space", "rename it to _ashlar")
	w.Kill()
	must(t, os.RemoveAll(filepath.Join(drive, "_ashlar")))
	must(t, os.Rename(w.find("_ashlar-old-*")[0], filepath.Join(drive, "_ashlar")))
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=")
	w.choose("keep", w.refused("MinIO has changed"))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /plain/of-ashlar")
}
