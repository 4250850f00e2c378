package segments

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"
)

const (
	// sectorSize is the least that a disk writes atomically.
	sectorSize = 512
	// maxSkipped bounds a run of damaged entries.
	maxSkipped = 1 << 20
)

// skipDamage gives places to the unreadable entries at s.end, so that the later ones can be found. next is as in open.
func (l *Log) skipDamage(s *segment, content []byte, next uint64) error {
	index, rest := s.last()+1, content[s.end:]
	size, following := s.findLater(index, rest, 0)
	switch {
	case following != 0:
	case next != 0:
		size, following = len(rest), next
	default:
		// At the end of the log, the damage must not hide how many entries there were.
		size = cmp.Or(s.sizeWithOtherLength(rest), entrySize(rest))
		if size > 0 && isZero(rest[size:]) {
			following = index + 1
		}
	}
	if !l.cfg.AllowDamage || following <= index || following-index > maxSkipped {
		return s.corrupt("entry %d cannot be read, although it was written completely", index)
	}
	s.places = append(s.places, slices.Repeat([]int64{s.end}, int(following-index))...)
	s.end += int64(size)
	return nil
}

// findLater returns the offset and index of the first readable entry in b that comes after index, and was written when
// the entry leastDurable had been synced; 0 and 0 if there is none.
func (s *segment) findLater(index uint64, b []byte, leastDurable uint64) (offset int, found uint64) {
	var entry raft.Log
	for ; offset+frameSize+fixedSize <= len(b); offset += alignment {
		// Check the index first: few offsets hold a plausible later index, and the checksum is expensive.
		if at := little.Uint64(b[offset+frameSize:]); at <= index || at-index > uint64(len(b)) {
			continue
		}
		if durable, ok := decodeEntry(b[offset:], s.salt, &entry); ok && durable >= leastDurable {
			return offset, entry.Index
		}
	}
	return 0, 0
}

// isTorn reports whether a crash explains why the entry at s.end of the newest segment cannot be read. An append
// overwrites zeros, so a torn entry has a sector of zeros, or only zeros from some point on.
func (s *segment) isTorn(content []byte) bool {
	index, rest := s.last()+1, content[s.end:]
	if _, later := s.findLater(index, rest, index); later != 0 || s.sizeWithOtherLength(rest) > 0 {
		return false
	}
	end := s.end + frameSize + fixedSize
	if len(rest) >= frameSize && little.Uint32(rest) <= maxBody {
		end = max(end, s.end+frameSize+int64(little.Uint32(rest)))
	}
	if end > int64(len(content)) || isZero(content[end-1:]) {
		return true
	}
	for at := s.end; at < end; {
		boundary := min(at-at%sectorSize+sectorSize, int64(len(content)))
		if isZero(content[at:boundary]) {
			return true
		}
		at = boundary
	}
	return false
}

// sizeWithOtherLength returns the size of the entry at the beginning of b if one bit of its length has changed, or else 0.
func (s *segment) sizeWithOtherLength(b []byte) (size int) {
	for bit := 0; bit < 32 && size == 0 && len(b) >= frameSize; bit++ {
		b[bit/8] ^= 1 << (bit % 8)
		if _, ok := decodeEntry(b, s.salt, &raft.Log{}); ok {
			size = entrySize(b)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	return size
}
