package app

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/protocol"
)

func newApp(t *testing.T, args ...string) (*App, *bytes.Buffer) {
	t.Helper()
	var stderr bytes.Buffer
	a := New(Config{Out: &bytes.Buffer{}, Err: &stderr, Env: func(string) (string, bool) { return "", false }})
	root := &cobra.Command{Use: "ashlar", Run: func(*cobra.Command, []string) {}}
	a.BindFlags(root)
	if err := root.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	if err := a.ApplySettings(root); err != nil {
		t.Fatal(err)
	}
	return a, &stderr
}

func TestEveryKindHasAnExitCode(t *testing.T) {
	failed := map[protocol.Kind]bool{protocol.Internal: true, protocol.Disk: true}
	for k := protocol.Internal; k.String() != fmt.Sprintf("kind-%d", k); k++ {
		code := ExitCode(fmt.Errorf("wrapped: %w", &protocol.Error{Kind: k}))
		if (code == ExitFailed) != failed[k] || code == ExitOK {
			t.Errorf("%s ends with %d", k, code)
		}
	}
}

func TestExitCodesOfOtherErrors(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{&Partial{Failed: 1, All: 2}, ExitPartial},
		{os.ErrNotExist, ExitNotFound},
		{context.Canceled, ExitCanceled},
		{fmt.Errorf("other"), ExitFailed},
	} {
		if got := ExitCode(c.err); got != c.want {
			t.Errorf("%v: got %d, want %d", c.err, got, c.want)
		}
	}
}

func TestReport(t *testing.T) {
	a, stderr := newApp(t)
	a.PrintError(protocol.Errorf(protocol.Full, "disk 1"))
	if got := stderr.String(); !strings.HasPrefix(got, "ashlar: full: disk 1\n        add disks") {
		t.Errorf("got %q", got)
	}
	a, stderr = newApp(t, "-o", "json")
	a.PrintError(&Partial{Failed: 1, All: 3})
	const want = `{"error":{"kind":"partial","detail":"1 of 3 failed","exit_code":10}}` + "\n"
	if got := stderr.String(); got != want {
		t.Errorf("got %q", got)
	}
	a, stderr = newApp(t, "-o", "json")
	a.PrintError(fmt.Errorf("stat a: %w", os.ErrNotExist))
	if got := stderr.String(); !strings.Contains(got, `"kind":"not-found"`) {
		t.Errorf("for a missing file: %q", got)
	}
}

// TestReportBeforeSettle: cobra can refuse a command line before ApplySettings has run.
// The error still has the form that -o asks for.
func TestReportBeforeSettle(t *testing.T) {
	a, stderr := newApp(t)
	a.output = "json"
	a.PrintError(protocol.Errorf(protocol.InvalidArgument, "no such flag"))
	if got := stderr.String(); !strings.HasPrefix(got, `{"error":{"kind":"invalid-argument"`) {
		t.Errorf("got %q", got)
	}
}

// TestOpenGivesUpOnSilence: a server that accepts connections but never responds must not
// block the command.
func TestOpenGivesUpOnSilence(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	a, _ := newApp(t, "--endpoints", ln.Addr().String(), "--connect-timeout", "100ms")
	if _, err := a.OpenClient(t.Context()); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("got %v", err)
	}
	a.connectTimeout = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.OpenClient(ctx); ExitCode(err) != ExitCanceled {
		t.Fatalf("got %v", err)
	}
}

func TestAGivenConnectTimeoutIsExact(t *testing.T) {
	a, _ := newApp(t, "--connect-timeout", defaultConnectTimeout.String())
	ctx, cancel := a.limitOpening(t.Context(), nil)
	defer cancel()
	if _, isFixed := ctx.Deadline(); !isFixed {
		t.Error("the timeout may grow")
	}
}

// TestWaitingIsExplained: the reason says what has happened to the metaservers, in words that fit the user, who has
// canceled nothing.
func TestWaitingIsExplained(t *testing.T) {
	for _, c := range []struct {
		why  error
		want string
	}{
		{protocol.Errorf(protocol.NotLeader, "metaserver 0123 leads"), "their leader has changed, or does not respond;"},
		{protocol.Errorf(protocol.UnknownOutcome, "the caller canceled: %w", context.DeadlineExceeded), "one did not respond in time;"},
		{protocol.Errorf(protocol.Unavailable, "an election is under way"), "an election is under way;"},
	} {
		a, stderr := newApp(t)
		a.noteWaiting(c.why)
		if !strings.Contains(stderr.String(), "waiting for the metaservers: "+c.want) {
			t.Errorf("%v: %q", c.why, stderr)
		}
	}
}

func TestLogger(t *testing.T) {
	for _, args := range [][]string{{"--log-level", "loud"}, {"--log-format", "xml"}} {
		a, _ := newApp(t, args...)
		if _, err := a.NewLogger(0); ExitCode(err) != ExitUsage {
			t.Errorf("%v: got %v", args, err)
		}
	}
	a, stderr := newApp(t, "--log-format", "json", "--log-level", "error")
	log, err := a.NewLogger(0)
	if err != nil {
		t.Fatal(err)
	}
	log.Info("quiet")
	log.Error("loud")
	if got := stderr.String(); strings.Contains(got, "quiet") || !strings.Contains(got, `"msg":"loud"`) {
		t.Errorf("got %q", got)
	}
}

// TestExpect: if a command line is refused before its flags were read, the error is
// printed in the form that its -o flag asks for.
func TestExpect(t *testing.T) {
	for line, want := range map[string]bool{
		"status --bogus -o json":        true,
		"status --bogus --output=json":  true,
		"status --bogus --output json":  true,
		"status -ojson --bogus":         true,
		"status --bogus":                false,
		"status --bogus -o":             false,
		"status --bogus -o table":       false,
		"status --bogus -- -o json":     false,
		"put --bogus json docs/-o json": false,
	} {
		a, stderr := newApp(t)
		a.DetectJSON(strings.Fields(line))
		a.PrintError(protocol.Errorf(protocol.InvalidArgument, "unknown flag"))
		if got := strings.HasPrefix(stderr.String(), "{"); got != want {
			t.Errorf("%s: told %s", line, stderr)
		}
	}
}

// TestLimitMemory: GOMEMLIMIT decides about the memory if it is set.
func TestLimitMemory(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	t.Setenv("GOMEMLIMIT", "1GiB")
	LimitMemory(memoryTarget)
	if got := debug.SetMemoryLimit(-1); got != before {
		t.Errorf("with GOMEMLIMIT, the limit becomes %d", got)
	}
	t.Setenv("GOMEMLIMIT", "")
	LimitMemory(memoryTarget)
	if got := debug.SetMemoryLimit(-1); got != memoryTarget {
		t.Errorf("without GOMEMLIMIT, the limit becomes %d", got)
	}
}
