package soak

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/table"
)

const (
	// settleLimit is longer than the feeds keep their events, and than idle sessions last.
	settleLimit = 20 * time.Minute
	settlePause = 15 * time.Second
)

// history says by how much the store may exceed the idle one, because of what it remembers on purpose. The letters are
// the tables of metaserver/state/core_tablekeys.go.
var history = map[string]int{
	"rows a": auditRows,
	// Seven disks and their metaservers were replaced, machines have joined, and two more logins exist.
	"rows n": 7, "rows i": 7, "rows m": 3, "rows J": 6, "rows K": 6,
	// The backups of the metadata are larger by the audit log.
	"files": 30, "bytes": 8 << 20,
}

// measureIdle measures a store that has only ever had the locked data.
func (s *soak) measureIdle(u *users) map[string]int {
	idle := s.startAlone("idle", "1", "2", "3", "4", "5", "6")
	createBuckets(s.T, idle.Machine, u.receiver)
	u.lockForYears([]*s3test.Client{idle.S3(idle.started, idle.started.Key())})
	useLevel4(idle.Machine)
	idle.Run("cluster", "backup", "--into-blocks")
	defer idle.Stop()
	return s.measure(idle)
}

// waitForIdle waits until the store has no more rows, files and bytes than the idle one.
func (s *soak) waitForIdle(want map[string]int) {
	for begin := time.Now(); ; sleep.For(s.Context(), settlePause) {
		got := s.measure(s.hosts[0])
		var all, left []string
		for _, name := range slices.Sorted(maps.Keys(got)) {
			line := fmt.Sprintf("%s: %d (idle: %d)", name, got[name], want[name])
			if all = append(all, line); got[name] > want[name]+history[name] {
				left = append(left, line)
			}
		}
		passed := time.Since(begin).Round(time.Second)
		switch {
		case left == nil:
			s.Logf("as an idle store after %v: %s", passed, strings.Join(all, ", "))
			return
		case passed > settleLimit:
			s.Fatalf("left after %v: %s", passed, strings.Join(left, ", "))
		}
		s.Logf("left after %v: %s", passed, strings.Join(left, ", "))
	}
}

// measure counts the rows of each table, in a backup, and the block files with their bytes.
func (s *soak) measure(h *host) map[string]int {
	dir, err := os.MkdirTemp(h.Dir, "measure")
	must(s.T, err)
	defer func() { _ = os.RemoveAll(dir) }()
	h.Run("cluster", "backup", "--plain", filepath.Join(dir, "backup"))
	backup, err := os.ReadFile(filepath.Join(dir, "backup"))
	must(s.T, err)
	// The secrets follow the snapshot.
	_, size, _, err := bundle.Verify(bytes.NewReader(backup))
	must(s.T, err)
	must(s.T, os.Mkdir(filepath.Join(dir, "table"), 0o700))
	_, err = bundle.Read(bytes.NewReader(backup[:size]), filepath.Join(dir, "table"), func(bundle.Header) error { return nil })
	must(s.T, err)
	rows, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(dir, "table")})
	must(s.T, err)
	defer func() { _ = rows.Close() }()
	counts := map[string]int{}
	must(s.T, rows.Scan(nil, nil, func(key, _ []byte) bool {
		counts["rows "+string(key[:1])]++
		return true
	}))

	var disks []struct {
		Blocks int
		Used   int `json:"used_bytes"`
	}
	listed := h.Run("disk", "list", "-o", "json")
	must(s.T, json.Unmarshal([]byte(listed), &disks))
	for _, d := range disks {
		counts["files"] += d.Blocks
		counts["bytes"] += d.Used
	}
	if counts["files"] == 0 || counts["bytes"] == 0 {
		s.Fatalf("the locked data has no files: %s", listed)
	}
	return counts
}
