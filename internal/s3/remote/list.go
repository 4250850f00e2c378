package remote

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// MaxVersionsOfName bounds the versions of one object, because they are all held in memory at once.
	MaxVersionsOfName = 1 << 20
	// otherPageSize is the page size of the listing used as a cross-check. It is prime, so that its page boundaries
	// differ from those of the store's default size.
	otherPageSize = 613
)

// Version is an object version or a delete marker, as a listing shows it.
type Version struct {
	Bucket, Name string
	// ID is empty in a bucket without versioning.
	ID string
	// ETag has no quotes.
	ETag           string
	Size           int64
	Modified       time.Time
	Marker, Latest bool
	// Mtime is the metadata in which rclone keeps the date of a file. Only Current sets it.
	Mtime string
	// Attributes is nil unless the listing has them. MinIO omits the tags that the key may not read.
	Attributes *Attributes
	// Err is set, with only Bucket and Name, if Folders cannot read which versions the name has.
	Err error
	// stored is set by Folders.
	stored *miniofolder.Version
	// isFolder is set for a common prefix.
	isFolder bool
	// deleted is when a generation has stopped being live.
	deleted time.Time
}

func (v Version) call(method string, query ...string) call {
	if v.ID != "" {
		query = append(query, "versionId", v.ID)
	}
	return call{method: method, bucket: v.Bucket, name: v.Name, query: query}
}

// Buckets returns the names of all buckets that the key may list.
func (s *Store) Buckets(ctx context.Context) ([]string, error) {
	var names, query []string
	for tokens := map[string]bool{}; ; {
		var page struct {
			XMLName xml.Name `xml:"ListAllMyBucketsResult"`
			Names   []string `xml:"Buckets>Bucket>Name"`
			// S3 continues with ContinuationToken. Cloudflare R2 repeats the request's token there, and has the other two.
			ContinuationToken, NextContinuationToken string
			IsTruncated                              *bool
		}
		text, _, err := s.fetch(ctx, call{query: query})
		if err != nil {
			return nil, err
		}
		if err := xml.Unmarshal(text, &page); err != nil {
			return nil, fmt.Errorf("the source does not respond as S3 does; is this the port of its web console? %w", err)
		}
		names = append(names, page.Names...)
		next, isTruncated := page.ContinuationToken, page.ContinuationToken != ""
		if page.IsTruncated != nil {
			next, isTruncated = cmp.Or(page.NextContinuationToken, next), *page.IsTruncated
		}
		if !isTruncated {
			slices.Sort(names)
			return slices.Compact(names), nil
		}
		if next == "" || tokens[next] || len(tokens) == maxIdlePages {
			return nil, fmt.Errorf("the source's list of buckets does not continue after %d names", len(names))
		}
		query, tokens[next] = []string{"continuation-token", next}, true
	}
}

// Listing says what to list, and how.
type Listing struct {
	Bucket, Prefix string
	// Versions asks for all versions and delete markers, and not only for the current objects.
	Versions bool
	// OtherBorders shifts the page boundaries, to cross-check a normal listing.
	OtherBorders bool
	// Attributes asks for tags and locks too. Only MinIO lists them.
	Attributes bool
	// After makes Folders leave out the names up to and including it.
	After string
	// Outvoted may be nil. Folders calls it for each name of which a minority of the drives, or another pool, has other versions.
	Outvoted func(name string)
}

// Names iterates over the names of a listing, in the store's order. For each it gives the versions, the oldest first.
// An error ends the iteration.
func (s *Store) Names(ctx context.Context, l Listing) iter.Seq2[[]Version, error] {
	p := pager{Listing: l, store: s, decoder: &nameDecoder{}, kind: []string{"list-type", "2"}}
	if l.Versions {
		p.kind = []string{"versions", ""}
	}
	return p.names(ctx)
}

// Walk iterates over the current objects folder by folder, using ListObjects V1. It shares neither the request type nor
// the continuation markers with Names, so it can cross-check that listing.
func (s *Store) Walk(ctx context.Context, bucket, prefix string) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		decoder := &nameDecoder{}
		var walk func(prefix string) bool
		walk = func(prefix string) bool {
			p := pager{Listing: Listing{Bucket: bucket, Prefix: prefix, OtherBorders: true}, store: s, decoder: decoder, kind: []string{"delimiter", "/"}}
			for lines, err := range p.names(ctx) {
				if err != nil {
					yield(Version{}, err)
					return false
				}
				switch v := lines[0]; {
				case !v.isFolder:
					if !yield(v, nil) {
						return false
					}
				case len(v.Name) > len(prefix) && len(v.Name) <= protocol.MaxNameLength && !walk(v.Name):
					return false
				}
			}
			return true
		}
		walk(prefix)
	}
}

// turnsOf counts how many times a listing switches between versions and delete markers.
func turnsOf(lines []Version) (turns int) {
	for i := 1; i < len(lines); i++ {
		if lines[i].Marker != lines[i-1].Marker {
			turns++
		}
	}
	return turns
}

// interleave merges one object's versions and delete markers by date, if the store listed them as two separate groups.
// Otherwise it keeps the store's order, because dates are unreliable: clocks can go back, and two versions can have the
// same date.
func interleave(lines []Version) []Version {
	if turnsOf(lines) != 1 {
		return lines
	}
	turn := slices.IndexFunc(lines, func(v Version) bool { return v.Marker != lines[0].Marker })
	x, y, merged := lines[:turn], lines[turn:], make([]Version, 0, len(lines))
	for len(x) > 0 && len(y) > 0 {
		if y[0].Latest && !x[0].Latest || y[0].Latest == x[0].Latest && y[0].Modified.After(x[0].Modified) {
			merged, y = append(merged, y[0]), y[1:]
		} else {
			merged, x = append(merged, x[0]), x[1:]
		}
	}
	return slices.Concat(merged, x, y)
}

// oldestFirst orders one object's versions from oldest to newest. The first entry flagged IsLatest goes last, wherever
// it was listed. Further flags are ignored, because some stores set one on each page of a listing.
func oldestFirst(lines []Version) []Version {
	latest := slices.IndexFunc(lines, func(v Version) bool { return v.Latest })
	for i := range lines {
		lines[i].Latest = i == latest
	}
	lines = interleave(lines)
	if at := slices.IndexFunc(lines, func(v Version) bool { return v.Latest }); at > 0 {
		lines = slices.Concat(lines[at:at+1], lines[:at], lines[at+1:])
	}
	slices.Reverse(lines)
	return lines
}
