package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"hash"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3/internal/md5lanes"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

// maxImportReads bounds how many times an import reads content that does not match its ETag.
const maxImportReads = 3

var errUnproven = errors.New("the content does not match its ETag or checksum")

// readParts returns the parts of a multipart object, or nil if the object is not multipart or the source does not
// report its parts.
func (b *bucketImport) readParts(ctx context.Context, v remote.Version) (*partTable, error) {
	count := countParts(client.Object{UserMetadata: map[string]string{keyETag: v.ETag}})
	if count < 1 || count > maxParts {
		return nil, nil
	}
	parts, err := b.store.Parts(ctx, v, count)
	if parts == nil {
		if err == nil && count > 1 {
			b.leave("an object lacks its %s: %s", carry.Parts.Name, carry.Import.Version[carry.Parts].Explain())
		}
		return nil, err
	}
	t, summed := &partTable{}, true
	for i, p := range parts {
		one := tablePart{number: int64(i + 1), size: p.Size}
		if sum := checksumIn(p.Header); sum != nil && (i == 0 || sum.algorithm == t.algorithm) {
			t.algorithm = sum.algorithm
			one.sum, _ = base64.StdEncoding.DecodeString(sum.value) // The length check below catches errors.
			summed = summed && len(one.sum) == t.algorithm.start().Size() && sum.kind() == fullObject
		} else {
			summed = false
		}
		t.parts = append(t.parts, one)
	}
	if !summed {
		return tableOfSizes(t.sizes()), nil
	}
	return t, nil
}

// contentProof is a writer that verifies content against the source's ETag or checksum.
type contentProof struct {
	// whole is the hash of all content, to compare two reads.
	whole hash.Hash
	// etag is the ETag to verify against. It is empty if the source's ETag cannot be an MD5, or if the object's part
	// sizes are unknown.
	etag string
	// md5 is that of the current part. It comes from lanes, and is nil if etag is empty.
	md5   *md5lanes.Stream
	lanes *md5lanes.Lanes
	// sizes has the remaining bytes of the incomplete parts, and partSums the MD5s of the complete ones.
	sizes    []int64
	partSums []string
	// sum is a checksum of the whole content, or nil.
	sum  *checksum
	hash hash.Hash
	// bySource means that the source's reader verifies the content.
	bySource bool
}

func newContentProof(lanes *md5lanes.Lanes, etag string, size int64, parts *partTable, sum *checksum) *contentProof {
	p := &contentProof{whole: xxh3.New128(), lanes: lanes}
	digits, _, isJoined := strings.Cut(etag, "-")
	if raw, err := hex.DecodeString(digits); err == nil && len(raw) == md5.Size && isJoined == (parts != nil) {
		p.etag = strings.ToLower(etag)
		p.md5 = lanes.NewStream(size)
	}
	if parts != nil && p.etag != "" {
		p.sizes = parts.sizes()
		p.addToParts(nil)
	}
	if sum != nil && sum.kind() == fullObject {
		p.sum, p.hash = sum, sum.algorithm.start()
	}
	return p
}

func (p *contentProof) Write(b []byte) (int, error) {
	if p.whole.Write(b); p.hash != nil {
		p.hash.Write(b)
	}
	if p.etag != "" {
		_, _ = p.md5.Write(p.addToParts(b))
	}
	return len(b), nil
}

// addToParts finishes the MD5 of each multipart part that ends within b, and returns the rest of b.
func (p *contentProof) addToParts(b []byte) []byte {
	for len(p.sizes) > 0 && p.sizes[0] <= int64(len(b)) {
		_, _ = p.md5.Write(b[:p.sizes[0]])
		b, p.sizes, p.partSums = b[p.sizes[0]:], p.sizes[1:], append(p.partSums, hex.EncodeToString(p.md5.Sum()))
		p.md5 = p.lanes.NewStream(-1)
	}
	if len(p.sizes) > 0 {
		p.sizes[0] -= int64(len(b))
	}
	return b
}

// holds reports whether the content matches the source's checksum or, if there is none, its ETag. p may be nil.
func (p *contentProof) holds() bool {
	switch {
	case p == nil:
		return false
	case p.sum != nil:
		return base64.StdEncoding.EncodeToString(p.hash.Sum(nil)) == p.sum.value
	case p.bySource:
		return true
	case p.partSums != nil:
		return joinETags(p.partSums) == p.etag
	}
	return p.etag != "" && hex.EncodeToString(p.md5.Sum()) == p.etag
}

// fails reports a mismatch. It is not the opposite of holds: some content has neither a usable ETag nor a checksum.
func (p *contentProof) fails() bool { return (p.sum != nil || p.etag != "") && !p.holds() }
