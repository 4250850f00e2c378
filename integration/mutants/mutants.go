package mutants

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Variable is the environment variable that names the function to disable. Without it, a [Build] behaves as the product.
const Variable = "MUTANT_FUNCTION"

// mutant makes a function return result at once.
type mutant struct{ file, function, result string }

var all = []mutant{
	{"metaserver/state/bucket_gap.go", "FindBucketGap", "nil, nil"},
	{"metaserver/state/bucket_gap.go", "findAbsence", "nil, nil"},
	{"metaserver/state/bucket_gap.go", "findRunningReturn", "nil, nil"},
	{"cmd/internal/server/disks/memory.go", "refuseLeftBehind", "nil"},
	{"cmd/internal/server/machine/mistyped.go", "refuseMistypedFolder", "nil"},
	{"metaserver/state/prefix_precheck.go", "guardPeaks", "nil"},
	{"metaserver/schedule/reserve.go", "hasLostRedundancy", "true"},
	{"metaserver/schedule/conversions.go", "awaitsConversion", "false"},
	{"metaserver/schedule/conversions.go", "keepsCopiesUntilCoded", "false"},
	{"metaserver/space/plan.go", "judge", "nil"},
	{"metaserver/space/joins.go", "whyJoinWaits", `""`},
	{"metaserver/api/stopping/decide.go", "findOnlyCopies", `""`},
	{"metaserver/api/stopping/decide.go", "findUnreliableCopies", `""`},
	{"metaserver/replica/suffrage/next.go", "seatsMirror", "false"},
	{"cmd/internal/app/literal/period.go", "CheckPeriod", "nil"},
	{"cmd/internal/report/key_name.go", "listKeysNamed", "nil, nil"},
	{"protocol/access/grant.go", "HasName", "true"},
	{"client/s3/request_host.go", "refuseWriteToOtherBucket", "nil"},
	{"cmd/internal/setup/apply/source.go", "repeats", "false"},
	{"cmd/internal/setup/apply/removal.go", "planRemovals", "nil"},
	{"protocol/access/gain.go", "Gains", "false"},
	{"metaserver/state/bucket_owner.go", "handOverACL", ""},
	{"metaserver/state/bucket_firstcopy.go", "findFirstCopy", "nil, nil"},
	{"metaserver/state/webhook_rules.go", "guardUndelivered", "nil"},
	{"metaserver/state/object_attributehistory.go", "rewindAttributes", "o"},
	{"metaserver/state/undo_attributes.go", "undoAttributes", "nil, true"},
	{"metaserver/api/authz_blockservers.go", "rolesOfClientPath", "trust.Anybody"},
	{"cmd/ashlar/cli/serve/secret_output.go", "mayPrintSecret", "true"},
	{"metaserver/state/bucket_storage.go", "draftStorage", "nil, nil"},
	{"cmd/internal/console/web/shown.go", "checkShown", "nil"},

	// Package rights has the tests of these.
	{"protocol/access/binding.go", "isBoundTo", "true"},
	{"metaserver/state/identity_names.go", "WasNameUsed", "false, nil"},
	{"metaserver/state/key_former.go", "retireSecret", ""},
	{"cmd/internal/setup/apply/first_key.go", "planFormerFirstKeys", "nil"},
	{"cmd/internal/server/machine/login.go", "revokeFormerLogins", "nil"},
	{"metaserver/api/authz_fork.go", "protectPublication", "nil"},
}

// Choose sets [Variable] until the test ends. The test fails if the function has no mutant.
func Choose(t *testing.T, function string) {
	t.Helper()
	if !slices.ContainsFunc(all, func(m mutant) bool { return m.function == function }) {
		t.Fatalf("%s has no mutant; add it to integration/mutants/mutants.go", function)
	}
	t.Setenv(Variable, function)
}

// Build is the product with all mutants. The compiler reads changed copies of their files.
type Build struct {
	// Command is the path of `ashlar`.
	Command string

	top, overlay string
}

// NewBuild compiles the command from the repository in the folder top. Its files last until the test ends.
func NewBuild(t *testing.T, top string) *Build {
	t.Helper()
	top, err := filepath.Abs(top)
	must(t, err)
	b := &Build{top: top, overlay: writeOverlay(t, top)}
	b.Command = b.compile(t, "cmd/ashlar", "build")
	return b
}

// compile returns the program that a go command makes of a package. All get the same flags, so that they share the cache.
func (b *Build) compile(t *testing.T, pkg string, command ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	args := append(command, "-tags=scenarios,pebblegozstd", "-overlay", b.overlay, "-o", program, "./"+pkg)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = b.top
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("cannot build %s with the mutants: %v\n%s", pkg, err, out)
	}
	return program
}

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

func writeOverlay(t *testing.T, top string) string {
	t.Helper()
	changed := map[string]string{}
	for _, m := range all {
		path := filepath.Join(top, m.file)
		if changed[path] == "" {
			text, err := os.ReadFile(path)
			must(t, err)
			changed[path] = packageClause.ReplaceAllString(string(text), `$0; import environment "os"`)
		}
		header := regexp.MustCompile(`(?m)^func (\(.*?\) )?` + m.function + `\(.*\{$`).FindString(changed[path])
		if header == "" {
			t.Fatalf("%s has no function %s", m.file, m.function)
		}
		guard := fmt.Sprintf(" if environment.Getenv(%q) == %q { return %s }", Variable, m.function, m.result)
		changed[path] = strings.Replace(changed[path], header, header+guard, 1)
	}
	dir, copies := t.TempDir(), map[string]string{}
	for path, text := range changed {
		changedCopy := filepath.Join(dir, fmt.Sprint(len(copies), ".go"))
		must(t, os.WriteFile(changedCopy, []byte(text), 0o600))
		copies[path] = changedCopy
	}
	text, err := json.Marshal(map[string]any{"Replace": copies})
	must(t, err)
	overlay := filepath.Join(dir, "overlay.json")
	must(t, os.WriteFile(overlay, text, 0o600))
	return overlay
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
