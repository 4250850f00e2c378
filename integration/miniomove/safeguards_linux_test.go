//go:build scenarios

package miniomove

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// newGuardedWorld returns a world whose running MinIO has the user alice and root's service account of-root, and the URL of a
// policy plugin that allows everything.
func newGuardedWorld(t *testing.T, c miniotest.Config) (w *world, plugin string) {
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, `{"result":true}`) }))
	t.Cleanup(server.Close)
	w = newEmptyWorld(t, c)
	w.minio.Do(http.MethodPut, "files", nil)
	w.minio.MC("admin", "user", "add", "m", "alice", "alice-secret")
	w.minio.MC("admin", "policy", "attach", "m", "readwrite", "--user", "alice")
	w.minio.MC("admin", "user", "svcacct", "add", "m", rootKey.ID, "--access-key", "of-root", "--secret-key", "of-root-secret")
	return w, server.URL
}

func (w *world) expectAccess(endpoint string, want map[string]int) {
	w.t.Helper()
	for key, status := range want {
		if got := w.send(endpoint, s3.OneKey{ID: key, Secret: key + "-secret"}, "GET /files"); got.Status != status {
			w.t.Errorf("%s: got %d %.300s, want %d", key, got.Status, got.Body, status)
		}
	}
}

func TestMoveInGivesNoWiderAccess(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	for i, program := range miniotest.Releases(t) {
		t.Run(filepath.Base(program), func(t *testing.T) {
			w, plugin := newGuardedWorld(t, miniotest.Config{Program: program, KMS: i == 0})
			w.minio.MC("admin", "config", "set", "m", "policy_plugin", "url="+plugin)
			w.minio.MC("admin", "config", "set", "m", "api", "root_access=off", "cors_allow_origin=https://app.test")
			inMinIO := map[string]int{"alice": http.StatusOK, "of-root": http.StatusForbidden}
			w.expectAccess(w.minio.URL, inMinIO)
			w.minio.Stop()

			w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=anyway")
			w.choose("accept", w.refused("root user was disabled", "policy_plugin"))
			w.startOnVolume()
			w.Kill()
			w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=") // The choice is recorded.
			w.startOnVolume()
			w.expectAccess(w.endpoint, inMinIO)
		})
	}
}

func TestRootIsDisabledAfterTheMove(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.startOnVolume()
	w.Kill()
	w.minio.Restart()
	w.minio.MC("admin", "config", "set", "m", "api", "root_access=off")
	w.minio.Stop()
	w.choose("accept", w.refused("root user was disabled", "stay active"))
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/a")
}

func TestRootIsDisabledByVariable(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	w, _ := newGuardedWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0]})
	w.minio.Stop()
	w.Env = append(w.Env, "MINIO_API_ROOT_ACCESS=off")
	w.choose("accept", w.refused("root user was disabled"))
	w.startOnVolume()
	w.expect(0, "freed", w.freeLine("--yes")...)
	w.Kill()
	w.startOnVolume()
	w.expectAccess(w.endpoint, map[string]int{"alice": http.StatusOK, "of-root": http.StatusForbidden})
}

func TestVariableDisablesRootAfterTheMove(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.startOnVolume()
	w.Kill()
	w.Env = append(w.Env, "MINIO_API_ROOT_ACCESS=off")
	w.refused("root user was disabled", "stay active")
}

func TestMoveNeedsRootVariables(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	unset := slices.DeleteFunc(slices.Clone(w.Env), func(v string) bool { return strings.HasPrefix(v, "MINIO_ROOT_") })
	w.Env = unset
	w.refused("MINIO_ROOT_USER=minioadmin and MINIO_ROOT_PASSWORD=minioadmin")
	if stores := w.find("_ashlar"); len(stores) > 0 {
		t.Errorf("the refused start has created %v", stores)
	}
	// Once the store has the default credentials, it starts without the variables.
	for _, variables := range [][]string{{"MINIO_ROOT_USER=minioadmin", "MINIO_ROOT_PASSWORD=minioadmin"}, nil} {
		w.Env = slices.Concat(unset, variables)
		w.start(w.minio.Folders...)
		if got := w.send(w.endpoint, s3.OneKey{ID: "minioadmin", Secret: "minioadmin"}, "GET /files/a"); got.Status != http.StatusOK {
			t.Errorf("with %v: status %d", variables, got.Status)
		}
		w.Kill()
	}
}

func TestImportLeavesOutUsersThatAPluginOverruled(t *testing.T) {
	tier.Need(t, tier.Full)
	w, plugin := newGuardedWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0]})
	w.minio.MC("admin", "config", "set", "m", "policy_plugin", "url="+plugin)
	w.minio.Stop()
	w.start("data")
	w.Env = append(w.Env, "MINIO_API_ROOT_ACCESS=off")
	w.expect(exitPartial, "--accept-wider-access", w.importLine()...)
	w.expectAccess(w.endpoint, map[string]int{"alice": http.StatusForbidden})
	w.expect(0, "of-root: is inactive", w.importLine("--accept-wider-access")...)
	wait.Until(t, "the gateway forgets that alice was unknown", func() bool {
		return w.send(w.endpoint, s3.OneKey{ID: "alice", Secret: "alice-secret"}, "GET /files").Status == http.StatusOK
	})
	w.expectAccess(w.endpoint, map[string]int{"of-root": http.StatusForbidden})
}
