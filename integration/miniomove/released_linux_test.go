//go:build scenarios

package miniomove

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

func TestMoveThatTheSeventhReleaseBegan(t *testing.T) {
	w := newSmallWorld(t, 1, "a", "b", "c", "d")
	w.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.SeventhRelease))
	w.killServerAt("openat", w.find("files/d/*/part.1")...)

	w.SetBinary(ashlar)
	w.startPaused()
	maps.DeleteFunc(w.shown, func(fact, _ string) bool { return !strings.HasPrefix(fact, "files/") })
	w.expectEqual(w.observeVersions(w.endpoint), w.shown)
	w.expectStatus(http.StatusNoContent, "DELETE /files/a", "DELETE /files/d")
	changed := w.observe(w.endpoint)
	w.Stop()

	w.start(w.minio.Folders...)
	w.Run("minio", "move", "resume")
	w.awaitState(ended)
	w.expectStatus(http.StatusNotFound, "GET /files/a", "GET /files/d")
	w.expectEqual(w.observe(w.endpoint), changed)
}

func TestFreeingThatTheSeventhReleaseBegan(t *testing.T) {
	w := newFullWorld(t, fullVolume(2))
	w.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.SeventhRelease))
	w.choose("free", w.refused("not enough free space"))
	w.killServerAt("unlinkat", w.findLeft("xl.meta")...)
	w.SetBinary(ashlar)
	w.startPaused()
	w.expectEqual(w.observe(w.endpoint), w.shown)
	w.Run("minio", "move", "resume")
	w.awaitState(ended)
	w.expectAllFreed()
}

func TestFreeingThatTheEighthReleaseBegan(t *testing.T) {
	t.Run("on the way", func(t *testing.T) {
		w := newFullWorld(t, fullVolume(1))
		w.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.EighthRelease))
		w.chooseFreeing()
		w.killServerAt("unlinkat", w.findLeft("xl.meta")...)
		w.SetBinary(ashlar)
		w.startOnVolume()
		w.expectAllFreed()
	})
	t.Run("after the move", func(t *testing.T) {
		w := newSmallWorld(t, 1, "a", "b")
		w.SetBinary(cluster.BuildReleased(t, t.Context(), cluster.EighthRelease))
		w.startOnVolume()
		w.killFreeAt(w.find("files/b/xl.meta")[0])
		w.Stop()
		w.SetBinary(ashlar)
		w.startOnVolume()
		w.expect(0, "freed", w.freeLine("--yes")...)
		w.expectStatus(http.StatusOK, "GET /files/a", "GET /files/b")
		if left := w.find("files"); len(left) > 0 {
			t.Errorf("not freed: %s", left)
		}
	})
}
