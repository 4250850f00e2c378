package movein

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// parallelVerifications is the number of objects that are compared at once.
	parallelVerifications = 4
	// leftOutKey marks a version of which the import could not store all headers.
	leftOutKey = protocol.S3KeyPrefix + "left-out"
)

var (
	errNoCopy       = errors.New("it is not in Ashlar, and may never have been copied")
	errBadCopy      = errors.New("its copy in Ashlar fails the verification")
	errOtherVersion = errors.New("another version of it is imported")
	errStronger     = errors.New("it has more parity than its copy in Ashlar")
)

// verifier compares MinIO's objects with their copies, and adds the files of those that pass to a plan.
type verifier struct {
	Free
	store *miniofolder.Store
	// wasAllCopied means that the move has copied exactly these versions, so each difference was made in Ashlar since.
	wasAllCopied bool
	// copies is the cluster's replication factor, or 0 if redundancy is not compared. keepsStronger keeps the originals that
	// survive more failed drives than their copies. Otherwise weakened counts them.
	copies        int
	keepsStronger bool
	weakened      atomic.Int64

	mu     sync.Mutex
	plan   *planWriter
	counts Counts
	// resumed is set if an earlier run's plan decides what is deleted.
	resumed *resumedPlan
}

func (v *verifier) verifyAll(ctx context.Context) error {
	buckets, err := v.store.Buckets(ctx)
	if err != nil {
		return err
	}
	for _, bucket := range buckets {
		if err := v.verifyBucket(ctx, bucket); err != nil {
			return err
		}
	}
	return v.store.CheckStopped()
}

