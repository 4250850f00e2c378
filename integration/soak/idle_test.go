//go:build scenarios && linux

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
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// settleLimit is longer than the ten minutes that the session of a killed client lasts.
	settleLimit = 20 * time.Minute
	settlePause = 15 * time.Second
)

const (
	copies = 3
	// removedDisks are the six plain disks and a lost one.
	removedDisks = 7
	// mostSenders is enough for the keys, the machines' logins, and a certificate for each start of a metaserver.
	mostSenders, rowsOfSender = 30, 5
)

// measures are what a store has, by name. "rows x" counts the table x of metaserver/state/core_tablekeys.go.
type measures map[string]int

// listAllowances says by how much a store of this age may exceed the idle one, because of what it remembers on purpose.
func listAllowances(age time.Duration, got measures) measures {
	// Only the three backups of the metadata can have more blocks: no other objects are allowed, and `ashlar verify`
	// recounts the references. They are larger by the rows below, and by the log of the table.
	references, backups := got["references"], got["bytes of backups"]
	return measures{
		"references": references, "bytes of backups": backups, "bytes of files": copies * backups,
		"rows p": references/protocol.MaxBlocksPerPage + 3,

		"rows !": 1, "rows a": auditRows,
		"rows +": protocol.MaxAuditSummaries, "rows -": protocol.MaxAuditSummaries, "rows =": protocol.MaxAuditSummaries,
		// A row for each second, minute and hour in which a bucket with a trash has changed.
		"rows D": int(age/time.Second+age/time.Minute+age/time.Hour) + 3,
		"rows d": protocol.MaxEndedPrefixJobs,
		// Machines make join tokens for their own servers. The next new token deletes those that have ended.
		"rows J": protocol.MaxJoinTokens,
		// The last 16 layouts, and the last 32 sweeps with the current one.
		"rows L": 16, "rows S": 33,
		// The numbers of removed disks stay taken. Each revokes its own certificate, and its machine's login.
		"rows n": removedDisks, "rows i": removedDisks, "rows C": 2 * removedDisks,
		"rows &": rowsOfSender * mostSenders,
		// The key of the second site.
		"rows K": 1,
		// The replicator and the leader's backups go on, each in a session with its last results.
		"rows s": 2, "rows r": 2 * protocol.SessionWindow,
	}
}

// measureIdle measures a store that has only ever had the locked data.
func (s *soak) measureIdle(u *users) measures {
	idle := s.startAlone("idle", "1", "2", "3", "4", "5", "6")
	createBuckets(s.T, idle.Machine, u.receiver)
	u.lockForYears([]*s3test.Client{idle.S3(idle.started, idle.started.Key())})
	idle.Run("cluster", "backup", "--into-blocks")
	defer idle.Stop()
	counts := s.measure(idle)
	// What its own backups have just left is no standard.
	counts["blocks that nothing uses"], counts["files that no block needs"] = 0, 0
	return counts
}

// waitForIdle waits until the store has no more rows, files and bytes than the idle one.
func (s *soak) waitForIdle(want measures) {
	closeSessions := sync.OnceFunc(s.restartFollowers)
	for begin := time.Now(); ; sleep.For(s.Context(), settlePause) {
		got := s.measure(s.hosts...)
		allowed := listAllowances(time.Since(s.begin), got)
		var all, left []string
		for _, name := range slices.Sorted(maps.Keys(got)) {
			line := fmt.Sprintf("%s: %d (idle: %d)", name, got[name], want[name])
			if all = append(all, line); got[name] > want[name]+allowed[name] {
				left = append(left, line)
			}
		}
		passed := time.Since(begin).Round(time.Second)
		switch {
		case left == nil:
			s.Logf("as an idle store after %v: %s", passed, strings.Join(all, ", "))
			return
		case passed > settleLimit:
			s.Errorf("left after %v: %s", passed, strings.Join(left, ", "))
			return
		}
		s.Logf("left after %v: %s", passed, strings.Join(left, ", "))
		// An earlier restart could hide work that is stuck.
		if len(left) == 1 && strings.HasPrefix(left[0], "rows s:") {
			closeSessions()
		}
	}
}

// restartFollowers makes two gateways close their pooled sessions, which would take ten minutes to expire. A leaked
// session stays.
func (s *soak) restartFollowers() {
	for _, h := range s.hosts[1:] {
		h.restart(func() {})
		s.awaitVoters()
	}
}

// measure counts the rows of each table, in a backup, and the block files with their bytes.
func (s *soak) measure(hosts ...*host) measures {
	h := hosts[0]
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
	_, err = bundle.Folder{Dir: filepath.Join(dir, "table")}.Unpack(bytes.NewReader(backup[:size]), func(bundle.Header) error { return nil })
	must(s.T, err)
	rows, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(dir, "table")})
	must(s.T, err)
	defer func() { _ = rows.Close() }()
	counts := measures{}
	// The backups have an object for each table file, and compactions decide how many there are.
	ofBackups := []byte("o" + protocol.BackupBucket + "\x00")
	must(s.T, rows.Scan(nil, nil, func(key, _ []byte) bool {
		if !bytes.HasPrefix(key, ofBackups) {
			counts["rows "+string(key[:1])]++
		}
		return true
	}))

	var status struct {
		Counters struct {
			References int
			Blocks     int `json:"live_blocks"`
			Bytes      int `json:"logical_bytes"`
		}
		BackupBytes int `json:"backup_stored_bytes"`
	}
	must(s.T, json.Unmarshal([]byte(h.Run("status", "-o", "json")), &status))
	files := 0
	for _, h := range hosts {
		count, size := sumFiles(filepath.Join(h.Dir, "*", "blocks"))
		files += count
		counts["bytes of files"] += size
	}
	if files == 0 || status.Counters.Blocks == 0 {
		s.Fatalf("the locked data has %d files of %d blocks", files, status.Counters.Blocks)
	}
	counts["references"], counts["bytes of objects"] = status.Counters.References, status.Counters.Bytes
	counts["bytes of backups"] = status.BackupBytes
	counts["blocks that nothing uses"] = counts["rows b"] - status.Counters.Blocks
	counts["files that no block needs"] = max(files-copies*status.Counters.Blocks, 0)
	delete(counts, "rows b")
	return counts
}
