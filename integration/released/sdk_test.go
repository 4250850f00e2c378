package released_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/integration/cluster"
)

var apidiff = flag.String("apidiff", "", "path of golang.org/x/exp/cmd/apidiff; `make api` gives it")

const module = "github.com/ashlar/ashlar"

// importable is the least number of packages that programs could import in the last release.
const importable = 54

// rising has the constants whose job is to change.
var rising = []string{"./metaserver/state.FeatureLevel", "./metaserver.FeatureLevel"}

// moved has the old and new folders of the packages that have moved within internal since the last release, and whose
// types exported names use. A program can use values of such a type, but cannot name it, so it does not notice the move.
var moved = map[string]string{
	"atrest":      "security/atrest",
	"awsquery":    "s3/awsquery",
	"backupparts": "backup/backupparts",
	"blockindex":  "block/blockindex",
	"direct":      "block/inprocess",
	"diskwatch":   "disk/diskwatch",
	"links":       "network/links",
	"moving":      "minio/moving",
	"readonly":    "health/readonly",
	"relay":       "network/relay",
	"setuprecord": "health/setuprecord",
	"slashes":     "s3/slashes",
	"trace":       "logging/trace",
	"yield":       "pacing/yield",
}

// TestExportedNames compares the exported names of every importable package outside integration with those of the
// last release. TestDeprecatedNames has the names that only earlier releases had.
func TestExportedNames(t *testing.T) {
	if *apidiff == "" {
		t.Skip("needs a tool that is not ours: `make api` runs it")
	}
	today := filepath.Join(t.TempDir(), "today")
	runAPIDiff(t, "-m", "-w", today, module)
	release := cluster.LastRelease
	old := decompress(t, filepath.Join(sets, cluster.FolderOfRelease(release), "api.zip.zst"))
	for name, change := range incompatibleChanges(t, old, today) {
		t.Errorf("a program built against %s no longer builds: %s: %s", release, name, change)
	}
	unrelated := filepath.Join(t.TempDir(), "unrelated")
	runAPIDiff(t, "-m", "-w", unrelated, module+"/protocol/retention")
	if len(incompatibleChanges(t, old, unrelated)) < importable-1 {
		t.Errorf("the comparison does not notice that packages of %s are gone", release)
	}
}

// incompatibleChanges returns the changes between two exports that could break a program, by name.
func incompatibleChanges(t *testing.T, old, today string) map[string]string {
	t.Helper()
	changes := map[string]string{}
	for line := range strings.Lines(runAPIDiff(t, "-m", "-incompatible", old, today)) {
		name, change, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "- "), ": ")
		hasRisen := slices.Contains(rising, name) && strings.HasPrefix(change, "value changed")
		if !hasRisen && !isOnlyMove(change) {
			changes[name] = change
		}
	}
	return changes
}

// isOnlyMove reports whether the two types that a change names differ in nothing but the paths in moved.
func isOnlyMove(change string) bool {
	const internal = module + "/internal/"
	types, isOfType := strings.CutPrefix(change, "changed from ")
	old, today, _ := strings.Cut(types, " to ")
	expected := old
	for from, to := range moved {
		expected = strings.ReplaceAll(expected, internal+from+".", internal+to+".")
	}
	return isOfType && expected != old && expected == today
}

func TestOnlyMovesAreExcused(t *testing.T) {
	for from, to := range moved {
		paths := strings.NewReplacer("OLD", module+"/internal/"+from, "NEW", module+"/internal/"+to)
		for change, want := range map[string]bool{
			"changed from func(*OLD.T) OLD.U to func(*NEW.T) NEW.U": true,
			"changed from func(OLD.T) to func(NEW.T, int)":          false,
			"changed from OLD.T to *NEW.T":                          false,
			"changed from OLD.T to NEW.U":                           false,
			"changed from OLD.T to NEW/other.T":                     false,
			"changed from T to T":                                   false,
			"removed":                                               false,
		} {
			if change = paths.Replace(change); isOnlyMove(change) != want {
				t.Errorf("%s: excused is %t, not %t", change, !want, want)
			}
		}
	}
}

func runAPIDiff(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), *apidiff, args...)
	var complaint strings.Builder
	cmd.Dir, cmd.Stderr = "../..", &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &complaint)
	}
	return string(out)
}

// decompress returns the path of a plain copy of file.
func decompress(t *testing.T, file string) string {
	t.Helper()
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	d, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	plain, err := d.DecodeAll(packed, nil)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "old")
	if err := os.WriteFile(path, plain, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
