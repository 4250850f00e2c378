//go:build scenarios

package miniomove

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol"
)

// fillUp takes the free space and a part of the reserve, as another program could.
func (w fullWorld) fillUp() {
	for _, d := range w.drives {
		must(w.t, d.Free())
		must(w.t, d.Fill(metadataReserve-(64<<20)))
	}
	wait.Until(w.t, "uploads are refused", func() bool {
		return w.try(w.endpoint, http.MethodPut, "/plain/probe", noise(100)).Status == http.StatusInsufficientStorage
	})
}

func TestFreeOnTheWayFromAFullDisk(t *testing.T) {
	v := fullVolume(2)
	v.stop = func(w *world) {
		w.minio.Do(http.MethodPut, "versioned/zz", noise(1<<20))
		w.minio.Do(http.MethodPut, "versioned/zz", noise(1<<20))
		w.minio.Do(http.MethodPut, "waste", nil)
		w.minio.Do(http.MethodPut, "waste/a", noise(1<<20))
		w.stopMinIO()
	}
	w := newFullWorld(t, v)
	w.startBlocked("not enough free space")
	w.expectStatus(http.StatusOK, "PUT /store/0009")
	w.fillUp()
	if got := w.try(w.endpoint, http.MethodPut, "/versioned/zz", nil); !bytes.Contains(got.Body, []byte("ashlar minio move")) {
		t.Errorf("a change that needs a copy gets %d %s, which names no way out", got.Status, got.Body)
	}
	oldest := w.listVersions(w.endpoint, "versioned", "zz")[1].find("VersionId")
	w.expectStatus(http.StatusNoContent, "DELETE /store/0008", "DELETE /versioned/zz?versionId="+oldest, "DELETE /versioned/zz",
		"DELETE /waste/a", "DELETE /waste", "DELETE /plain/probe")
	want := w.observeVersions(w.endpoint)
	untouched := w.find("[a-l]*/*/xl.meta")
	if what, _ := w.awaitWarning(); len(w.find("_ashlar/minio-freed")) > 0 || !strings.Contains(what, "blocked") {
		t.Error("the move has not waited for the choice")
	}
	w.Stop()
	w.choose("free", w.Log())

	// Each kill leaves a part of an original that a client has deleted, before any other is copied.
	for _, pattern := range []string{"store/0008/xl.meta", "waste/a/xl.meta"} {
		w.killServerAt("unlinkat", w.find(pattern)[1])
		w.cutPower()
		if !slices.Equal(w.find("[a-l]*/*/xl.meta"), untouched) {
			t.Error("freeing has not begun with the deleted objects")
		}
	}
	w.killServerAt("openat", w.find("store/0002/*/part.1")...)
	if left := slices.Concat(w.find("store/000[89]"), w.find("waste/*")); len(left) > 0 || len(w.find("versioned/zz/*/part.1")) != 2 {
		t.Errorf("%s remain, or not one version of zz on each drive", left)
	}
	w.startOnVolume()
	w.expectEqual(w.observeVersions(w.endpoint), want)
	if left := w.find("[a-km-z]*/*"); len(left) > 0 {
		t.Errorf("not freed: %s", left)
	}
	w.expectStatus(http.StatusNotFound, "GET /waste")
}

func TestFreeAfterTheMoveFromAFullDisk(t *testing.T) {
	v := fullVolume(1)
	v.free, v.bulk = 1500<<20, 160<<20
	w := newFullWorld(t, v)
	w.startOnVolume()
	if what, _ := w.findWarning(); what != "" {
		t.Errorf("a volume with space has the warning %q", what)
	}
	w.fillUp()
	before := w.readVersions().Version
	_, command := w.awaitWarning()
	w.Run(command...)
	present, err := protocol.ParseVersion(before)
	must(t, err)
	if backup, _ := protocol.ParseVersion(w.readVersions().Backup); !present.Less(backup) {
		t.Errorf("the originals are deleted after version %s, and the newest backup has %s", present, backup)
	}
	wait.Until(t, "uploads work, and the warning has ended", func() bool {
		what, _ := w.findWarning()
		return what == "" && w.try(w.endpoint, http.MethodPut, "/plain/probe", noise(1<<20)).Status == http.StatusOK
	})
	w.expectStatus(http.StatusNoContent, "DELETE /plain/probe")
	w.expectEqual(w.observe(w.endpoint), w.shown)
}