func (v *verifier) verifyBucket(ctx context.Context, bucket string) error {
	keptBefore := v.counts.Kept
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(parallelVerifications)
	for o := range listAll(working, v.store, []string{bucket}) {
		group.Go(func() error { return v.planObject(working, bucket, o) })
	}
	if err := group.Wait(); err != nil || v.counts.Kept > keptBefore {
		return err
	}
	if !v.wasAllCopied {
		if b, err := v.Client.Bucket(ctx, bucket); err != nil || b.State == client.BucketAbsent {
			v.counts.Kept++
			v.Keep(nameItem(bucket, "", ""), cmp.Or(err, errNoCopy).Error())
			return ctx.Err()
		}
	}
	for _, drive := range v.Source.Folders {
		if e, err := describeFile(v.Source.Folders, filepath.Join(drive, bucket)); err == nil && e.IsFolder {
			if err := v.plan.Encode(e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *verifier) planObject(ctx context.Context, bucket string, o miniofolder.Object) error {
	files, superseded, err := v.verifyObject(ctx, o)
	v.mu.Lock()
	defer v.mu.Unlock()
	switch item := nameItem(bucket, o.Name, ""); {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errBadCopy):
		return refuseFree("%s: %v; run `ashlar doctor`, and keep MinIO's files, which have the original", text.SafeName(item), err)
	case v.resumed != nil && (superseded > 0 || o.Err != nil):
		return v.resumed.addLastCopy(ctx, lastCopy{item, superseded, o.Err != nil}, o.Files())
	case err != nil:
		v.counts.Kept++
		v.Keep(item, err.Error())
		return nil
	case superseded > 0:
		v.Supersede(item)
	}
	if err := v.plan.addObject(objectName{bucket, []byte(o.Name)}, files); err != nil {
		return err
	}
	for _, e := range files {
		v.counts.Bytes += e.Size
	}
	v.counts.Superseded += superseded
	v.counts.Verified += int64(len(o.Versions)) - superseded
	v.Progress(v.counts)
	return nil
}

// verifyObject returns the files that may be deleted, or why they stay. All versions of an object share one file.
func (v *verifier) verifyObject(ctx context.Context, o miniofolder.Object) (files []planEntry, superseded int64, err error) {
	if v.resumed != nil {
		superseded, err = v.countWithoutCopy(ctx, o)
		return nil, superseded, err
	}
	if o.Err != nil {
		return nil, 0, o.Err
	}
	if o.Outvoted {
		return nil, 0, errors.New("some drives have other versions of it, which MinIO did not show and Ashlar has not copied")
	}
	if files, err = describeFiles(v.Source.Folders, o.Files()); err != nil {
		return nil, 0, err
	}
	for _, version := range o.Versions {
		switch err := v.verifyVersion(ctx, version); {
		case errors.Is(err, errNoCopy) && v.wasAllCopied:
			superseded++
		case errors.Is(err, errStronger) && !v.keepsStronger:
			v.weakened.Add(1)
		case err != nil:
			return nil, 0, err
		}
	}
	return files, superseded, nil
}

func (v *verifier) verifyVersion(ctx context.Context, original miniofolder.Version) error {
	if err := cmp.Or(protocol.CheckBucket(original.Bucket), protocol.CheckName(original.Name)); err != nil {
		return err
	}
	// An original without a copy is read too. In FS mode, only its ETag shows that it was edited since the move.
	want, unreadable := v.hashOriginal(ctx, original)
	if unreadable != nil && v.resumed == nil { // A resumed plan deletes it anyway, so its copy must be checked.
		return unreadable
	}
	ours, err := v.Client.Get(ctx, original.Bucket, original.Name, client.WithVersionID(original.ID))
	switch {
	case original.Marker && errors.As(err, new(*client.DeleteMarkerError)):
		return nil
	case isAbsent(err):
		return errNoCopy
	case err != nil:
		return fmt.Errorf("%w: %v", errBadCopy, err)
	}
	defer ours.Close()
	// Copying a volume in FS mode changes the dates.
	hasSameDate := ours.Object().Modified.UnixMilli() == max(original.Modified.UnixMilli(), 1)
	if original.Marker || !hasSameDate && (!v.wasAllCopied || !ours.Object().Imported) {
		return errNoCopy
	}
	switch got, err := hashOf(ours); {
	case err != nil:
		return fmt.Errorf("%w: %v", errBadCopy, err)
	case !bytes.Equal(got, want) && !hasSameDate:
		return errOtherVersion
	case unreadable != nil:
		return unreadable
	case !bytes.Equal(got, want):
		return fmt.Errorf("%w: the content differs", errBadCopy)
	case !v.wasAllCopied && !hasAttributes(ours.Object(), original):
		return errors.New("its tags, its lock or some of its headers are not in Ashlar")
	case v.copies > 0 && original.Parity() > v.findTolerance(ours.Object()):
		return errStronger
	}
	return nil
}

func (v *verifier) findTolerance(o client.Object) int {
	return Redundancy{Code: o.Code, Copies: cmp.Or(o.Redundancy, v.copies)}.tolerance()
}

// hashOriginal leaves out the MD5 where each shard has a checksum. The import has checked the ETag of the bytes that it copied,
// so the comparison with that copy shows the rest.
func (v *verifier) hashOriginal(ctx context.Context, original miniofolder.Version) ([]byte, error) {
	if original.Marker || original.Err != nil {
		return nil, original.Err
	}
	content, err := v.store.ReadFrom(ctx, original, 0)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return hashOf(content)
}

// hashOf uses BLAKE3. Without the CPU's help, SHA-256 would take a third of a move that frees on the way.
func hashOf(content io.Reader) ([]byte, error) {
	h := protocol.NewHasher()
	_, err := io.Copy(h, content)
	sum := h.Sum()
	return sum[:], err
}

// hasAttributes compares what an import can leave out, or MinIO can change without writing a new version.
func hasAttributes(o client.Object, original miniofolder.Version) bool {
	tags, err := url.ParseQuery(original.Tags)
	until, _ := time.Parse(time.RFC3339, original.Header.Get("X-Amz-Object-Lock-Retain-Until-Date")) // Zero means none.
	return err == nil && o.UserMetadata[leftOutKey] == "" &&
		maps.EqualFunc(tags, o.Tags, func(theirs []string, ours string) bool { return theirs[0] == ours }) &&
		!o.Lock.Until.Before(until) && (o.Lock.LegalHold || original.Header.Get("X-Amz-Object-Lock-Legal-Hold") != "ON")
}
