package parity

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// The layout of an uncompressed parity block. Numbers are big endian.
//
//	offset size
//	     0    4  "ASHP"
//	     4    1  format: 2 if some data block has its RawForm, else 1
//	     5    1  k
//	     6    1  m
//	     7    1  position: k to k+m-1
//	     8    8  id of the stripe
//	    16       for each data block: hash 32 │ form 16 │ length of its frames uint32
//	16+52k       parity, as long as the longest frames
//
// Byte i of the parity at position p is the sum of frames[c][i] / (p XOR c) over all data positions c, in
// GF(2^8) with the polynomial 0x11d. Frames are padded with zeros.
const (
	sign       = "ASHP"
	fixedSize  = 16
	recordSize = protocol.HashSize + protocol.FormSize + 4

	// RawFormat is the newest parity format, in which an uncompressed shard's checksum is derived from its block hash
	// (see RawForm).
	RawFormat = 2
	// MaxHeaderSize is the most uncompressed bytes of a block that ParseHeader needs.
	MaxHeaderSize = fixedSize + protocol.MaxDataBlocks*recordSize
)

// Stripe is a stripe descriptor, as in the header of each parity block.
type Stripe struct {
	// ID is random, so that no two stripes share a parity block.
	ID   uint64
	Code protocol.Code
	Data []Block
}

// Block describes a data block. Size is the length of its frames.
type Block struct {
	Hash protocol.Hash
	Form protocol.Form
	Size int
}

// Fits reports whether the zstd frames are exactly the bytes of this block from which the parity was computed.
func (b Block) Fits(frames []byte) bool { return HasForm(b.Hash, frames, b.Form[:]) }

// Check returns InvalidArgument unless s can be a stripe.
func (s Stripe) Check() error {
	if err := s.Code.Check(); err != nil {
		return err
	}
	if s.ID == 0 || len(s.Data) != s.Code.Data() {
		return protocol.Errorf(protocol.InvalidArgument, "a stripe of the erasure code %s must have an id and %d data blocks; this one has the id %x and %d",
			s.Code, s.Code.Data(), s.ID, len(s.Data))
	}
	for _, b := range s.Data {
		if err := checkSize(b.Hash, b.Size); err != nil {
			return err
		}
	}
	return nil
}

func checkSize(h protocol.Hash, size int) error {
	if size < 1 || size > protocol.MaxCodedSize {
		return protocol.Errorf(protocol.InvalidArgument, "a block in a stripe must have 1 to %d stored bytes; block %s has %d", protocol.MaxCodedSize, h, size)
	}
	return nil
}

// Equal reports whether both describe the same stripe.
func (s Stripe) Equal(o Stripe) bool {
	return s.ID == o.ID && s.Code == o.Code && slices.Equal(s.Data, o.Data)
}

// ParitySize returns the uncompressed size of each parity block, including its header.
func (s Stripe) ParitySize() int { return s.headerSize() + s.longest() }

func (s Stripe) headerSize() int { return fixedSize + len(s.Data)*recordSize }

func (s Stripe) longest() (size int) {
	for _, b := range s.Data {
		size = max(size, b.Size)
	}
	return size
}

// format returns the stripe's parity format number. It is inferred from the shard checksums, so stripe descriptors and
// metadata rows need no field for it.
func (s Stripe) format() byte {
	if slices.ContainsFunc(s.Data, func(b Block) bool { return b.Form == RawForm(b.Hash) }) {
		return RawFormat
	}
	return 1
}

func (s Stripe) appendHeader(dst []byte, position int) []byte {
	dst = append(dst, sign...)
	dst = append(dst, s.format(), byte(s.Code.Data()), byte(s.Code.Parity()), byte(position))
	dst = binary.BigEndian.AppendUint64(dst, s.ID)
	for _, b := range s.Data {
		dst = append(append(dst, b.Hash[:]...), b.Form[:]...)
		dst = binary.BigEndian.AppendUint32(dst, uint32(b.Size))
	}
	return dst
}

