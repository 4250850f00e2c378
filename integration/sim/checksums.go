package sim

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// In a world with Options.Checksums, nodes compute real shard checksums, the leader verifies them, and stripes have
// both parity formats (stripes.md, Parity verification). Some gateways try to get wrong parity sealed.

// cheat is how a gateway writes wrong parity.
type cheat int

const (
	cheatNone cheat = iota
	cheatBit
	cheatHeader
	// cheatSize appends a zero, which does not change a linear checksum.
	cheatSize
	// cheatForgery presents the checksum of the right parity, encrypted with the public keys.
	cheatForgery
	// cheatOmission presents no checksums, and calls the stripe verified.
	cheatOmission
	cheatEnd
)

// spoilParity returns wrong parity in place of right, which is the shard at this position.
func (b *stripeWrite) spoilParity(w *world, position int, right []byte) []byte {
	b.cheat, b.spoiled, b.rightParity = cheatBit, position, right
	if w.opt.Checksums {
		b.cheat += cheat(w.intN(int(cheatEnd - cheatBit)))
	}
	const stripeIDOffset = 8
	wrong := slices.Clone(right)
	switch b.cheat {
	case cheatHeader:
		wrong[stripeIDOffset] ^= 0x80
	case cheatSize:
		wrong = append(wrong, 0)
	default:
		wrong[parity.MaxHeaderSize] ^= 0x80
	}
	return wrong
}

func (w *world) checksumKeys(node protocol.NodeID) access.SentKeys {
	if w.opt.Mutant.Seam == SeamChecksumKeysPublic {
		return parity.PublicKeys()
	}
	return access.BlockSecret{1}.Keys(protocol.ID{}, 1).For(node)
}

// checksumOf returns the encrypted checksum that the gateway presents for a shard.
func (b *stripeWrite) checksumOf(w *world, position int) []byte {
	shard, claim := b.Recipe.Pieces[position], b.Claims[position]
	if b.cheat == cheatOmission || !slices.Equal(claim.Form, shard.Form) {
		return nil
	}
	keys, kind := w.checksumKeys(protocol.NodeID(claim.Node)), parity.DataShard
	if len(shard.Form) == 0 {
		kind = parity.ParityShard
	}
	isSpoiled := b.cheat != cheatNone && position == b.spoiled
	if isSpoiled && b.cheat == cheatForgery {
		keys = parity.PublicKeys()
	}
	checksummer := parity.NewChecksummer(keys)
	sum, err := checksummer.Sum(kind, b.bodies[position])
	if isSpoiled && err == nil {
		var right parity.Checksum
		right, err = checksummer.Sum(kind, blockzstd.AppendRaw(nil, b.rightParity))
		switch seam := w.opt.Mutant.Seam; {
		case b.cheat == cheatForgery, seam == SeamChecksumWithoutSum:
			sum.Sum = right.Sum
		case seam == SeamChecksumWithoutHeader:
			sum.Header = right.Header
		case seam == SeamChecksumWithoutSize:
			sum.Size, shard.Size = right.Size, right.Size
		}
	}
	encrypted, failed := checksummer.Encrypt(sum, protocol.Hash(shard.Hash), shard.Form)
	if err := cmp.Or(err, failed); err != nil {
		w.fail("checksums", "shard %d of stripe %016x: %v", position, b.Recipe.Stripe, err)
	}
	return encrypted
}

// verifyParity does the work of the leader's API, and reports whether the stripe may enter the log.
func (b *stripeWrite) verifyParity(w *world) bool {
	if !w.opt.Checksums {
		return true
	}
	for position, claim := range b.Claims {
		claim.Checksum = b.checksumOf(w, position)
	}
	proven, err := parity.Verify(b.BornStripe, w.checksumKeys)
	for _, claim := range b.Claims {
		claim.Checksum = nil
	}
	if b.cheat == cheatNone && !proven && (err != nil || b.slip != slipFormUnread) {
		w.fail("checksums", "the right parity of stripe %016x is not verified: %v", b.Recipe.Stripe, err)
	}
	const sampled = 0.3
	b.Verified = proven && !w.chance(sampled) || b.cheat == cheatOmission && w.opt.Mutant.Seam == SeamGatewayVerifies
	if err != nil {
		w.cover.Births[cover.WrongRefused]++
	}
	return err == nil
}
