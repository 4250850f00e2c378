package logstore

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/ashlar/ashlar/metaserver/replica/logstore/segments"
	"github.com/ashlar/ashlar/protocol"
)

// A copy of a database in use has a root from before the copy, and pages that were reused since. Its full leaves are
// still there, so Salvage looks for them without the tree. tree.go has the layout of a leaf.
const (
	leastPageSize    = 4 << 10
	indexSize        = 8
	maxSalvagedValue = 2 * protocol.MaxEntrySize
)

// Salvaged is the set of the entries of a log that are provably undamaged. It may have gaps. It keeps only their places
// in memory, and no file open.
type Salvaged struct {
	// LastIndex and LastTerm are those of the newest entry.
	LastIndex, LastTerm uint64

	cfg     Config
	entries map[uint64]salvagedEntry
}

// salvagedEntry is a disk that can only read one entry.
type salvagedEntry struct {
	disk
	term uint64
	read func(*raft.Log) error
}

func (e salvagedEntry) GetLog(_ uint64, out *raft.Log) error { return e.read(out) }

// Salvage searches the files of a log that may not open. It writes nothing.
func Salvage(cfg Config) *Salvaged {
	s := &Salvaged{cfg: cfg, entries: map[uint64]salvagedEntry{}}
	segments.Salvage(cfg.Segments, s.add)
	s.searchDatabase()
	return s
}

// GetLog reads an entry, or returns raft.ErrLogNotFound.
func (s *Salvaged) GetLog(index uint64, out *raft.Log) error {
	e, ok := s.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	return s.decode(e, index, out)
}

func (s *Salvaged) decode(e salvagedEntry, index uint64, out *raft.Log) error {
	return encrypt(&checksummed{disk: e, cfg: s.cfg}, s.cfg.Key).GetLog(index, out)
}

// add prefers the higher term, because a free page may have an entry that a later leader has replaced.
func (s *Salvaged) add(l *raft.Log, read func(*raft.Log) error) {
	if s.entries[l.Index].term >= l.Term {
		return
	}
	s.entries[l.Index] = salvagedEntry{term: l.Term, read: read}
	if l.Term > s.LastTerm || l.Term == s.LastTerm && l.Index > s.LastIndex {
		s.LastIndex, s.LastTerm = l.Index, l.Term
	}
}

func (s *Salvaged) searchDatabase() {
	f, err := os.Open(s.cfg.Path)
	if err != nil {
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return
	}
	order := binary.NativeEndian
	var header [pageHeaderSize]byte
	for page := int64(0); page < info.Size(); page += leastPageSize {
		if _, err := f.ReadAt(header[:], page); err != nil {
			continue
		}
		if number := order.Uint64(header[:]); number == 0 || uint64(page)%number != 0 || order.Uint16(header[8:]) != leafPage {
			continue
		}
		for i := range int64(order.Uint16(header[10:])) {
			var element [elementSize]byte
			at := page + pageHeaderSize + i*elementSize
			_, err := f.ReadAt(element[:], at)
			if size := order.Uint32(element[12:]); err == nil && order.Uint32(element[8:]) == indexSize && size <= maxSalvagedValue {
				s.addValue(at+int64(order.Uint32(element[4:]))+indexSize, size)
			}
		}
	}
}

func (s *Salvaged) addValue(offset int64, size uint32) {
	read := func(out *raft.Log) error {
		f, err := os.Open(s.cfg.Path)
		if err != nil {
			return err
		}
		defer f.Close()
		value := make([]byte, size)
		if _, err := f.ReadAt(value, offset); err != nil {
			return err
		}
		*out = raft.Log{}
		return codec.NewDecoderBytes(value, &codec.MsgpackHandle{}).Decode(out)
	}
	var l raft.Log
	if read(&l) != nil {
		return
	}
	// Without a checksum or encryption, a torn entry cannot be told from a whole one.
	if found, _ := stripChecksum(&l); !found && s.cfg.Key == nil {
		return
	}
	if s.decode(salvagedEntry{read: read}, l.Index, &raft.Log{}) == nil {
		s.add(&l, read)
	}
}

// IsInUse reports whether a log did not open because another process has it.
func IsInUse(err error) bool { return errors.Is(err, bolterrors.ErrTimeout) }
