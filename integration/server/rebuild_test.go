//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// TestAllMetadataIsRebuilt follows "Restore with ashlar server" of docs/recover/restore.md, with coded and locked
// objects of two tenants. A disk was replaced before, so the ports of one machine have a gap.
func TestAllMetadataIsRebuilt(t *testing.T) {
	hosts := newMachines(t, "host1", "host2", "host3")
	t.Parallel()
	first := hosts[0]
	lines := [][]string{{"one", "two"}, {"disk"}, {"disk"}}
	for i, m := range hosts {
		lines[i] = append(lines[i], "--listen", m.Address)
	}
	first.Start(lines[0]...)
	awaitTwoCopies(first)
	first.Stop()
	var marker struct{ Disk string }
	must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(first.Dir, "one", "ashlar-server.json"))), &marker))
	emptyFolder(t, filepath.Join(first.Dir, "one"))
	first.Start(slices.Concat(lines[0], []string{"--lost", marker.Disk})...)
	awaitTwoCopies(first)
	for i, m := range hosts[1:] {
		m.Start(slices.Concat(lines[i+1], first.JoinWords())...)
	}
	awaitStatus(first, "the disk is replaced", func(s status) bool { return s.hasCopies(3) && s.voters() == 3 && len(s.Blockservers) == 4 })

	contents := putCodedAndLocked(first, "finance", "research")
	var made struct {
		Key string `json:"recovery_key"`
	}
	must(t, json.Unmarshal([]byte(first.Run("cluster", "recovery-key", "-o", "json")), &made))
	must(t, os.WriteFile(filepath.Join(first.Dir, "recovery"), []byte(made.Key), 0o600))
	first.Run("cluster", "backup", "--into-blocks")

	for _, m := range hosts {
		m.Kill()
	}
	for i, m := range hosts {
		folders, err := filepath.Glob(filepath.Join(m.Dir, "*", "meta"))
		must(t, err)
		for _, folder := range folders {
			must(t, os.RemoveAll(folder))
		}
		if m == first {
			expect(t, m.Run("rebuild", "offline", "--data", "two"), "knows 4 blockservers, and 2 were found")
		}
		m.Launch(lines[i]...)
	}
	var advice []string
	wait.Until(t, "the log points to the restore", func() bool {
		advice = regexp.MustCompile("ashlar (rebuild found [^`]*)`").FindStringSubmatch(first.Log())
		return advice != nil
	})
	said := first.Run(strings.Fields(advice[1])...)
	if expect(t, said, "0 objects cannot be read", "--restore-generation "); strings.Contains(said, "were found") {
		t.Fatalf("%s has not found all disks:\n%s", advice[1], said)
	}
	for _, m := range hosts {
		m.Stop()
	}
	generation := regexp.MustCompile(`--restore-generation (\d+)`).FindStringSubmatch(said)[1]
	first.Start(slices.Concat(lines[0], []string{"--restore-from", "found", "--restore-generation", generation, "--recovery-key-file", "recovery"})...)
	first.Stop()
	for i, m := range hosts {
		m.Launch(lines[i]...)
	}
	awaitStatus(first, "the cluster is back", func(s status) bool { return s.hasCopies(3) && s.voters() == 3 })
	first.Run("salvage")
	if _, err := first.Try("gc", "resume"); err == nil {
		t.Error("garbage collection resumes although the backup may lack locks")
	}
	var folders []string
	wait.Until(t, "the first machine has retired its surplus metaservers", func() bool {
		folders, _ = filepath.Glob(filepath.Join(first.Dir, "*", "meta"))
		return len(folders) == 1
	})
	first.Run("cluster", "last-resort", "--dir", folders[0], "--yes")
	wait.Until(t, "garbage collection resumes", func() bool { _, err := first.Try("gc", "resume"); return err == nil })
	for path, content := range contents {
		if got := first.Run("get", path, "-"); !bytes.Equal([]byte(got), content) {
			t.Errorf("%s has %d other bytes", path, len(got))
		}
		expect(t, first.Run("stat", path), "compliance")
		tenant, _, _ := strings.Cut(path, "/")
		expect(t, first.Run("bucket", "show", tenant, "-o", "json"), `"owner": "`+tenant+`"`)
	}
}

// putCodedAndLocked gives each tenant a bucket of its name, waits until its objects are coded, and returns them by path.
func putCodedAndLocked(m *Machine, tenants ...string) map[string][]byte {
	m.t.Helper()
	contents := map[string][]byte{}
	m.Run("gc", "set", "--code-after", "1s")
	for _, tenant := range tenants {
		m.Run("bucket", "create", tenant, "--lock", "--owner", tenant)
		m.Run("bucket", "set", tenant, "--code", "2+1", "--retention", "compliance:30d")
		for _, name := range []string{"a", "b", "c", "d"} {
			content := randomBytes(2 << 20)
			must(m.t, os.WriteFile(filepath.Join(m.Dir, "file"), content, 0o644))
			m.Run("put", "file", tenant+"/"+name, "--block-size", "1MiB")
			contents[tenant+"/"+name] = content
		}
	}
	wait.Until(m.t, "a stripe is sealed", func() bool {
		return regexp.MustCompile(`"sealed_stripes": ?[1-9]`).MatchString(m.Run("status", "-o", "json"))
	})
	return contents
}
