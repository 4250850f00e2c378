package cli

import (
	"context"
	"encoding/hex"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// completeHash parses a hash. For the first digits of one, as messages have them, it finds the block with a record.
func completeHash(ctx context.Context, a *app.App, digits string) (protocol.Hash, error) {
	missing := 2*protocol.HashSize - len(digits)
	if missing <= 0 || len(digits) < len(protocol.Hash{}.Short()) {
		return protocol.ParseHash(digits)
	}
	lowest, err := protocol.ParseHash(digits + strings.Repeat("0", missing))
	if err != nil {
		return protocol.ParseHash(digits)
	}
	list := &pb.BlockListAnswer{}
	if err := askLeader(ctx, a, protocol.PathBlockList, &pb.BlockListRequest{After: hashBefore(lowest), Limit: 2}, list); err != nil {
		return protocol.Hash{}, err
	}
	var found [][]byte
	for _, b := range list.GetBlocks() {
		if strings.HasPrefix(hex.EncodeToString(b.GetHash()), digits) {
			found = append(found, b.GetHash())
		}
	}
	switch len(found) {
	case 0:
		return protocol.Hash{}, protocol.Errorf(protocol.NotFound, "the metadata has no block whose hash begins with %s; give all 64 digits", digits)
	case 1:
		return protocol.HashFromBytes(found[0])
	}
	return protocol.Hash{}, protocol.Errorf(protocol.InvalidArgument, "several hashes begin with %s, such as %x and %x; give more digits", digits, found[0], found[1])
}

// hashBefore returns the hash before h; nil if there is none.
func hashBefore(h protocol.Hash) []byte {
	for i := len(h) - 1; i >= 0; i-- {
		if h[i]--; h[i] != 0xff {
			return h[:]
		}
	}
	return nil
}
