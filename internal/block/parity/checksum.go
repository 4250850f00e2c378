package parity

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// ShardKind tells a blockserver which kind of shard to compute a checksum for (protocol.HeaderShard). It is empty if no
// checksum is wanted.
type ShardKind string

// A RawShard is an uncompressed data shard that is identified by its block hash (see RawForm). A ParityShard must be
// sent as a raw (uncompressed) zstd frame.
const (
	DataShard   ShardKind = "data"
	RawShard    ShardKind = "raw"
	ParityShard ShardKind = "parity"
)

// Checksum is a node's keyed linear checksum of a shard, with which the leader verifies parity. Gateways must never see
// it unencrypted: they could solve for the secret matrices that are its key.
type Checksum struct {
	// Size is the shard's length, as a stripe descriptor records it.
	Size uint32
	// Header is the hash of a parity block's header, and zero for data.
	Header protocol.Hash
	// Sum is the linear checksum of the bytes that the erasure code covers.
	Sum [sumSize]byte
}

// Checksummer computes and encrypts one node's shard checksums during one key rotation period. It is safe for
// concurrent use.
type Checksummer struct {
	keys access.SentKeys
	hash func() (linearHash, error)
}

// PublicKeys returns the all-zero keys of a cluster that does not authenticate write acknowledgements. Checksums under
// these keys detect faults, but not forgery.
func PublicKeys() access.SentKeys {
	return access.SentKeys{Pass: make([]byte, access.BlockKeySize), Claim: make([]byte, access.BlockKeySize)}
}

// NewChecksummer derives the checksum's secret matrices from the key for block access tokens, which all nodes share and
// no client has.
func NewChecksummer(keys access.SentKeys) *Checksummer {
	return &Checksummer{keys, sync.OnceValues(func() (linearHash, error) {
		matrices, err := deriveKey(keys.Pass, keys.First, keys.Present, "ashlar shard matrices 1", matricesSize)
		if err != nil {
			return nil, err
		}
		return newLinearHash(matrices)
	})}
}

// deriveKey derives size bytes for one purpose from the key of a rotation period. keys concatenates the keys of
// consecutive periods, starting with first.
func deriveKey(keys []byte, first, period uint32, purpose string, size int) ([]byte, error) {
	if period < first || period-first >= uint32(len(keys)/access.BlockKeySize) {
		return nil, protocol.Errorf(protocol.Unauthorized, "there is no key for shard checksums of period %d", period)
	}
	return hkdf.Key(sha256.New, keys[(period-first)*access.BlockKeySize:][:access.BlockKeySize], nil, purpose, size)
}

func newCipher(keys access.SentKeys, period uint32) (cipher.AEAD, error) {
	key, err := deriveKey(keys.Claim, keys.First, period, "ashlar shard checksum 1", access.BlockKeySize)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Sum returns the checksum of a shard's zstd frames. A malformed shard is InvalidArgument or Unsupported.
func (c *Checksummer) Sum(kind ShardKind, frames []byte) (sum Checksum, err error) {
	if len(frames) == 0 || len(frames) > protocol.MaxStoredSize {
		return sum, protocol.Errorf(protocol.InvalidArgument, "a shard must have 1 to %d bytes, not %d", protocol.MaxStoredSize, len(frames))
	}
	parts := [][]byte{frames}
	switch kind {
	case DataShard, RawShard:
	case ParityShard:
		if parts = blockzstd.SplitRaw(frames); parts == nil {
			return sum, protocol.Errorf(protocol.InvalidArgument, "a parity shard must be sent as one uncompressed zstd frame")
		}
		s, _, err := ParseHeader(parts[0])
		if err != nil {
			return sum, err
		}
		sum.Size, sum.Header = uint32(s.headerSize()), protocol.HashOf(parts[0][:s.headerSize()])
		parts[0] = parts[0][s.headerSize():]
	default:
		return sum, protocol.Errorf(protocol.InvalidArgument, "%s must be data, raw or parity, not %s",
			protocol.HeaderShard, protocol.Quote(string(kind)))
	}
	for _, part := range parts {
		sum.Size += uint32(len(part))
	}
	hash, err := c.hash()
	if err == nil {
		sum.Sum, err = hash.sum(parts)
	}
	return sum, err
}

// periodSize is the size in bytes of the key rotation period's number, which prefixes an encrypted checksum.
const periodSize = 4

// Encrypt encrypts a shard checksum for a write acknowledgement. It binds the result to block h and to form, the digest
// of the stored zstd frames, which is empty for parity. The node must not send the result unless it has verified the
// frames against h.
func (c *Checksummer) Encrypt(sum Checksum, h protocol.Hash, form []byte) ([]byte, error) {
	aead, err := newCipher(c.keys, c.keys.Present)
	if err != nil {
		return nil, err
	}
	plain, err := binary.Append(nil, binary.BigEndian, sum)
	if err != nil {
		return nil, err
	}
	return aead.Seal(binary.BigEndian.AppendUint32(nil, c.keys.Present), nil, plain, slices.Concat(h[:], form)), nil
}

// decrypt is the reverse of Encrypt.
func decrypt(keys access.SentKeys, encrypted, hash, form []byte) (sum Checksum, ok bool) {
	if len(encrypted) < periodSize {
		return sum, false
	}
	aead, err := newCipher(keys, binary.BigEndian.Uint32(encrypted))
	if err != nil {
		return sum, false
	}
	plain, err := aead.Open(nil, nil, encrypted[periodSize:], slices.Concat(hash, form))
	if err == nil {
		_, err = binary.Decode(plain, binary.BigEndian, &sum)
	}
	return sum, err == nil
}
