package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3/internal/md5lanes"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An import keeps no list of what it has done. It lists both sides, and copies what is missing, unless clients have deleted
// it here (import_census.go). So the same code does the initial sync, resumes, catches up and verifies.

const (
	// DefaultImportParallel and MaxImportParallel are the default and the limit of Import.Parallel.
	DefaultImportParallel = 16
	MaxImportParallel     = 256
)

// Import copies buckets from another S3 store: all versions with their ids, dates, ETags, metadata, tags and locks,
// and the settings of the buckets. It only reads the source. It can be stopped at any time, and run again.
type Import struct {
	// Client connects to the destination cluster, and needs operator rights.
	Client *client.Client
	Source ImportSource
	// Parallel is how many names are copied at the same time; 0 means DefaultImportParallel.
	Parallel int
	// BytesPerSecond limits the throughput from the source; 0 means no limit.
	BytesPerSecond int64
	// Delete propagates removals: imported object versions and legal holds that no longer exist at the source are
	// removed from this cluster.
	Delete bool
	// Overwrite replaces objects and settings that were written in this cluster, and brings back what was deleted here.
	Overwrite bool
	// SkipFailed imports an object's newer versions even if an older one has failed. The failed version cannot be added
	// later. It also ends a first copy that lacks objects.
	SkipFailed bool
	// AllowUnencrypted imports what the source encrypts at rest, although this cluster does not require encryption.
	AllowUnencrypted bool
	// AcceptWiderAccess imports the objects of a bucket although its policy is unreadable, or has a Deny and cannot be imported.
	AcceptWiderAccess bool
	// Quick compares only the listings. It misses changes to the tags and locks of versions that are already imported.
	Quick bool
	// DryRun changes nothing. It counts what a real run would do, and reports what it could not import.
	DryRun bool
	// Verify changes no object or setting. It reads every object version on both sides and reports each difference as a
	// problem, which `ashlar doctor` also shows. It cross-checks the source's listing against two other listings, and
	// against a request for each name.
	Verify bool
	// HoldLifecycle leaves out the lifecycle rules and the quota, so that nothing expires yet and a later pass can add
	// what is missing. OnlySettings leaves out the objects.
	HoldLifecycle, OnlySettings bool
	// HoldNotifications leaves out the notification rules, so that a later pass sends no events for what it adds.
	HoldNotifications bool
	// BarePrefixes imports a place that has a prefix without its bucket's settings, except versioning and object lock.
	BarePrefixes bool
	// Progress receives a bucket's running totals, and Problem each item that is not imported. Both may be nil. They
	// are never called concurrently.
	Progress func(ImportProgress)
	Problem  func(ImportProblem)
	// BeforeName may be nil. It is called for each name of the source in turn, with the size of all its versions, and the
	// name waits for it. await returns when all earlier names are imported or reported as problems. Its result is false if
	// the bucket's import has failed instead.
	BeforeName func(bucket, name string, size int64, await func() bool)
	// Move is set by `ashlar minio server`, and others leave it nil. With OnlySettings, the import then begins the move of each
	// bucket. Otherwise it copies the names that MinIO still owns, and changes no setting.
	Move *moving.Move

	// ignoresCurrent leaves out settleCurrent, for the mutant that the tests must notice.
	ignoresCurrent bool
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
	// MinIO, if set, is read in place of a running store.
	MinIO *MinIOFolders
}

// MinIOFolders is the data of a stopped MinIO. An import never writes to it.
type MinIOFolders struct {
	// Folders are all drives of all pools, in any order.
	Folders []string
	// KMSKey is the value of MINIO_KMS_SECRET_KEY, if MinIO had one.
	KMSKey string
	// RootUser and RootPassword are needed for releases until 2021, which encrypt their configuration with them.
	RootUser, RootPassword string
}

// ImportPlace is a bucket of the source, or a part of it.
type ImportPlace struct {
	Bucket, Prefix string
	// Into is the bucket in this cluster; empty means the same name.
	Into string
	// After resumes an import of MinIOFolders that has got as far as this name without a problem.
	After string
}

