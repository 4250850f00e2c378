package blockserver

import (
	"context"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

// publicChecksummer computes shard checksums with publicly known keys, on nodes that got no secret keys from the
// metaservers.
var publicChecksummer = parity.NewChecksummer(parity.PublicKeys())

// putWithChecksum stores a block. If kind is set, the acknowledgement has the shard's checksum, unless the node already
// stores the data shard in another encoding than the request's.
func (s *Server) putWithChecksum(ctx context.Context, r store.PutRequest, kind parity.ShardKind) (protocol.Claim, error) {
	if kind == "" {
		return s.store.Put(ctx, r)
	}
	if !r.Zstd {
		return protocol.Claim{}, protocol.Errorf(protocol.InvalidArgument, "%s requires Content-Encoding: zstd", protocol.HeaderShard)
	}
	checksummer := publicChecksummer
	if k := s.keys.Load(); k != nil && k.node != nil {
		checksummer = k.checksummer
	}
	// Compute the checksum first, because store.Put releases the body before it returns.
	sum, err := checksummer.Sum(kind, r.Body)
	if err != nil {
		return protocol.Claim{}, err
	}
	if r.WithForm = true; r.Form == (protocol.Form{}) {
		r.Form = parity.NewForm(r.Hash, r.Body, kind != parity.DataShard)
	}
	claim, err := s.store.Put(ctx, r)
	form := r.Form[:]
	switch {
	case err != nil:
		return claim, err
	case kind == parity.ParityShard:
		form = nil
	case claim.Form != r.Form:
		return claim, nil
	}
	encrypted, err := checksummer.Encrypt(sum, r.Hash, form)
	claim.Checksum = string(encrypted)
	return claim, err
}
