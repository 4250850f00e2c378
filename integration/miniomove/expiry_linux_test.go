//go:build scenarios

package miniomove

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

const day = 24 * time.Hour

func ruleOf(action string, days int) []byte {
	const start = "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter>"
	return []byte(start + fmt.Sprintf(action, days) + "</Rule></LifecycleConfiguration>")
}

const (
	current    = "<Expiration><Days>%d</Days></Expiration>"
	noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>%d</NoncurrentDays></NoncurrentVersionExpiration>"
)

func (w *world) putAged(path string, days int) (versionID string) {
	date := time.Now().Add(-time.Duration(days) * day).UTC().Format(time.RFC3339)
	header, _ := w.minio.Do(http.MethodPut, path, noise(100), "X-Minio-Source-Mtime", date)
	return header.Get("X-Amz-Version-Id")
}

var expiryDate = regexp.MustCompile(`expiry-date="([^"]+)"`)

func (w *world) readExpiry(endpoint, path string) time.Time {
	w.t.Helper()
	found := expiryDate.FindStringSubmatch(w.send(endpoint, rootKey, "HEAD "+path).Header.Get("X-Amz-Expiration"))
	if found == nil {
		w.t.Fatalf("%s has no date of expiry", path)
	}
	date, err := http.ParseTime(found[1])
	must(w.t, err)
	return date
}

func (w *world) setRules(bucket string, rules []byte) {
	c := s3test.Client{Endpoint: w.endpoint, Key: rootKey, HTTP: http.DefaultClient}
	got, err := c.Do(w.t.Context(), s3test.Request{Method: http.MethodPut, Path: "/" + bucket, Query: map[string][]string{"lifecycle": {""}}, Body: rules})
	if must(w.t, err); got.Status != http.StatusOK {
		w.t.Fatalf("%d %s", got.Status, got.Body)
	}
}

func TestObjectsExpireOnMinIOsDay(t *testing.T) {
	w := newSmallWorld(t, 1)
	w.minio.Restart()
	w.minio.Do(http.MethodPut, "logs", nil)
	w.putAged("logs/old", 28)
	w.putAged("logs/young", 10)
	w.minio.Do(http.MethodPut, "logs?lifecycle", ruleOf(current, 30))
	w.minio.MC("version", "enable", "m/files")
	replacedLongAgo, replacedLately := w.putAged("files/a", 50), w.putAged("files/a", 40)
	w.putAged("files/a", 2)
	promised := map[string]time.Time{"old": w.readExpiry(w.minio.URL, "/logs/old"), "young": w.readExpiry(w.minio.URL, "/logs/young")}
	w.minio.Stop()
	expectPromised := func(bucket, name string, sooner time.Duration) {
		t.Helper()
		if got, want := w.readExpiry(w.endpoint, "/"+bucket+"/"+name), promised[name].Add(-sooner); !got.Equal(want) {
			t.Errorf("%s/%s expires on %s, not on %s", bucket, name, got, want)
		}
	}

	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=pause")
	w.start(w.minio.Folders...)
	expectPromised("logs", "old", 0)
	w.setRules("logs", ruleOf(current, 20))
	w.setRules("files", ruleOf(noncurrent, 20))
	w.Stop() // A start looks for changed rules at once.
	w.start(w.minio.Folders...)
	awaitExpired := func(path string) {
		wait.Until(t, path+" expires while the move is paused", func() bool {
			return w.send(w.endpoint, rootKey, "HEAD "+path).Status == http.StatusNotFound
		})
	}
	awaitExpired("/logs/old")
	w.setRules("files", ruleOf(noncurrent, 21)) // Otherwise the leader's scan would rest for ten minutes.
	awaitExpired("/files/a?versionId=" + replacedLongAgo)
	w.expect(0, "", "minio", "move", "resume")
	w.awaitState(ended)
	w.expectStatus(http.StatusOK, "HEAD /files/a?versionId="+replacedLately)
	expectPromised("logs", "young", 10*day)

	w.expect(0, "copied 2 versions", w.importLine("logs", "--into", "same-rule")...)
	expectPromised("same-rule", "old", 0)
	w.expectStatus(http.StatusOK, "PUT /other-rule")
	w.setRules("other-rule", ruleOf(current, 5))
	soonest := time.Now().Add(5 * day).Truncate(day)
	w.expect(exitPartial, "copied 2 versions", w.importLine("logs", "--into", "other-rule")...)
	if got := w.readExpiry(w.endpoint, "/other-rule/old"); got.Before(soonest) || got.After(soonest.Add(day)) {
		t.Errorf("under a rule that MinIO did not have, the object expires on %s", got)
	}
	if plan := w.expect(0, "", "lifecycle", "dry-run", "other-rule", "--in", "4d"); strings.Contains(plan, "young") {
		t.Error("the scan is earlier than the header")
	}
}

