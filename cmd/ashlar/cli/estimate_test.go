package cli_test

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/estimate"
	"github.com/ashlar/ashlar/integration/tier"
)

func writeEstimatedFolder(t *testing.T) string {
	dir, content := t.TempDir(), fixedNoise(6<<20)
	for name, content := range map[string][]byte{"monday": content, "tuesday": append([]byte("new"), content...), "note.txt": []byte("inline"), "x.tmp": fixedNoise(1 << 20)} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("monday", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func runAlone(t *testing.T, args ...string) (code int, stdout, stderr string) {
	var out, err strings.Builder
	cmd := command(t, args...)
	cmd.Stdout, cmd.Stderr = &out, &err
	_ = cmd.Run() // The exit code tells.
	return cmd.ProcessState.ExitCode(), out.String(), err.String()
}

func runEstimate(t *testing.T, wantCode int, args ...string) (r estimate.Result, stderr string) {
	t.Helper()
	code, stdout, stderr := runAlone(t, append([]string{"estimate", "--json"}, args...)...)
	if err := json.Unmarshal([]byte(stdout), &r); err != nil || code != wantCode {
		t.Fatalf("exit %d, %v: %s%s", code, err, stdout, stderr)
	}
	return r, stderr
}

func TestEstimateOfAFolder(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	dir := writeEstimatedFolder(t)
	code, stdout, stderr := runAlone(t, "estimate", dir, "--exclude", "*.tmp")
	if t.Log(stdout); code != 0 || !strings.HasPrefix(stdout, "4 objects, 12 MiB\n") || !strings.Contains(stdout, "Every block was counted. Expect real block files within 10 %, and metadata within 30 %.") ||
		!strings.Contains(stdout, "\n  ashlar bucket set BUCKET --cut by-content --co") {
		t.Errorf("exit %d: %s", code, stderr)
	}
	if r, _ := runEstimate(t, 0, filepath.Join(dir, "monday"), filepath.Join(dir, "link")); r.Bytes != 12<<20 || r.Ways[0].UniqueBytes != 6<<20 {
		t.Errorf("a file, and a link that is named: %+v", r)
	}
	for line, want := range map[string]string{
		dir + " " + dir + "/none": "none", dir + " --copies 0": "copies", dir + " --code 1+1": "data blocks", dir + " --parallel 0": "in parallel",
		"s3://photos": "URL first", "http://127.0.0.1:1": "--source-key",
	} {
		if code, stdout, stderr := runAlone(t, strings.Fields("estimate "+line)...); code == 0 || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %s%s", line, code, stdout, stderr)
		}
	}

	t.Run("with a socket", func(t *testing.T) {
		socket, err := net.Listen("unix", filepath.Join(dir, "s"))
		if err != nil {
			t.Skip(err) // The path may be too long.
		}
		defer socket.Close()
		if r, stderr := runEstimate(t, app.ExitPartial, dir); r.Unread != 1 || r.Objects != 5 || !strings.Contains(stderr, filepath.Join(dir, "s")+":") {
			t.Errorf("%+v: %s", r, stderr)
		}
	})
}

func TestEstimateOfAStore(plain *testing.T) {
	tier.Need(plain, tier.CI)
	plain.Parallel()
	t, dir := newImportTest(plain), writeEstimatedFolder(plain)
	t.expect(0, "", "bucket", "create", "docs", "--versioning", "enabled")
	t.expect(0, "", "cp", "-r", dir, "ashlar://docs/a")
	t.expect(0, "", "rm", "docs/a/monday")
	source := []string{t.gateway.URL, "--source-key", t.keyFile, "--exclude", "/x.tmp"}
	local, _ := runEstimate(plain, 0, dir, "--exclude", "/x.tmp")
	remote, _ := runEstimate(plain, 0, append(source, "docs/a/")...)
	for i := range local.Ways {
		for _, o := range []*estimate.Outcome{&local.Ways[i], &remote.Ways[i]} {
			o.WithCopies, o.WithCode = estimate.Space{}, estimate.Space{} // The names differ.
		}
	}
	if local.Objects++; !reflect.DeepEqual(local, remote) { // The delete marker counts.
		t.Errorf("the folder has\n%+v, and the store\n%+v", local, remote)
	}
	if all, _ := runEstimate(plain, 0, source...); all.Objects != 6 {
		t.Errorf("all buckets: %+v", all)
	}
	if r, stderr := runEstimate(plain, app.ExitPartial, append(source, "none", "docs")...); r.Unread != 1 || r.Objects != 6 || !strings.Contains(stderr, "none/") {
		t.Errorf("%+v: %s", r, stderr)
	}
}

func TestListInExcludeStopsCopiesAndDeletions(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	dir := writeEstimatedFolder(t)
	if code, _, stderr := runAlone(t, "estimate", dir, "--exclude", "*.a,*.b"); code != 2 || !strings.Contains(stderr, "looks like several patterns") {
		t.Errorf("estimate: exit %d: %s", code, stderr)
	}
	// Each line has a second mistake, which stops it before it needs a cluster.
	for line, want := range map[string]string{
		"rm -r docs --no-wait":        "looks like several patterns",
		"sync a b --delete":           "looks like several patterns",
		"sync a b --delete --dry-run": "looks like several patterns",
		"sync a b":                    "looks like several patterns",
		"cp -r a b --no-wait":         "looks like several patterns",
	} {
		for _, list := range []string{"*.a,*.b", ".env,id_rsa", "a/ b/"} {
			if _, _, stderr := runAlone(t, append(strings.Fields(line), "--exclude", list)...); !strings.Contains(stderr, want) {
				t.Errorf("%s --exclude %q: %s", line, list, stderr)
			}
		}
	}
}
