package movein

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/health/lastcopies"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SettingsPrefix begins the new name of MinIO's own folder, once it has no objects. That folder is never deleted, because
// it has what no import reads: the server's settings and unfinished uploads.
const SettingsPrefix = "_minio-settings-"

// lastCopiesTimeout bounds the wait for copies that clients are writing.
const lastCopiesTimeout = 20 * time.Second

// HasFreed reports whether the deletion of the originals of the store on these disks has begun.
func HasFreed(disks []string) bool { return slices.ContainsFunc(disks, miniofolder.HasFreedMarker) }

// markFreed repeats record.Deletions for decisions that are made without this cluster, or with older metadata.
func markFreed(folders []string, deletions int64) error {
	for _, folder := range folders {
		if err := durablefile.Replace(markerPath(folder), strconv.AppendInt(nil, deletions, 10)); err != nil {
			return err
		}
	}
	return nil
}

func markerPath(folder string) string {
	return filepath.Join(folder, StoreFolder, miniofolder.FreedMarker)
}

// countMarkedDeletions returns the highest number that markFreed has written. An empty or damaged marker counts as 1.
func countMarkedDeletions(folders []string) (deletions int64) {
	for _, folder := range folders {
		if miniofolder.HasFreedMarker(filepath.Join(folder, StoreFolder)) {
			content, _ := os.ReadFile(markerPath(folder))
			marked, _ := strconv.ParseInt(string(content), 10, 64)
			deletions = max(deletions, marked, 1)
		}
	}
	return deletions
}

// Free verifies the copy, and then deletes MinIO's files. It writes a plan that names each file, commits that in the
// record, and executes it. After a crash, it verifies what remains, and executes the same plan again.
type Free struct {
	// Client needs the role admin.
	Client *client.Client
	Source s3.MinIOFolders
	// DryRun only verifies.
	DryRun bool
	// Progress gets the totals so far, Keep each object whose files stay, and Supersede each one that goes although
	// Ashlar no longer has all its versions. They are never called concurrently.
	Progress  func(Counts)
	Keep      func(item, why string)
	Supersede func(item string)
	// Await gets each object whose files stay until a download has ended.
	Await func(item string)
	// AskServer sends an order to the server that has the folders, and returns movestatus.Status.Downloads.
	AskServer func(context.Context, movestatus.Order) (downloads []string)
}

// Counts is the result of the verification.
type Counts struct {
	// Verified counts the versions that equal their copies, and Superseded those whose copies were deleted or replaced.
	Verified   int64 `json:"verified"`
	Superseded int64 `json:"superseded"`
	// Bytes is the size of their files.
	Bytes int64 `json:"bytes"`
	// Kept counts the objects and empty buckets whose files stay.
	Kept int64 `json:"kept"`
	// Weakened counts the verified versions that survive more failed drives than their copies do.
	Weakened int64 `json:"weakened,omitempty"`
}

// Freed is the result of Free.
type Freed struct {
	Counts
	// Settings are the folders with SettingsPrefix. Remaining are bucket folders that still have files.
	Settings  []string `json:"settings,omitempty"`
	Remaining []string `json:"remaining,omitempty"`
}

// Run deletes nothing if any copy is wrong or unreadable, or lacks redundancy.
func (f Free) Run(ctx context.Context) (out Freed, err error) {
	if f.Source.Folders, err = f.resolveFolders(); err != nil {
		return out, err
	}
	rec, err := loadRecord(ctx, f.Client)
	if err != nil {
		return out, err
	}
	store, now, err := open(ctx, f.Source)
	switch begun := rec.Freeing; {
	case rec.Phase != serving:
		return out, refuseFree("this store has not finished a move from MinIO; `ashlar minio move` shows how far it is, and offers freeing if space is short")
	case errors.Is(err, miniofolder.ErrRunning):
		return out, err
	case begun == nil && rec.IsFreed && errors.Is(err, miniofolder.ErrNoStore):
		return f.describe(Counts{}), nil
	case begun != nil && begun.Drives != len(f.Source.Folders):
		return out, refuseFree("an interrupted run had %s; name the same ones", text.Count(begun.Drives, "folder"))
	case begun != nil && begun.IsExecuted && begun.Counts.Kept == 0 && f.hasRenamed(begun):
		// Only the renaming is left.
	case err != nil:
		return out, err
	case begun != nil && begun.LastStart == now.LastStart:
		err := f.verifyRemaining(ctx, store, begun)
		if errors.Is(err, errUnknownVersions) { // A new plan keeps that object.
			err = f.plan(ctx, store, now, rec)
		}
		if err != nil {
			return out, err
		}
	default:
		if err := f.plan(ctx, store, now, rec); err != nil {
			return out, err
		}
	}
	counts := rec.Freeing.Counts
	if f.DryRun {
		return Freed{Counts: counts}, nil
	}
	err = f.finish(ctx, store, rec)
	return f.describe(counts), err
}