// parityBlock returns an uncompressed parity block: the stripe header, followed by parity.
func (s Stripe) parityBlock(position int, parity []byte) []byte {
	return append(s.appendHeader(make([]byte, 0, s.ParitySize()), position), parity...)
}

// unwrap returns the bytes of a shard that the code covers. It returns HashMismatch for a wrong size or header.
func (s Stripe) unwrap(position int, piece []byte) ([]byte, error) {
	if position < s.Code.Data() {
		if len(piece) != s.Data[position].Size {
			return nil, s.wrongForm(position)
		}
		return piece, nil
	}
	parity, ok := bytes.CutPrefix(piece, s.appendHeader(nil, position))
	if !ok || len(piece) != s.ParitySize() {
		return nil, protocol.Errorf(protocol.HashMismatch, "the block is not the parity at position %d of stripe %x", position, s.ID)
	}
	return parity, nil
}

func (s Stripe) wrongForm(position int) error {
	return protocol.Errorf(protocol.HashMismatch, "the frames of block %s differ from those that the parity of stripe %x covers", s.Data[position].Hash, s.ID)
}

// wrap turns reconstructed bytes into a shard: it adds the header to parity, or trims the padding from data. It returns
// Corrupt if a data shard fails its checksum.
func (s Stripe) wrap(position int, content []byte) ([]byte, error) {
	if position >= s.Code.Data() {
		return s.parityBlock(position, content), nil
	}
	b := s.Data[position]
	if !b.Fits(content[:b.Size]) {
		return nil, protocol.Errorf(protocol.Corrupt, "the parity of stripe %x does not decode to the frames of block %s", s.ID, b.Hash)
	}
	return content[:b.Size], nil
}

// ParseHeader parses the stripe header at the start of an uncompressed block. It returns InvalidArgument if the block
// is not parity, and Unsupported for a later format. Any client can store a block that looks like parity, so only the
// hash of a reconstructed block proves the header genuine.
func ParseHeader(plain []byte) (s Stripe, position int, err error) {
	if len(plain) < fixedSize || string(plain[:len(sign)]) != sign {
		return Stripe{}, 0, protocol.Errorf(protocol.InvalidArgument, "the block has no parity header")
	}
	if plain[4] < 1 || plain[4] > RawFormat {
		return Stripe{}, 0, protocol.Errorf(protocol.Unsupported, "parity of format %d; this program reads formats 1 to %d, so use a later release",
			plain[4], RawFormat)
	}
	if s.Code, err = protocol.NewCode(int(plain[5]), int(plain[6])); err != nil {
		return Stripe{}, 0, err
	}
	position, s.ID, s.Data = int(plain[7]), binary.BigEndian.Uint64(plain[8:]), make([]Block, s.Code.Data())
	if position < s.Code.Data() || position >= s.Code.Pieces() {
		return Stripe{}, 0, protocol.Errorf(protocol.InvalidArgument, "the erasure code %s has no parity at position %d", s.Code, position)
	}
	if len(plain) < s.headerSize() {
		return Stripe{}, 0, protocol.Errorf(protocol.InvalidArgument, "the parity header must have %d bytes, not %d", s.headerSize(), len(plain))
	}
	for i := range s.Data {
		record := plain[fixedSize+i*recordSize:]
		s.Data[i] = Block{
			Hash: protocol.Hash(record), Form: protocol.Form(record[protocol.HashSize:]),
			Size: int(binary.BigEndian.Uint32(record[protocol.HashSize+protocol.FormSize:])),
		}
	}
	if err := s.Check(); err != nil {
		return Stripe{}, 0, err
	}
	if plain[4] != s.format() {
		return Stripe{}, 0, protocol.Errorf(protocol.InvalidArgument, "the parity header must have format %d, not %d", s.format(), plain[4])
	}
	return s, position, nil
}
