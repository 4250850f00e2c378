//go:build scenarios

package miniomove

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

const exitPrecondition = 4

func (w *world) freeLine(more ...string) []string {
	return slices.Concat([]string{"minio", "free"}, w.minio.Folders, more)
}

// awaitRedundancy waits for the copies beyond the write quorum, which a repair may have to make.
func (w *world) awaitRedundancy() {
	wait.Until(w.t, "each block has all its copies", func() bool { return w.countLacking() == 0 })
}

// countLacking returns how many blocks lack copies, or -1 if that is unknown.
func (w *world) countLacking() int {
	var status struct {
		AtRisk   int `json:"at_risk_blocks"`
		Counters struct {
			UnderReplicated int `json:"under_replicated_blocks"`
		} `json:"counters"`
	}
	out, _ := w.Command("status", "-o", "json").Output() // A finding changes the exit code.
	if json.Unmarshal(out, &status) != nil {
		return -1
	}
	return max(status.AtRisk, status.Counters.UnderReplicated)
}

// killFreeAt kills the command when it deletes or renames a file.
func (w *world) killFreeAt(path string) {
	w.t.Helper()
	cmd := w.Command(w.freeLine("--yes")...)
	cmd.Path = otherstores.FindProgram(w.t, "strace")
	const calls = "/^(unlink|rename)"
	cmd.Args = append([]string{"strace", "-f", "-qq", "-P", path, "-e", "trace=" + calls, "-e", "inject=" + calls + ":signal=KILL"}, cmd.Args...)
	if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), "SIGKILL") {
		w.t.Fatalf("it was not killed at %s:\n%s", path, out)
	}
}

func TestFreeThroughKills(t *testing.T) {
	w := newSmallWorld(t, 4, "a", "deleted", "deep/down/b", "replaced", "z")
	w.startOnVolume()
	w.expectStatus(http.StatusNoContent, "DELETE /files/deleted")
	w.expectStatus(http.StatusOK, "PUT /files/replaced", "PUT /files/new")
	shown := w.observe(w.endpoint)
	w.expect(exitPrecondition, "name them all", slices.Concat([]string{"minio", "free", "--yes"}, w.minio.Folders[1:])...)
	w.expect(exitPrecondition, "no readable disk", "minio", "free", "--yes", t.TempDir())
	w.expect(0, "verified 3 versions; 2 more", w.freeLine()...)
	w.expect(0, "last copy: files/deleted", w.freeLine()...)
	w.expectEqual(w.readFiles(), w.files)

	note := filepath.Join(w.minio.Folders[0], "files", "a", "note.txt")
	must(t, os.WriteFile(note, []byte("put here by hand"), 0o600))
	for _, path := range []string{w.find("files/deleted/xl.meta")[3], w.find(".minio.sys")[3]} {
		w.killFreeAt(path)
		w.Kill()
		w.startOnVolume()
		w.awaitRedundancy()
	}
	w.expect(0, "these folders stay", w.freeLine("--yes")...)
	if left := slices.Concat(w.find("files/*/*"), w.find(".minio.sys"), w.find("_minio-free*")); !slices.Equal(left, []string{note}) {
		t.Errorf("only the note must stay, not %s", left)
	}
	w.expect(0, "freed 0", w.freeLine("--yes")...)
	w.Kill()
	w.startOnVolume()
	w.expectEqual(w.observe(w.endpoint), shown)
}

func TestFreeNeedsRedundancyButNoPauseOfClients(t *testing.T) {
	w := newSmallWorld(t, 4, "a", "b")
	w.startOnVolume()
	w.awaitRedundancy()
	writing, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		c := s3test.Client{Endpoint: w.endpoint, Key: rootKey}
		for i := 0; i < 100_000 && writing.Err() == nil; i++ {
			_, _ = c.Do(writing, s3test.Request{Method: http.MethodPut, Path: fmt.Sprint("/files/new-", i), Body: noise(20_000)})
		}
	})
	for range 5 {
		w.expect(0, "verified 2 versions", w.freeLine()...)
	}
	stop()
	writer.Wait()
	w.expectStatus(http.StatusOK, "GET /files/new-0")

	w.awaitRedundancy()
	w.expect(0, "paused", "resync", "pause", "redundancy", "move") // A move makes missing copies too.
	w.expect(0, "in the background", "cluster", "set", "--copies", "4")
	wait.Until(t, "the blocks are counted again", func() bool { return w.countLacking() > 0 })
	w.expect(exitPrecondition, "too few copies", w.freeLine("--yes")...)
	w.expectEqual(w.readFiles(), w.files)
}

