package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/dispatch"
)

// findWrong waits until `ashlar doctor` finds all of codes, and returns what it finds then.
func findWrong(t *testing.T, endpoint string, codes ...string) []report.Finding {
	t.Helper()
	var found []report.Finding
	wait.Until(t, fmt.Sprintf("doctor finds %v", codes), func() bool {
		code, stdout, _ := runCommand(t, nil, "doctor", "-o", "json", "--endpoints", endpoint)
		var d report.Doctor
		if err := json.Unmarshal([]byte(stdout), &d); err != nil || !hasCodes(d.Findings, codes) {
			return false
		}
		if want := map[bool]int{true: app.ExitUnhealthy, false: app.ExitOK}[slices.ContainsFunc(d.Findings, func(f report.Finding) bool { return f.Wrong })]; code != want {
			t.Errorf("doctor exits with %d, not %d, on %+v", code, want, d.Findings)
		}
		found = d.Findings
		return true
	})
	return found
}

func hasCodes(found []report.Finding, codes []string) bool {
	if len(codes) == 0 {
		critical, warnings := report.CountWrong(found)
		return critical+warnings == 0
	}
	for _, code := range codes {
		if !slices.ContainsFunc(found, func(f report.Finding) bool { return f.Code == code }) {
			return false
		}
	}
	return true
}

func putRandom(t *testing.T, c *client.Client, size int) {
	t.Helper()
	content := make([]byte, size)
	rand.NewChaCha8([32]byte{7}).Read(content)
	if _, err := c.Put(t.Context(), "docs", "random", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// TestDoctor: on a real cluster, what is killed is named, and what is worst stands first.
func TestDoctor(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := ashlartest.Start(t, func(cfg *embedded.Config) { cfg.Timing = dispatch.Timing{PingEvery: 50 * time.Millisecond} })
	putRandom(t, c.Client(), 100_000)
	at := c.Endpoints()[0]
	findWrong(t, at)
	var code int
	var stdout, stderr string
	// A put returns before its third copy is counted.
	if !wait.For(func() bool {
		code, stdout, _ = runCommand(t, nil, "doctor", "--endpoints", at)
		return code == 0 && stdout == "All is well.\n"
	}) {
		t.Errorf("a cluster that is well: exit %d, %q", code, stdout)
	}

	if err := c.KillBlockserver(0); err != nil {
		t.Fatal(err)
	}
	findWrong(t, at, "blockserver-silent", "blocks-at-risk")
	follower := 1
	if c.Leader() == follower {
		follower = 2
	}
	if err := errors.Join(c.KillBlockserver(1), c.KillBlockserver(2), c.KillMetaserver(follower)); err != nil {
		t.Fatal(err)
	}
	var found []report.Finding
	wait.Until(t, "the blocks are counted exactly", func() bool {
		found = findWrong(t, at, "blocks-unreadable", "metaserver-silent", "no-spare-metaserver")
		return found[1].Code == "blocks-unreadable" && !strings.HasPrefix(found[1].What, "up to ")
	})
	if found[0].Code != "blockserver-silent" || found[0].Severity != "critical" || found[1].Cause != "blockserver-silent "+found[0].Subject {
		t.Errorf("the cause of the worst is not the first: %+v", found)
	}
	if next := found[1].Next; strings.Contains(next, "remove") || !strings.Contains(next, "last copy") || !strings.Contains(next, "scrub damaged --endpoints "+at) {
		t.Errorf("the advice is %q", next)
	}
	for _, code := range []string{"blockserver-silent", "metaserver-silent"} {
		wait.Until(t, code+" has its cause", func() bool {
			return slices.ContainsFunc(findWrong(t, at, code), func(f report.Finding) bool {
				return f.Code == code && strings.Contains(strings.Join(f.Evidence, ""), "refused") && f.Steps[0].Action == advice.ActionStartServer
			})
		})
	}
	// The leader counts again when it notices the next silent node.
	if !wait.For(func() bool {
		code, stdout, stderr = runCommand(t, nil, "status", "--endpoints", at)
		return strings.HasPrefix(stdout, "WRONG   blockserver ") && strings.Contains(stdout, "also: 1 block has no reachable copy")
	}) || code != 0 || !strings.Contains(stdout, "`ashlar doctor` shows 3 more") || !strings.Contains(stdout, "scrub damaged") || strings.Count(stdout, "WRONG") != 1 {
		t.Errorf("status: exit %d, %s%s", code, stdout, stderr)
	}
}

// TestDoctorOnDisksClocksAndBackups starts servers again with a disk too few, a disk that
// is full, and a clock that is a month ahead.
func TestDoctorOnDisksClocksAndBackups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	metaDir, a, b, full := filepath.Join(dir, "meta"), filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "full")
	meta := servers.StartMeta(t, metaserver.Config{Dir: metaDir, Bootstrap: true, Beside: func(ctx context.Context, s *metaserver.Server) {
		backup.Run(ctx, s, time.Second, slog.New(slog.DiscardHandler))
	}})
	first, second := servers.StartBlock(t, meta, store.Dir{Path: a}, store.Dir{Path: b}), servers.StartBlock(t, meta, store.Dir{Path: full})
	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	putRandom(t, c, 1<<20)
	wait.Until(t, "the metadata is backed up", func() bool {
		last, _, err := meta.LastBackup(t.Context())
		return err == nil && !last.Version.IsZero()
	})
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	servers.Close(t, first, second, meta)

	if err := os.Rename(b, b+"-gone"); err != nil {
		t.Fatal(err)
	}
	meta = servers.StartMeta(t, metaserver.Config{Dir: metaDir, ClockOffset: 30 * 24 * time.Hour, BackupEvery: time.Hour})
	first, second = servers.StartBlock(t, meta, store.Dir{Path: a}, store.Dir{Path: b}), servers.StartBlock(t, meta, store.Dir{Path: full, Capacity: 100_000})
	findWrong(t, meta.ClientAddr(), "disk-failed", "blockserver-full", "clock-wrong", "backup-old", "scrub-late", "no-spare-metaserver", "too-few-blockservers")
	for named := false; !named; { // as soon as both blockservers have told their time
		named = slices.ContainsFunc(findWrong(t, meta.ClientAddr(), "clock-wrong"), func(f report.Finding) bool {
			return strings.HasPrefix(f.What, "the clock of metaserver") && strings.Contains(f.What, "ahead of the others")
		})
	}
	servers.Close(t, first, second, meta)
}
