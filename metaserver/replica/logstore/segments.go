package logstore

import (
	"encoding/binary"
	"errors"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/logstore/segments"
	"github.com/ashlar/ashlar/protocol"
)

// keySegments is the database key that stores the first index of the newest segment file, or 0 for an empty log. If the
// key exists, the log is in segment files (package segments), and the database holds only the term, the vote and the
// identity.
const keySegments = "AshlarSegments"

// segmented stores log entries in segment files, and the term, vote and identity in the bbolt database.
type segmented struct {
	guarded
	log *segments.Log
}

// chooseLog returns the log backend that an existing database uses: bbolt or segment files.
func (cfg Config) chooseLog(database guarded) (disk, error) {
	stored, err := database.Get([]byte(keySegments))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return database, nil
	} else if err != nil {
		return nil, err
	} else if !cfg.UseSegments {
		cfg.Logger.Info("this metaserver keeps its Raft log in segments, because --raft-log database applies only to new ones", "log", cfg.Segments)
	}
	newest, err := decodeNewest(stored)
	if err != nil {
		return nil, err
	}
	// Otherwise a power cut could undo the rename that ends a migration, and with it all later entries and votes.
	if err := cfg.syncFolder(); err != nil {
		return nil, err
	}
	s := segmented{guarded: database}
	err = cfg.writeWithRoom(func() error {
		s.log, err = segments.Open(segments.Config{
			Dir: cfg.Segments, Newest: newest, NoSync: cfg.NoSync, AllowDamage: cfg.AllowDamage,
			SetNewest: func(first uint64) error {
				return database.Set([]byte(keySegments), encodeNewest(first, cfg.wantsChecksums()))
			},
		})
		return err
	})
	return s, err
}

// encodeNewest returns the value of keySegments: index uint64 │ CRC-32C, if the log has checksums (big endian).
func encodeNewest(index uint64, hasChecksum bool) []byte {
	b := binary.BigEndian.AppendUint64(nil, index)
	if hasChecksum {
		return appendChecksum(b)
	}
	return b
}

func decodeNewest(b []byte) (uint64, error) {
	if len(b) != 8 {
		b, _ = cutChecksum(b)
	}
	if len(b) != 8 {
		return 0, protocol.Errorf(protocol.Corrupt, "the checksum of the record of the newest segment is wrong")
	}
	return binary.BigEndian.Uint64(b), nil
}

func (s segmented) addChecksumToNewest() error {
	b, err := s.Get([]byte(keySegments))
	if err != nil || len(b) != 8 {
		return err
	}
	return s.Set([]byte(keySegments), appendChecksum(b))
}

func (cfg Config) syncFolder() error {
	if cfg.NoSync {
		return nil
	}
	return durablefile.SyncDir(filepath.Dir(cfg.Path))
}

func (s segmented) FirstIndex() (uint64, error) { return s.log.FirstIndex() }

func (s segmented) LastIndex() (uint64, error) { return s.log.LastIndex() }

func (s segmented) GetLog(index uint64, l *raft.Log) error { return s.log.GetLog(index, l) }

func (s segmented) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s segmented) StoreLogs(l []*raft.Log) error {
	return s.cfg.writeWithRoom(func() error { return s.log.StoreLogs(l) })
}

func (s segmented) DeleteRange(low, high uint64) error {
	return s.cfg.writeWithRoom(func() error { return s.log.DeleteRange(low, high) })
}

func (s segmented) Close() error { return errors.Join(s.log.Close(), s.guarded.Close()) }