func TestOnlineImportKeepsAges(t *testing.T) {
	w := newSmallWorld(t, 1)
	w.minio.Restart()
	const keepsOne = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>" +
		"<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
	for bucket, actions := range map[string]string{"logs": current, "counted": current + keepsOne} {
		w.minio.Do(http.MethodPut, bucket, nil)
		w.minio.MC("version", "enable", "m/"+bucket)
		w.putAged(bucket+"/old", 28)
		w.minio.Do(http.MethodPut, bucket+"?lifecycle", ruleOf(actions, 30))
	}
	w.putAged("files/old", 28)
	w.start("data")
	soonest := time.Now().Add(30 * day).Truncate(day)
	w.expect(0, "", "import", w.minio.URL, "--from-env")
	if got, want := w.readExpiry(w.endpoint, "/logs/old"), w.readExpiry(w.minio.URL, "/logs/old"); !got.Equal(want) {
		t.Errorf("the object expires on %s, not on %s", got, want)
	}

	// MinIO has no rule for files. In counted, the markers of both stores would push out the last version.
	w.setRules("files", ruleOf(current, 30))
	for _, path := range []string{"/files/old", "/counted/old"} {
		if got := w.readExpiry(w.endpoint, path); got.Before(soonest) {
			t.Errorf("%s has kept its age, and expires on %s", path, got)
		}
	}
}

func TestMinIOsOriginsAndSessions(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	w.minio.Restart()
	w.minio.MC("admin", "config", "set", "m", "api", "cors_allow_origin=https://app.test")
	must(t, exec.CommandContext(t.Context(), "curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:sts", "-u", rootKey.ID+":"+rootKey.Secret,
		"-d", "Action=AssumeRole&Version=2011-06-15", w.minio.URL+"/").Run())
	w.minio.Stop()
	expectOrigins := func(want string) {
		t.Helper()
		var allowed []string
		for _, origin := range []string{"https://app.test", "https://other.test"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.endpoint+"/files/a", nil)
			must(t, err)
			r.Header.Set("Origin", origin)
			got, err := http.DefaultClient.Do(r)
			must(t, err)
			must(t, got.Body.Close())
			if got.Header.Get("Access-Control-Allow-Origin") != "" {
				allowed = append(allowed, origin)
			}
		}
		if got := strings.Join(allowed, " "); got != want {
			t.Errorf("the allowed origins are %q, not %q", got, want)
		}
	}
	w.startOnVolume()
	if !strings.Contains(w.Log(), "1 session with temporary credentials") {
		t.Error("the log says nothing of the temporary credentials")
	}
	expectOrigins("https://app.test")
	w.awaitRedundancy()
	w.expect(0, "freed", w.freeLine("--yes")...)
	w.Stop()
	w.startOnVolume()
	expectOrigins("https://app.test")
	w.Stop()
	w.Env = append(w.Env, "MINIO_API_CORS_ALLOW_ORIGIN=*")
	w.startOnVolume()
	expectOrigins("https://app.test https://other.test")
}

func TestStoreThatNeverServedBeginsAgain(t *testing.T) {
	w := newSmallWorld(t, 1, "a")
	invalid := filepath.Join(w.minio.Folders[0], "ashlar.metadata")
	must(t, os.Mkdir(invalid, 0o700))
	w.refused("cannot begin")
	must(t, os.Remove(invalid))
	w.inMinIO("DELETE /files/a", "PUT /files/b")
	w.startOnVolume()
	w.expectStatus(http.StatusOK, "GET /files/b")
	w.expectStatus(http.StatusNotFound, "GET /files/a")
	if len(w.find("_ashlar-old-*")) != 1 {
		t.Error("the first store was not set aside")
	}
}
