package movein

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

const (
	// These speeds estimate the downtime, until the move has measured its own.
	bytesPerSecond, versionsPerSecond = 140e6, 500
	// maxDowntime is the longest estimate with which a move begins by itself.
	maxDowntime = 2 * time.Hour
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

// seconds estimates how long copying takes.
func (s size) seconds() float64 {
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

// survey counts MinIO's objects, and refuses a move that should not begin.
type survey struct {
	*Mover
	store      *miniofolder.Store
	log        *slog.Logger
	redundancy Redundancy
	// free is the choice to free on the way.
	free string
	// checksSpace and checksKey allow these refusals. The first includes that of a long wait.
	checksSpace, checksKey bool
	// credit is the space on each drive that an earlier start has taken for the copy.
	credit int64
}

func (s survey) run(ctx context.Context) (all size, err error) {
	s.log.Info("found MinIO's data; counting its objects", "folders", s.where())
	var counted atomic.Int64
	stop := repeat(func() { s.log.Info("counting MinIO's objects", "versions", counted.Load()) })
	defer stop()
	buckets, err := s.store.Buckets(ctx)
	if err != nil {
		return all, s.refuseUnreadable(ctx, err)
	}
	if _, err := s.store.Identities(ctx); s.checksKey && errors.Is(err, miniofolder.ErrKey) {
		return all, refuseKey(err)
	}
	d, v := demand{Redundancy: s.redundancy}, s.measureVolume(s.credit)
	frees := s.cfg.Choice == s.free
	isTooLong := func() bool { return s.checksSpace && !frees && all.seconds() > maxDowntime.Seconds() }
	// On a full volume the count goes on, because accepting the wait would only lead to a full disk.
	isRoomy := v.findShortfall(v.sumUsed(), d.width()) == 0
	for o := range listAll(ctx, s.store, buckets) {
		for _, version := range o.Versions {
			if s.checksKey && errors.Is(version.Err, miniofolder.ErrKey) {
				return all, refuseKey(version.Err)
			}
		}
		all = all.plus(sizeOf(o))
		counted.Store(all.Versions)
		d.add(o)
		if s.checksSpace && (frees || !isRoomy) && d.link == "" {
			d.link = findInnerLink(s.cfg.Source.Folders, o)
		}
		if isRoomy && isTooLong() {
			return all, s.refuseWait(all)
		}
	}
	needed := d.whole
	if frees {
		needed = d.peakWithLogs()
	}
	switch {
	case ctx.Err() != nil:
		return all, ctx.Err()
	case frees && d.link != "":
		return all, refuse("MinIO's files cannot be freed on the way: "+d.describeLink(),
			"Replace the link with a copy of its target, or remove it, and start again.", "Or unset "+ChoiceVariable+" to see the other choices.")
	case s.checksSpace && all.Versions > 0 && v.findShortfall(needed, d.width()) > 0:
		return all, s.refuseSpace(all, d, v, s.free)
	case isTooLong():
		return all, s.refuseWait(all)
	case d.stronger > 0:
		s.log.Warn("some objects have more parity in MinIO than their copies will have", "objects", d.stronger,
			"copies_survive", text.Count(d.tolerance(), "failed drive"))
	}
	return all, nil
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

func (m *Mover) refuseWait(all size) error {
	return refuse(fmt.Sprintf("MinIO has at least %s in %s, so clients would wait more than %s for the copy; nothing was copied",
		all, m.where(), text.Age(maxDowntime)),
		"For a short downtime, "+OnlineImport+".", offer("accept the wait", anyway))
}

// refuseKey must come before the store is created, because the same key encrypts that.
func refuseKey(err error) error {
	return refuse("MinIO's data is encrypted, and nothing was copied: "+err.Error(),
		"Start with the MINIO_KMS_SECRET_KEY, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD that MinIO had.",
		offer("copy what can be read without them", anyway),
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
