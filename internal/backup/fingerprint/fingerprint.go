// Package fingerprint condenses a set of object versions into 16 bytes. A metaserver computes them from its rows, and an
// export from its catalog, so the two find their differences without listing what they agree on.
//
// The fingerprint of a set is the sum of those of its versions, so neither order nor paging matters. Exports store
// fingerprints: a change of the encoding makes each of them compare everything once.
package fingerprint

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Size is the length of a Sum in bytes.
const Size = 16

// Sum is a fingerprint. That of the empty set is zero.
type Sum [Size]byte

// Add adds the versions of other.
func (s *Sum) Add(other Sum) {
	for i := 0; i < Size; i += 8 {
		binary.BigEndian.PutUint64(s[i:], binary.BigEndian.Uint64(s[i:])+binary.BigEndian.Uint64(other[i:]))
	}
}

// MarshalText returns hexadecimal digits.
func (s Sum) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s[:]), nil }

// UnmarshalText is the reverse of MarshalText.
func (s *Sum) UnmarshalText(text []byte) error {
	if len(text) != 2*Size {
		return fmt.Errorf("a fingerprint must have %d digits, not %d", 2*Size, len(text))
	}
	_, err := hex.Decode(s[:], text)
	return err
}

// Version has what identifies an object version or a delete marker, and everything about it that can change.
type Version struct {
	Name string
	// First is the log version of the write.
	First                protocol.Version
	ModifiedUnixMs       int64
	Latest, DeleteMarker bool
	// These are ignored for a delete marker. The tags must be sorted by key.
	Size       uint64
	Digest     protocol.Hash
	Attributes *pb.Attributes
	Lock       *pb.ObjectLock
}

// Sum returns the fingerprint of v.
func (v *Version) Sum() Sum {
	data := encoding(v.First.AppendBinary(make([]byte, 0, 256))).text(v.Name).number(uint64(v.ModifiedUnixMs)).flag(v.Latest).flag(v.DeleteMarker)
	if !v.DeleteMarker {
		tags, acl := v.Attributes.GetTags().GetTags(), v.Attributes.GetAcl()
		data = append(data.number(v.Size), v.Digest[:]...)
		data = data.number(uint64(v.Lock.GetMode())).number(uint64(v.Lock.GetRetainUntilUnixMs())).flag(v.Lock.GetLegalHold())
		data = data.text(v.Attributes.GetOwner()).flag(acl != nil).number(uint64(len(tags)))
		for _, tag := range tags {
			data = data.text(tag.GetKey()).text(tag.GetValue())
		}
		for _, entry := range acl.GetEntries() {
			data = data.text(entry.GetGrantee()).text(entry.GetPermission())
		}
	}
	hash := sha256.Sum256(data)
	return Sum(hash[:Size])
}

type encoding []byte

func (e encoding) number(n uint64) encoding { return binary.AppendUvarint(e, n) }

func (e encoding) text(s string) encoding { return append(e.number(uint64(len(s))), s...) }

func (e encoding) flag(set bool) encoding {
	if set {
		return append(e, 1)
	}
	return append(e, 0)
}
