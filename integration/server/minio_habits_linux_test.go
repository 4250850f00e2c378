//go:build scenarios

package server

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// Both servers prefer the same internal ports. They start together, and then in each order, so that each store gets
// the former ports of the other.
func TestTwoServersInMinIOMode(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	servers := []*Machine{NewMachine(t, ashlar, nil), NewMachine(t, ashlar, nil)}
	launch := func(i int) {
		m := servers[i]
		m.Env = slices.DeleteFunc(m.Env, func(v string) bool { return strings.HasPrefix(v, "ASHLAR_SERVER_BASE_PORT=") })
		m.LaunchRole("minio", "server", []string{"data", "disk{1...3}"}[i], "--address", "127.0.0.1:0", "-o", "json")
	}
	send := func(m *Machine, method, path, body string) string {
		t.Helper()
		key := s3.OneKey{ID: "minioadmin", Secret: "minioadmin"}
		a, err := m.S3(m.Await(), key).Do(t.Context(), s3test.Request{Method: method, Path: path, Body: []byte(body)})
		must(t, err)
		if a.Status != http.StatusOK {
			t.Fatalf("%s %s: %s", method, path, a.Body)
		}
		return string(a.Body)
	}
	content := func(i, round int) string { return strings.Repeat(fmt.Sprint(i, round), 100_000) }
	launch(0)
	launch(1)
	for i, m := range servers {
		line := "\nAPI: " + m.Await().Endpoint + "\n"
		wait.Until(t, "standard error has MinIO's line", func() bool { return strings.Contains(m.Log(), line) })
		send(m, http.MethodPut, "/app", "")
		send(m, http.MethodPut, "/app/file", content(i, 0))
	}
	for round, order := range [][]int{{0, 1}, {1, 0}, {0, 1}} {
		for _, m := range servers {
			m.Kill()
		}
		for _, i := range order {
			launch(i)
			if send(servers[i], http.MethodGet, "/app/file", "") != content(i, round) {
				t.Errorf("round %d: server %d has other content", round, i)
			}
			send(servers[i], http.MethodPut, "/app/file", content(i, round+1))
		}
	}
}

// As in the images, the configuration folder is in memory, and is gone at the next start.
func TestContainerWarnsOfAnEmptyStart(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	memory, err := os.MkdirTemp("/dev/shm", "ashlar")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(memory) })
	m := NewMachine(t, ashlar, nil)
	start := func(dir string) string {
		m.Env = append(m.Env, fmt.Sprint("XDG_CONFIG_HOME=", memory, "/", m.starts))
		m.Start(dir)
		m.Stop()
		return m.Log()
	}
	expect(t, start("data"), "starts empty")
	if strings.Contains(start("data"), "starts empty") {
		t.Error("a server with its data warns")
	}
	expect(t, start(memory+"/data"), "starts empty", "no persistent volume")
}
