package heal

import (
	"bytes"
	"context"
	"io"
	"iter"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSiteFailures is the number of consecutive failures after which a repair batch stops searching the other cluster.
const maxSiteFailures = 2 * atOnce

// siteSearch is the search of another cluster for one batch of lost blocks.
type siteSearch struct {
	*round
	failures atomic.Int32
	// refusesHashes is set once the other cluster has denied reading a block by its hash.
	refusesHashes atomic.Bool
}

// searchSite looks for the lost blocks in the other cluster: first in objects with the same names, and then in all
// objects that the access key may read.
func (r *round) searchSite(ctx context.Context) error {
	if r.Site == nil {
		return nil
	}
	s := &siteSearch{round: r}
	if err := forEach(ctx, r.missing(), s.readByName); err != nil || !s.goesOn(ctx) {
		return err
	}
	spans := r.spansBySize()
	return inParallel(ctx, func(ctx context.Context, start func(func() error)) {
		for source := range s.listSources(ctx) {
			if !s.goesOn(ctx) {
				return
			}
			start(func() error { return s.searchObject(ctx, source, spans) })
		}
	})
}

func (s *siteSearch) goesOn(ctx context.Context) bool {
	return s.open.Load() > 0 && s.failures.Load() < maxSiteFailures && ctx.Err() == nil
}

// succeeded reports whether err is nil. It records errors, except those that only mean that the site lacks the data.
func (s *siteSearch) succeeded(err error) bool {
	if err == nil {
		s.failures.Store(0)
		return true
	}
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.NoSuchBucket, protocol.RangeInvalid, protocol.Changed, protocol.BeyondHorizon, protocol.DataLost, protocol.Canceled:
	case protocol.Unauthorized:
		s.notef("the key may not read everything at the other site; one with more rights may find more")
	default:
		if s.notef("the other site: %v", err); s.failures.Add(1) == maxSiteFailures {
			s.notef("the other site has failed %d times in a row, and was not searched completely; check it, and run the command again", maxSiteFailures)
		}
	}
	return false
}

func (s *siteSearch) readByName(ctx context.Context, b *block) error {
	var readers []reader
	for _, u := range b.uses {
		if u.VersionID != "" {
			readers = append(readers, s.rangeReader(client.Source{Bucket: u.Bucket, Name: u.Name, VersionID: u.VersionID}, span{u.offset, b.size}))
		}
		readers = append(readers, s.rangeReader(client.Source{Bucket: u.Bucket, Name: u.Name}, span{u.offset, b.size}))
	}
	for _, read := range append(readers, s.hashReader(b.hash)) {
		if b.found.Load() || !s.goesOn(ctx) {
			break
		}
		if err := s.offer(ctx, "site", read); err != nil {
			return err
		}
	}
	return nil
}

// rangeReader reads a byte range, so it works with any block boundaries at the other site.
func (s *siteSearch) rangeReader(source client.Source, at span) reader {
	return func(ctx context.Context) content {
		var plain []byte
		err := outlast(ctx, s.Site, func() error {
			r, err := s.Site.Get(ctx, source.Bucket, source.Name, client.WithRange(at.offset, int64(at.size)),
				client.WithVersionID(source.VersionID), client.At(source.At), client.Ciphertext())
			if err != nil {
				return err
			}
			defer r.Close()
			plain = make([]byte, at.size)
			_, err = io.ReadFull(s.limit.Reader(ctx, r), plain)
			return err
		})
		if err == io.EOF || err == io.ErrUnexpectedEOF || !s.succeeded(err) {
			return content{}
		}
		return content{plain: plain}
	}
}

// hashReader reads a block by its hash from the other cluster, which requires operator rights there.
func (s *siteSearch) hashReader(hash protocol.Hash) reader {
	return func(ctx context.Context) content {
		if s.refusesHashes.Load() {
			return content{}
		}
		plain, err := s.getBlock(ctx, s.Site, hash)
		if protocol.KindOf(err) == protocol.Unauthorized {
			s.refusesHashes.Store(true)
		}
		return content{plain: plain}
	}
}

