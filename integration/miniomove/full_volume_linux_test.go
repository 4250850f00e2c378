//go:build scenarios

package miniomove

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// volume describes MinIO's drives. It has a history, and the bucket "store" with objects of least to most bytes.
type volume struct {
	drives, least, most int
	// driveSize and free are bytes of each file system, and bulk is the bytes of that bucket on each.
	driveSize, free, bulk int64
	// stop replaces stopMinIO, unless it is nil.
	stop func(*world)
}

// fullVolume is 85 % full. Its drives are about the smallest of which the rest exceeds the reserve of a metaserver.
func fullVolume(drives int) volume {
	return volume{drives: drives, least: 1 << 20, most: 6 << 20, driveSize: 4400 << 20, free: 635 << 20, bulk: 80 << 20}
}

// fullWorld has a stopped MinIO on nearly full file systems. Another file stands for most of its data.
type fullWorld struct {
	*world
	drives []*machines.Drive
}

func newFullWorld(t *testing.T, v volume) fullWorld {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	w := fullWorld{world: newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: v.drives, Compress: true})}
	w.minio.Stop()
	for _, folder := range w.minio.Folders {
		d, err := machines.NewQuickDrive(folder, v.driveSize)
		must(t, err)
		t.Cleanup(func() {
			w.Kill()
			w.minio.Stop()
			_ = d.Close()
		})
		w.drives = append(w.drives, d)
	}
	w.minio.Restart()
	w.minio.WriteHistory(w.random.Uint64(), historySteps)
	w.putBulk(int(v.bulk)*max(v.drives/2, 1), v.least, v.most)
	if v.stop == nil {
		v.stop = (*world).stopMinIO
	}
	v.stop(w.world)
	for _, d := range w.drives {
		must(t, d.Fill(v.free))
		w.remount(d)
	}
	var space unix.Statfs_t
	must(t, unix.Statfs(w.drives[0].Dir, &space))
	t.Logf("the drives are %.1f %% full", 100-100*float64(space.Bavail)/float64(space.Blocks))
	return w
}

func (w *world) putBulk(bytes, least, most int) {
	w.minio.Do(http.MethodPut, "store", nil)
	for i := 0; bytes > 0; i++ {
		size := least + w.random.IntN(most-least)
		w.minio.Do(http.MethodPut, fmt.Sprintf("store/%04d", i), noise(size))
		bytes -= size
	}
}

func (w fullWorld) remount(d *machines.Drive) {
	must(w.t, d.Unmount())
	must(w.t, d.Mount())
}

func (w fullWorld) cutPower() {
	for _, d := range w.drives {
		must(w.t, d.Die())
	}
	for _, d := range w.drives {
		w.remount(d)
	}
}

