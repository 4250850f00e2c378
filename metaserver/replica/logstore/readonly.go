package logstore

import (
	"errors"
	"os"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/ashlar/ashlar/metaserver/replica/logstore/segments"
	"github.com/ashlar/ashlar/protocol"
)

// OpenReadOnly opens an existing log without writing to its files. It has exactly the entries that Open will find when
// the disk is mounted again. Nothing may be stored in it. cfg needs a Logger.
func OpenReadOnly(cfg Config) (*Store, error) {
	if err := cfg.checkStored(); err != nil {
		return nil, cfg.openError(err)
	}
	return Inspect(cfg)
}

// Inspect is OpenReadOnly for a caller that serves no reads, so that the last entries may be only in the page cache. It
// works on every system.
func Inspect(cfg Config) (*Store, error) {
	bolt, err := cfg.openDatabaseReadOnly()
	if err != nil {
		return nil, cfg.openError(err)
	}
	d, err := cfg.findLog(guarded{bolt, cfg})
	if err != nil {
		return nil, errors.Join(cfg.openError(err), bolt.Close())
	}
	s, err := newStore(cfg, d)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return s, nil
}

// openDatabaseReadOnly maps the file only if it is too large for a copy (unmapped.go).
func (cfg Config) openDatabaseReadOnly() (disk, error) {
	file, err := os.Open(cfg.Path)
	if err != nil {
		return nil, err
	}
	u := &unmapped{file: file, cfg: cfg}
	err = u.load()
	if err == nil {
		return u, nil
	}
	_ = file.Close()
	if errors.Is(err, errTooLarge) {
		err = checkPages(cfg.Path)
	}
	if err != nil {
		return nil, err
	}
	return raftboltdb.New(raftboltdb.Options{Path: cfg.Path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: lockTimeout}})
}

// checkStored makes sure that no entry is read which a failed write has left only in the page cache.
func (cfg Config) checkStored() error {
	paths := []string{cfg.Path}
	files, err := os.ReadDir(cfg.Segments)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".log" {
			paths = append(paths, filepath.Join(cfg.Segments, f.Name()))
		}
	}
	for _, path := range paths {
		if err := checkStored(path); err != nil {
			return protocol.Errorf(protocol.Disk, "the last write to %s may not be on the disk (%w); unmount the disk, and mount it again, read-only if need be", path, err)
		}
	}
	return nil
}

func (cfg Config) findLog(database guarded) (disk, error) {
	stored, err := database.Get([]byte(keySegments))
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		return database, nil
	case err != nil:
		return nil, err
	}
	newest, err := decodeNewest(stored)
	if err != nil {
		return nil, err
	}
	log, err := segments.Open(segments.Config{Dir: cfg.Segments, Newest: newest, ReadOnly: true, AllowDamage: cfg.AllowDamage})
	return segmented{guarded: database, log: log}, err
}
