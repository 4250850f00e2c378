package cli

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
)

// startPair starts one metaserver and one blockserver. It returns a function that runs a command against them, and a
// file that needs a block.
func startPair(t *testing.T, cfg metaserver.Config) (run func(args ...string) (int, string, string), file string) {
	cfg.Dir, cfg.Bootstrap = t.TempDir(), true
	meta := servers.StartMeta(t, cfg)
	block := servers.StartBlock(t, meta, store.Dir{Path: t.TempDir()})
	t.Cleanup(func() { servers.Close(t, block, meta) })
	file = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, make([]byte, 3<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(args ...string) (int, string, string) {
		return runCommand(t, nil, append(args, "--endpoints", meta.ClientAddr())...)
	}, file
}

// TestSmallIsNotWrong: one metaserver and one blockserver with one copy are as good as one disk allows.
func TestSmallIsNotWrong(t *testing.T) {
	t.Parallel()
	run, file := startPair(t, metaserver.Config{Redundancy: 1})
	if code, stdout, _ := run("node", "may-stop", "1"); code != app.ExitAlwaysNeeded || !strings.Contains(stdout, "too few blockservers are left") {
		t.Errorf("may-stop: exit %d, %s", code, stdout)
	}
	if code, _, stderr := run("put", file, "docs/file"); code != 0 {
		t.Fatalf("put: exit %d, %s", code, stderr)
	}
	wait.Until(t, "all is well", func() bool {
		code, _, _ := run("doctor")
		_, stdout, _ := run("status")
		return code == 0 && strings.HasPrefix(stdout, "All is well: 1 metaserver and 1 blockserver respond") &&
			strings.Contains(stdout, "survives  neither the loss of a disk nor of this machine\n")
	})
	var s report.Status
	_, stdout, _ := run("status", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &s); err != nil || s.Survives == nil || s.SurvivesNow == nil || *s.SurvivesNow.Disk != (report.Outcome{Data: "lost"}) {
		t.Errorf("%v: %s", err, stdout)
	}
}

// TestPutWithoutQuorum: with the default quorum, one blockserver is too few. A put waits only while the cluster starts.
func TestPutWithoutQuorum(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	run, file := startPair(t, metaserver.Config{})
	const why, command = "a write needs 2 blockservers (the write quorum), and the cluster has only 1", "ashlar cluster set --copies 1 --quorum 1"
	wait.Until(t, "a put fails without waiting", func() bool {
		code, _, stderr := run("put", file, "docs/file")
		if code != app.ExitUnavailable || !strings.Contains(stderr, why) || !strings.Contains(stderr, "`"+command+"`") {
			t.Fatalf("put: exit %d, %s", code, stderr)
		}
		return !strings.Contains(stderr, "still trying")
	})
	if found := findWrongBy(t, run); found[0].Code != "no-write-quorum" || !strings.Contains(found[0].Next, "`"+command+" --endpoints ") {
		t.Errorf("doctor finds %+v", found)
	}
}

// TestFailingBackupsHoldGarbage: the last backup pins a block that is deleted afterwards, and the next backup fails.
func TestFailingBackupsHoldGarbage(t *testing.T) {
	t.Parallel()
	started := make(chan *metaserver.Server, 1)
	run, file := startPair(t, metaserver.Config{Redundancy: 1, Grace: -1, BackupEvery: time.Hour, Beside: func(ctx context.Context, s *metaserver.Server) {
		started <- s
		<-ctx.Done()
	}})
	if code, _, stderr := run("put", file, "docs/file"); code != 0 {
		t.Fatalf("put: exit %d, %s", code, stderr)
	}
	backups := (<-started).Backups()
	begun, err := backups.Begin(t.Context())
	if err := errors.Join(err, backups.Complete(t.Context(), begun)); err != nil {
		t.Fatal(err)
	}
	backups.NoteEnd(errors.New("it has failed"))
	if _, stdout, _ := run("doctor"); strings.Contains(stdout, "garbage") {
		t.Errorf("without garbage: %s", stdout)
	}
	if code, _, stderr := run("rm", "docs/file"); code != 0 {
		t.Fatalf("rm: exit %d, %s", code, stderr)
	}
	wait.Until(t, "doctor says why the garbage stays", func() bool {
		code, stdout, _ := run("doctor")
		return code == app.ExitUnhealthy && strings.Contains(stdout, "(1 block unreferenced), and the last attempt failed: it has failed")
	})
}

func findWrongBy(t *testing.T, run func(...string) (int, string, string)) []report.Finding {
	var d report.Doctor
	code, stdout, _ := run("doctor", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &d); err != nil || code != app.ExitUnhealthy {
		t.Fatalf("doctor: exit %d, %s", code, stdout)
	}
	return d.Findings
}
