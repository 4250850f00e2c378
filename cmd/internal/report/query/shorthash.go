package query

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxCandidates bounds the hashes that the error for an ambiguous short hash names.
const maxCandidates = 8

// CompleteHash parses a hash, or finds the block whose hash begins with digits: among the blocks that exist, or else
// among the deleted ones in the audit log.
func CompleteHash(ctx context.Context, a *app.App, digits string) (protocol.Hash, error) {
	const all = 2 * protocol.HashSize
	fewest := len(protocol.Hash{}.Short())
	lowest, err := protocol.ParseHash(digits + strings.Repeat("0", max(all-len(digits), 0)))
	switch {
	case err != nil || len(digits) < fewest:
		return protocol.Hash{}, protocol.Errorf(protocol.InvalidArgument,
			"%s is not the hash of a block; give its first %d to %d digits, in lower-case hexadecimal", protocol.Quote(digits), fewest, all)
	case len(digits) == all:
		return lowest, nil
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return protocol.Hash{}, err
	}
	defer c.Close()
	found, err := findExistingHashes(ctx, c, digits, lowest)
	if err == nil && len(found) == 0 {
		found, err = findAuditedHashes(ctx, c, digits)
	}
	switch {
	case errors.Is(err, client.ErrUnauthorized):
		return protocol.Hash{}, app.WithHint(err, "only operators can look up a short hash; give all 64 digits")
	case err != nil:
		return protocol.Hash{}, err
	case len(found) == 0:
		return protocol.Hash{}, protocol.Errorf(protocol.NotFound,
			"neither the metadata nor the audit log has a block whose hash begins with %s; check the digits, or give all %d", digits, all)
	case len(found) > 1:
		return protocol.Hash{}, protocol.Errorf(protocol.InvalidArgument, "the short hash %s is ambiguous: it matches %s; give more digits",
			digits, strings.Join(found, " and "))
	}
	return protocol.ParseHash(found[0])
}

// findExistingHashes searches the block records. lowest is the first hash that begins with digits.
func findExistingHashes(ctx context.Context, c *client.Client, digits string, lowest protocol.Hash) (found []string, err error) {
	list, err := admin.New(c).Blocks(ctx, &pb.BlockListRequest{After: hashBefore(lowest), Limit: maxCandidates})
	if err != nil {
		return nil, err
	}
	for _, b := range list.GetBlocks() {
		found = addCandidate(found, b.GetHash(), digits)
	}
	return found, nil
}

// findAuditedHashes reads the whole audit log, which protocol.MaxAuditBytes bounds.
func findAuditedHashes(ctx context.Context, c *client.Client, digits string) (found []string, err error) {
	for row, err := range c.Audit(ctx, client.AuditFilter{}) {
		if err != nil {
			return nil, err
		}
		for hash := range slices.Chunk(row.GetHashes(), protocol.HashSize) {
			found = addCandidate(found, hash, digits)
		}
	}
	return found, nil
}

func addCandidate(found []string, hash []byte, digits string) []string {
	text := hex.EncodeToString(hash)
	if strings.HasPrefix(text, digits) && len(found) < maxCandidates && !slices.Contains(found, text) {
		return append(found, text)
	}
	return found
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
