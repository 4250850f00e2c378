package blockindex

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"lukechampine.com/blake3/guts"

	"github.com/ashlar/ashlar/protocol"
)

// PageSize is the number of uncompressed bytes that one hash of the index covers.
const PageSize = 16 << 10

// Hashes has the BLAKE3 chaining values of consecutive pages, 32 bytes each. They are inner nodes of the Merkle tree
// whose root is the block's hash.
type Hashes []byte

// Sum returns the hash of a block and, from the same pass, its page hashes. They are nil below MinBlockSize.
func Sum(plain []byte) (protocol.Hash, Hashes) {
	if len(plain) < MinBlockSize {
		return protocol.HashOf(plain), nil
	}
	hashes := NewHashes(len(plain)).Append(plain)
	return hashes.Root(), hashes
}

// NewHashes returns an empty list with the capacity for a block of this size.
func NewHashes(plainSize int) Hashes { return make(Hashes, 0, hashesSize(plainSize)) }

func hashesSize(plainSize int) int { return (plainSize + PageSize - 1) / PageSize * protocol.HashSize }

// Append hashes the next bytes of a block. Only the last call may end within a page.
func (h Hashes) Append(plain []byte) Hashes {
	for page := range slices.Chunk(plain, PageSize) {
		h = appendWords(h, hashPage(page, h.count()))
	}
	return h
}

// Root returns the hash of the block, which must have at least two pages.
func (h Hashes) Root() (root protocol.Hash) {
	node := h.parent()
	node.Flags |= guts.FlagRoot
	appendWords(root[:0], guts.ChainingValue(node))
	return root
}

// Match reports whether h has the page hashes of the block with this hash and size.
func (h Hashes) Match(block protocol.Hash, plainSize int) bool {
	return plainSize >= MinBlockSize && len(h) == hashesSize(plainSize) && h.Root() == block
}

func (h Hashes) count() int { return len(h) / protocol.HashSize }

// parent splits the pages as BLAKE3 does: the left subtree has the largest power of two that leaves a page for the right.
func (h Hashes) parent() guts.Node {
	left := protocol.HashSize << (bits.Len(uint(h.count()-1)) - 1)
	return guts.ParentNode(h[:left].subtree(), h[left:].subtree(), &guts.IV, 0)
}

func (h Hashes) subtree() [8]uint32 {
	if h.count() == 1 {
		return h.at(0)
	}
	return guts.ChainingValue(h.parent())
}

func (h Hashes) at(page int) (words [8]uint32) {
	for i := range words {
		words[i] = binary.LittleEndian.Uint32(h[page*protocol.HashSize+4*i:])
	}
	return words
}

// hashPage returns the BLAKE3 chaining value of one 16 KiB page. It depends on the page's number, so it is valid at no
// other position.
func hashPage(page []byte, number int) [8]uint32 {
	return guts.ChainingValue(guts.CompressSlice(page, &guts.IV, uint64(number)*(PageSize/guts.ChunkSize), 0))
}

func appendWords(dst []byte, words [8]uint32) []byte {
	for _, word := range words {
		dst = binary.LittleEndian.AppendUint32(dst, word)
	}
	return dst
}
