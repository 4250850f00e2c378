//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// findSegmentedDisks returns the disks whose metaserver has its log in segments.
func findSegmentedDisks(m *Machine) (disks []string) {
	m.t.Helper()
	for _, file := range findSegments(m) {
		disk, _, _ := strings.Cut(strings.TrimPrefix(file, m.Dir+"/"), "/")
		disks = append(disks, disk)
	}
	return slices.Compact(disks)
}

func findSegments(m *Machine) []string {
	m.t.Helper()
	files, err := filepath.Glob(filepath.Join(m.Dir, "*", "meta", "replica", "log", "*.log"))
	must(m.t, err)
	return files
}

func TestRaftLogMovesIntoSegments(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	expect(t, m.Refused("a", "--raft-log", "fast"), `--raft-log must be database or segments, not "fast"`)
	first := m.Start("a", "--raft-log", "database")
	load := NewLoad(t, m.S3(first, first.Key()))
	load.Write(m.S3(first, first.Key()), 4)
	m.Stop()
	if got := findSegmentedDisks(m); len(got) > 0 {
		t.Errorf("the log is in segments on %q", got)
	}

	m.Start("a", "b", "c")
	awaitStatus(m, "three disks vote", func(s status) bool { return s.voters() == 3 })
	load.Write(m.S3(first, first.Key()), 4)
	m.Kill()

	m.Start("a", "b", "c", "--raft-log", "database")
	awaitStatus(m, "three disks vote", func(s status) bool { return s.voters() == 3 })
	load.Verify(m.S3(first, first.Key()))
	if got := findSegmentedDisks(m); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the log is in segments on %q", got)
	}
}

func TestRaftLogInSegmentsIsEncrypted(t *testing.T) {
	needMachines(t)
	t.Parallel()
	const name = "a-name-that-nobody-may-read"
	m := NewMachine(t, ashlar, nil)
	line := []string{"a", "--root-key-file", newRootKey(m)}
	m.Start(append(line, "--raft-log", "database")...)
	m.Run("bucket", "create", name)
	m.Kill()
	m.Start(line...)
	wait.Until(t, "the bucket is listed", func() bool { text, _ := m.Try("bucket", "list"); return strings.Contains(text, name) })
	m.Run("bucket", "create", name+"-2")
	if len(findSegments(m)) == 0 {
		t.Error("the log is not in segments")
	}
	for _, file := range findSegments(m) {
		content, err := os.ReadFile(file)
		if must(t, err); strings.Contains(string(content), name) {
			t.Errorf("%s shows the name of the bucket", file)
		}
	}
}
