//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// putFiles stores objects of one block each, and returns their contents by name.
func putFiles(t *testing.T, m *Machine, bucket string, seed byte, count int) map[string]string {
	t.Helper()
	dir, contents, random := t.TempDir(), map[string]string{}, rand.NewChaCha8([32]byte{seed})
	for i := range count {
		content := make([]byte, 200_000)
		_, _ = random.Read(content)
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), content, 0o600))
		contents[fmt.Sprint(bucket, "/", i)] = string(content)
	}
	m.Run("cp", "-r", dir, "ashlar://"+bucket)
	return contents
}

type damagedObject struct{ Kind, Bucket, Name string }

func listDamaged(t *testing.T, m *Machine) (all []damagedObject, tally damage.Tally) {
	t.Helper()
	must(t, json.Unmarshal([]byte(m.Run("scrub", "damaged", "-o", "json")), &all))
	for _, o := range all {
		tally.Add(&pb.Holder{Kind: o.Kind, Bucket: o.Bucket})
	}
	return all, tally
}

// describeFolder returns the names in a folder and the contents of its records. Opening a database renames its files.
func describeFolder(t *testing.T, dir string) (text string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.Name() == "replica" {
			return fs.SkipDir
		}
		text += path + "\n"
		if filepath.Ext(path) == ".json" {
			content, err := os.ReadFile(path)
			text += string(content)
			return err
		}
		return nil
	}))
	return text
}

// TestLostMachinesCostWhatWasSaid gives up two of three machines with a 4+2 code.
func TestLostMachinesCostWhatWasSaid(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var all []*Machine
	for i, zone := range []string{"one", "two", "three"} {
		m := NewMachine(t, ashlar, nil)
		m.Env = append(m.Env, "ASHLAR_SERVER_ZONE="+zone)
		line := []string{"a", "b"}
		if all = append(all, m); i > 0 {
			line = append(all[0].JoinWords(), line...)
		}
		m.Start(line...)
	}
	m := all[1]
	awaitStatus(m, "three machines vote", func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 && len(s.Blockservers) == 6 })
	m.Run("bucket", "create", "locked")
	wait.Until(t, "the code fits", func() bool { _, err := m.Try("bucket", "set", "locked", "--code", "4+2"); return err == nil })
	m.Run("bucket", "set", "locked", "--lock", "--retention", "compliance:1d")
	m.Run("bucket", "create", "trashed", "--code", "4+2", "--trash", "1d")
	m.Run("bucket", "create", "pinned")
	m.Run("bucket", "set", "pinned", "--code", "4+2", "--trash", "off")
	m.Run("gc", "set", "--code-after", "1s")
	putFiles(t, m, "locked", 1, 12)
	current := putFiles(t, m, "locked", 2, 12)
	putFiles(t, m, "trashed", 3, 12)
	maps.Copy(current, putFiles(t, m, "trashed", 4, 12))
	putFiles(t, m, "pinned", 5, 12)
	m.Run("snapshot", "create", "pinned", "before")
	maps.Copy(current, putFiles(t, m, "pinned", 6, 12))
	wait.Until(t, "all is coded", func() bool {
		m.Run("cluster", "backup", "--into-blocks")
		text := m.Run("status")
		return strings.Contains(text, "(1.50 times), 0 B waiting") && strings.Contains(text, "18 complete")
	})

	all[0].Kill()
	all[2].Kill()
	m.Stop()
	before := describeFolder(t, filepath.Join(m.Dir, "a"))
	expect(t, m.Refused("a", "b", "--lost", "one,tree", "--accept-loss"), `"tree" names no disk`, "one, three")
	said := m.Refused("a", "b", "--lost", "one,three")
	if after := describeFolder(t, filepath.Join(m.Dir, "a")); after != before {
		t.Fatalf("a refused start has changed\n%s\nto\n%s", before, after)
	}

	m.Start("a", "b", "--lost", "one,three", "--accept-loss")
	awaitStatus(m, "the lost nodes are removed", func(s status) bool { return len(s.Blockservers) == 2 })
	damaged, tally := listDamaged(t, m)
	expect(t, said, "damages "+tally.Text(), tally.String())
	expect(t, m.Log(), "damages "+tally.Text())
	for _, kind := range []string{"object", "noncurrent version", "trashed object", "object of a snapshot"} {
		if !slices.ContainsFunc(damaged, func(o damagedObject) bool { return o.Kind == kind }) {
			t.Errorf("no %s is among %v", kind, damaged)
		}
	}
	for name, content := range current {
		isListed := slices.ContainsFunc(damaged, func(o damagedObject) bool { return o.Kind == "object" && o.Bucket+"/"+o.Name == name })
		if got, err := m.Try("get", name, "-"); (err != nil) != isListed || err == nil && got != content {
			t.Errorf("%s is listed: %t, and a get ends with %v", name, isListed, err)
		}
		hash := protocol.HashOf([]byte(content))
		if name == "locked/0" {
			expect(t, m.Run("explain", hash.Short()), hash.String())
		}
	}
	doctor, _ := m.Try("doctor")
	lost := len(damaged)
	expect(t, doctor, fmt.Sprintf("WRONG   %d blocks have no copy left", lost), "`ashlar heal`")
	expect(t, m.Run("status"), fmt.Sprintf("; %d of them are lost\n", lost))
	expect(t, m.Run("scrub", "damaged"), fmt.Sprintf("Lost: %d blocks. Damaged: %d objects.", lost, lost))
	if strings.Contains(doctor, "bring back the disks") || strings.Contains(doctor, "up to") {
		t.Errorf("doctor says:\n%s", doctor)
	}
}