func TestFreeKeepsWhatMinIOWroteAfterAKill(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.startOnVolume()
	w.killFreeAt(w.find("files/a/xl.meta")[0])
	w.inMinIO("PUT /files/a")
	refusal := w.refused("MinIO has changed")
	if strings.Contains(refusal, "=again") {
		t.Error("MinIO no longer has all data, so a new move must not be offered")
	}
	w.choose("keep", refusal)
	w.startOnVolume()
	w.expect(exitPartial, "stays: files/a", w.freeLine("--yes")...)
	w.inMinIO("GET /files/a")
}

func TestFreeKeepsAllIfACopyIsDamaged(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "b")
	w.startOnVolume()
	w.damageOneCopy()
	w.expect(exitPrecondition, "nothing was deleted", w.freeLine("--yes")...)
	w.expectEqual(w.readFiles(), w.files)
}

func TestResumedFreeVerifiesAgain(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.startOnVolume()
	files := slices.Concat(w.find("files/a/xl.meta"), w.find("files/a/*/part.1"))
	w.killFreeAt(filepath.Join(w.minio.Folders[0], "_ashlar", "minio-freed"))
	w.damageOneCopy()
	w.expect(exitPrecondition, "nothing was deleted", w.freeLine("--yes")...)
	for _, path := range files {
		_, err := os.Stat(path)
		must(t, err)
	}
}

func TestResumedFreeNamesLastCopies(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "deleted")
	w.startOnVolume()
	w.inMinIO("PUT /files/never-copied")
	w.choose("keep", w.refused("MinIO has changed"))
	w.startOnVolume()
	w.killFreeAt(filepath.Join(w.minio.Folders[0], "_ashlar", "minio-freed"))
	w.expectStatus(http.StatusNoContent, "DELETE /files/deleted")
	w.expect(exitPartial, "verified 1 version; 1 more", w.freeLine()...)
	must(t, os.Remove(w.find("files/deleted/*/part.1")[0])) // An unreadable original is named too.
	for _, line := range [][]string{w.freeLine(), w.freeLine("--yes")} {
		if out := w.expect(exitPartial, "last copy: files/deleted", line...); strings.Count(out, "last copy:") != 1 {
			t.Error("no other last copy is deleted")
		}
	}
	w.inMinIO("GET /files/never-copied")
}

func TestResumedFreeKeepsWhatItCannotCheck(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "rotten")
	w.startOnVolume()
	w.killFreeAt(filepath.Join(w.minio.Folders[0], "_ashlar", "minio-freed"))
	w.expectStatus(http.StatusNoContent, "DELETE /files/rotten")
	meta := w.find("files/rotten/xl.meta")[0]
	before, err := os.Stat(meta)
	must(t, err)
	must(t, os.WriteFile(meta, make([]byte, before.Size()), 0o600))
	must(t, os.Chtimes(meta, before.ModTime(), before.ModTime()))
	for _, line := range [][]string{w.freeLine(), w.freeLine("--yes")} {
		w.expect(exitPartial, "stays: files/rotten", line...)
	}
	if left := w.find("files/*/*/part.1"); len(left) != 1 || !strings.Contains(left[0], "rotten") {
		t.Errorf("only the content of the unreadable object must stay, not %s", left)
	}
}

func TestImportAfterFreeDeletesNothing(t *testing.T) {
	w := newSmallWorld(t, 1, "freed", "deleted")
	w.startOnVolume()
	w.expectStatus(http.StatusNoContent, "DELETE /files/deleted")
	w.expect(0, "copied 1 version", w.importLine("files/deleted")...)
	w.inMinIO("PUT /files/later")
	w.choose("keep", w.refused("MinIO has changed"))
	w.startOnVolume()
	w.expect(exitPartial, "stays: files/later", w.freeLine("--yes")...)
	w.expect(exitPartial, "leave out --delete", w.importLine("files", "--delete")...)
	w.expect(4, "name what you want back", w.importLine()...)
	w.expect(0, "copied 1 version", w.importLine("files")...)
	w.expect(0, "files", w.importLine("--verify")...)
	w.expectStatus(http.StatusOK, "GET /files/freed", "GET /files/deleted", "GET /files/later")
}

func TestMoveInAndFreeWithDamagedDrives(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	w := newWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: 4})
	w.damageTwoDrives()
	w.startOnVolume()
	w.expectEqual(w.observe(w.endpoint), w.shown)
	w.awaitRedundancy()
	w.expect(0, "; 0 more", w.freeLine("--yes")...)
	w.expectEqual(w.observe(w.endpoint), w.shown)
}

func (w *world) damageOneCopy() {
	w.Stop()
	w.startOnVolume()
	for _, path := range w.find("_ashlar/blocks/data/*/*/*") {
		content, err := os.ReadFile(path)
		must(w.t, err)
		if len(content) > 200_000 {
			content[len(content)/2] ^= 1
			must(w.t, os.WriteFile(path, content, 0o600))
			break
		}
	}
}
