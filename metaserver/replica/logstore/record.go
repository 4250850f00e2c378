package logstore

import "encoding/binary"

// stableFormat follows identityFormat: a log with checksums keeps all its values in one record under keyIdentity. So one
// write switches the format, and a vote cannot be lost while the identity stays.
//
//	format uint8, 2 │ from uint64 │ committed index uint64 │ committed term uint64
//	│ identity │ current term │ vote │ committed configuration │ CRC-32C      (big endian)
//
// Each of the four values begins with its length, a uint32.
const stableFormat, stableFixedSize = 2, 1 + 3*8

// stable is that record.
type stable struct {
	// from is the index from which all entries have a checksum.
	from      uint64
	committed Committed
	values    map[string][]byte
}

// Committed is a copy of the last configuration that a member has applied. Without it, nobody could tell whether a
// damaged entry has changed the group.
type Committed struct {
	// Index is 0 if there is no copy. Term is 0 if it is unknown.
	Index, Term   uint64
	Configuration []byte
}

// Committed returns the newest argument of SetCommitted, if the log has checksums.
func (s *Store) Committed() Committed {
	if stored := s.sums.stored.Load(); stored != nil {
		return stored.committed
	}
	return Committed{}
}

// SetCommitted must be called for each committed configuration, before any later entry is applied.
func (s *Store) SetCommitted(c Committed) error {
	defer s.beginWrite()()
	if err := s.checkHealthy(); err != nil {
		return err
	}
	if err := s.sums.setCommitted(c); err != nil {
		return s.fail("save configuration", err)
	}
	return nil
}

func (s stable) encode() []byte {
	b := []byte{stableFormat}
	for _, n := range []uint64{s.from, s.committed.Index, s.committed.Term} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	for _, value := range [][]byte{s.values[keyIdentity], s.values[keyCurrentTerm], s.values[keyVote], s.committed.Configuration} {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(value))), value...)
	}
	return appendChecksum(b)
}

func decodeStable(b []byte) (stable, error) {
	b, ok := cutChecksum(b)
	if !ok || len(b) < stableFixedSize || b[0] != stableFormat {
		return stable{}, errChecksum
	}
	var values [4][]byte
	rest := b[stableFixedSize:]
	for i := range values {
		if len(rest) < 4 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4) {
			return stable{}, errChecksum
		}
		end := 4 + binary.BigEndian.Uint32(rest)
		values[i], rest = rest[4:end:end], rest[end:]
	}
	return stable{
		from:      binary.BigEndian.Uint64(b[1:]),
		committed: Committed{Index: binary.BigEndian.Uint64(b[9:]), Term: binary.BigEndian.Uint64(b[17:]), Configuration: values[3]},
		values:    map[string][]byte{keyIdentity: values[0], keyCurrentTerm: values[1], keyVote: values[2]},
	}, nil
}