// TestALostDiskNeedsConsentForItsLastCopies has a bucket with one copy on a machine with three disks.
func TestALostDiskNeedsConsentForItsLastCopies(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("a", "b", "c")
	awaitStatus(m, "three disks vote", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	m.Run("bucket", "create", "single", "--copies", "1")
	putFiles(t, m, "single", 1, 40)
	putFiles(t, m, "triple", 2, 4)
	awaitStatus(m, "all have their copies", func(s status) bool { return s.hasCopies(3) })
	m.Stop()
	var marker struct {
		Disk  string
		Disks []struct {
			ID   string
			Node int
		}
	}
	text, err := os.ReadFile(filepath.Join(m.Dir, "c", "ashlar-server.json"))
	must(t, err)
	must(t, json.Unmarshal(text, &marker))
	must(t, os.RemoveAll(filepath.Join(m.Dir, "c")))

	m.Start("a", "b")
	var tally damage.Tally
	wait.Until(t, "the objects of the silent disk are listed", func() bool { _, tally = listDamaged(t, m); return tally.Total() > 0 })
	expect(t, m.Run("status"), fmt.Sprintf("; %d of them have no reachable copy\n", tally.Total()))
	expect(t, m.Run("scrub", "damaged"), "unreadable now: "+tally.Text())
	for _, d := range marker.Disks {
		if d.ID == marker.Disk {
			_, err := m.Try("node", "remove", fmt.Sprint(d.Node))
			expect(t, fmt.Sprint(err), "damages "+tally.Text(), tally.String())
			awaitRefusal(m, tally.String(), "disk", "forget", "--node", fmt.Sprint(d.Node))
		}
	}
	expect(t, awaitRefusal(m, tally.String(), "disk", "forget", marker.Disk), "exit status 4")
	m.Stop()

	expect(t, m.Refused("a", "b", "--lost", marker.Disk), "needs --accept-loss", tally.String())
	m.Start("a", "b", "--lost", marker.Disk, "--accept-loss")
	awaitStatus(m, "the lost node is removed", func(s status) bool { return len(s.Blockservers) == 2 })
	expect(t, m.Run("scrub", "damaged"), "Damaged: "+tally.Text())
}
