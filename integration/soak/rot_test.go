//go:build scenarios && linux

package soak

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// requestedReadBack is how much each backup that an operator asks for reads back at least. A soak is too short for the
// pass that automatic backups make in a day.
const requestedReadBack = 5 << 20

var recoveryKeyPattern = regexp.MustCompile(`([0-9A-Z]{5}-){5}[0-9A-Z]{5}`)

// rotBackup damages one block of the newest backup on all disks that are not encrypted, where files have the names of
// their blocks. When it was read back, a restore must work. The alerts show whether it was taken for damage to objects.
func (s *site) rotBackup() {
	first := s.hosts[0]
	first.AwaitSuccess("cluster", "backup", "--into-blocks")
	newest := s.findNewestManifest()
	var most []string
	for _, b := range slices.Concat(newest.Blocks, newest.Index) {
		name := b.Hash.String()
		if files := s.findBlockFiles(filepath.Join(name[:2], name[2:4], name)); len(files) > len(most) {
			most = files
		}
	}
	if len(most) == 0 {
		s.t.Errorf("the backup %s has no block on a disk that is not encrypted", newest.Version)
	}
	s.t.Logf("these files rot: %q", most)
	for _, file := range most {
		if err := rot(file); !errors.Is(err, fs.ErrNotExist) { // Blocks move meanwhile.
			must(s.t, err)
		}
	}
	for range newest.Size()/requestedReadBack + 2 {
		first.AwaitSuccess("cluster", "backup", "--into-blocks")
	}
	must(s.t, os.WriteFile(filepath.Join(first.Dir, "recovery.key"), []byte(s.recoveryKey), 0o600))
	first.runOrReport(s.t, "cluster", "drill", "--recovery-key-file", "recovery.key", "--sample", "1")
}

// findBlockFiles matches a pattern in the data folders of all disks of the cluster.
func (s *site) findBlockFiles(pattern string) (all []string) {
	for _, h := range s.hosts {
		files, err := filepath.Glob(filepath.Join(h.Dir, "*", "blocks", "data", pattern))
		must(s.t, err)
		all = append(all, files...)
	}
	return all
}

func (s *site) findNewestManifest() (newest protocol.Manifest) {
	for _, file := range s.findBlockFiles("ashlar-metadata-[0-9]") {
		text, err := os.ReadFile(file)
		must(s.t, err)
		if m, err := protocol.ParseManifest(text); err == nil && newest.Version.Less(m.Version) {
			newest = m
		}
	}
	if newest.Version.IsZero() {
		s.t.Fatal("no disk has a manifest that can be read")
	}
	return newest
}

func rot(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		_, err = file.WriteAt([]byte("rot!"), info.Size()/2)
	}
	return errors.Join(err, file.Close())
}
