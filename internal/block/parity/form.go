package parity

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// RawForm returns the form (the checksum of the stored encoding) of block h's uncompressed frame in format 2. The
// block's content determines that frame, so it needs no hash of its own. The hashed text is not valid zstd, so no other
// frames have this form.
func RawForm(h protocol.Hash) protocol.Form {
	return protocol.FormOf(append([]byte("ashlar raw frame 2\x00"), h[:]...))
}

// IsRawForm reports whether the shard checksum form denotes the uncompressed encoding of the block with this hash (see
// RawForm).
func IsRawForm(hash, form []byte) bool {
	if len(hash) != protocol.HashSize {
		return false
	}
	raw := RawForm(protocol.Hash(hash))
	return bytes.Equal(raw[:], form)
}

// HasRawForms reports whether a stripe uses parity format 2, that is, whether some shard's checksum is derived from its
// block hash (see RawForm).
func HasRawForms(r *pb.Recipe) bool {
	return slices.ContainsFunc(r.GetPieces(), func(p *pb.RecipePiece) bool { return IsRawForm(p.GetHash(), p.GetForm()) })
}

// NewForm returns the checksum (form) that a new stripe records for a block's zstd frames, which the caller must verify
// against h. rawForms allows deriving it from h if the block is uncompressed (format 2).
func NewForm(h protocol.Hash, frames []byte, rawForms bool) protocol.Form {
	if rawForms && blockzstd.SplitRaw(frames) != nil {
		return RawForm(h)
	}
	return protocol.FormOf(frames)
}

// FormLike computes the checksum (form) of unverified zstd frames of block h, by the same method as want, so that the
// two can be compared. Any changed bit changes the result.
func FormLike(want protocol.Form, h protocol.Hash, frames []byte) protocol.Form {
	if want != RawForm(h) {
		return protocol.FormOf(frames)
	}
	// BLAKE3 is fastest on contiguous input, which is worth the copy.
	plain := buffers.Get(len(frames))
	defer buffers.Put(plain)
	plain.Data = slices.Grow(plain.Data, len(frames))
	for _, part := range blockzstd.SplitRaw(frames) {
		plain.Data = append(plain.Data, part...)
	}
	if len(plain.Data) > 0 && protocol.HashOf(plain.Data) == h {
		return want
	}
	return protocol.FormOf(frames)
}

// HasForm reports whether unverified zstd frames of block h match the shard checksum form, in either parity format.
func HasForm(h protocol.Hash, frames, form []byte) bool {
	return len(form) == protocol.FormSize && FormLike(protocol.Form(form), h, frames) == protocol.Form(form)
}

// ListedForm returns the checksum of a shard's stored encoding from a metaserver's response. It is empty for parity.
func ListedForm(p *pb.PieceInfo) []byte {
	if raw := p.GetRawForm(); len(raw) > 0 {
		return raw
	}
	return p.GetForm()
}
