// Package twins compares a bucket in two clusters, for the tests of replication. It shares no code with the replicator.
//
// It reads every version at both sites, so equal listings cannot hide different content. The feed of the target shows
// whether a version has arrived twice.
package twins

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// maxReading bounds the objects that are read at once.
const maxReading = 16

// Describe returns a line for each version and delete marker, in the order of the listing. It has all that a replica must
// keep, and the hash of the content as it was read.
func Describe(ctx context.Context, c *client.Client, bucket string) ([]string, error) {
	var entries []client.VersionEntry
	for e, err := range c.ListVersions(ctx, bucket, client.AcceptIncomplete()) {
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	lines := make([]string, len(entries))
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(maxReading)
	for i, e := range entries {
		lines[i] = fmt.Sprintf("%q %s at %d latest=%t marker=%t", e.Name, e.VersionID, e.Modified.UnixMilli(), e.Latest, e.DeleteMarker)
		if !e.DeleteMarker {
			readers.Go(func() error {
				text, err := describeObject(ctx, c, e)
				lines[i] += text
				return err
			})
		}
	}
	return lines, readers.Wait()
}

func describeObject(ctx context.Context, c *client.Client, e client.VersionEntry) (string, error) {
	r, err := c.Get(ctx, e.Bucket, e.Name, client.WithVersionID(e.Position()))
	if err != nil {
		return "", err
	}
	defer r.Close()
	o, content := r.Object(), protocol.NewHasher()
	_, err = io.Copy(content, r)
	etag := protocol.ETag(o.UserMetadata[protocol.ETagKey], o.Digest, cmp.Or(o.First, o.Version))
	metadata := maps.Clone(o.UserMetadata)
	delete(metadata, protocol.ETagKey)
	return fmt.Sprintf(" content=%s etag=%s blocks=%d type=%q metadata=%v tags=%v lock=%v until %d hold=%t",
		content.Sum().Short(), etag, o.Blocks, o.ContentType, metadata, o.Tags, o.Lock.Mode, o.Lock.Until.UnixMilli(), o.Lock.LegalHold), err
}

// RequireEqual ends the test unless both clusters have the same versions of the bucket.
func RequireEqual(t testing.TB, source, target *client.Client, bucket string) {
	t.Helper()
	want, err := Describe(t.Context(), source, bucket)
	if err != nil {
		t.Fatalf("reading the source: %v", err)
	}
	got, err := Describe(t.Context(), target, bucket)
	if err != nil {
		t.Fatalf("reading the target: %v", err)
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	if !slices.Equal(got, want) {
		t.Fatalf("bucket %s has %d versions at the source and %d at the target; from number %d on:\nsource %q\ntarget %q",
			bucket, len(want), len(got), at, want[at:min(at+3, len(want))], got[at:min(at+3, len(got))])
	}
}

// RequireOnce ends the test if a version or marker was stored twice in the bucket, whose feed must be as old as the
// bucket. It returns how many were stored.
func RequireOnce(t testing.TB, target *client.Client, bucket string) int {
	t.Helper()
	feed, err := target.Feed(t.Context(), bucket)
	seen := map[string]bool{}
	for page := (client.FeedPage{Cursor: feed.Oldest, More: true}); err == nil && page.More; {
		page, err = target.ReadFeed(t.Context(), bucket, client.FeedQuery{After: page.Cursor})
		for _, e := range page.Events {
			if e.Kind != client.EventPut && (e.Kind != client.EventDelete || !e.DeleteMarker) {
				continue
			}
			version := fmt.Sprintf("%q %s at %d %s", e.Name, e.VersionID, e.Modified.UnixMilli(), e.Digest.Short())
			if seen[version] {
				t.Fatalf("%s has arrived twice", version)
			}
			seen[version] = true
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return len(seen)
}