// killServerAt starts the server, and kills it when it begins one of these system calls on one of these paths.
func (w *world) killServerAt(calls string, paths ...string) {
	w.t.Helper()
	cmd := w.Command(slices.Concat([]string{"minio", "server", "--address", "127.0.0.1:0"}, w.minio.Folders)...)
	trace := []string{"strace", "-f", "-qq", "-e", "signal=none", "-e", "trace=" + calls, "-e", "inject=" + calls + ":signal=KILL"}
	for _, path := range paths {
		trace = append(trace, "-P", path)
	}
	cmd.Path = otherstores.FindProgram(w.t, "strace")
	cmd.Args = append(trace, cmd.Args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	must(w.t, cmd.Start())
	begun := time.Now()
	limit := time.AfterFunc(wait.Limit, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	_ = cmd.Wait()
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !limit.Stop() || status.Signal() != syscall.SIGKILL {
		w.t.Fatalf("it was not killed at %s of %s:\n%s", calls, paths, &out)
	}
	w.t.Logf("killed at %s of %s after %v", calls, paths[0], time.Since(begun).Round(time.Millisecond))
}

// findLeft returns the files of the first object in the bucket "store" that has any that match pattern.
func (w *world) findLeft(pattern string) []string {
	for i := range 10_000 {
		if paths := w.find(fmt.Sprintf("store/%04d/%s", i, pattern)); len(paths) > 0 {
			return paths
		}
	}
	w.t.Fatal("all originals are freed")
	return nil
}

// chooseFreeing ends a server that has offered to free on the way, and makes that choice for the next start.
func (w fullWorld) chooseFreeing() progress {
	w.t.Helper()
	offer := w.startBlocked("not enough free space", "ENDS THE WAY BACK")
	w.Stop()
	w.choose("free", w.Log())
	return offer
}

func (w fullWorld) expectAllFreed() {
	w.t.Helper()
	w.expectEqual(w.observe(w.endpoint), w.shown)
	if left := slices.Concat(w.find("[a-km-z]*/*"), w.find("locked/*"), w.find("_minio-free*")); len(left) > 0 {
		w.t.Errorf("not freed: %s", left)
	}
}

func TestFreeOnTheWayThroughCrashes(t *testing.T) {
	for _, drives := range []int{1, 4, 8} {
		t.Run(fmt.Sprint(drives), func(t *testing.T) {
			if drives == 8 { // Four drives have the same crashes, and TestFreeOnTheWayCodesSmallObjects has eight.
				tier.Need(t, tier.Release)
			}
			w := newFullWorld(t, fullVolume(drives))
			if offer := w.chooseFreeing(); strings.Contains(offer.text, "metadata survives fewer") != (drives > 1) {
				t.Error("the offer must say whether the metadata survives fewer failed drives")
			}
			first, last := w.minio.Folders[0], w.minio.Folders[drives-1]
			lastOf := func(paths []string) string { return paths[len(paths)-1] }
			for _, step := range []func(){
				func() { w.killServerAt("openat", w.find("store/0002/*/part.1")...) },
				func() { w.killServerAt("fsync", first) }, // The plan is written, and not committed.
				func() { w.killServerAt("/^rename", filepath.Join(last, "_ashlar", "minio-freed")) },
				func() { w.killServerAt("unlinkat", lastOf(w.findLeft("*/part.1"))) },
				func() { w.killServerAt("unlinkat", lastOf(w.findLeft("xl.meta"))) },
				func() { w.killServerAt("syncfs", last) },
				func() { w.killServerAt("openat", w.findLeft("*/part.1")...) },
			} {
				step()
				step()
				w.cutPower()
			}
			w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=") // The choice is recorded.
			w.startOnVolume()
			w.expectAllFreed()
			w.expect(0, "freed", w.freeLine("--yes")...)
			if left := w.find(".minio.sys"); len(left) > 0 {
				t.Errorf("not set aside: %s", left)
			}
			if drives > 1 {
				w.Stop()
				w.expectSurvivalOf(drives / 2)
			}
		})
	}
}

// expectSurvivalOf deletes all blocks on so many drives, and reads every version.
func (w *world) expectSurvivalOf(lost int) {
	for _, i := range w.random.Perm(len(w.minio.Folders))[:lost] {
		blocks, err := filepath.Glob(filepath.Join(w.minio.Folders[i], "_ashlar/blocks/data/*/*/*"))
		must(w.t, err)
		for _, path := range blocks {
			must(w.t, os.Remove(path))
		}
	}
	w.startOnVolume()
	w.expectEqual(w.observe(w.endpoint), w.shown)
}

// These objects are too small for coded writes, and their copies do not fit until they are coded.
func TestFreeOnTheWayCodesSmallObjects(t *testing.T) {
	v := fullVolume(8)
	v.least, v.most = 400<<10, 500<<10
	w := newFullWorld(t, v)
	w.order("free", w.startBlocked("not enough free space"))
	w.awaitState(ended)
	w.expectAllFreed()
	w.expect(0, `"code_after_ms": 86400000`, "gc", "status", "-o", "json")
}

func TestFreeOnTheWayAfterTheDiskHasFilled(t *testing.T) {
	w := newFullWorld(t, volume{drives: 1, least: 1 << 20, most: 6 << 20, driveSize: 12 << 30, free: 1000 << 20, bulk: 200 << 20})
	w.order("anyway", w.startBlocked("not enough free space"))
	p := w.awaitBlocked("free-")
	if len(w.find("_ashlar/blocks/data/*/*/*")) == 0 {
		t.Error("the move has not tried to copy")
	}
	w.expectStatus(http.StatusOK, "GET /store/0000", "GET /versioned/a")
	w.order("free", p)
	w.awaitState(ended)
	w.expectAllFreed()
}

func TestFreeOnTheWayKeepsWhatItCannotVerify(t *testing.T) {
	w := newFullWorld(t, fullVolume(1))
	w.flipBits(func(path string) bool {
		return strings.Contains(path, "/store/0001/") && strings.HasSuffix(path, "part.1")
	})
	w.chooseFreeing()
	w.killServerAt("unlinkat", w.findLeft("*/part.1")...)

	// MinIO replaces an object that the committed plan names, and adds one on each side of the cursor. The seed decides whether
	// that plan is the first, small one, or has all the rest. So only a name after all others is certain to be ahead.
	const passed, ahead = "store/0", "versioned/zz"
	w.minio.Restart()
	w.minio.Do(http.MethodPut, "store/0000", []byte("newer"))
	w.minio.Do(http.MethodPut, passed, nil)
	w.minio.Do(http.MethodPut, ahead, nil)
	w.minio.Stop()
	w.choose("keep", w.refused("MinIO may have run", "new objects whose names the move has passed", "Do not start MinIO"))
	w.order("skip", w.startBlocked("store/0001"))
	w.awaitState(ended)
	w.expectStatus(http.StatusOK, "GET /store/0000", "GET /"+ahead)
	w.expectStatus(http.StatusNotFound, "GET /"+passed)
	said := w.expect(exitPartial, "stays: store/0000", w.freeLine("--yes")...)
	if !strings.Contains(said, "stays: "+passed+":") {
		t.Errorf("the operator must hear of %s, which is not served", passed)
	}
	for _, name := range []string{"store/0000", passed} {
		if len(w.find(name+"/xl.meta")) == 0 {
			t.Errorf("what MinIO has written to %s, which the move had passed, must stay in its files", name)
		}
	}
	if left := w.find("store/*/*/part.1"); len(left) != 1 || !strings.Contains(left[0], "0001") {
		t.Errorf("exactly the damaged object must stay, not %s", left)
	}
}

func TestFreeOnTheWayChecksCopiesAgainAfterAKill(t *testing.T) {
	w := newFullWorld(t, fullVolume(2))
	w.chooseFreeing()
	originals := w.findLeft("*/part.1")
	sample := w.sampleFirstOriginal()
	w.killServerAt("unlinkat", originals...)
	w.damageBlocksWith(sample)
	w.startBlocked("store/0000", "fails the verification")
	if left := w.findLeft("*/part.1"); !slices.Equal(left, originals) {
		t.Errorf("%s must stay", originals)
	}
}

// sampleFirstOriginal returns some bytes of the first object that is not freed. With two drives, each has all of them.
func (w *world) sampleFirstOriginal() string {
	content, err := os.ReadFile(w.findLeft("*/part.1")[0])
	must(w.t, err)
	return string(content[1000:1032])
}

// damageBlocksWith spares other objects. The move compares several at once, and reports the first bad copy that it meets.
func (w *world) damageBlocksWith(sample string) {
	for _, path := range w.find("_ashlar/blocks/data/*/*/*") {
		content, err := os.ReadFile(path)
		must(w.t, err)
		if strings.Contains(string(content), sample) {
			content[len(content)/2] ^= 1
			must(w.t, os.WriteFile(path, content, 0o600))
		}
	}
}

func TestFreeOnTheWayReportsABadCopyOfAHalfDeletedOriginal(t *testing.T) {
	w := newFullWorld(t, fullVolume(2))
	w.chooseFreeing()
	sample := w.sampleFirstOriginal()
	w.killServerAt("unlinkat", w.findLeft("xl.meta")...)
	w.damageBlocksWith(sample)
	originals := w.findLeft("*/part.1")
	w.startBlocked("its original is damaged too", "keep-")
	if !slices.Equal(w.findLeft("*/part.1"), originals) {
		t.Errorf("beside a lost block, %s must stay", originals)
	}
	w.expectStatus(http.StatusOK, "GET /versioned/a")
	c := s3test.Client{Endpoint: w.endpoint, Key: rootKey}
	if got, err := c.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/store/0000"}); err == nil && got.Status == http.StatusOK {
		t.Error("the bad copy is served")
	}
}

func TestFreeOnTheWayOnTwoDrives(t *testing.T) {
	w := newFullWorld(t, fullVolume(2))
	w.order("free", w.startBlocked("not enough free space"))
	w.awaitState(ended)
	w.expectAllFreed()
}

func sumFiles(t *testing.T, folders []string) (bytes int64) {
	for _, folder := range folders {
		must(t, filepath.WalkDir(folder, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			info, err := entry.Info()
			if err == nil {
				bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
			}
			return err
		}))
	}
	return bytes
}

