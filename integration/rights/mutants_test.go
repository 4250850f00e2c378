//go:build scenarios

package rights

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var triesMutants = flag.Bool("mutants", false, "build a command with mutants, and check that the model notices each")

// mutantVariable names the mutant that a process runs as.
const mutantVariable = "RIGHTS_MUTANT"

// mutant makes a function return at once.
type mutant struct {
	file, function, result string
	breaks                 string
	steps                  []step
}

var mutants = []mutant{
	{"protocol/access/binding.go", "isBoundTo", "true", nameIsNoIdentity, []step{(*story).reuseBucketName}},
	{"metaserver/state/identity_names.go", "WasNameUsed", "false, nil", nameIsNoIdentity, []step{(*story).reuseUserName, (*story).reuseRoleName}},
	{"metaserver/state/key_former.go", "retireSecret", "", takenIsGone, []step{(*story).startWithOldSecret}},
	{"cmd/internal/setup/apply/first_key.go", "planFormerFirstKeys", "nil", takenIsGone, []step{(*story).changeSecret}},
	{"cmd/internal/server/machine/login.go", "revokeFormerLogins", "nil", takenIsGone, []step{(*story).swapDisk}},
	{"metaserver/api/authz_fork.go", "protectPublication", "nil", copyIsNoMoreOpen, []step{(*story).publishSnapshot}},
}

// buildWithMutants builds one command for all mutants. The compiler reads changed copies of their files.
func buildWithMutants(t *testing.T) string {
	dir, replaced := t.TempDir(), map[string]string{}
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, m := range mutants {
		path := filepath.Join(top, m.file)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		header := regexp.MustCompile(`(?m)^func (\(.*?\) )?` + m.function + `\(.*\{$`).FindString(string(text))
		if header == "" {
			t.Fatalf("%s has no function %s", m.file, m.function)
		}
		changed := strings.Replace(string(text), header, fmt.Sprintf("%s\nif environment.Getenv(%q) == %q { return %s }", header, mutantVariable, m.function, m.result), 1)
		changed = regexp.MustCompile(`(?m)^package \w+$`).ReplaceAllString(changed, `$0; import environment "os"`)
		replaced[path] = write(m.function+".go", changed)
	}
	binary := filepath.Join(dir, "ashlar")
	build := exec.Command("go", "build", "-overlay", write("overlay.json", toJSON(object{"Replace": replaced})), "-o", binary, "./cmd/ashlar")
	build.Dir = top
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return binary
}

func TestMutants(t *testing.T) {
	if !*triesMutants {
		t.Skip("`make mutants` runs it")
	}
	defer func(plain string) { ashlar = plain }(ashlar)
	ashlar = buildWithMutants(t)
	for _, m := range mutants {
		t.Run(m.function, func(t *testing.T) {
			t.Setenv(mutantVariable, m.function)
			rule, how := newStory(newWorld(t, rand.New(rand.NewPCG(quickSeed, 0)))).play(m.steps...)
			t.Log(how)
			if rule != m.breaks {
				t.Errorf("the broken rule is %q, not %q", rule, m.breaks)
			}
		})
	}
}
