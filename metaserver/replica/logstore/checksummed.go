package logstore

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// An entry's extensions end in its checksum, which never leaves this package:
//
//	format uint8, 1 │ CRC-32C of index uint64, term uint64, type uint8, the other extensions and the data    (big endian)
const entryChecksumFormat, entryChecksumSize = 1, 1 + crc32.Size

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksummed is a disk that adds checksums to entries and values. It lies below the encryption, so that a checksum
// reveals nothing. Only one goroutine at a time may write to it.
type checksummed struct {
	disk
	cfg Config
	// stored is nil until the log has checksums. Until then, pending waits for them.
	stored  atomic.Pointer[stable]
	pending Committed
}

func openChecksummed(cfg Config, d disk) (*checksummed, error) {
	c := &checksummed{disk: d, cfg: cfg}
	b, err := d.Get([]byte(keyIdentity))
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound), err == nil && len(b) > 0 && b[0] == identityFormat:
		return c, nil
	case err != nil:
		return nil, err
	}
	stored, err := decodeStable(b)
	c.stored.Store(&stored)
	return c, metadamage.New(metadamage.Vote, cfg.Path, err)
}

func (cfg Config) wantsChecksums() bool { return cfg.Checksums != nil && cfg.Checksums() }

// upgrade turns checksums on if that is due. It returns nil while they are off.
func (c *checksummed) upgrade() (*stable, error) {
	if stored := c.stored.Load(); stored != nil || !c.cfg.wantsChecksums() {
		return stored, nil
	}
	last, err := c.LastIndex()
	if err != nil {
		return nil, err
	}
	next := stable{from: last + 1, committed: c.pending, values: map[string][]byte{}}
	for _, key := range storedKeys {
		next.values[key], err = c.disk.Get([]byte(key))
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return nil, err
		}
	}
	if s, ok := c.disk.(segmented); ok {
		if err := s.addChecksumToNewest(); err != nil {
			return nil, err
		}
	}
	return &next, c.save(next)
}

func (c *checksummed) save(next stable) error {
	err := c.disk.Set([]byte(keyIdentity), next.encode())
	if err == nil {
		c.stored.Store(&next)
	}
	return err
}

func (c *checksummed) Get(key []byte) ([]byte, error) {
	stored := c.stored.Load()
	if stored == nil || !slices.Contains(storedKeys, string(key)) {
		return c.disk.Get(key)
	}
	if value := stored.values[string(key)]; len(value) > 0 {
		return value, nil
	}
	return nil, raftboltdb.ErrKeyNotFound
}

func (c *checksummed) Set(key, value []byte) error {
	stored, err := c.upgrade()
	if err != nil {
		return err
	}
	if stored == nil || !slices.Contains(storedKeys, string(key)) {
		return c.disk.Set(key, value)
	}
	next := *stored
	next.values = maps.Clone(next.values)
	next.values[string(key)] = slices.Clone(value)
	return c.save(next)
}

func (c *checksummed) setCommitted(committed Committed) error {
	if committed.Index > c.pending.Index {
		c.pending = committed
	}
	stored := c.stored.Load()
	if stored == nil || c.pending.Index <= stored.committed.Index {
		return nil
	}
	next := *stored
	next.committed = c.pending
	return c.save(next)
}

func (c *checksummed) GetLog(index uint64, out *raft.Log) error {
	var l raft.Log
	if err := c.disk.GetLog(index, &l); err != nil {
		return err
	}
	found, err := stripChecksum(&l)
	stored := c.stored.Load()
	switch {
	case err != nil:
		return err
	case l.Index != index:
		return protocol.Errorf(protocol.Corrupt, "entry %d is stored in its place", l.Index)
	case !found && stored != nil && index >= stored.from:
		return protocol.Errorf(protocol.Corrupt, "its checksum is missing")
	case !found && c.cfg.Key == nil && !isWellFormed(&l):
		return protocol.Errorf(protocol.Corrupt, "its type or its configuration is invalid")
	}
	*out = l
	return nil
}

// isWellFormed reports whether raft can read an entry without a panic.
func isWellFormed(l *raft.Log) bool {
	switch l.Type {
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		return true
	case raft.LogConfiguration:
		return codec.NewDecoderBytes(l.Data, &codec.MsgpackHandle{}).Decode(&raft.Configuration{}) == nil
	}
	return false
}

func (c *checksummed) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

func (c *checksummed) StoreLogs(logs []*raft.Log) error {
	stored, err := c.upgrade()
	if err != nil {
		return err
	}
	if stored == nil {
		return c.disk.StoreLogs(logs)
	}
	copies := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = withChecksum(l)
	}
	return c.disk.StoreLogs(copies)
}

func checksumOf(l *raft.Log) uint32 {
	return crc32.Update(crc32.Checksum(authenticated(l), castagnoli), castagnoli, l.Data)
}

// withChecksum returns a copy, because raft sends and applies the original concurrently.
func withChecksum(l *raft.Log) *raft.Log {
	out := *l
	out.Extensions = binary.BigEndian.AppendUint32(append(slices.Clip(l.Extensions), entryChecksumFormat), checksumOf(l))
	return &out
}

// stripChecksum verifies and removes the checksum of a stored entry, if it has one.
func stripChecksum(l *raft.Log) (found bool, err error) {
	at := len(l.Extensions) - entryChecksumSize
	if at < 0 || l.Extensions[at] != entryChecksumFormat {
		return false, nil
	}
	stored := binary.BigEndian.Uint32(l.Extensions[at+1:])
	l.Extensions = append([]byte(nil), l.Extensions[:at]...)
	if checksumOf(l) != stored {
		return true, errChecksum
	}
	return true, nil
}

var errChecksum = protocol.Errorf(protocol.Corrupt, "its checksum is wrong")

func appendChecksum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func cutChecksum(b []byte) (content []byte, ok bool) {
	at := len(b) - crc32.Size
	if at < 0 || crc32.Checksum(b[:at], castagnoli) != binary.BigEndian.Uint32(b[at:]) {
		return nil, false
	}
	return b[:at], true
}
