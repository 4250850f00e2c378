//go:build scenarios

package miniomove

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoAdviceRepeatsTheMove(t *testing.T) {
	w := newSmallWorld(t, 1, "deleted")
	w.minio.Restart()
	w.minio.MC("version", "enable", "m/files", "--excluded-prefixes", "tmp/")
	w.minio.MC("admin", "user", "add", "m", "alice", "alice-secret")
	w.minio.MC("admin", "policy", "attach", "m", "readwrite", "--user", "alice")
	w.minio.Stop()
	w.startOnVolume()
	said, _ := w.Try("doctor")
	if !strings.Contains(said, "the move from MinIO into 1 bucket has left something out") {
		t.Errorf("doctor does not speak of the move:\n%s", said)
	}
	for line := range strings.Lines(said + w.Log()) {
		isHarmless := strings.Contains(line, "--dry-run") || strings.Contains(line, "--forget")
		if strings.Contains(line, "ashlar import") && !isHarmless || strings.Contains(line, "--accept-wider-access") {
			t.Errorf("advice for an import: %s", line)
		}
	}
	w.expect(exitPartial, "an import brings it back", w.importLine("--dry-run")...)
	w.expect(0, "forgotten", "import", "--forget", "files")
	if said, _ := w.Try("doctor"); strings.Contains(said, "left something out") {
		t.Errorf("the finding stays:\n%s", said)
	}
}

func TestOneObjectComesBackWithoutItsBucketsPolicy(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.minio.Restart()
	w.minio.MC("anonymous", "set", "public", "m/files")
	w.minio.Stop()
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files?policy")
	w.expectStatus(http.StatusNoContent, "DELETE /files/a", "DELETE /files")
	w.expect(0, "copied 1 version", w.importLine("files/a")...)
	w.expectStatus(http.StatusNotFound, "GET /files?policy")
}

func TestAnInitScriptInMinIOIsNoChange(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "deleted")
	initialize := func(secret string) {
		w.minio.Restart()
		w.minio.MC("anonymous", "set", "public", "m/files")
		w.minio.MC("admin", "user", "add", "m", "alice", secret)
		w.minio.Stop()
	}
	initialize("alice-secret")
	w.startOnVolume()
	w.expectStatus(http.StatusNoContent, "DELETE /files/deleted")
	w.Kill()
	initialize("alice-secret")
	w.startOnVolume()
	w.expect(0, "last copy: files/deleted", w.freeLine()...)
	w.Kill()
	initialize("another-secret")
	w.refused("MinIO has changed")
}

func TestObjectsWithoutMinIOsFolderLeadToNoEmptyStore(t *testing.T) {
	for name, drives := range map[string]int{"one drive": 1, "four drives": 4} {
		t.Run(name, func(t *testing.T) {
			w := newSmallWorld(t, drives, "deep/down/a")
			for _, path := range w.find(".minio.sys") {
				must(t, os.RemoveAll(path))
			}
			w.refused(".minio.sys", "start MinIO once")
			if len(w.find("_ashlar")) > 0 {
				t.Error("a refused start has created a store")
			}
			w.minio.Restart()
			w.minio.Stop()
			w.startOnVolume()
			w.expectStatus(http.StatusOK, "GET /files/deep/down/a")
		})
	}
}

func TestObjectsThatArriveAfterTheFirstStart(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	volume := w.minio.Folders[0]
	old := volume + "-old"
	must(t, os.Rename(volume, old))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "PUT /empty")
	w.Kill()
	must(t, os.Rename(filepath.Join(old, "files"), filepath.Join(volume, "files")))
	w.refused(".minio.sys")

	must(t, os.Rename(filepath.Join(volume, "files"), filepath.Join(old, "files")))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "PUT /empty/a")
	w.Kill()
	must(t, os.Rename(filepath.Join(old, "files"), filepath.Join(volume, "files")))
	w.startOnVolume()
	if !strings.Contains(w.Log(), "MinIO's objects are not served") {
		t.Error("a store that is in use says nothing of the objects beside it")
	}
}
