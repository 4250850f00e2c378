//go:build scenarios

package miniomove

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

const syncedFiles = 120

// TestProgramsWorkAcrossTheMove has rclone and restic go on with what they began in MinIO: before the first object has moved,
// while the move runs, where it is held within their folders, and after its end.
func TestProgramsWorkAcrossTheMove(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	w := newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: 4})
	w.minio.Do(http.MethodPut, "files", nil)
	w.endpoint = w.minio.URL
	w.changeFiles(2 * syncedFiles)
	w.runProgram("restic init")
	w.runProgram("restic backup source")
	w.runProgram("rclone sync source store:files/synced")
	w.minio.Stop()

	w.startPaused()
	w.runProgram("rclone check --download source store:files/synced")
	w.usePrograms()
	for _, limit := range []string{"files/restic/data/8", "files/synced/2/5"} {
		w.Run("minio", "move", "resume", "--until", limit)
		w.usePrograms()
		if p := w.awaitState(paused); p.Versions == 0 || p.Versions >= p.TotalVersions {
			t.Fatalf("the move was not held on its way: %s", p.text)
		}
	}
	w.Run("minio", "move", "resume")
	w.usePrograms()
	w.awaitState(ended)
	w.runProgram("restic restore latest --verify --target restored")
	w.runProgram("rclone check --download restored/source store:files/synced")
}

// changeFiles writes or deletes random files of the folder "source".
func (w *world) changeFiles(count int) {
	for range count {
		number := w.random.IntN(syncedFiles)
		path := filepath.Join(w.Dir, "source", fmt.Sprint(number%4), fmt.Sprint(number))
		must(w.t, os.MkdirAll(filepath.Dir(path), 0o700))
		if w.random.IntN(4) == 0 {
			must(w.t, os.RemoveAll(path))
		} else {
			must(w.t, os.WriteFile(path, noise(w.random.IntN(200_000)), 0o600))
		}
	}
}

func (w *world) usePrograms() {
	w.changeFiles(syncedFiles / 8)
	w.runProgram("rclone sync --backup-dir store:files/replaced source store:files/synced")
	w.runProgram("rclone check --download source store:files/synced")
	w.runProgram("restic backup source")
	w.runProgram("restic forget --keep-last 2 --prune")
	w.runProgram("restic check --read-data")
}

// runProgram also fails for an error that the program has retried.
func (w *world) runProgram(line string) {
	w.t.Helper()
	words := strings.Fields(line)
	cmd := exec.CommandContext(w.t.Context(), miniotest.FindProgram(w.t, words[0]), words[1:]...)
	cmd.Dir = w.Dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + w.t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + rootKey.ID, "AWS_SECRET_ACCESS_KEY=" + rootKey.Secret,
		"RCLONE_CONFIG_STORE_TYPE=s3", "RCLONE_CONFIG_STORE_PROVIDER=Minio", "RCLONE_CONFIG_STORE_ENDPOINT=" + w.endpoint,
		"RCLONE_CONFIG_STORE_ENV_AUTH=true", "RCLONE_RETRIES=1", "RCLONE_LOW_LEVEL_RETRIES=1",
		"RESTIC_REPOSITORY=s3:" + w.endpoint + "/files/restic", "RESTIC_PASSWORD=" + rootKey.Secret,
	}
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "retrying") || strings.Contains(string(out), "ERROR") {
		w.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}
