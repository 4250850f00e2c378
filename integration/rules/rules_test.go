package rules

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

const root = "../.."

// loadRoot parses the repository once for all tests.
var loadRoot = sync.OnceValues(func() (*Tree, error) { return Load(root) })

func loadTree(t *testing.T, at string) *Tree {
	t.Helper()
	read := func() (*Tree, error) { return Load(at) }
	if at == root {
		read = loadRoot
	}
	tree, err := read()
	if err != nil {
		t.Fatal(err)
	}
	if len(tree.Packages) == 0 {
		t.Fatalf("no packages below %s", at)
	}
	return tree
}

func loadBad(t *testing.T, rule string) *Tree {
	t.Helper()
	return loadTree(t, filepath.Join("testdata", rule))
}

// checkClean fails with every finding in the tree.
func checkClean(t *testing.T, found []Finding) {
	t.Helper()
	for _, f := range found {
		t.Error(f)
	}
}

// checkReports fails unless exactly the wanted findings came, each given as a piece
// of its printed form.
func checkReports(t *testing.T, found []Finding, want ...string) {
	t.Helper()
	left := map[int]bool{}
	for i := range found {
		left[i] = true
	}
	for _, w := range want {
		hit := -1
		for i, f := range found {
			if left[i] && strings.Contains(f.String(), w) {
				hit = i
				break
			}
		}
		if hit < 0 {
			t.Errorf("not reported: %s", w)
			continue
		}
		delete(left, hit)
	}
	for i, f := range found {
		if left[i] {
			t.Errorf("reported without being bad: %s", f)
		}
	}
}

func TestArrows(t *testing.T) {
	checkClean(t, CheckArrows(loadTree(t, root)))
}

func TestArrowsReportsBadSource(t *testing.T) {
	checkReports(t, CheckArrows(loadBad(t, "arrows")),
		"must not import github.com/hashicorp/raft",
		"must not import blockserver:",
		"must not import client:",
		"must not import metaserver/state:",
		"nowhere: stands in no room",
		"cmd must not import integration/wait: only tests may",
	)
}

func TestSDK(t *testing.T) {
	deps, err := RunGo(root, "list", "-deps", "./client")
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, CheckSDK(strings.Fields(deps)))
	modules, err := RunGo(root, "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./client")
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, CheckModules(strings.Fields(modules)))
}

func TestSDKReportsBadSource(t *testing.T) {
	found := CheckSDK([]string{"fmt", "github.com/hashicorp/raft-boltdb/v2", "github.com/hashicorp/rafty"})
	checkReports(t, found, "needs github.com/hashicorp/raft-boltdb/v2")

	modules := []string{Module, Module}
	for i := range mostModules + 1 {
		modules = append(modules, "example.com/m"+string(rune('a'+i)))
	}
	checkReports(t, CheckModules(modules), fmt.Sprintf("needs %d other modules", mostModules+1))
	checkClean(t, CheckModules(modules[:len(modules)-1]))
}

// keptFiles lists the files that the repository keeps.
func keptFiles(t *testing.T) []string {
	t.Helper()
	files, err := exec.Command("git", "-C", root, "ls-files", "-z").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimRight(string(files), "\x00"), "\x00")
}

func TestTop(t *testing.T) {
	checkClean(t, CheckTop(keptFiles(t)))
}

func TestTopReportsBadSource(t *testing.T) {
	files := []string{"go.mod", "client/doc.go", "meta0/replica/raft.db", "meta0/ashlar-meta.json", "n0.log"}
	checkReports(t, CheckTop(files), "meta0: does not belong", "n0.log: does not belong")
}

func TestNames(t *testing.T) {
	checkClean(t, CheckNames(keptFiles(t)))
}

func TestNamesReportsBadNames(t *testing.T) {
	files := []string{"a/good", "a/nul-byte", "a/nul", "b/aux.txt", "b/what?", "docs/Read.md", "docs/read.md"}
	checkReports(t, CheckNames(files), "a/nul: a module zip", "b/aux.txt: a module zip", "b/what?: a module zip", "docs/read.md: a module zip refuses two")
}

func TestPurity(t *testing.T) {
	tree := loadTree(t, root)
	for _, p := range tree.Packages {
		if !slices.Contains(PureRooms, p.Dir) || p.Name() == "" {
			continue
		}
		info, err := TypeCheck(tree, p)
		if err != nil {
			t.Fatal(err)
		}
		checkClean(t, CheckPurity(tree, p, info))
	}
}

func TestPurityReportsBadSource(t *testing.T) {
	tree := loadBad(t, "purity")
	info, err := TypeCheck(tree, tree.Packages[0])
	if err != nil {
		t.Fatal(err)
	}
	checkReports(t, CheckPurity(tree, tree.Packages[0], info),
		"must not import os",
		"must not use time.Now",
		"starts no goroutine",
		"never walks a Go map",
		"must not use maps.Keys",
		"changes no global: total",
		"changes no global: table",
		"changes no global: total",
		"has no channel",
	)
}

func TestExits(t *testing.T) {
	checkClean(t, CheckExits(loadTree(t, root)))
}