// searchObject fetches the missing blocks that an object contains. If it has the size of a damaged object but other
// block boundaries, it is also read at the damaged object's offsets.
func (s *siteSearch) searchObject(ctx context.Context, source client.Source, spans map[int64]map[span][]*block) error {
	q := &pb.LookupRequest{Bucket: source.Bucket, Name: source.Name, VersionId: source.VersionID, KnowsEncrypted: true}
	if !source.At.IsZero() {
		q.At = pbversion.To(source.At)
	}
	var likely map[span][]*block
	isCut := map[span]bool{}
	for more := true; more && s.goesOn(ctx); {
		var resp pb.LookupAnswer
		if !s.succeeded(s.Site.Ask(ctx, protocol.PathLookup, q, &resp)) {
			return nil
		}
		refs, err := client.BlockRefsFromWire(&resp)
		if !s.succeeded(err) {
			return nil
		}
		likely, more = spans[int64(resp.GetObject().GetSize())], resp.GetMore() && len(refs) > 0
		for _, ref := range refs {
			if at := (span{ref.Offset, ref.Size}); likely[at] != nil {
				isCut[at] = true
			}
			if q.Offset = uint64(ref.Offset) + uint64(ref.Size); !s.wants(ref.Hash) {
				continue
			}
			if err := s.offer(ctx, "site", s.blockReader(ref)); err != nil {
				return err
			}
		}
	}
	for at, blocks := range likely {
		if isCut[at] || !isAnyMissing(blocks) || !s.goesOn(ctx) {
			continue
		}
		if err := s.offer(ctx, "site", s.rangeReader(source, at)); err != nil {
			return err
		}
	}
	return nil
}

func (s *siteSearch) blockReader(ref client.BlockRef) reader {
	return func(ctx context.Context) (c content) {
		s.succeeded(s.readBlock(ctx, s.Site, ref, func(plain []byte) { c.plain = bytes.Clone(plain) }))
		return c
	}
}

// listSources yields the other cluster's objects that may contain lost blocks: all versions, the trash, and objects
// kept only by snapshots.
func (s *siteSearch) listSources(ctx context.Context) iter.Seq[client.Source] {
	return func(yield func(client.Source) bool) {
		buckets := s.listBuckets(ctx)
		for _, list := range []func(context.Context, string, func(client.Source) bool) bool{s.listVersions, s.listTrash, s.listSnapshots} {
			for _, bucket := range buckets {
				if !s.goesOn(ctx) || !list(ctx, bucket, yield) {
					return
				}
			}
		}
	}
}

// listBuckets returns the buckets to search in the other cluster, starting with those of the damaged objects.
func (s *siteSearch) listBuckets(ctx context.Context) (buckets []string) {
	has := map[string]bool{}
	add := func(bucket string) {
		if !has[bucket] {
			has[bucket], buckets = true, append(buckets, bucket)
		}
	}
	for _, b := range s.missing() {
		for _, u := range b.uses {
			add(u.Bucket)
		}
	}
	for b, err := range s.Site.ListBuckets(ctx) {
		if s.succeeded(err) {
			add(b.Name)
		}
	}
	return buckets
}

// listVersions falls back to the current objects for a key that may not list versions.
func (s *siteSearch) listVersions(ctx context.Context, bucket string, yield func(client.Source) bool) bool {
	for v, err := range s.Site.ListVersions(ctx, bucket, client.AcceptIncomplete()) {
		if !s.succeeded(err) {
			return s.listAt(ctx, bucket, client.Version{}, client.Version{}, yield)
		}
		source := client.Source{Bucket: bucket, Name: v.Name}
		if !v.Latest {
			source.VersionID = v.VersionID
		}
		if !v.DeleteMarker && !v.Inline && !yield(source) {
			return false
		}
	}
	return true
}

// listTrash yields each object in the trash at the log version at which it was current.
func (s *siteSearch) listTrash(ctx context.Context, bucket string, yield func(client.Source) bool) bool {
	for d, err := range s.Site.ListDeleted(ctx, bucket) {
		if s.succeeded(err) && !d.Inline && !yield(client.Source{Bucket: bucket, Name: d.Name, At: d.Version}) {
			return false
		}
	}
	return true
}

func (s *siteSearch) listSnapshots(ctx context.Context, bucket string, yield func(client.Source) bool) bool {
	past, err := s.Site.Past(ctx, bucket)
	if !s.succeeded(err) {
		return true
	}
	var before client.Version
	for _, snapshot := range past.Snapshots {
		if !s.goesOn(ctx) || !s.listAt(ctx, bucket, snapshot.At, before, yield) {
			return false
		}
		before = snapshot.At
	}
	return true
}

// listAt yields the objects that were current at the metadata version at, and are newer than the version after.
func (s *siteSearch) listAt(ctx context.Context, bucket string, at, after client.Version, yield func(client.Source) bool) bool {
	for e, err := range s.Site.List(ctx, bucket, client.At(at), client.AcceptIncomplete()) {
		if s.succeeded(err) && !e.Inline && after.Less(e.Version) && !yield(client.Source{Bucket: bucket, Name: e.Name, At: at}) {
			return false
		}
	}
	return true
}
