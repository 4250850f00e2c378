//go:build scenarios

package miniomove

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// TestHistories imports each history through kills. Of four drives, one is lost and another has flipped bits.
func TestHistories(t *testing.T) {
	tier.Need(t, tier.Full)
	for i, program := range miniotest.Releases(t) {
		for j, drives := range []int{1, 4} {
			t.Run(fmt.Sprint(filepath.Base(program), "-on-", drives), func(t *testing.T) {
				w := newWorld(t, miniotest.Config{Program: program, Drives: drives, Compress: true, KMS: i == j})
				if drives > 1 {
					w.damageTwoDrives()
				}
				w.start("data")
				w.expect(0, "plain: would copy", w.importLine("--dry-run")...)
				w.expect(exitPartial, "this cluster lacks", w.importLine("--verify")...)
				w.killImportAt("/locked/default", false)
				w.killImportAt("/plain/large", true)
				w.expect(exitPartial, "is missing here", w.importLine("--verify")...)
				if said := w.expect(0, "here already", w.importLine()...); strings.Contains(said, "does not match") {
					t.Error("the import doubts sound content")
				}
				w.expect(0, "plain: compared", w.importLine("--verify")...)
				w.expectMoved()
			})
		}
	}
}

// killImportAt kills a slow import when an object has arrived.
func (w *world) killImportAt(path string, withServer bool) {
	cmd := w.Command(w.importLine("--bwlimit", "1MiB/s", "--parallel", "2")...)
	cmd.Stdout, cmd.Stderr = w.t.Output(), w.t.Output()
	must(w.t, cmd.Start())
	hasArrived := wait.For(func() bool { return w.send(w.endpoint, rootKey, "HEAD "+path).Status == http.StatusOK })
	if withServer {
		w.Kill()
	}
	must(w.t, cmd.Process.Kill())
	if err := cmd.Wait(); err == nil || !hasArrived {
		w.t.Fatalf("the import was not killed at %s", path)
	}
	if withServer {
		w.start("data")
	}
}

func (w *world) damageTwoDrives() {
	order := w.random.Perm(len(w.minio.Folders))
	must(w.t, os.RemoveAll(w.minio.Folders[order[0]]))
	w.flipBits(func(path string) bool {
		// The object "reduced" has parity for only one drive.
		return strings.HasPrefix(path, w.minio.Folders[order[1]]) && !strings.Contains(path, "/reduced/") && w.random.IntN(2) == 0
	})
}

// flipBits flips one bit in each chosen file of an object.
func (w *world) flipBits(choose func(path string) bool) {
	for _, path := range slices.Sorted(maps.Keys(w.files)) {
		content, _ := os.ReadFile(path) // A folder has none.
		if name := filepath.Base(path); len(content) > 0 && (name == "xl.meta" || strings.HasPrefix(name, "part.")) && choose(path) {
			content[w.random.IntN(len(content))] ^= 1 << w.random.IntN(8)
			must(w.t, os.WriteFile(path, content, 0o600))
		}
	}
	w.files = w.readFiles()
}

// Without parity, each version arrives unchanged or is named.
func TestDamageWithoutParity(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Compress: true})
	w.flipBits(func(path string) bool {
		return strings.Contains(path, "/plain/large/") && strings.HasSuffix(path, "part.1") || strings.Contains(path, "/random/") && w.random.IntN(3) == 0
	})
	w.start("data")
	said := w.expect(exitPartial, "problem: plain/large:", w.importLine()...)
	w.expect(exitPartial, "problem: plain/large:", w.importLine("--verify")...)
	if status := w.send(w.endpoint, rootKey, "GET /plain").Status; status != http.StatusServiceUnavailable {
		t.Errorf("the listing of a bucket that lacks objects has the status %d", status)
	}
	for _, note := range regexp.MustCompile(`bucket (\S+) lacks objects`).FindAllStringSubmatch(said, -1) {
		w.expect(0, "has forgotten", "import", "--forget", note[1])
	}
	got := w.observe(w.endpoint)
	isNamed := func(fact string) bool {
		name, _, _ := strings.Cut(fact, ", version ")
		return strings.Contains(said, "problem: "+name+":") || strings.Contains(said, "problem: "+name+",")
	}
	// A marker hides a name whose current version has not arrived.
	maps.DeleteFunc(got, func(fact, _ string) bool { return isNamed(fact) && strings.Contains(fact, ", version hidden-") })
	for fact := range w.shown {
		switch {
		case !isNamed(fact):
		case got[fact] == "":
			delete(w.shown, fact)
		default:
			got[fact] = strings.Replace(got[fact], "Latest:true", "Latest:false", 1)
		}
	}
	w.expectEqual(got, w.shown)
	w.expectEqual(w.readFiles(), w.files)
}

func TestRefusalsAndLaterChanges(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Pools: 2, Drives: 4})
	w.start("data")
	w.expect(1, "pool", "import", strings.TrimSuffix(w.minio.Folders[0], "1")+"{1...4}")
	w.expect(0, "keys: 6 created", w.importLine()...)
	w.minio.Restart()
	w.expect(1, "stop", w.importLine()...)
	w.changeSome()
	w.stopMinIO()
	w.expect(0, "1 deleted", w.importLine("--delete")...)
	w.expectMoved()
	w.expect(0, "copy: copied 1 version", w.importLine("locked/held", "--into", "copy")...)
}

// changeSome makes one change of each kind.
func (w *world) changeSome() {
	for target, body := range map[string]string{
		"plain/new":                 "new",
		"plain/empty?tagging":       "<Tagging><TagSet><Tag><Key>a b</Key><Value>c+d</Value></Tag></TagSet></Tagging>",
		"versioned/a?tagging":       "<Tagging><TagSet><Tag><Key>team</Key><Value>last</Value></Tag></TagSet></Tagging>",
		"locked/held?legal-hold":    "<LegalHold><Status>OFF</Status></LegalHold>",
		"locked/default?legal-hold": "<LegalHold><Status>ON</Status></LegalHold>",
		"locked/strict?retention":   "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-02-01T00:00:00Z</RetainUntilDate></Retention>",
	} {
		w.minio.Do(http.MethodPut, target, []byte(body))
	}
	w.minio.Do(http.MethodDelete, "plain/headers?tagging", nil)
	w.minio.Do(http.MethodDelete, "plain/dir0", nil)
}
