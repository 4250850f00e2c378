package segments

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// segment is one file of the log.
type segment struct {
	file  *os.File
	path  string
	salt  uint32
	first uint64
	// places has the offset of each entry, and end is that of the next one. The file has
	// size bytes, with zeros from end on.
	places    []int64
	end, size int64
	// load reads the file at its first call, and sets salt, places and end.
	load func() error
}

func nameOf(first uint64) string { return fmt.Sprintf("%020d"+suffix, first) }

func markOf(first uint64) string { return fmt.Sprintf("%020d"+oldestMark, first) }

// last returns the index of the last entry; first - 1 if there is none.
func (s *segment) last() uint64 { return s.first + uint64(len(s.places)) - 1 }

// create makes an empty segment durably.
func (l *Log) create(first uint64) (*segment, error) {
	salt := rand.Uint32()
	s := &segment{path: filepath.Join(l.cfg.Dir, nameOf(first)), salt: salt, first: first, load: func() error { return nil }}
	return s, l.replace(s, encodeHeader(salt, first))
}

// replace makes content the durable content of the segment's file, with zeros after it.
func (l *Log) replace(s *segment, content []byte) error {
	temporary := s.path + unfinished
	f, err := os.OpenFile(temporary, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	size := int64(len(content)) + l.cfg.growBytes
	if _, err = f.WriteAt(content, 0); err == nil {
		_, err = f.WriteAt(make([]byte, l.cfg.growBytes), int64(len(content)))
	}
	if err == nil {
		err = l.syncFile(f.Sync)
	}
	if err == nil {
		err = os.Rename(temporary, s.path)
	}
	if err == nil {
		err = l.syncFolder()
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if s.file != nil {
		err = s.file.Close()
	}
	s.file, s.end, s.size = f, int64(len(content)), size
	return err
}

// open opens the segment that starts at log index first. next is the first index of the following segment, or 0 for the
// newest segment, which may end in a torn write.
func (l *Log) open(first, next uint64) (_ *segment, err error) {
	s := &segment{path: filepath.Join(l.cfg.Dir, nameOf(first)), first: first}
	mode := os.O_RDWR
	if l.cfg.ReadOnly {
		mode = os.O_RDONLY
	}
	if s.file, err = os.OpenFile(s.path, mode, 0); err != nil {
		return nil, err
	}
	info, err := s.file.Stat()
	if err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	s.size = info.Size()
	s.load = sync.OnceValue(func() error { return l.findEntries(s, next) })
	return s, nil
}

// findEntries reads a segment's file. next is as in open.
func (l *Log) findEntries(s *segment, next uint64) error {
	content := make([]byte, s.size)
	if _, err := s.file.ReadAt(content, 0); err != nil {
		return err
	}
	salt, ok := decodeHeader(content, s.first)
	if !ok {
		return s.corrupt("its header is not one that this version can read")
	}
	s.salt, s.end = salt, headerSize
	var entry raft.Log
	durable := s.first - 1
	for {
		rest := content[s.end:]
		before, ok := decodeEntry(rest, salt, &entry)
		if ok && entry.Index == s.last()+1 {
			durable = before
			s.places = append(s.places, s.end)
			s.end += int64(entrySize(rest))
			continue
		}
		if s.last()+1 == next || next == 0 && (isZero(rest) || s.isTorn(content)) {
			break
		}
		if err := l.skipDamage(s, content, next); err != nil {
			return err
		}
	}
	if next != 0 {
		return nil
	}
	// No crash leaves a file of such a size.
	isTruncated := s.size < l.cfg.growBytes || s.size%alignment != 0
	if rest := content[s.end:]; isTruncated && (len(rest) < frameSize || !isZero(rest)) {
		return s.corrupt("it has only %d bytes: its end is lost", s.size)
	}
	if isZero(content[s.end:]) {
		return l.renewLastAppend(s, content, durable)
	}
	if l.cfg.ReadOnly {
		return nil
	}
	return l.replace(s, content[:s.end])
}

// renewLastAppend rewrites and fsyncs the entries after index durable. If the process ended before their fsync, or if
// that failed, they are readable, but may be only in the page cache.
func (l *Log) renewLastAppend(s *segment, content []byte, durable uint64) error {
	if durable >= s.last() || l.cfg.ReadOnly {
		return nil
	}
	begin := s.places[max(durable+1, s.first)-s.first]
	if _, err := s.file.WriteAt(content[begin:s.end], begin); err != nil {
		return err
	}
	return l.syncFile(s.file.Sync)
}

func isZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}

// append writes entries after the last one, and syncs them once.
func (l *Log) append(s *segment, logs []*raft.Log) error {
	var b []byte
	places := s.places
	for _, e := range logs {
		places = append(places, s.end+int64(len(b)))
		b = appendEntry(b, s.salt, s.last(), e)
	}
	end, size := s.end+int64(len(b)), s.size
	if end > size {
		size = end + l.cfg.growBytes
		if _, err := s.file.WriteAt(make([]byte, size-end), end); err != nil {
			return err
		}
	}
	if _, err := s.file.WriteAt(b, s.end); err != nil {
		return err
	}
	if err := l.syncFile(func() error { return syncData(s.file) }); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.places, s.end, s.size = places, end, size
	return nil
}

// read reads the entry at index, which the segment has.
func (s *segment) read(index uint64, out *raft.Log) error {
	if err := s.load(); err != nil {
		return err
	}
	return s.readLoaded(index, out)
}

// readLoaded is read for a segment whose places are known.
func (s *segment) readLoaded(index uint64, out *raft.Log) error {
	i, end := index-s.first, s.end
	if i+1 < uint64(len(s.places)) {
		end = s.places[i+1]
	}
	b := make([]byte, end-s.places[i])
	if _, err := s.file.ReadAt(b, s.places[i]); err != nil {
		return err
	}
	if _, ok := decodeEntry(b, s.salt, out); !ok || out.Index != index {
		return s.corrupt("the checksum of entry %d is wrong", index)
	}
	return nil
}

func (s *segment) corrupt(format string, args ...any) error {
	return protocol.Errorf(protocol.Corrupt, "%s: %s", protocol.Quote(s.path), fmt.Sprintf(format, args...))
}
