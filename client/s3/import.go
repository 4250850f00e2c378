package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/remote"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An import keeps no list of what it has done. It lists both sides, and brings what is missing. So one piece of code
// makes the first copy, resumes, catches up and verifies.

const (
	// DefaultImportParallel and MaxImportParallel are about Import.Parallel.
	DefaultImportParallel = 16
	MaxImportParallel     = 256
)

// Import copies buckets from another S3 store: all versions with their ids, dates, ETags, metadata, tags and locks,
// and the settings of the buckets. It only reads the source. It can be stopped at any time, and run again.
type Import struct {
	// Client must be an operator's.
	Client *client.Client
	Source ImportSource
	// Parallel is how many names are copied at the same time; 0 means DefaultImportParallel.
	Parallel int
	// Delete follows what was removed at the source: imported versions that are gone there, and legal holds.
	Delete bool
	// Overwrite goes on where an object or a setting was written in this cluster.
	Overwrite bool
	// SkipFailed imports the newer versions of a name although an older one has failed. That one cannot be added later.
	SkipFailed bool
	// Quick compares only the listings. It misses tags and locks that have changed on versions which are here already.
	Quick bool
	// DryRun changes nothing, and counts what a run would do.
	DryRun bool
	// Verify changes nothing. It reads every version on both sides, and each difference is a problem.
	Verify bool
	// Progress gets the numbers of a bucket so far, and Problem everything that is not brought. Both may be nil.
	// Their calls do not overlap.
	Progress func(ImportProgress)
	Problem  func(ImportProblem)
}

// ImportSource says how to reach the other store.
type ImportSource struct {
	// Endpoint is a URL without a path.
	Endpoint string
	Key      OneKey
	// The rest is optional. Token belongs to a temporary key. Backoff is the pause before the first retry.
	Token, Region string
	TLS           *tls.Config
	Backoff       time.Duration
}

// ImportPlace is a bucket of the source, or a part of it.
type ImportPlace struct {
	Bucket, Prefix string
	// Into is the bucket in this cluster; empty means the same name.
	Into string
}

// ImportProgress counts object versions and delete markers of one bucket. In a dry run, it says what would happen.
type ImportProgress struct {
	Bucket string `json:"bucket"`
	// Copied were brought by this run, with Bytes. Unchecked of them have no ETag or checksum that proves their content.
	Copied    int64 `json:"copied"`
	Bytes     int64 `json:"bytes"`
	Unchecked int64 `json:"unchecked"`
	// Present were here already. Updated of them have got other tags or locks, or the table of their parts.
	Present int64 `json:"present"`
	Updated int64 `json:"updated"`
	Deleted int64 `json:"deleted"`
	// Problems counts the calls of Import.Problem that are no warnings.
	Problems int64 `json:"problems"`
	// Done is set in the last call for a bucket.
	Done bool `json:"-"`
}

// ImportProblem is something that differs from the source after an import.
type ImportProblem struct {
	Bucket string `json:"bucket"`
	// Name and VersionID are empty for a problem of the bucket.
	Name      string `json:"name,omitempty"`
	VersionID string `json:"version_id,omitempty"`
	What      string `json:"problem"`
	// Warning means that nothing is missing.
	Warning bool `json:"warning,omitempty"`
}

