package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
)

// writeRandom is the script command `random FILE BYTES SEED`, which writes random bytes.
func writeRandom(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: random FILE BYTES SEED")
	}
	size, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	var seed [32]byte
	copy(seed[:], args[2])
	f, err := os.Create(ts.MkAbs(args[0]))
	ts.Check(err)
	_, err = io.CopyN(f, rand.NewChaCha8(seed), size)
	ts.Check(errors.Join(err, f.Close()))
}

// expectExit is the script command `exits CODE PROGRAM ARGS...`. It runs a program that
// must exit with the code, or with one of several that commas separate. With a first
// argument stderr=TEXT, the text must appear on standard error.
func expectExit(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE [stderr=TEXT] PROGRAM ARGS...")
	}
	want := args[0]
	text, checked := strings.CutPrefix(args[1], "stderr=")
	if checked {
		args = args[1:]
	}
	err := ts.Exec(args[1], args[2:]...)
	got := 0
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		got = failed.ExitCode()
	} else {
		ts.Check(err)
	}
	if !slices.Contains(strings.Split(want, ","), strconv.Itoa(got)) {
		ts.Fatalf("exit code is %d, not %s", got, want)
	}
	if stderr := ts.ReadFile("stderr"); checked && !strings.Contains(stderr, text) {
		ts.Fatalf("standard error has no %q", text)
	}
}

// applyPlanned is the script command `apply CHANGES...`. It plans changes of the layout
// and applies them at the version that the plan has printed.
func applyPlanned(ts *testscript.TestScript, neg bool, args []string) {
	if neg {
		ts.Fatalf("usage: apply CHANGES...")
	}
	plan := slices.Clone(args)
	if at := slices.Index(plan, "--reason"); at >= 0 {
		plan = slices.Delete(plan, at, at+2)
	}
	ts.Check(ts.Exec("ashlar", append([]string{"layout", "plan", "-o", "json"}, plan...)...))
	var printed struct {
		LayoutVersion uint64 `json:"layout_version"`
	}
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &printed))
	ts.Check(ts.Exec("ashlar", append([]string{"layout", "apply", "--if-version", strconv.FormatUint(printed.LayoutVersion, 10)}, args...)...))
}

// waitFor is the script command `waitfor PATTERN PROGRAM ARGS...`. It repeats a program
// until it succeeds and its standard output matches, as with the command `stdout`.
func waitFor(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: waitfor PATTERN PROGRAM ARGS...")
	}
	pattern, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	// Each try starts a process, so the pauses grow with the wait.
	for begun := time.Now(); ; time.Sleep(50*time.Millisecond + time.Since(begun)/4) {
		if err := ts.Exec(args[1], args[2:]...); err == nil && pattern.MatchString(ts.ReadFile("stdout")) {
			return
		}
		if time.Since(begun) > time.Minute {
			ts.Fatalf("%q did not come about", args[0])
		}
	}
}

// sameTree is the script command `sametree A B`, which compares contents, modes, times
// and links.
func sameTree(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: sametree A B")
	}
	const limit = 20
	differences, err := localfs.Compare(context.Background(), ts.MkAbs(args[0]), ts.MkAbs(args[1]), limit)
	ts.Check(err)
	if neg == (len(differences) == 0) {
		ts.Fatalf("differences: %s", strings.Join(differences, "\n"))
	}
	if neg {
		return
	}
	out, err := exec.Command("diff", "-r", "--no-dereference", ts.MkAbs(args[0]), ts.MkAbs(args[1])).CombinedOutput()
	if err != nil || len(bytes.TrimSpace(out)) > 0 {
		ts.Fatalf("diff -r: %v\n%s", err, out)
	}
}

// makeFIFO is the script command `fifo NAME`.
func makeFIFO(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: fifo NAME")
	}
	ts.Check(syscall.Mkfifo(ts.MkAbs(args[0]), 0o600))
}