func (w *world) readVersions() (status struct {
	Version string
	Backup  string `json:"last_backup_version"`
},
) {
	out, _ := w.Command("status", "-o", "json").Output() // A finding changes the exit code.
	must(w.t, json.Unmarshal(out, &status))
	return status
}

// putParts stores an object whose last part is opened only when a client has read more than a socket holds.
func (w *world) putParts(path string) (content []byte) {
	_, created := w.minio.Do(http.MethodPost, path+"?uploads", nil)
	upload, parts := path+"?uploadId="+parseElement(created).find("UploadId"), ""
	for i, size := range []int{16 << 20, 1 << 20} {
		part := noise(size)
		header, _ := w.minio.Do(http.MethodPut, fmt.Sprint(upload, "&partNumber=", i+1), part)
		parts += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, header.Get("ETag"))
		content = append(content, part...)
	}
	w.minio.Do(http.MethodPost, upload, []byte("<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>"))
	return content
}

// beginDownload stalls until finish is called.
func (w *world) beginDownload(path string, want []byte) (finish func()) {
	c := s3test.Client{Endpoint: w.endpoint, Key: rootKey}
	response, err := c.Send(w.t.Context(), s3test.Request{Method: http.MethodGet, Path: path})
	must(w.t, err)
	return func() {
		defer response.Body.Close()
		if got, err := io.ReadAll(response.Body); err != nil || !bytes.Equal(got, want) {
			w.t.Errorf("the download has ended after %d of %d bytes: %v", len(got), len(want), err)
		}
	}
}

func TestDownloadDoesNotHoldTheMove(t *testing.T) {
	var content []byte
	v := fullVolume(1)
	v.stop = func(w *world) {
		content = w.putParts("plain/0-parts")
		w.stopMinIO()
	}
	w := newFullWorld(t, v)
	offer := w.startBlocked("not enough free space")
	finish := w.beginDownload("/plain/0-parts", content)
	w.order("free", offer)
	w.awaitState(ended)
	if len(w.find("plain/0-parts/*/part.2")) == 0 {
		t.Error("the original has not waited for its download")
	}
	finish()
	wait.Until(t, "the last original is freed", func() bool { return len(w.find("plain/0-parts")) == 0 })
	w.expectAllFreed()
}

func TestFreeCutsNoDownload(t *testing.T) {
	w := newSmallWorld(t, 1, "z")
	w.minio.Restart()
	content := w.putParts("files/parts")
	w.minio.Stop()
	w.startPaused()
	finish := w.beginDownload("/files/parts", content)
	w.Run("minio", "move", "resume")
	w.awaitState(ended)
	free := w.Command(w.freeLine("--yes")...)
	must(t, free.Start())
	wait.Until(t, "the other original is freed", func() bool { return len(w.find("files/z")) == 0 })
	finish()
	must(t, free.Wait())
	if left := w.find("files"); len(left) > 0 {
		t.Errorf("not freed: %s", left)
	}
}

func TestSubvolumesShareTheSpaceOfTheirPool(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	w := newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: 4})
	pool := w.mountVolume(w.minio)
	w.minio.Restart()
	w.putBulk(40<<20, 1<<20, 6<<20)
	w.minio.Stop()
	must(t, pool.Fill(metadataReserve+4*(64<<20)))
	w.startBlocked("not enough free space")
	if !strings.Contains(w.Log(), "folders on one file system") {
		t.Error("the log does not say that the folders fail together")
	}
}