const nothingDeleted = "nothing was deleted: "

func refuseFree(format string, args ...any) error {
	return protocol.Errorf(protocol.PreconditionFailed, nothingDeleted+format, args...)
}

// resolveFolders returns the real paths in a fixed order. It checks that they belong to the cluster which has the copy.
func (f Free) resolveFolders() (paths []string, err error) {
	for _, folder := range f.Source.Folders {
		path, err := filepath.Abs(folder)
		if err == nil {
			path, err = filepath.EvalSymlinks(path)
		}
		if err != nil {
			return nil, refuseFree("%v; name the folders of `minio server`", err)
		}
		if disks.ClusterOf(filepath.Join(path, StoreFolder)) != f.Client.Cluster() {
			return nil, refuseFree("%s has no readable disk of the cluster %s; name the folders of `minio server`, as that server's user", folder, f.Client.Cluster())
		}
		paths = append(paths, path)
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// checkRedundancy refuses while blocks lack copies, other than those that clients write meanwhile.
func (f Free) checkRedundancy(ctx context.Context) error {
	status, err := f.Client.Status(ctx)
	if err != nil {
		return err
	}
	haveArrived, err := new(lastcopies.Waiter).Await(ctx, status, admin.New(f.Client).Work, lastCopiesTimeout)
	if err == nil {
		status, err = f.Client.Status(ctx) // A disk may have failed meanwhile.
	}
	lacking := countLacking(status)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(status.GetNodes(), (*pb.BlockNode).GetSuspect):
		return refuseFree("a disk of Ashlar may have lost blocks; wait for its inventory, which `ashlar doctor` shows")
	case lacking == 0, haveArrived && status.GetAtRiskIsListed():
		return nil
	}
	return refuseFree("Ashlar has too few copies of %s; wait for the repair, which `ashlar doctor` shows", text.Count(lacking, "block"))
}

// countLacking returns a lower bound for the blocks that lack a copy, or whose stripe lacks a shard.
func countLacking(status *pb.ClusterStatus) uint64 {
	return max(countLackingStripes(status), status.GetAtRiskBlocks(), status.GetUnreadableBlocks(), status.GetCounters().GetUnderReplicatedBlocks())
}

func countLackingStripes(status *pb.ClusterStatus) (stripes uint64) {
	for lack, count := range status.GetCounters().GetStripesByLack() {
		if lack > 0 {
			stripes += count
		}
	}
	return stripes
}

// plan verifies all objects, and sets rec.Freeing.
func (f Free) plan(ctx context.Context, store *miniofolder.Store, now sourceState, rec *record) (err error) {
	if drives := len(store.Layout().Folders) + now.Missing - rec.Seen.Missing; drives > len(f.Source.Folders) {
		return refuseFree("MinIO had %d drives; name them all", drives)
	}
	f.borrowReserve(ctx)
	if err := f.checkRedundancy(ctx); err != nil {
		return err
	}
	before, err := store.Fingerprint(ctx)
	if err != nil {
		return err
	}
	plan, err := createPlan(f.Source.Folders, f.DryRun)
	if err != nil {
		return err
	}
	defer plan.discard()
	status, err := f.Client.Status(ctx)
	if err != nil {
		return err
	}
	v := &verifier{Free: f, store: store, plan: plan, wasAllCopied: before == rec.Complete, copies: int(status.GetRedundancy())}
	if err := v.verifyAll(ctx); err != nil {
		return err
	}
	v.counts.Weakened = v.weakened.Load()
	after, err := store.Fingerprint(ctx)
	if err != nil {
		return err
	}
	if after != before { // In FS mode, any program can add an object.
		return refuseFree("MinIO's files have changed during the verification; stop what writes to them, and try again")
	}
	rec.Freeing = &freeing{Plan: plan.id, LastStart: now.LastStart, Drives: len(f.Source.Folders), Counts: v.counts}
	if f.DryRun {
		return nil
	}
	if err := plan.finish(); err != nil {
		return err
	}
	rec.IsFreed = true
	rec.Deletions = max(rec.Deletions, countMarkedDeletions(f.Source.Folders)) + 1
	return rec.save(ctx, f.Client) // This is the commit point.
}

// finish executes the committed plan. store may be nil if only the renaming is left.
func (f Free) finish(ctx context.Context, store *miniofolder.Store, rec *record) (err error) {
	begun := rec.Freeing
	if !begun.IsExecuted {
		f.borrowReserve(ctx)
		if err := f.checkRedundancy(ctx); err != nil {
			return err
		}
		if err := f.awaitBackup(ctx); errors.Is(err, errUnsafeToFree) {
			return refuseFree("%v; mend that, as `ashlar doctor` says, and run this again", err)
		} else if err != nil {
			return err
		}
		err := f.deleteAll(ctx, store, rec)
		if errors.Is(err, errPlanOutdated) {
			rec.Freeing = nil
			return errors.Join(err, rec.save(ctx, f.Client))
		}
		if err != nil {
			return err
		}
		// A later start of MinIO must not make this deletion look like its own change.
		if rec.Seen.Fingerprint, rec.Seen.Visible, err = store.Fingerprints(ctx); err != nil {
			return err
		}
		begun.IsExecuted = true
		if err := rec.save(ctx, f.Client); err != nil {
			return err
		}
	}
	removePlans(f.Source.Folders)
	if begun.Counts.Kept == 0 {
		if err := f.renameSettings(begun); err != nil {
			return err
		}
	}
	rec.Freeing = nil
	return rec.save(ctx, f.Client)
}

// borrowReserve lets repairs and the backup, which the deletion waits for, write to full disks.
func (f Free) borrowReserve(ctx context.Context) {
	if !f.DryRun {
		f.AskServer(ctx, movestatus.Order{BorrowsReserve: true})
	}
}

// deleteAll deletes the originals of running downloads last. After the move, no new one begins.
func (f Free) deleteAll(ctx context.Context, store *miniofolder.Store, rec *record) error {
	for {
		left, err := f.deleteOriginals(ctx, store, rec.Freeing.Plan, rec.Deletions)
		if err != nil || len(left) == 0 {
			return err
		}
		for item := range left {
			f.Await(item)
			for slices.Contains(f.AskServer(ctx, movestatus.Order{}), item) {
				if !sleep.For(ctx, downloadPause) {
					return context.Cause(ctx)
				}
			}
		}
	}
}

func (f Free) hasRenamed(begun *freeing) bool {
	return slices.ContainsFunc(f.Source.Folders, func(folder string) bool {
		_, err := os.Lstat(filepath.Join(folder, SettingsPrefix+begun.Plan))
		return err == nil
	})
}

func (f Free) renameSettings(begun *freeing) error {
	for _, folder := range f.Source.Folders {
		err := durablefile.Rename(filepath.Join(folder, disks.MinIOFolder), filepath.Join(folder, SettingsPrefix+begun.Plan))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

func (f Free) describe(counts Counts) Freed {
	out := Freed{Counts: counts}
	for _, folder := range f.Source.Folders {
		out.Settings = append(out.Settings, listWithPrefix(folder, SettingsPrefix)...)
		out.Remaining = append(out.Remaining, listBucketFolders(folder)...)
	}
	return out
}

func listBucketFolders(drive string) (paths []string) {
	entries, _ := systemfile.ReadDirWithout(drive) // Others report a drive that cannot be read.
	for _, e := range entries {
		if e.IsDir() && s3.CheckBucketName(e.Name()) == nil {
			paths = append(paths, filepath.Join(drive, e.Name()))
		}
	}
	return paths
}
