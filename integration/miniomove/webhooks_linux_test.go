//go:build scenarios

package miniomove

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// receiver notes each event as "PATH AUTHORIZATION KEY".
type receiver struct {
	mu     sync.Mutex
	events []string
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, q *http.Request) {
	var event struct{ Key string }
	if json.NewDecoder(q.Body).Decode(&event) != nil {
		return // MinIO probes its targets.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, q.URL.Path+" "+q.Header.Get("Authorization")+" "+event.Key)
}

func (r *receiver) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

func (r *receiver) await(t *testing.T, events ...string) {
	t.Helper()
	for _, event := range events {
		wait.Until(t, "the receiver gets "+event, func() bool { return slices.Contains(r.list(), event) })
	}
}

func TestWebhooksGetEventsFromTheFirstUpload(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	for _, program := range miniotest.Releases(t) {
		t.Run(filepath.Base(program), func(t *testing.T) {
			r := &receiver{}
			server := httptest.NewServer(r)
			t.Cleanup(server.Close)
			variables := []string{
				"MINIO_NOTIFY_WEBHOOK_ENABLE=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT=" + strings.Replace(server.URL, "//", "//a:b@", 1) + "/default",
				"MINIO_NOTIFY_WEBHOOK_ENABLE_app=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_app=" + server.URL + "/app", "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_app=one",
			}
			w := newEmptyWorld(t, miniotest.Config{Program: program, Env: variables})
			w.minio.Do(http.MethodPut, "files", nil)
			w.minio.Do(http.MethodPut, "files/old", noise(200_000))
			w.minio.Do(http.MethodPut, "files/damaged", noise(200_000))
			w.minio.MC("admin", "config", "set", "m", "notify_webhook:stored", "endpoint="+server.URL+"/stored", "auth_token=two")
			w.minio.Restart()
			rules := ""
			for _, name := range []string{"_", "app", "stored"} {
				rules += "<QueueConfiguration><Queue>arn:minio:sqs::" + name + ":webhook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>"
			}
			w.minio.Do(http.MethodPut, "files?notification", []byte("<NotificationConfiguration>"+rules+"</NotificationConfiguration>"))
			w.minio.Do(http.MethodPut, "files/oracle", nil)
			expectEvents := func(key string) {
				t.Helper()
				r.await(t, "/default Basic YTpi "+key, "/app Bearer one "+key, "/stored Bearer two "+key)
			}
			expectEvents("files/oracle")
			w.minio.Stop()

			if refusal := w.refused("notify_webhook:app", "notify_webhook:_", "=accept-"); strings.Contains(refusal, "stored") {
				t.Error("a stored webhook needs no variable")
			}
			w.Env = append(w.Env, variables...)
			// The move copies this object after a client's upload has sent events.
			part := w.find("files/damaged/*/part.1")[0]
			must(t, os.Rename(part, part+".away"))
			w.startBlocked("files/damaged")
			w.expectStatus(http.StatusOK, "PUT /files/first")
			expectEvents("files/first")
			must(t, os.Rename(part+".away", part))
			w.Run("minio", "move", "resume")
			w.awaitState(ended)
			w.expectStatus(http.StatusOK, "PUT /files/second")
			expectEvents("files/second")
			if events := r.list(); len(events) != 9 {
				t.Errorf("the move has sent events of its own: %q", events)
			}

			w.Stop()
			w.Env = append(w.Env, "MINIO_NOTIFY_WEBHOOK_ENDPOINT_app="+server.URL+"/new", "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_app=Token three")
			w.startOnVolume()
			w.expectStatus(http.StatusOK, "PUT /files/later")
			r.await(t, "/new Token three files/later", "/stored Bearer two files/later")
		})
	}
}

// TestBitnamisSetUp has no MinIO: an init script uses the alias local, and the webhook has a private CA.
func TestBitnamisSetUp(t *testing.T) {
	w := newSmallWorld(t, 1)
	r := &receiver{}
	server := httptest.NewTLSServer(r)
	t.Cleanup(server.Close)
	home := t.TempDir()
	must(t, os.Mkdir(filepath.Join(home, "CAs"), 0o700))
	must(t, os.WriteFile(filepath.Join(home, "CAs", "ca.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	addresses, err := cluster.FreeAddresses(1)
	must(t, err)
	w.Env = append(w.Env, "MINIO_DATA_DIR="+filepath.Join(home, "data"), "MINIO_CERTS_DIR="+home, "MC_CONFIG_DIR="+filepath.Join(home, "mc"),
		"MINIO_BROWSER=off", "MINIO_NOTIFY_WEBHOOK_ENABLE_APP=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_APP="+server.URL+"/app")
	w.LaunchRole("minio", "--address", addresses[0], "-o", "json")
	w.endpoint = w.Await().Endpoint
	for _, line := range []string{"mb local/files", "event add local/files arn:minio:sqs::APP:webhook --event put"} {
		mc := w.Command(strings.Fields(line)...)
		mc.Path = miniotest.FindProgram(t, "mc")
		mc.Args[0] = "mc"
		if out, err := mc.CombinedOutput(); err != nil {
			t.Fatalf("mc %s: %v\n%s", line, err, out)
		}
	}
	w.expectStatus(http.StatusOK, "PUT /files/a")
	r.await(t, "/app  files/a")
}
