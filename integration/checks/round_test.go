package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (r *repository) expectRefusal(text string) {
	r.Helper()
	if err := checkRound(r.cache); !strings.Contains(fmt.Sprint(err), text) {
		r.Fatalf("the check of the round gives %v, want %q", err, text)
	}
}

func TestAReleaseNeedsAWholeRoundWithoutAnOpenFailure(t *testing.T) {
	r, search := newRepository(t), (*runner).search
	r.write("list", ofCommand+"\n"+ofPage+"\n")
	r.expectRefusal("no round")
	end := r.order("kill")
	must(t, r.expect(search, ofPage))
	end()
	r.expectRefusal("no round")

	// The pass stays in its round, although the product changes.
	r.write("cmd/ashlar/more.go", "package main\n")
	must(t, r.expect(search, ofCommand))
	must(t, checkRound(r.cache))

	end = r.order("fail")
	if r.expect(search, ofCommand, ofPage) == nil {
		t.Fatal("the search has not failed")
	}
	end()
	if r.expect(search) == nil {
		t.Fatal("the failure is forgotten")
	}
	r.expectRefusal(ofCommand)
	r.write("cmd/ashlar/mend.go", "package main\n")
	r.write("docs/internals/formats.md", "a new format")
	r.commit()
	must(t, r.expect(search, ofCommand))
	r.expectRefusal("docs/internals/formats.md")

	must(t, r.expect(search, ofCommand, ofPage))
	must(t, checkRound(r.cache))
	r.git("checkout", "HEAD~1")
	r.expectRefusal("not in this commit's history")
}

func TestEachRoundDrawsOtherSeeds(t *testing.T) {
	r, logs := newRepository(t), map[string]bool{}
	const drawing = ofSeed + " -seed=SEED"
	r.write("list", drawing+"\n")
	l, err := parseLine(drawing)
	must(t, err)
	for range 2 {
		must(t, r.expect((*runner).search, drawing))
		log, err := os.ReadFile(filepath.Join("logs", l.logName()))
		must(t, err)
		_, seed, _ := strings.Cut(string(log), "the seed is ")
		seed, _, _ = strings.Cut(seed, "\n")
		if logs[seed] || strings.Contains(seed, "fixed ") {
			t.Errorf("the seed %q is not fresh", seed)
		}
		logs[seed] = true
	}
}

func TestAProgramThatIsInstalledAgainRetriesNoFailure(t *testing.T) {
	r, search := newRepository(t), (*runner).search
	r.write("list", ofTool+"\n")
	r.extend(filepath.Join(r.tools, "tool"), "exit 1\n")
	if r.expect(search, ofTool) == nil {
		t.Fatal("the search has not failed")
	}
	r.write(filepath.Join(r.tools, "tool"), "#!/bin/sh\n")
	if r.expect(search) == nil {
		t.Fatal("the failure is forgotten")
	}
	r.write(".ci/tools", "another version of the program")
	must(t, r.expect(search, ofTool))
}
