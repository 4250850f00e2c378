package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// Content that the target has is not sent again. A version that an import has brought back keeps its file. For an object
// that was moved, the target copies the file of its old name.

// Looking for moved objects in another bucket is worth it if that has few versions, or if the content to be sent has
// this many bytes for each of them.
const searchBytesPerVersion = 4 << 10

// knownVersion is a version of the catalog.
type knownVersion struct {
	File   string
	Digest protocol.Hash `json:",omitzero"`
}

// identityOf has what an import preserves. The id makes it unique among the versions of a bucket.
func identityOf(e Entry) string {
	return fmt.Sprintf("%s\x00%s %d %d %s", e.Name, e.VersionID, e.Modified.UnixMilli(), e.Size, e.ETag)
}

// chooseFile returns Entry.File for a version of the source.
func (b *bucketRun) chooseFile(e Entry) string {
	own := b.fileOf(e)
	if len(b.previous.Pages) == 0 {
		return own
	}
	e.File = own
	if b.contents.has(e.contentKey()) {
		return own
	}
	if known, found := b.identities.get(identityOf(e)); found && (known.Digest == e.Digest || known.Digest.IsZero() || e.Digest.IsZero()) {
		return known.File
	}
	return own
}

// hintOf is the same before and after a move. Clients choose digests and ETags, so it proves nothing.
func hintOf(e Entry) string {
	if e.Digest.IsZero() {
		return fmt.Sprint(e.Size, " ", e.Metadata[protocol.ETagKey])
	}
	return fmt.Sprintf("%d %x", e.Size, e.Digest[:8])
}

// removedObjects has the files of the objects that have stopped being current since the last run, in any bucket. Each
// is given out once: a copy may be a hard link, and two current objects must not depend on the same disk blocks.
type removedObjects struct {
	// cannotCopy is set once the target has refused a copy.
	cannotCopy atomic.Bool
	searched   map[string]bool

	mu           sync.Mutex
	hints, added table[bool]
	// files is keyed by the checksum and a number below its count.
	counts table[int]
	files  table[record]
}

func newRemovedObjects(s *scratch) *removedObjects {
	return &removedObjects{
		searched: map[string]bool{}, hints: table[bool]{s, "h"}, added: table[bool]{s, "a"}, counts: table[int]{s, "c"}, files: table[record]{s, "f"},
	}
}

func (o *removedObjects) add(hint string, r record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.Size == 0 || o.added.has(r.File) {
		return
	}
	count, _ := o.counts.get(r.SHA256)
	o.files.put(fmt.Sprint(r.SHA256, count), record{Path: r.Path, File: r.File})
	o.counts.put(r.SHA256, count+1)
	o.added.put(r.File, true)
	o.hints.put(hint, true)
}

// take returns the paths at which content with this checksum may be.
func (o *removedObjects) take(sum string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	count, _ := o.counts.get(sum)
	r, found := o.files.get(fmt.Sprint(sum, count-1))
	if !found {
		return nil
	}
	o.counts.put(sum, count-1)
	return slices.Compact([]string{r.File, r.Path})
}

// searchLaterBuckets finds the removed objects of the buckets that the run has yet to update.
func (b *bucketRun) searchLaterBuckets(ctx context.Context) error {
	if b.progress.PendingBytes == 0 || b.compareAll || b.removed.cannotCopy.Load() {
		return nil
	}
	for bucket, c := range b.manifest.Catalogs {
		isWorthIt := c.isTree() && c.total().Versions <= max(maxSmallExport, b.progress.PendingBytes/searchBytesPerVersion)
		if bucket <= b.name || b.removed.searched[bucket] || !b.isChosen(bucket) || !isWorthIt {
			continue
		}
		b.removed.searched[bucket] = true
		search := comparison{writer: b.writer, bucket: bucket, pages: b.pages, found: func(d difference) error { return b.addIfRemoved(ctx, d) }}
		err := search.run(ctx)
		if _, ofCluster := errors.AsType[bucketError](err); err != nil && !ofCluster && !isUnreadable(err) { // That bucket reports those itself.
			return err
		}
	}
	return nil
}

func (b *bucketRun) addIfRemoved(ctx context.Context, d difference) error {
	for _, e := range d.entries {
		if !e.isCurrent() || e.SHA256 == "" {
			continue
		}
		if !d.Absent {
			if _, err := b.Client.Stat(ctx, e.Bucket, e.Name); !errors.Is(err, client.ErrNotFound) {
				continue
			}
		}
		b.removed.add(hintOf(e), recordOf(e))
	}
	return ctx.Err()
}

// copyInTarget fills e.Location from another file, and returns the checksum. It returns "" if the content must be sent.
// It reads that file first, or bit rot would spread to an object that the cluster has intact.
func (b *bucketRun) copyInTarget(ctx context.Context, e Entry) (sum string, err error) {
	if b.removed.cannotCopy.Load() || len(b.manifest.Catalogs) == 0 {
		return "", nil
	}
	sum, files := b.checksumAtFile(e), []string{e.File}
	if sum == "" {
		if !b.removed.hints.has(hintOf(e)) {
			return "", nil
		}
		if sum, err = b.hashSource(ctx, e); err != nil {
			return "", err
		}
		files = b.removed.take(sum)
	}
	for _, file := range files {
		// A plain file of this bucket has moved away, and another transfer may be replacing it.
		if checkPlainPath(file, b.name) == nil || file == e.Location() {
			continue
		}
		switch stored, err := b.hashFile(ctx, file); {
		case err != nil && !isUnreadable(err):
			return "", err
		case stored == sum:
			return b.copyFile(ctx, file, e, sum)
		}
	}
	return "", nil
}

func (b *bucketRun) copyFile(ctx context.Context, from string, e Entry, sum string) (string, error) {
	err := b.files.Copy(ctx, from, target.File{Name: e.Location(), Modified: e.Modified})
	if errors.Is(err, errors.ErrUnsupported) {
		b.removed.cannotCopy.Store(true)
		return "", nil
	} else if err != nil {
		return "", err
	}
	b.count(func(p *Progress) { p.Reused++; p.PendingBytes -= e.Size })
	return sum, nil
}
