package logstore

import (
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/logstore/segments"
)

// A log moves from the database into segments before raft starts. A new log in segments begins the same way.
//
//  1. The entries are copied as they are stored, so encrypted ones stay encrypted. Nothing reads these segments yet,
//     and the next attempt deletes them.
//  2. A new database is synced under another name. It has the term, the vote, the identity and keySegments.
//  3. It is renamed over the old one. This is the commit point, and frees the space of the old entries.
//  4. chooseLog syncs the folder before any entry is added.

// migrateBytes and migrateEntries bound one append of the migration.
const migrateBytes, migrateEntries = 4 << 20, 8192

// migrate reports whether it has replaced the database. After a failure, the old one is as usable as before. It does not
// call MakeRoom: that reserve is for writes that cannot wait.
func (cfg Config) migrate(old disk) bool {
	next := cfg.Path + durablefile.TempSuffix
	newest, err := cfg.copyEntries(old)
	if err == nil {
		err = cfg.writeDatabase(next, old, newest)
	}
	if err != nil {
		err = errors.Join(err, os.RemoveAll(next), os.RemoveAll(cfg.Segments))
	} else {
		// A rename that reports an error may have happened, so the segments stay.
		err = os.Rename(next, cfg.Path)
	}
	if err != nil {
		cfg.Logger.Warn("the Raft log could not be moved into segments, so the whole process may stop if this disk hangs. The next start tries again; it needs free space for a copy of the log",
			"log", cfg.Path, "error", err)
		return false
	}
	cfg.reach("the database is replaced")
	if newest != 0 {
		cfg.Logger.Info("the Raft log was moved into segments", "log", cfg.Segments)
	}
	return true
}

// copyEntries returns the first index of the newest segment.
func (cfg Config) copyEntries(old disk) (newest uint64, err error) {
	first, errFirst := old.FirstIndex()
	last, errLast := old.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil || last == 0 {
		return 0, err
	}
	log, err := segments.Open(segments.Config{Dir: cfg.Segments, NoSync: cfg.NoSync, SetNewest: func(first uint64) error {
		newest = first
		cfg.reach("a segment is created")
		return nil
	}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	cfg.reach("the folder is empty")
	for index := first; index <= last; {
		var batch []*raft.Log
		for size := 0; index <= last && size < migrateBytes && len(batch) < migrateEntries; index++ {
			// Damage in the last append looks like a torn write, so that append gets only one entry.
			if index == last && len(batch) > 0 {
				break
			}
			entry := &raft.Log{}
			if err := old.GetLog(index, entry); err != nil {
				return 0, fmt.Errorf("entry %d: %w", index, err)
			}
			if entry.Index != index {
				return 0, fmt.Errorf("%w: entry %d is stored as entry %d", errBroken, entry.Index, index)
			}
			batch = append(batch, entry)
			size += len(entry.Data)
		}
		if err := log.StoreLogs(batch); err != nil {
			return 0, err
		}
		cfg.reach("entries are copied")
	}
	return newest, nil
}

// writeDatabase writes a database with the values of old, and without its entries.
func (cfg Config) writeDatabase(path string, old disk, newest uint64) error {
	u := &unmapped{}
	if err := u.openCopy(0); err != nil {
		return err
	}
	defer u.BoltStore.Close()
	for _, key := range storedKeys {
		value, err := old.Get([]byte(key))
		if err == nil {
			err = u.BoltStore.Set([]byte(key), value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	// Twice, so that both meta pages lead to the key: bbolt falls back to the older one if the newer is damaged.
	for range metaPages {
		if err := u.BoltStore.Set([]byte(keySegments), encodeNewest(newest, cfg.wantsChecksums())); err != nil {
			return err
		}
	}
	content, err := u.content()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	cfg.reach("the database is created")
	_, err = f.Write(content)
	if err == nil && !cfg.NoSync {
		err = f.Sync()
	}
	// A killed attempt may have made the folder of the segments without a sync.
	err = errors.Join(err, f.Close(), cfg.syncFolder())
	cfg.reach("the database is written")
	return err
}
