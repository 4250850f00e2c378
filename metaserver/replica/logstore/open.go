package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

var errInUse = fmt.Errorf("another process uses it: %w", bolterrors.ErrTimeout)

// openDisk opens the kind of log that the database names, after a migration if cfg asks for segments.
func (cfg Config) openDisk() (disk, error) {
	if err := cfg.syncFile(); err != nil {
		return nil, err
	}
	if _, err := os.Stat(cfg.Segments); err != nil && !cfg.UseSegments {
		return cfg.openLog(cfg.openMapped)
	}
	d, err := cfg.openLog(cfg.openUnmappedIfSmall)
	if _, isSegmented := d.(segmented); err != nil || isSegmented {
		return d, err
	}
	hasMigrated := cfg.UseSegments && cfg.migrate(d)
	if err := d.Close(); err != nil {
		return nil, err
	}
	if hasMigrated {
		return cfg.openLog(cfg.openUnmappedIfSmall)
	}
	return cfg.openLog(cfg.openMapped)
}

// openLog opens the database, and the segments if it names any.
func (cfg Config) openLog(open func() (disk, error)) (disk, error) {
	database := guarded{cfg: cfg}
	err := cfg.writeWithRoom(func() (err error) {
		database.disk, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	d, err := cfg.chooseLog(database)
	if err != nil {
		return nil, errors.Join(err, database.Close())
	}
	return d, nil
}

func (cfg Config) openUnmappedIfSmall() (disk, error) {
	u, err := cfg.openUnmapped()
	if errors.Is(err, errTooLarge) {
		return cfg.openMapped()
	}
	return u, err
}

func (cfg Config) openMapped() (disk, error) {
	before, absent := os.Stat(cfg.Path)
	if err := checkPages(cfg.Path); err != nil {
		return nil, err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: cfg.Path, NoSync: cfg.NoSync, BoltOptions: &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: mmapBytes,
	}})
	if err != nil || absent != nil {
		return bolt, err
	}
	if err := checkNotReplaced(cfg.Path, before); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return bolt, nil
}

// checkNotReplaced fails if the migration of another process has replaced the file while this one waited for its lock.
func checkNotReplaced(path string, opened fs.FileInfo) error {
	now, err := os.Stat(path)
	if err == nil && !os.SameFile(now, opened) {
		return errInUse
	}
	return err
}