func TestMoveInTakesMinIOsSpace(t *testing.T) {
	for code, c := range map[string]miniotest.Config{
		"2+2": {Drives: 4},
		"4+4": {Drives: 8},
		"6+2": {Drives: 8, Env: []string{"MINIO_STORAGE_CLASS_STANDARD=EC:2"}},
	} {
		t.Run(code, func(t *testing.T) {
			tier.Need(t, tier.Full)
			cluster.SkipRaced(t)
			c.Program = miniotest.Releases(t)[0]
			w := newEmptyWorld(t, c)
			w.Env = append(w.Env, c.Env...)
			w.putBulk(100<<20, 1<<20, 10<<20)
			w.minio.Stop()
			w.expect(0, "erasure code "+code, slices.Concat([]string{"estimate"}, w.minio.Folders)...)
			w.startOnVolume()
			// The journals beside the folders of blocks do not grow with the store.
			ratio := float64(sumFiles(t, w.find("_ashlar/blocks/data/??"))) / float64(sumFiles(t, w.find("store")))
			t.Logf("the blocks take %.3f times MinIO's bytes", ratio)
			if ratio > 1.05 || ratio < 0.95 {
				t.Error("that must be about 1")
			}

			gateway := s3test.Client{Endpoint: w.endpoint, Key: rootKey}
			_, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/new"})
			must(t, err)
			w.expect(0, code, "bucket", "show", "new")
			w.expect(0, "", "cluster", "set", "--code", "off")
			w.Stop()
			w.startOnVolume()
			w.expectStatus(http.StatusOK, "PUT /later")
			if strings.Contains(w.expect(0, "later", "bucket", "show", "later"), code) {
				t.Error("a later start has changed the store's settings")
			}
		})
	}
}
