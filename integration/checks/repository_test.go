package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// repository is a small module with the real compiler, Git and tests, and the current folder of a test.
type repository struct {
	*testing.T
	cache, tools string
	// printed is the output of the last run.
	printed string
}

// scenarios fail or kill themselves as long as a file outside the repository says so, which is no input.
const scenarios = `package server

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	_ "example.com/m/integration/cluster"
)

var seed = flag.Int("seed", 0, "")

func isOrdered(name string) bool {
	_, err := os.Stat(filepath.Join(os.Getenv("ORDERS"), name))
	return err == nil
}

func TestCommand(t *testing.T) {
	if isOrdered("kill") {
		self, _ := os.FindProcess(os.Getpid())
		self.Kill()
		select {}
	}
	if isOrdered("edit") {
		os.WriteFile("../../cmd/ashlar/new.go", []byte("package main"), 0o600)
	}
	if out, err := exec.Command(os.Getenv("ASHLAR_TEST_BINARY")).CombinedOutput(); string(out) != "works" || isOrdered("fail") {
		t.Fatal(string(out), err)
	}
}

func TestPage(t *testing.T) {
	if page, _ := os.ReadFile("../../docs/read.md"); string(page) == "wrong" {
		t.Fatal("the page is wrong")
	}
}

func TestTool(t *testing.T) {
	if err := exec.Command("tool").Run(); err != nil {
		t.Fatal(err)
	}
}

func TestSeed(t *testing.T) {
	t.Log("the seed is", *seed, os.Getenv("ASHLAR_SEED"), os.Getenv("ASHLAR_TIER"))
	if *seed == 13 && os.Getenv("WORD") == "given" {
		t.Fail()
	}
}
`

const unitTest = "\n\nimport \"testing\"\n\nfunc TestUnit(t *testing.T) {}\n"

func newRepository(t *testing.T) *repository {
	tier.Need(t, tier.CI)
	tier.NeedLinux(t, "a script as a program")
	r := &repository{T: t, cache: t.TempDir(), tools: t.TempDir()}
	t.Chdir(t.TempDir())
	t.Setenv("PATH", r.tools+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Setenv("ORDERS", r.cache)
	for name, text := range map[string]string{
		"go.mod":                            "module example.com/m\n\ngo 1.27\n",
		".gitignore":                        "/logs/\n",
		"cmd/ashlar/main.go":                "package main\n\nimport \"example.com/m/server\"\n\nfunc main() { print(server.Answer) }\n",
		"server/server.go":                  "package server\n\nconst Answer = \"works\"\n",
		"server/server_test.go":             "package server" + unitTest,
		"text/text_test.go":                 "package text" + unitTest,
		"integration/cluster/cluster.go":    "package cluster\n",
		"integration/server/server_test.go": scenarios,
		"docs/read.md":                      "right",
		"docs/unread.md":                    "right",
		"list":                              "integration/server *\nothers .\n",
		filepath.Join(r.tools, "tool"):      "#!/bin/sh\n",
	} {
		r.write(name, text)
	}
	r.git("init")
	r.commit()
	return r
}

func (r *repository) write(name, text string) {
	must(r.T, os.MkdirAll(filepath.Dir(name), 0o750))
	must(r.T, os.WriteFile(name, []byte(text), 0o700))
}

func (r *repository) extend(name, text string) {
	before, _ := os.ReadFile(name)
	r.write(name, string(before)+text)
}

func (r *repository) git(args ...string) {
	_, err := output("git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
	must(r.T, err)
}

func (r *repository) commit() {
	r.git("add", ".")
	r.git("commit", "--allow-empty", "--no-gpg-sign", "-m", "Change")
}

// order makes the scenarios do something until the returned function is called.
func (r *repository) order(name string) (end func()) {
	r.write(filepath.Join(r.cache, name), "")
	return func() { must(r.T, os.Remove(filepath.Join(r.cache, name))) }
}

var endedJob = regexp.MustCompile(`(?m)^(?:ok|FAIL) .* elapsed  (.*)$`)

// expect calls a verb of a new runner, checks for which jobs it has stored a result, and returns its error.
func (r *repository) expect(verb func(*runner, context.Context, []string) error, want ...string) error {
	r.Helper()
	var printed strings.Builder
	err := verb(&runner{out: &printed, cache: r.cache, logs: "logs", sampleLoad: func() float64 { return 0 }}, r.Context(), []string{"list"})
	r.printed = printed.String()
	var ran []string
	for _, match := range endedJob.FindAllStringSubmatch(r.printed, -1) {
		ran = append(ran, match[1])
	}
	if !slices.Equal(slices.Sorted(slices.Values(ran)), slices.Sorted(slices.Values(want))) {
		r.Fatalf("these jobs have run: %q, want %q: %v\n%s", ran, want, err, r.printed)
	}
	return err
}

func (r *repository) expectPass(want ...string) {
	r.Helper()
	must(r.T, r.expect((*runner).runGate, want...))
}

func (r *repository) expectFailure(text string, want ...string) {
	r.Helper()
	if err := r.expect((*runner).runGate, want...); err == nil || !strings.Contains(err.Error(), text) {
		r.Fatalf("the error is %v, want %q\n%s", err, text, r.printed)
	}
}
