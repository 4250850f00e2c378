//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// awaitMetadataOn waits until exactly the first folders have a metaserver's folder.
func awaitMetadataOn(m *Machine, with, without []string) {
	m.t.Helper()
	wait.Until(m.t, "the metadata is only on "+strings.Join(with, " "), func() bool {
		return !slices.ContainsFunc(slices.Concat(with, without), func(dir string) bool {
			path := dir
			if !filepath.IsAbs(dir) {
				path = filepath.Join(m.Dir, dir)
			}
			_, err := os.Stat(filepath.Join(path, "meta"))
			return (err == nil) != slices.Contains(with, dir)
		})
	})
}

func TestMetadataDirOfOneMachine(t *testing.T) {
	bays := newBays(t, 5)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	data, ssd, second := []string{bays[0].dir, bays[1].dir, bays[2].dir}, bays[3], bays[4]
	with := func(dirs string) []string { return slices.Concat(data, []string{"--metadata-dir", dirs}) }
	started := m.Start(data...)
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	makeRecoveryKey(m)
	m.Kill()

	m.Start(with(ssd.dir)...)
	stop := load.Start(s3)
	awaitMetadataOn(m, []string{ssd.dir}, data)
	if stop(); len(load.Failures()) > 0 {
		t.Errorf("requests have failed while metaservers retired: %v", load.Failures())
	}
	m.Run("cluster", "backup", "--into-blocks")
	const ofData = "one data disk (keeps running, loses no data), "
	awaitWell(m, ofData+"but not of the metadata disk (needs a restore, loses all changes since the last backup) or of this machine")
	m.Stop()
	expect(t, readFile(t, filepath.Join(data[2], "ashlar-server.json")), `"format": 3`)
	expect(t, m.Refused(data...), "add --metadata-dir "+ssd.dir)
	expect(t, m.Refused(append(slices.Clone(data), ssd.dir)...), "cannot store blocks")
	expect(t, m.Refused(data[0], "--metadata-dir", data[1]), "is a data folder")
	expect(t, m.Refused(with(ssd.dir+", other")...), "comma-separated list")

	ssd.pull()
	refusal := m.Refused(with(ssd.dir)...)
	ssd.expectUntouched()
	ssd.insertNew()
	step := regexp.MustCompile(`ashlar (rebuild .* --accept-loss)\n`).FindStringSubmatch(refusal)
	if step == nil {
		t.Fatal("no way back is named: ", refusal)
	}
	m.Run(append(strings.Fields(step[1]), "--recovery-key-file", "recovery")...)
	m.Start(with(ssd.dir)...)
	awaitMetadataOn(m, []string{ssd.dir}, data)
	load.Verify(s3)
	m.Stop()

	m.Start(with(ssd.dir + "," + second.dir)...)
	awaitStatus(m, "both vote", func(s status) bool { return s.voters() == 2 })
	load.Write(s3, 4)
	m.Kill()
	must(t, os.RemoveAll(filepath.Join(ssd.dir, "ashlar-server.json")))
	m.Start(with(second.dir)...)
	load.Verify(s3)
	wait.Until(t, "the log says that nothing is lost", func() bool { return strings.Contains(m.Log(), "with all that was acknowledged") })
	m.Run("disk", "forget", ssd.dir)
	m.Stop()

	m.Start(with("none")...)
	wait.Until(t, "the SSD is released", func() bool { return strings.Contains(m.Log(), "has no metadata any more") })
	m.Stop()
	m.Start(data...)
	awaitMetadataOn(m, data, []string{second.dir})
	load.Verify(s3)
}

// TestMetadataDirOfSeveralMachines loses an SSD with two machines, and moves to one and loses it with three.
func TestMetadataDirOfSeveralMachines(t *testing.T) {
	hosts := newMachines(t, "host1", "host2", "host3")
	t.Parallel()
	line := func(m *Machine, more ...string) []string {
		return append([]string{"disk", "--listen", m.Address, "--metadata-dir", "ssd"}, more...)
	}
	loseSSD := func(m *Machine) {
		m.Kill()
		emptyFolder(t, filepath.Join(m.Dir, "ssd"))
		m.Launch(line(m)...)
	}
	first, second, third := hosts[0], hosts[1], hosts[2]
	started := first.Start(line(first)...)
	s3 := first.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	second.Start(line(second, first.JoinWords()...)...)
	awaitStatus(first, "both have all", func(s status) bool { return s.hasCopies(2) && len(s.Metaservers) == 2 })
	wait.Until(t, "the first machine knows the second", func() bool {
		saved, err := join.Load(filepath.Join(first.Dir, "disk", "login.pem"))
		return err == nil && len(saved.Servers.Client) == 2
	})
	loseSSD(first)
	wait.Until(t, "the first machine waits", func() bool { return strings.Contains(first.Log(), "not registered yet") })
	expect(t, second.AwaitSuccess("node", "remove", "--machine", started.Machine, "--accept-loss"), "keeps its nodes")
	first.AwaitSuccess("disk", "forget", "ssd")
	first.Await()

	third.Start(append([]string{"disk", "--listen", third.Address}, first.JoinWords()...)...)
	isWhole := func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 && s.hasCopies(3) }
	awaitStatus(first, "three vote", isWhole)
	third.Stop()
	third.Start(line(third)...)
	awaitMetadataOn(third, []string{"ssd"}, []string{"disk"})
	awaitStatus(first, "the moved metaserver votes", isWhole)
	loseSSD(third)
	third.AwaitSuccess("disk", "forget", "ssd")
	for _, m := range hosts {
		awaitMetadataOn(m, []string{"ssd"}, []string{"disk"})
	}
	awaitStatus(first, "the SSD is replaced", isWhole)
	load.Verify(s3)
}

func TestMetadataDirIsEncrypted(t *testing.T) {
	needMachines(t)
	t.Parallel()
	for name, dirs := range map[string]string{"with a second SSD": "ssd,next", "through the data disks": "ssd"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := NewMachine(t, ashlar, nil)
			key := newRootKey(m)
			started := m.Start("old", "--metadata-dir", "ssd")
			s3 := m.S3(started, started.Key())
			load := NewLoad(t, s3)
			load.Write(s3, 8)
			makeRecoveryKey(m)
			m.Stop()
			m.Start("old", "new1", "new2", "--metadata-dir", dirs, "--root-key-file", key)
			_, err := convert(m)
			must(t, err)
			awaitReplaced(m, "old")
			expect(t, m.Log(), "ssd has no metadata any more")
			m.Kill()
			for _, plain := range []string{"old", "ssd"} {
				must(t, os.RemoveAll(filepath.Join(m.Dir, plain)))
			}
			m.Start("new1", "new2", "--metadata-dir", dirs, "--root-key-file", key)
			awaitMetadataOn(m, strings.Split(dirs, ","), []string{"new1", "new2"})
			expect(t, readFile(t, filepath.Join(m.Dir, "ssd", "meta", "ashlar-meta.json")), "encrypted_with_key")
			load.Verify(s3)
		})
	}
}
