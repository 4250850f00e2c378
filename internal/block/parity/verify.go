package parity

import (
	"bytes"
	"crypto/subtle"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Verify reports whether the shard checksums in the nodes' write acknowledgements prove the parity of a stripe encoded
// during upload. The checksum is linear, so the checksums of a correct stripe form a Reed-Solomon codeword themselves.
// If they disprove the parity, the error is Corrupt. If one is missing, forged or from a different key rotation period,
// the result is false without an error.
func Verify(stripe *pb.BornStripe, keysOf func(protocol.NodeID) access.SentKeys) (proven bool, err error) {
	s, err := FromRecipe(stripe.GetRecipe())
	if err != nil || len(stripe.Claims) != s.Code.Pieces() {
		return false, err
	}
	all, err := newSums(s.Code)
	if err != nil {
		return false, err
	}
	for position, shard := range stripe.Recipe.Pieces {
		claim := stripe.Claims[position]
		sum, ok := decrypt(keysOf(protocol.NodeID(claim.GetNode())), claim.GetChecksum(), shard.Hash, shard.Form)
		if !ok || !bytes.HasPrefix(claim.Checksum, stripe.Claims[0].Checksum[:periodSize]) {
			return false, nil
		}
		size, header := shard.Size, protocol.Hash{}
		if position >= s.Code.Data() {
			size, header = uint32(s.ParitySize()), protocol.HashOf(s.appendHeader(nil, position))
		}
		if sum.Size != size || shard.Size != size || sum.Header != header {
			return false, protocol.Errorf(protocol.Corrupt, "the size or header of shard %d does not match stripe %x", position, s.ID)
		}
		if err := all.add(position, sum.Sum[:]); err != nil {
			return false, err
		}
	}
	if syndrome := bytes.Join(all.rows, nil); subtle.ConstantTimeCompare(syndrome, make([]byte, len(syndrome))) != 1 {
		return false, protocol.Errorf(protocol.Corrupt, "the parity of stripe %x does not match its data", s.ID)
	}
	return true, nil
}