// ImportProgress counts object versions and delete markers of one bucket. In a dry run, it says what would happen.
type ImportProgress struct {
	Bucket string `json:"bucket"`
	// Copied counts the versions copied by this run, and Bytes their size. Unchecked counts those among them with no
	// ETag or checksum to verify the content against.
	Copied    int64 `json:"copied"`
	Bytes     int64 `json:"bytes"`
	Unchecked int64 `json:"unchecked"`
	// Present counts the versions that this cluster already had. Updated counts those among them whose tags, locks or
	// multipart part table this run updated.
	Present int64 `json:"present"`
	Updated int64 `json:"updated"`
	Deleted int64 `json:"deleted"`
	// Problems counts the calls of Import.Problem that are no warnings.
	Problems int64 `json:"problems"`
	// Unfinished means that the bucket's first copy has left objects out, so clients still cannot list it.
	Unfinished bool `json:"unfinished,omitempty"`
	// PresentBytes is the size of the versions in Present. ReadBytes counts what was read in order to copy it, and also
	// grows during a large object.
	PresentBytes int64 `json:"-"`
	ReadBytes    int64 `json:"-"`
	// FromMinIO means that the source is known to be MinIO.
	FromMinIO bool `json:"-"`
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
	// Warning means that neither data nor its protection is known to be missing.
	Warning bool `json:"warning,omitempty"`
	// LacksData means that a version or a bucket may be missing or wrong, and not only a setting, a tag or a header.
	LacksData bool `json:"-"`
	// OfCluster means that this cluster has failed, for example because it is full. It is set only for MinIOFolders.
	OfCluster bool `json:"-"`
}

