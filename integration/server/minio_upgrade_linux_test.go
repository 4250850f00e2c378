//go:build scenarios

package server

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// Release 0.6 would say that MinIO's files are unchanged, and that Ashlar's are a partial copy.
func TestFreeingOnTheWayEndsTheRollback(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	released := cluster.BuildReleased(t, t.Context(), cluster.SixthRelease)
	m := NewMachine(t, released, nil)
	var space unix.Statfs_t
	must(t, unix.Statfs(m.Dir, &space))
	free := int64(space.Bavail) * int64(space.Bsize)
	line := []string{"server", "data", "--address", "127.0.0.1:0"}
	refusedBy := func(binary string) string {
		m.SetBinary(binary)
		return m.RefusedRole("minio", line...)
	}
	// awaitMove returns the state of the move, once it has this text.
	awaitMove := func(text string) (state string) {
		wait.Until(t, "the move says "+text, func() bool {
			state, _ = m.Try("minio", "move", "-o", "json")
			return strings.Contains(state, text)
		})
		return state
	}
	choose := func(verb, state string) {
		m.Run("minio", "move", regexp.MustCompile(verb+`-[0-9a-f]{8}`).FindString(state))
	}
	write := func(name, content string) string {
		path := filepath.Join(m.Dir, "data", name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	m.LaunchRole("minio", append(line, "-o", "json")...)
	m.Await()
	m.Stop()

	// Sparse files bring the offer, and a damaged object blocks the move before its end.
	write(".minio.sys/format.json", `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	original := write("files/a", "content")
	write("files/z", "content")
	write(".minio.sys/buckets/files/z/fs.json", "")
	for i := range 100 {
		must(t, os.Truncate(write(fmt.Sprint("sparse/", i), ""), free/50))
	}
	start := func() *s3test.Client {
		m.SetBinary(ashlar)
		m.LaunchRole("minio", append(line, "-o", "json")...)
		return m.S3(m.Await(), s3.OneKey{ID: "minioadmin", Secret: "minioadmin"})
	}
	expectRefusalOfRelease := func() {
		m.Stop()
		said := refusedBy(released)
		t.Log(said)
		if !strings.Contains(said, "release") || strings.Contains(said, "To go back") {
			t.Error("release 0.6 must refuse the store")
		}
	}
	start()
	awaitMove("FINALIZES THE UPGRADE")
	expectRefusalOfRelease() // Clients may have changed what it would import again.

	start()
	offer := awaitMove("FINALIZES THE UPGRADE")
	sparse, err := filepath.Glob(filepath.Join(m.Dir, "data", "sparse", "*"))
	must(t, err)
	for _, path := range sparse {
		must(t, os.Truncate(path, 0))
	}
	choose("free", offer)
	loss := awaitMove("skip-")
	expect(t, loss, "files/z")
	if _, err := os.Stat(original); !os.IsNotExist(err) {
		t.Fatalf("the original is not freed: %v", err)
	}
	choose("skip", loss)
	awaitMove(`"ended"`)
	expectRefusalOfRelease()

	got, err := start().Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/files/a"})
	must(t, err)
	expect(t, string(got.Body), "content")
}
