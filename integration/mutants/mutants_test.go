package mutants

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var triesMutants = flag.Bool("mutants", false, "build each mutant, and check that its test fails")

var mutants = []struct{ file, function, result, pkg, test string }{
	// What is absent, unfinished or outdated gives an error.
	{"metaserver/state/bucket_gap.go", "FindBucketGap", "nil, nil", "client/s3", "TestUnfinishedForkIsNotShort"},
	{"metaserver/state/bucket_gap.go", "findAbsence", "nil, nil", "client/s3", "TestMissingBucketIsNotEmpty"},
	{"metaserver/state/bucket_gap.go", "findRunningReturn", "nil, nil", "metaserver/state", "TestBucketThatReturnsHasAGapUntilItsJobEnds"},
	{"cmd/internal/server/disks/memory.go", "refuseLeftBehind", "nil", "integration/server", "TestTheOldFolderOfAMovedStoreIsRefused"},
	{"cmd/internal/server/machine/mistyped.go", "refuseMistypedFolder", "nil", "integration/server", "TestAMistypedFolderWithTheSameKeyIsRefused"},
	// A job is refused before it starts, or it ends whole.
	{"metaserver/state/prefix_precheck.go", "guardPeaks", "nil", "metaserver/state", "TestPrecheckRefusesExactlyTheJobsThatFail"},
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// writeOverlay returns the file with which the compiler reads a changed copy of path.
func writeOverlay(t *testing.T, path, function, result string) string {
	dir, text := t.TempDir(), string(must(os.ReadFile(path)))
	header := regexp.MustCompile(`(?m)^func (\(.*?\) )?` + function + `\(.*\{$`).FindString(text)
	if header == "" {
		t.Fatalf("%s has no function %s", path, function)
	}
	write := func(name string, content []byte) string {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	changed := write("changed.go", []byte(strings.Replace(text, header, fmt.Sprintf("%s\nif true { return %s }", header, result), 1)))
	return write("overlay.json", must(json.Marshal(map[string]map[string]string{"Replace": {path: changed}})))
}

func TestMutants(t *testing.T) {
	if !*triesMutants {
		t.Skip("`make mutants` runs it")
	}
	top := must(filepath.Abs("../.."))
	t.Setenv("ASHLAR_TIER", "ci")
	t.Setenv("ASHLAR_TEST_BINARY", "")
	t.Setenv("RAPID_NOFAILFILE", "true")
	for _, m := range mutants {
		t.Run(m.function, func(t *testing.T) {
			// A scenario builds the command with the flags of its environment.
			t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -overlay="+writeOverlay(t, filepath.Join(top, m.file), m.function, m.result))
			run := exec.CommandContext(t.Context(), "go", "test", "-tags=scenarios,pebblegozstd", "-count=1", "-run=^"+m.test+"$", "./"+m.pkg)
			run.Dir = top
			if out, _ := run.CombinedOutput(); !strings.Contains(string(out), "--- FAIL: "+m.test) {
				t.Errorf("%s has not noticed the mutant:\n%s", m.test, out)
			}
		})
	}
}