// Run imports these places, or all buckets of the source if there are none. What fails in one bucket is a problem, and
// stops no other. Run returns an error only if it cannot begin, or if ctx ends.
func (m Import) Run(ctx context.Context, places ...ImportPlace) error {
	if m.Parallel = cmp.Or(m.Parallel, DefaultImportParallel); m.Parallel < 1 || m.Parallel > MaxImportParallel {
		return protocol.Errorf(protocol.InvalidArgument, "an import copies 1 to %d names at the same time, not %d", MaxImportParallel, m.Parallel)
	}
	from := m.Source
	store, err := remote.New(remote.Config{
		Endpoint: from.Endpoint, KeyID: from.Key.ID, Secret: from.Key.Secret, Token: from.Token, Region: cmp.Or(from.Region, DefaultRegion), TLS: from.TLS, Backoff: from.Backoff,
	})
	if err != nil {
		return err
	}
	defer store.Close()
	// This fails for a client that is no operator, and below feature level 3.
	if _, err := m.Client.Cursors(ctx, StateBucket); err != nil {
		return err
	}
	var registered pb.WebhookListAnswer
	if err := m.Client.Ask(ctx, protocol.PathWebhookList, &pb.WebhookListRequest{}, &registered); err != nil {
		return err
	}
	webhooks := map[string]bool{}
	for _, w := range registered.GetWebhooks() {
		webhooks[w.GetWebhook().GetName()] = true
	}
	if len(places) == 0 {
		names, err := store.Buckets(ctx)
		if status := remote.StatusOf(err); status == http.StatusForbidden || status == http.StatusUnauthorized {
			return protocol.Errorf(protocol.Unauthorized, "%w; check the source's key, or name the buckets", err)
		} else if err != nil {
			return err
		}
		for _, name := range names {
			places = append(places, ImportPlace{Bucket: name})
		}
	}
	for _, place := range places {
		place.Into = cmp.Or(place.Into, place.Bucket)
		b := &bucketImport{Import: m, place: place, store: store, webhooks: webhooks, progress: ImportProgress{Bucket: place.Into}, warned: map[string]bool{}}
		if err := b.run(ctx); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			b.fail(remote.Version{}, "the bucket is not complete: %s", explainImport(err))
		}
		b.count(func(p *ImportProgress) { p.Done = true })
	}
	return nil
}

// bucketImport is the import of one place.
type bucketImport struct {
	Import
	place ImportPlace
	store *remote.Store
	// webhooks has the names that are registered in this cluster.
	webhooks map[string]bool
	// These describe the source's bucket. They are set before the first object is copied.
	versioning     client.Versioning
	locks, hasACLs bool
	// cursor is the version of the cursor that keeps memory.
	cursor client.Version
	memory importMemory
	// otherSource is the cursor of another source of the bucket, or empty. An imported version may then be of either.
	otherSource string

	mu       sync.Mutex
	progress ImportProgress
	warned   map[string]bool
}

func (b *bucketImport) writes() bool { return !b.DryRun && !b.Verify }

func (b *bucketImport) run(ctx context.Context) error {
	if err := CheckBucketName(b.place.Into); err != nil {
		return fmt.Errorf("%w; --into gives it another name", err)
	}
	settings, err := b.readSettings(ctx)
	if err != nil {
		return err
	}
	unfinished, err := b.begin(ctx)
	if err != nil {
		return err
	}
	// A policy must guard the first object.
	if err := b.bringSettings(ctx, settings, false); err != nil {
		return err
	}
	if err := b.bringObjects(ctx); err != nil {
		return err
	}
	if err := b.bringSettings(ctx, settings, true); err != nil || !b.writes() {
		return err
	}
	_, err = b.Client.MoveCursor(ctx, b.place.Into, client.CursorMove{Name: b.cursorName(protocol.UnfinishedImportCursor), From: unfinished, Remove: true})
	return explainSecondRun(err)
}

func (b *bucketImport) count(change func(*ImportProgress)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if change(&b.progress); b.Progress != nil {
		b.Progress(b.progress)
	}
}

// fail reports a problem of a version, or of the bucket if v is zero.
func (b *bucketImport) fail(v remote.Version, format string, args ...any) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: fmt.Sprintf(format, args...)})
}

// warn says a warning about the bucket only once.
func (b *bucketImport) warn(v remote.Version, format string, args ...any) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: fmt.Sprintf(format, args...), Warning: true})
}

func (b *bucketImport) report(p ImportProblem) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch p.Bucket = b.place.Into; {
	case !p.Warning:
		b.progress.Problems++
	case p.Name != "":
	case b.warned[p.What]:
		return
	default:
		b.warned[p.What] = true
	}
	if b.Problem != nil {
		b.Problem(p)
	}
}

// explainImport returns the text of an error for a problem.
func explainImport(err error) string {
	if e, known := errors.AsType[*protocol.Error](err); known && error(e) == err {
		return e.Detail
	}
	return err.Error()
}
