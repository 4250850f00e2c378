package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	ofCommand = "integration/server TestCommand"
	ofPage    = "integration/server TestPage"
	ofTool    = "integration/server TestTool"
	ofSeed    = "integration/server TestSeed"
	ofServer  = "server ."
	ofText    = "text ."
)

var (
	allScenarios = []string{ofCommand, ofPage, ofTool, ofSeed}
	allJobs      = append([]string{ofServer, ofText}, allScenarios...)
)

func TestAChangeRunsExactlyTheJobsThatDependOnIt(t *testing.T) {
	r := newRepository(t)
	r.expectPass(allJobs...)
	r.expectPass()
	for _, change := range []struct {
		file, text string
		runs       []string
	}{
		{"server/server.go", "\nconst More = 1\n", append([]string{ofServer}, allScenarios...)},
		{"cmd/ashlar/main.go", "\nconst more = 1\n", allScenarios},
		{"server/server_test.go", "\nconst more = 1\n", []string{ofServer}},
		{"text/testdata/new", "text", []string{ofText}},
		{"docs/read.md", " and more", []string{ofPage}},
		{"docs/unread.md", " and more", nil},
		{"list", "9 integration/server TestSeed -seed=7\n", []string{ofSeed + " -seed=7"}},
		{filepath.Join(r.tools, "tool"), "true\n", []string{ofTool}},
		{filepath.Join(r.tools, "unused"), "#!/bin/sh\n", nil},
		{"deploy/given-to-a-tool", "text", []string{ofTool}},
		{"go.mod", "// another library\n", append([]string{ofSeed + " -seed=7"}, allJobs...)},
	} {
		t.Log("changing", change.file)
		r.extend(change.file, change.text)
		r.expectPass(change.runs...)
	}
	t.Setenv("WORD", "not read with these seeds")
	r.expectPass()
	t.Setenv("ORDERS", t.TempDir())
	r.expectPass(ofCommand)

	r.commit()
	clone := t.TempDir()
	r.git("clone", ".", clone)
	t.Chdir(clone)
	r.expectPass()
}

func TestAFailureStaysUntilAnInputChanges(t *testing.T) {
	r := newRepository(t)
	end := r.order("fail")
	r.expectFailure("1 of 6 jobs have failed", allJobs...)
	end()
	r.expectFailure(ofCommand)
	if !strings.Contains(r.printed, "--- FAIL: TestCommand") {
		t.Errorf("the stored failure is not shown:\n%s", r.printed)
	}
	r.extend("docs/read.md", " and more")
	r.expectFailure(ofCommand, ofPage)

	r.write("cmd/ashlar/mend.go", "package main\n")
	r.expectPass(allScenarios...)
	must(t, os.Remove("cmd/ashlar/mend.go"))
	r.expectFailure(ofCommand)
}

func TestAMendedPageEndsItsFailure(t *testing.T) {
	r := newRepository(t)
	r.write("list", ofPage+"\n")
	r.write("docs/read.md", "wrong")
	r.expectFailure(ofPage, ofPage)
	must(t, os.Remove("docs/read.md"))
	r.expectPass(ofPage)
	r.write("docs/read.md", "right")
	r.expectPass(ofPage)
}

func TestAKilledJobCountsAsNotRun(t *testing.T) {
	r := newRepository(t)
	r.write("list", ofCommand+"\n"+ofPage+"\n")
	end := r.order("kill")
	if err := r.expect((*runner).runGate, ofPage); !errors.Is(err, errUnfinished) {
		t.Fatal(err)
	}
	end()
	r.expectPass(ofCommand)
}

func TestAStoppedRunIsContinued(t *testing.T) {
	r := newRepository(t)
	afterOneJob := func(gate *runner, ctx context.Context, lists []string) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		gate.out = watchedWriter{gate.out, "ok ", stop}
		return gate.runGate(ctx, lists)
	}
	r.write("list", ofPage+"\nmake wait\n")
	r.write("Makefile", "wait:\n\ttrue\n")
	if err := r.expect(afterOneJob, "make wait"); !errors.Is(err, errUnfinished) {
		t.Fatal(err)
	}
	withoutTime := func(gate *runner, ctx context.Context, lists []string) error {
		gate.end = time.Now()
		return gate.runGate(ctx, lists)
	}
	if err := r.expect(withoutTime); !errors.Is(err, errUnfinished) {
		t.Fatal(err)
	}
	r.expectPass(ofPage)
}

// watchedWriter calls found after a write that begins with prefix.
type watchedWriter struct {
	to     io.Writer
	prefix string
	found  func()
}

func (w watchedWriter) Write(text []byte) (int, error) {
	if strings.HasPrefix(string(text), w.prefix) {
		defer w.found()
	}
	return w.to.Write(text)
}

func TestAChangeDuringARunVoidsAPassButNoFailure(t *testing.T) {
	r := newRepository(t)
	r.write("list", ofCommand+"\n")
	end := r.order("edit")
	if err := r.expect((*runner).runGate); !errors.Is(err, errUnfinished) {
		t.Fatal(err)
	}
	end()
	r.expectPass(ofCommand)

	must(t, os.Remove("cmd/ashlar/new.go"))
	defer r.order("edit")()
	defer r.order("fail")()
	r.expectFailure(ofCommand, ofCommand)
}

func TestAJobGetsItsWordsAndMustFindItsTest(t *testing.T) {
	r := newRepository(t)
	t.Setenv("ASHLAR_SEED", "99")
	const failing = ofSeed + " -seed=13 WORD=given release"
	r.write("list", failing+"\n")
	r.expectFailure(failing, failing)
	if !strings.Contains(r.printed, "the seed is 13 fixed release") {
		t.Error(r.printed)
	}
	r.write("list", ofSeed+"/gone\nserver TestGone\n")
	r.expectFailure("2 of 2 jobs have failed", ofSeed+"/gone", "server TestGone")
	r.write("list", "gone .\n")
	r.expectFailure("must name a package that has tests")
	r.write("list", "server . raced\n")
	r.expectFailure(`"raced" in the line`)
}

func TestAJobMayIgnoreTheProduct(t *testing.T) {
	r := newRepository(t)
	const ignoring = ofPage + " " + ignoresProduct
	r.write("list", ignoring+"\n")
	r.expectPass(ignoring)
	r.extend("server/server.go", "\nconst More = 1\n")
	r.expectPass()
	for _, file := range []string{"deploy/chart", "Makefile", "docs/read.md"} {
		r.extend(file, "more")
		r.expectPass(ignoring)
	}
}

func TestAStoreKeepsFewResultsOfAJob(t *testing.T) {
	s, begun := store(t.TempDir()), time.Now()
	must(t, s.add(&result{Job: "a", Inputs: inputs{"a": "failed"}, Failure: "failed", Ended: begun}))
	for i := range 2 * mostKept {
		must(t, s.add(&result{Job: "a", Inputs: inputs{"a": fmt.Sprint(i)}, Ended: begun.Add(time.Duration(1 + i))}))
	}
	kept, err := s.list("a")
	must(t, err)
	if len(kept) != mostKept+1 || kept[0].Inputs["a"] != fmt.Sprint(2*mostKept-1) || !kept[mostKept].hasFailed() {
		t.Errorf("%d results are kept, from %v to %v", len(kept), kept[0], kept[len(kept)-1])
	}
}
