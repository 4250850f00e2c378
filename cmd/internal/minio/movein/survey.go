package movein

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// Only the ratio of these speeds matters. It weighs small objects against large ones.
	bytesPerSecond, versionsPerSecond = 140e6, 500
	// The search for encrypted objects reads so many names of each bucket, and of all.
	sampledNamesOfBucket, sampledNames = 100, 2000
	// A move that waits for space counts again after recountAfter, and recountRest times as long as the count took.
	recountAfter, recountRest = 10 * time.Minute, 20
)

// size counts object versions, and the bytes of their content.
type size struct {
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes"`
}

func (s size) String() string {
	return fmt.Sprintf("%s (%s)", text.Count(s.Versions, "object version"), text.Size(uint64(s.Bytes)))
}

func (s size) plus(other size) size { return size{s.Versions + other.Versions, s.Bytes + other.Bytes} }

func (s size) minus(other size) size { return size{s.Versions - other.Versions, s.Bytes - other.Bytes} }

func sizeOf(o miniofolder.Object) (s size) {
	for _, v := range o.Versions {
		s = s.plus(size{1, v.Size})
	}
	return s
}

// weight is proportional to the space that copies take.
func (s size) weight() float64 { return float64(s.Bytes + s.Versions*spacePerVersion) }

// effort is proportional to the time that copying takes.
func (s size) effort() float64 {
	return float64(s.Bytes)/bytesPerSecond + float64(s.Versions)/versionsPerSecond
}

// listAll yields the objects of all buckets. The rest of a listing that has failed is one object with an error.
func listAll(ctx context.Context, store *miniofolder.Store, buckets []string) iter.Seq[miniofolder.Object] {
	return func(yield func(miniofolder.Object) bool) {
		for _, bucket := range buckets {
			for o, err := range store.Objects(ctx, bucket, "") {
				if err != nil {
					o = miniofolder.Object{Err: err}
				}
				if !yield(o) {
					return
				}
			}
		}
	}
}

// census describes what is left to move.
type census struct {
	// rest is what the cursor has not passed.
	rest size
	demand
	// unreadable has what cannot be copied, as far as MinIO's metadata shows that.
	unreadable losses
	// validUntil is when clients' deletes are worth another count.
	validUntil time.Time
}

func (r *run) count(ctx context.Context) (*census, error) {
	begun := time.Now()
	buckets, err := r.store.Buckets(ctx)
	if err != nil {
		return nil, err
	}
	c := &census{demand: demand{Redundancy: r.redundancy}}
	for _, bucket := range buckets {
		for o := range listAll(ctx, r.store, []string{bucket}) {
			isAhead := (objectName{bucket, []byte(o.Name)}).follows(r.record.Passed.Last) && !slices.Contains(r.record.Emptied, bucket)
			if isAhead {
				c.rest = c.rest.plus(sizeOf(o))
			}
			if isAhead && !r.move.IsTaken(bucket, o.Name) {
				left := r.move.Apply(bucket, o)
				c.add(left)
				c.freedFirst += max(o.Space()-left.Space(), 0)
			} else {
				c.addSettled(o)
			}
			c.noteUnreadable(bucket, o)
			if c.link == "" {
				c.link = findInnerLink(r.cfg.Source.Folders, o)
			}
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	c.validUntil = time.Now().Add(recountAfter + recountRest*time.Since(begun))
	r.lastCensus = c
	r.log.Info("MinIO's objects are counted", "left_to_move", c.rest.String())
	if c.unreadable.count > 0 {
		r.log.Warn("some items cannot be copied, and stay in MinIO's files", "items", c.unreadable.count, "examples", strings.Join(c.unreadable.examples, "; "))
	}
	if c.stronger > 0 {
		r.log.Warn("some objects have more parity in MinIO than their copies will have", "objects", c.stronger,
			"copies_survive", text.Count(c.tolerance(), "failed drive"))
	}
	return c, nil
}

func (c *census) noteUnreadable(bucket string, o miniofolder.Object) {
	if err := cmp.Or(o.Err, s3.CheckBucketName(bucket), protocol.CheckName(o.Name)); err != nil {
		c.unreadable.add(nameItem(bucket, o.Name, ""), err.Error())
		return
	}
	for _, v := range o.Versions {
		if v.Err != nil {
			c.unreadable.add(nameItem(bucket, o.Name, v.ID), v.Err.Error())
		}
	}
}

// findInnerLink returns the first file of o if a symbolic link leads from there to another place on the drives.
func findInnerLink(drives []string, o miniofolder.Object) string {
	files := o.Files()
	if len(files) == 0 {
		return ""
	}
	target, err := filepath.EvalSymlinks(files[0])
	if err != nil || target == files[0] {
		return ""
	}
	isInside := false
	for _, drive := range drives {
		root, err := filepath.EvalSymlinks(drive)
		if err != nil {
			continue
		}
		if rest, isOnDrive := strings.CutPrefix(files[0], drive); isOnDrive && target == root+rest {
			return "" // Only the drive's own path has a link.
		}
		isInside = isInside || strings.HasPrefix(target, root+string(filepath.Separator))
	}
	if !isInside {
		return ""
	}
	return files[0]
}

// checkKey must come before the store is created, because the same key encrypts that.
func (m *Mover) checkKey(ctx context.Context, store *miniofolder.Store) error {
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return m.refuseUnreadable(ctx, err)
	}
	if _, err := store.Identities(ctx); errors.Is(err, miniofolder.ErrKey) {
		return refuseKey(err)
	}
	for _, bucket := range buckets[:min(len(buckets), sampledNames)] {
		left := min(sampledNamesOfBucket, sampledNames/len(buckets))
		for o := range listAll(ctx, store, []string{bucket}) {
			for _, version := range o.Versions {
				if errors.Is(version.Err, miniofolder.ErrKey) {
					return refuseKey(version.Err)
				}
			}
			left--
			if left <= 0 {
				break
			}
		}
	}
	return ctx.Err()
}

func refuseKey(err error) error {
	return refuse("MinIO's data is encrypted, and nothing was copied: "+err.Error(),
		"Start with the MINIO_KMS_SECRET_KEY, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD that MinIO had.",
		offer("serve and copy what can be read without them", anyway),
		"A store that is created without the KMS key cannot take it later. If you find the key before you free MinIO's files, "+AddKeyLater+".")
}

// PlanRedundancy returns what a first start on these drives of a stopped MinIO would choose. class is the value of
// ParityVariable.
func PlanRedundancy(ctx context.Context, source s3.MinIOFolders, class string) (Redundancy, error) {
	store, _, err := open(ctx, source)
	if err != nil {
		return Redundancy{}, err
	}
	m := &Mover{cfg: Config{Source: source, Parity: class}}
	return m.planRedundancy(ctx, store), ctx.Err()
}
