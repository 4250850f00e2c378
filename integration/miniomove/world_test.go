//go:build scenarios

package miniomove

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

var ashlar string

func TestMain(m *testing.M) {
	if !tier.Includes(tier.Full) || tier.Raced { // No test needs the binary.
		os.Exit(m.Run())
	}
	os.Exit(cluster.Main(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const historySteps, exitPartial = 60, 10

var rootKey = s3.OneKey{ID: miniotest.RootUser, Secret: miniotest.RootPassword}

// world is a MinIO, and a machine for Ashlar that has the same variables.
type world struct {
	*server.Machine
	t        *testing.T
	random   *rand.Rand
	minio    *miniotest.Server
	endpoint string
	// shown is what MinIO has shown last, and files what its drives must have.
	shown, files map[string]string
}

func newEmptyWorld(t *testing.T, c miniotest.Config) *world {
	w := &world{Machine: server.NewMachine(t, ashlar, nil), t: t, random: chance.New(t), minio: miniotest.Start(t, c)}
	w.Env = append(w.Env, "MINIO_ROOT_USER="+rootKey.ID, "MINIO_ROOT_PASSWORD="+rootKey.Secret,
		"AWS_ACCESS_KEY_ID="+rootKey.ID, "AWS_SECRET_ACCESS_KEY="+rootKey.Secret)
	if c.KMS {
		w.Env = append(w.Env, "MINIO_KMS_SECRET_KEY="+miniotest.KMSKey)
	}
	return w
}

// newWorld returns a world whose MinIO has a history, and is stopped.
func newWorld(t *testing.T, c miniotest.Config) *world {
	w := newEmptyWorld(t, c)
	w.minio.WriteHistory(w.random.Uint64(), historySteps)
	w.stopMinIO()
	return w
}

func (w *world) stopMinIO() {
	w.shown = w.observe(w.minio.URL)
	w.minio.Stop()
	w.files = w.readFiles()
}

func (w *world) launch(folders ...string) {
	w.LaunchRole("minio", slices.Concat([]string{"server", "--address", "127.0.0.1:0", "-o", "json"}, folders)...)
}

func (w *world) start(folders ...string) {
	w.launch(folders...)
	w.endpoint = w.Await().Endpoint
}

func (w *world) importLine(more ...string) []string {
	return slices.Concat([]string{"import"}, w.minio.Folders, more)
}

// expect runs a command, which must exit with code and print part.
func (w *world) expect(code int, part string, args ...string) string {
	w.t.Helper()
	cmd := w.Command(args...)
	out, err := cmd.CombinedOutput()
	w.t.Logf("ashlar %s\n%s", strings.Join(args, " "), out)
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), part) {
		w.t.Errorf("%v; want exit code %d and %q", err, code, part)
	}
	return string(out)
}

// send sends "METHOD PATH?QUERY". An empty key sends an anonymous GET.
func (w *world) send(endpoint string, key s3.OneKey, call string) *s3test.Answer {
	method, target, _ := strings.Cut(call, " ")
	u, err := url.Parse(target)
	must(w.t, err)
	if key.ID == "" {
		got, err := http.Get(endpoint + target)
		must(w.t, err)
		must(w.t, got.Body.Close())
		return &s3test.Answer{Status: got.StatusCode}
	}
	c := s3test.Client{Endpoint: endpoint, Key: key, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	got, err := c.Do(w.t.Context(), s3test.Request{Method: method, Path: u.Path, Query: u.Query()})
	must(w.t, err)
	return got
}

var settingValue = regexp.MustCompile(`<(Status|ObjectLockEnabled|Mode|Years|Days|ID|Prefix|Key|Value)>[^<]+`)

// observe returns what clients see of a server: its versions, its settings, and what each key may do.
func (w *world) observe(endpoint string) map[string]string {
	facts := w.observeVersions(endpoint)
	maps.Copy(facts, w.observeSettings(endpoint))
	return facts
}

func (w *world) observeVersions(endpoint string) map[string]string {
	facts := map[string]string{}
	for _, v := range miniotest.Observe(w.t, endpoint, rootKey.ID, rootKey.Secret) {
		facts[fmt.Sprintf("%s/%s, version %s", v.Bucket, v.Name, v.ID)] = describe(v)
	}
	return facts
}

func (w *world) observeSettings(endpoint string) map[string]string {
	facts := map[string]string{}
	for _, bucket := range []string{"plain", "versioned", "suspended", "locked"} {
		for _, setting := range []string{"versioning", "object-lock", "lifecycle", "tagging"} {
			call := "GET /" + bucket + "?" + setting
			switch got := w.send(endpoint, rootKey, call); {
			case got.Status == http.StatusOK:
				facts[call] = fmt.Sprint(slices.Sorted(slices.Values(settingValue.FindAllString(string(got.Body), -1))))
			case got.Status >= http.StatusInternalServerError:
				w.t.Fatalf("%s at %s: %d %s", call, endpoint, got.Status, got.Body)
			}
		}
	}
	for _, key := range append([]string{""}, miniotest.Keys...) {
		for _, call := range []string{"GET /plain/public/a", "GET /plain/empty", "GET /locked/held", "GET /plain", "PUT /plain/probe", "DELETE /plain/probe"} {
			facts[call+" by "+key] = fmt.Sprint(w.send(endpoint, s3.OneKey{ID: key, Secret: key + "-secret"}, call).Status)
		}
	}
	return facts
}

// describe omits what the manual lists as left behind: the storage class, and the kind of encryption.
func describe(v miniotest.Seen) string {
	maps.DeleteFunc(v.Header, func(name string, _ []string) bool {
		return name == "X-Amz-Storage-Class" || strings.HasPrefix(name, "X-Amz-Server-Side-Encryption")
	})
	const retainUntil = "X-Amz-Object-Lock-Retain-Until-Date"
	if until, err := time.Parse(time.RFC3339, v.Header.Get(retainUntil)); err == nil {
		v.Header.Set(retainUntil, until.Format(time.RFC3339Nano))
	}
	v.Header.Del("X-Amz-Checksum-Type")                                      // These releases do not send it.
	if hold := "X-Amz-Object-Lock-Legal-Hold"; v.Header.Get(hold) == "OFF" { // Ashlar omits a lifted hold.
		v.Header.Del(hold)
	}
	v.Modified = v.Modified.UTC()
	if slices.Contains([]string{"plain", "odd", "store", "files"}, v.Bucket) { // Without versioning, Ashlar lists whole seconds.
		v.Modified = v.Modified.Truncate(time.Second)
	}
	return fmt.Sprintf("%+v", v)
}

func (w *world) readFiles() map[string]string {
	files := map[string]string{}
	for _, drive := range w.minio.Folders {
		must(w.t, filepath.WalkDir(drive, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case path == drive: // It may be lost.
				return nil
			case err != nil:
				return err
			case path == filepath.Join(drive, "_ashlar"):
				return fs.SkipDir
			}
			info, err := entry.Info()
			must(w.t, err)
			var content []byte
			if !entry.IsDir() {
				content, err = os.ReadFile(path)
			}
			files[path] = fmt.Sprintf("%s %s %x", info.Mode(), info.ModTime(), sha256.Sum256(content))
			return err
		}))
	}
	return files
}

func (w *world) expectEqual(got, want map[string]string) {
	w.t.Helper()
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if got[name] != want[name] {
			w.t.Errorf("%s:\n got %s\nwant %s", name, got[name], want[name])
		}
	}
}

// expectMoved compares the running Ashlar with what MinIO has shown, and checks that MinIO's files are unchanged.
func (w *world) expectMoved() {
	w.t.Helper()
	w.expectEqual(w.observe(w.endpoint), w.shown)
	w.expectEqual(w.readFiles(), w.files)
	w.t.Logf("compared %d versions, settings and rights, and %d files and folders", len(w.shown), len(w.files))
}