// Run imports the given buckets or prefixes, or all buckets of the source if none are given. A failure in one bucket is
// reported to Problem and does not stop the others. Run returns an error only if it cannot start, if ctx is done, or if
// MinIO was started on its folders meanwhile.
func (m Import) Run(ctx context.Context, places ...ImportPlace) error {
	if m.Parallel = cmp.Or(m.Parallel, DefaultImportParallel); m.Parallel < 1 || m.Parallel > MaxImportParallel {
		return protocol.Errorf(protocol.InvalidArgument, "an import must copy 1 to %d objects in parallel, not %d", MaxImportParallel, m.Parallel)
	}
	if m.Move != nil {
		ctx = moving.Context(ctx)
	}
	store, err := m.open(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	// Check the prerequisites: this call fails without operator rights.
	if _, err := m.Client.Cursors(ctx, StateBucket); err != nil {
		return err
	}
	status, err := m.Client.Status(ctx)
	if err != nil {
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
	if places, err = placesOrAll(ctx, store, places); err != nil {
		return err
	}
	online, _ := store.(*remote.Store)
	usage := sync.OnceValue(func() remote.Usage { return online.Usage(ctx) })
	advice := m.findGatewayAdvice(ctx)
	limit := bwlimit.New(m.BytesPerSecond)
	lanes := md5lanes.New(min(int64(m.Parallel)*md5lanes.StreamMemory, maxLaneMemory), slog.Default())
	firstCopies := planFirstCopies(places)
	for _, place := range places {
		place.Into = cmp.Or(place.Into, place.Bucket)
		if m.Move != nil && !m.OnlySettings && !m.Move.IsMoving(place.Into) {
			continue
		}
		b := &bucketImport{
			Import: m, place: place, store: store, online: online, advice: advice, limit: limit, usage: usage, webhooks: webhooks, lanes: lanes,
			progress: ImportProgress{Bucket: place.Into}, warned: map[string]bool{}, failed: map[string]bool{},
		}
		b.clusterEncrypts, b.previewed = status.GetEncryptionRequired(), map[*carry.BucketProperty][]byte{}
		b.firstCopy = firstCopies[place.Into]
		err := b.run(ctx)
		if err == nil {
			err = b.endFirstCopy(ctx)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			b.failWith(remote.Version{}, "the bucket is not complete: ", err)
		}
		if err := b.end(ctx, err == nil); err != nil {
			b.failWith(remote.Version{}, "the end of its import is not recorded: ", err)
		}
		b.count(func(p *ImportProgress) { p.Done, p.FromMinIO = true, store.IsMinIO() })
	}
	if folders, ok := store.(remote.Folders); ok && m.Move == nil { // A move checks before each step of its cursor.
		return folders.Store.CheckStopped()
	}
	return nil
}

func (m Import) open(ctx context.Context) (remote.Source, error) {
	if store := m.Move.Store(); store != nil {
		return remote.Folders{Store: store}, nil
	}
	return m.Source.open(ctx)
}

// bucketImport is the state of importing one source bucket, or one prefix of it.
type bucketImport struct {
	Import
	place ImportPlace
	store remote.Source
	// online is store if that is a running server, whose listings may omit objects, and otherwise nil.
	online *remote.Store
	advice *gatewayAdvice
	limit  *bwlimit.Limiter
	usage  func() remote.Usage
	// lanes verifies the ETags of an online source.
	lanes *md5lanes.Lanes
	// names counts the names that the source has listed, and goneNames the imported ones that it has deleted.
	names, goneNames atomic.Int64
	// unchanged counts the versions whose tags and lock the listing shows unchanged. doubtsListing is set once the source
	// has refused a request for those.
	unchanged     atomic.Int64
	doubtsListing atomic.Bool
	readBytes     atomic.Int64
	// webhooks has the names that are registered in this cluster.
	webhooks map[string]bool
	// clusterEncrypts means that this cluster requires encryption at rest.
	clusterEncrypts bool
	// These describe the source's bucket. They are set before the first object is copied.
	versioning     client.Versioning
	locks, hasACLs bool
	// lacksBlock means that the source bucket's public access block could not be imported.
	lacksBlock bool
	// hasDeny means that the source bucket's policy has a Deny for signed requests, and lacksPolicy that it could not be
	// imported.
	hasDeny, lacksPolicy bool
	// isPolicyUnknown means that the source has not sent the policy, which may have such a Deny.
	isPolicyUnknown bool
	// before is the destination bucket as it was when the run began.
	before client.Bucket
	// cursor is the version of the metadata record (a cursor) that persists memory between import runs.
	cursor client.Version
	memory importMemory
	// unfinished is the version of the import status record that `ashlar doctor` reads, and earlier is its content
	// before this run.
	unfinished client.Version
	earlier    importrecord.Record
	// recorded means that this run's outcome is written to the import status record that `ashlar doctor` reads.
	recorded bool
	// otherSource names the state record of an import from another source into this bucket, or is empty. If it is set,
	// an imported object version may come from either source.
	otherSource string
	// isFreed means that `ashlar minio free` has deleted versions at the source, which must stay here.
	isFreed bool
	// keepsAges is client.Import.KeepsAge for an import that is no move.
	keepsAges bool
	// firstCopy is shared by the places that go into the same bucket.
	firstCopy *firstCopy
	// mayBeFirst means that the bucket has had neither objects of its own, nor an import that brought everything.
	mayBeFirst bool
	// census is nil if the run takes none.
	census *censusTaker
	// previewed has the settings that a dry run would have stored so far.
	previewed map[*carry.BucketProperty][]byte

	mu       sync.Mutex
	progress ImportProgress
	warned   map[string]bool
	// failed has up to maxNotedNames names with a problem, so that no other check reports them again.
	failed map[string]bool
	record importrecord.Record
}

func (b *bucketImport) writes() bool { return !b.DryRun && !b.Verify }

func (b *bucketImport) run(ctx context.Context) error {
	b.record.Prefix = []byte(b.place.Prefix[:min(len(b.place.Prefix), protocol.MaxNameLength)])
	if err := CheckBucketName(b.place.Into); err != nil {
		return fmt.Errorf("%w; --into gives it another name", err)
	}
	settings, err := b.readSettings(ctx)
	if err != nil {
		// A bucket that an earlier run has filled looks complete, so `ashlar doctor` must learn that this run has
		// failed.
		b.recorded = b.writes() && b.recall(ctx) == nil && !b.cursor.IsZero()
		return err
	}
	if err := b.begin(ctx); err != nil {
		return err
	}
	if b.Move != nil {
		return b.runMove(ctx, settings)
	}
	if err := b.decideOnAges(ctx, settings); err != nil {
		return err
	}
	// The bucket policy must be in force before the first object arrives.
	if err := b.bringSettings(ctx, settings, false); err != nil {
		return err
	}
	if b.OnlySettings {
		return b.bringSettings(ctx, settings, true)
	}
	if err := b.checkDeny(ctx); err != nil {
		return err
	}
	if err := b.beginFirstCopy(ctx); err != nil {
		return err
	}
	if err := b.bringObjects(ctx); err != nil {
		return err
	}
	b.compareCount()
	b.previewQuota(ctx)
	if b.Verify && b.online != nil {
		before := b.record.Problems
		err := b.crossCheck(ctx)
		if b.record.OfVerify = b.record.OfVerify || b.record.Problems > before; err != nil {
			return err
		}
	}
	return b.bringSettings(ctx, settings, true)
}

func (b *bucketImport) count(change func(*ImportProgress)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progress.ReadBytes = b.readBytes.Load()
	if change(&b.progress); b.Progress != nil {
		b.Progress(b.progress)
	}
}

func (b *bucketImport) countPresent(v remote.Version) {
	b.count(func(p *ImportProgress) { p.Present, p.PresentBytes = p.Present+1, p.PresentBytes+v.Size })
}

// fail reports a problem of a version, or of the bucket if v is zero.
func (b *bucketImport) fail(v remote.Version, format string, args ...any) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: fmt.Sprintf(format, args...)})
}