func TestExitsReportsBadSource(t *testing.T) {
	checkReports(t, CheckExits(loadBad(t, "exits")), "bad.go:15: os.Exit", "log.Fatalf")
}

func TestTimes(t *testing.T) {
	checkClean(t, CheckTimes(loadTree(t, root)))
	checkReports(t, CheckTimes(loadBad(t, "times")), "bad.go:5: time.DateTime")
}

func TestSideEffects(t *testing.T) {
	checkClean(t, CheckSideEffects(loadTree(t, root)))
	checkReports(t, CheckSideEffects(loadBad(t, "sideeffects")), "bad_test.go:6: only tests import time/tzdata")
}

func TestDocumentation(t *testing.T) {
	tree := loadTree(t, root)
	checkClean(t, CheckPackageComments(tree))
	checkClean(t, CheckExportedComments(tree))
}

func TestDocumentationReportsBadSource(t *testing.T) {
	tree := loadBad(t, "documentation")
	checkReports(t, CheckPackageComments(tree), "client: package client opens with no prose", "blockserver: the package comment begins")
	checkReports(t, CheckExportedComments(tree), "exported Exported", "exported Type", "exported Method", "exported Constant", "exported Third")
}

func TestEnvironments(t *testing.T) {
	checkClean(t, CheckEnvironments(loadTree(t, root)))
}

func TestEnvironmentsReportsBadSource(t *testing.T) {
	checkReports(t, CheckEnvironments(loadBad(t, "environments")), "bad_test.go:5")
}

func TestSleeps(t *testing.T) {
	checkClean(t, CheckSleeps(loadTree(t, root)))
}

func TestSleepsReportsBadSource(t *testing.T) {
	checkReports(t, CheckSleeps(loadBad(t, "sleeps")), "bad_test.go:5", "bad_test.go:8", "bad_test.go:16", "bubble_test.go:15", "bubble_test.go:23", "bubble_test.go:25")
}

func TestSleepsKnowsWhereThePausesAre(t *testing.T) {
	if _, err := os.Stat(filepath.Join(root, sleepPackage)); err != nil {
		t.Errorf("the rule misses the pauses of a package that has moved: %v", err)
	}
}

func TestWords(t *testing.T) {
	found, err := CheckWords(root)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, found)
}

func TestWordsReportsBadSource(t *testing.T) {
	for _, line := range []string{
		"see /ro" + "ot/go/bin/x", "cp /ho" + "me/ann/x", "GOPROXY=https://pro" + "xy.golang.org", "Co-Auth" + "ored-By: x",
		"made with Cl" + "aude", "// TO" + "DO later", "// as in issue" + " 12", "cd /tmp/ash" + "lar/x",
	} {
		if len(findWords("x.go", []byte("ok\n"+line+"\n"))) != 1 {
			t.Errorf("not reported once: %s", line)
		}
	}
	for _, line := range []string{"https://example.com/ro" + "ot/x", "$HOME/work", "the method" + " of todoist", "./ashlar/ho" + "me", "authority: x", "// (hashicorp/raft issue" + " 697)"} {
		if found := findWords("x.go", []byte(line)); len(found) > 0 {
			t.Errorf("reported without being bad: %s", found)
		}
	}
}

func TestLinks(t *testing.T) {
	found, err := CheckLinks(root)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, found)
}

func TestLinksReportsBadPage(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "there.md"), "[a](https://example.com/x#y) [b](there.md#its-part-2) [c](#its-part-2-1)\n[d](gone.md)\n"+
		"[e](#comment) [f](there.md#other)\n## It's `part` 2?\n### Its part 2\n```\n# comment [g](code.md)\n```\n")
	found, err := CheckLinks(dir)
	if err != nil {
		t.Fatal(err)
	}
	checkReports(t, found, "there.md:2: links to gone.md", "there.md:3: links to #comment", "there.md:3: links to #other")
}

func TestFresh(t *testing.T) {
	tier.NeedProgram(t, "protoc")
	at, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	fresh := t.TempDir()
	if err := Generate(at, t.TempDir(), fresh); err != nil {
		t.Fatal(err)
	}
	found, err := CheckFresh(at, fresh)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, found)
}

func TestFreshAssembly(t *testing.T) {
	fresh := t.TempDir()
	if err := GenerateAssembly(root, fresh); err != nil {
		t.Fatal(err)
	}
	found, err := CheckFresh(root, fresh)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, found)
}

func TestFreshReportsStaleCode(t *testing.T) {
	at, fresh := t.TempDir(), t.TempDir()
	for name, pair := range map[string][2]string{
		"same.pb.go":  {"// \tprotoc        v3.1\npackage a\n", "// \tprotoc        v4.2\npackage a\n"},
		"other.pb.go": {"package a\n", "package b\n"},
	} {
		writeFile(t, filepath.Join(at, name), pair[0])
		writeFile(t, filepath.Join(fresh, name), pair[1])
	}
	writeFile(t, filepath.Join(fresh, "new.pb.go"), "package c\n")
	found, err := CheckFresh(at, fresh)
	if err != nil {
		t.Fatal(err)
	}
	checkReports(t, found, "other.pb.go: is stale", "new.pb.go: is stale")
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