// lose reports a version that is not here.
func (b *bucketImport) lose(v remote.Version, format string, args ...any) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: fmt.Sprintf(format, args...), LacksData: true})
}

// failWith reports the error that has stopped a version, or the bucket if v is zero.
func (b *bucketImport) failWith(v remote.Version, prefix string, err error) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: prefix + explainImport(err), LacksData: true, OfCluster: b.isOfCluster(err)})
}

// isOfCluster tells a failure of this cluster from a fault in MinIO's folders, and from the refusal of one item.
func (b *bucketImport) isOfCluster(err error) bool {
	if b.online != nil || remote.IsUnreadable(err) {
		return false
	}
	refusals := []protocol.Kind{protocol.InvalidArgument, protocol.TooLarge, protocol.PreconditionFailed, protocol.Conflict, protocol.Locked}
	e, isTyped := errors.AsType[*protocol.Error](err)
	return outage.IsTemporary(err) || errors.Is(err, outage.ErrGaveUp) || errors.As(err, new(*protocol.Obstacle)) ||
		isTyped && b.writes() && !slices.Contains(refusals, e.Kind)
}

// warn reports a warning about the bucket, only once.
func (b *bucketImport) warn(v remote.Version, format string, args ...any) {
	b.report(ImportProblem{Name: v.Name, VersionID: v.ID, What: fmt.Sprintf(format, args...), Warning: true})
}

// leave warns about something that is not, or may not be, imported. `ashlar doctor` shows the warning too.
func (b *bucketImport) leave(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	b.mu.Lock()
	if !b.warned[what] {
		b.record.Warnings, b.record.Example = b.record.Warnings+1, cmp.Or(b.record.Example, what)
	}
	b.mu.Unlock()
	b.report(ImportProblem{What: what, Warning: true})
}

func (b *bucketImport) report(p ImportProblem) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch p.Bucket = b.place.Into; {
	case !p.Warning:
		b.progress.Problems++
		b.noteProblem(p)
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

// onlyVerified returns err, the result of a check that only Verify makes. It records a failure as such, so that runs
// without Verify do not clear the problem.
func (b *bucketImport) onlyVerified(err error) error {
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.record.OfVerify = true
	}
	return err
}

// noteProblem adds p to the import's status record. The caller holds b.mu.
func (b *bucketImport) noteProblem(p ImportProblem) {
	if p.Name != "" {
		if b.record.OfVersions, p.What = true, p.Name+": "+p.What; len(b.failed) < maxNotedNames {
			b.failed[p.Name] = true
		}
	}
	if b.record.Problems++; b.record.Problems == 1 {
		b.record.Example = p.What
	}
}

// explainImport returns the text of an error for a problem.
func explainImport(err error) string {
	if e, known := errors.AsType[*protocol.Error](err); known && e.Error() == err.Error() {
		return e.Detail
	}
	if remote.StatusOf(err) == http.StatusForbidden {
		return err.Error() + "; import again with a key that may read it"
	}
	return err.Error()
}
