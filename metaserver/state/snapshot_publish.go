package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A published snapshot is a created bucket without objects of its own. Its row names a snapshot of another bucket,
// and reads are served from there. So publishing costs the same at any size, and every client can read the result.
// The bucket has its own name, policy and ACL. The snapshot stays as long as the bucket does.

// showsField is the entry of bucketFields that makes a bucket a read-only view of a snapshot. It must come after the
// entries for the settings that such a bucket may not have.
var showsField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		if c.Shows == nil {
			return nil
		}
		return cmp.Or(validateCreatable(c.Shows.Bucket), protocol.CheckSnapshotName(c.Shows.Name))
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.Shows != nil {
			f.addNumber(85).addText(c.Shows.Bucket).addText(c.Shows.Name)
		}
	},
	change: changeShows,
	reset:  func(row *record.Bucket) { row.Shows = nil },
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.Shows = row.Shows },
}

func changeShows(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) (changed []string, err error) {
	if c.Shows != nil {
		if changed, err = a.showSnapshot(bucket, row, c); err != nil {
			return nil, err
		}
	}
	expires := slices.ContainsFunc(c.Settings, func(s *pb.BucketSetting) bool {
		return s.Kind == pb.SettingKind_SETTING_KIND_LIFECYCLE && !s.Remove
	})
	if row.Shows != nil && (HasVersioning(row) || row.FeedKeepMs > 0 || row.SnapshotSchedule != nil || expires) {
		return nil, readOnlyError(bucket, row.Shows)
	}
	return changed, nil
}

// showSnapshot makes a new bucket a read-only view of a snapshot. The new bucket gets the same owner as the snapshot's
// bucket. That owner can therefore always delete the view, which would otherwise block deleting the snapshot.
func (a *applier) showSnapshot(bucket string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	if isNew := a.version().Less(VersionFromPB(row.Created)); !isNew || a.hasRows(keyObject(bucket, "")) {
		return nil, protocol.Errorf(protocol.BucketExists, "a snapshot must be published as a new bucket, and %s exists; choose another name", bucket)
	}
	if err := a.guardJobInto(bucket); err != nil {
		return nil, err
	}
	s, err := FindSnapshot(a, c.Shows.Bucket, c.Shows.Name)
	a.noteError(err)
	source := a.bucketRow(c.Shows.Bucket)
	switch {
	case s == nil:
		return nil, noSnapshotError(c.Shows.Bucket, c.Shows.Name)
	case s.PublishedAs != "":
		return nil, protocol.Errorf(protocol.PreconditionFailed, "snapshot %s is published as bucket %s already; use that one, or delete it first",
			s.Name, s.PublishedAs)
	case c.Owner != nil && BucketOwner(row) != BucketOwner(source):
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"a published snapshot must have the same owner as its bucket, and %s is not the owner of %s; publish it with a key of the owner",
			BucketOwner(row), c.Shows.Bucket)
	}
	row.Owner, row.Shows = source.Owner, &pb.SnapshotRef{Bucket: c.Shows.Bucket, Name: s.Name, At: s.At}
	return []string{"shows snapshot " + s.Name + " of " + c.Shows.Bucket}, nil
}

// guardJobInto refuses the name of a bucket that does not exist yet, and into which a job is about to copy.
func (a *applier) guardJobInto(bucket string) error {
	jobs, err := PrefixJobs(a, false)
	a.noteError(err)
	if i := slices.IndexFunc(jobs, func(j *record.PrefixJob) bool { return j.Copy.GetToBucket() == bucket }); i >= 0 {
		return protocol.Errorf(protocol.BucketExists, "the job %s copies objects into bucket %s; choose another name", PrefixJobName(jobs[i]), bucket)
	}
	return nil
}

// followSnapshotSettings runs before a bucket's row is stored. It updates the counts of scheduled and published
// buckets, and marks a snapshot as published or unpublished.
func (a *applier) followSnapshotSettings(bucket string, row *record.Bucket) {
	if a.cluster.PublishedBuckets+a.cluster.ScheduledBuckets == 0 && row.Shows == nil && row.SnapshotSchedule == nil {
		return
	}
	old := a.bucketRow(bucket)
	switch {
	case old.SnapshotSchedule == nil && row.SnapshotSchedule != nil:
		a.cluster.ScheduledBuckets++
	case old.SnapshotSchedule != nil && row.SnapshotSchedule == nil:
		a.cluster.ScheduledBuckets--
	}
	switch {
	case old.Shows == nil && row.Shows != nil:
		a.cluster.PublishedBuckets++
		a.markPublished(row.Shows, bucket)
	case old.Shows != nil && row.Shows == nil:
		a.cluster.PublishedBuckets--
		a.markPublished(old.Shows, "")
	}
}

func (a *applier) markPublished(ref *pb.SnapshotRef, as string) {
	s, err := FindSnapshot(a, ref.Bucket, ref.Name)
	if a.noteError(err); s != nil {
		s.PublishedAs = as
		a.store(keySnapshot(ref.Bucket, ref.Name), s)
	}
}

// findSnapshotUse returns the reason why a snapshot cannot be deleted now, with a remedy, or "" if it can be deleted.
func findSnapshotUse(r Reader, bucket string, s *pb.Snapshot) (string, error) {
	if s.PublishedAs != "" {
		return fmt.Sprintf("is published as bucket %s; run `ashlar bucket rm %[1]s` first", s.PublishedAs), nil
	}
	if row, err := BucketRow(r, bucket); err != nil {
		return "", err
	} else if row.WebsiteSnapshot.GetName() == s.Name {
		return fmt.Sprintf("is published as the website; publish another, or run `ashlar website publish %s --live` first", bucket), nil
	}
	job, err := findJobOfSnapshot(r, bucket, s)
	if job == nil {
		return "", err
	}
	return fmt.Sprintf("is read by the job %s; wait for its end, or run `ashlar job cancel %[1]s`", PrefixJobName(job)), nil
}

// readShown returns the snapshot that a bucket publishes, or nil. If the cluster publishes none, it reads no row.
func readShown(r Reader, c *record.Cluster, bucket string) (*pb.SnapshotRef, error) {
	if c.GetPublishedBuckets() == 0 {
		return nil, nil
	}
	row, err := BucketRow(r, bucket)
	return row.Shows, err
}

func (a *applier) shownSnapshot(bucket string) *pb.SnapshotRef {
	ref, err := readShown(a, a.cluster, bucket)
	a.noteError(err)
	return ref
}

// FindReadable is FindVersion for read-only requests. If the bucket is a published view of a snapshot, it looks the
// object up in that snapshot.
func FindReadable(r Reader, c *record.Cluster, bucket, name, id string) (*Stored, error) {
	if found, err := FindVersion(r, bucket, name, id); found != nil || err != nil {
		return found, err
	}
	return findShown(r, c, bucket, name, id, FindAt)
}

// findShown returns nil unless the bucket is a published snapshot with this object.
func findShown(r Reader, c *record.Cluster, bucket, name, id string, find pastFinder) (*Stored, error) {
	ref, err := readShown(r, c, bucket)
	if ref == nil {
		return nil, err
	}
	past, err := find(r, ref.Bucket, name, VersionFromPB(ref.At))
	if past == nil || err != nil {
		return nil, err
	}
	if past = asShown(past); id != "" && !isNamedBy(past, id) {
		return nil, nil
	}
	return &Stored{Bucket: bucket, Name: name, Object: past}, nil
}

func (a *applier) findReadable(bucket, name, id string) *Stored {
	v, err := FindReadable(a, a.cluster, bucket, name, id)
	a.noteError(err)
	return v
}

// listCurrent lists a bucket's current objects or, if the bucket is a published view of a snapshot, the snapshot's
// objects.
func (l *lister) listCurrent(c *record.Cluster) error {
	ref, err := readShown(l.r, c, l.q.Bucket)
	switch {
	case err != nil:
		return err
	case ref == nil:
		return l.listObjects()
	}
	return l.listWalk(newPastWalk(l.r, ref.Bucket, l.q.Prefix, VersionFromPB(ref.At)), asShown)
}

// guardOwnRows refuses a read that looks only at a bucket's own rows, and so would report a published snapshot as
// empty.
func guardOwnRows(r Reader, c *record.Cluster, bucket string) error {
	ref, err := readShown(r, c, bucket)
	if ref == nil {
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument, "bucket %s shows the snapshot %s of %s, which has no versions and no index; list its objects instead",
		bucket, ref.Name, ref.Bucket)
}

// asShown converts a snapshot's object to how it appears in the bucket that publishes the snapshot: as the null version
// of an unversioned bucket. Its ACL and owner are removed, because they would grant others access to that bucket.
func asShown(o *record.Object) *record.Object {
	if mayHaveAttributes(o) {
		o.Attributes = &pb.Attributes{Tags: ownAttributes(o).GetTags()}
	}
	o.Versioned, o.Imported, o.Replaced, o.Lock, o.Labels = false, nil, nil, nil, nil
	return o
}

func readOnlyError(bucket string, ref *pb.SnapshotRef) error {
	return protocol.Errorf(protocol.ReadOnly, "bucket %s shows the snapshot %s of %s, and is read-only; copy its objects to another bucket to change them",
		bucket, ref.Name, ref.Bucket)
}

// guardPublished refuses a command that would modify a bucket which is a read-only view of a snapshot. Such a bucket
// has no object rows, so without this check a delete would appear to succeed.
func (a *applier) guardPublished(c *record.Command) error {
	if a.cluster.PublishedBuckets == 0 {
		return nil
	}
	adds, changes := changedBuckets(c)
	for _, bucket := range append(adds, changes...) {
		if bucket == "" {
			continue
		}
		if ref := a.shownSnapshot(bucket); ref != nil {
			return readOnlyError(bucket, ref)
		}
	}
	return nil
}

// changedBuckets returns the buckets to which a command adds objects or snapshots, and those in which it deletes,
// restores or changes objects. The lists also contain empty strings, which callers must skip.
func changedBuckets(c *record.Command) (adds, changes []string) {
	adds = []string{
		c.GetCommit().GetBucket(), c.GetCreateUpload().GetBucket(), c.GetImport().GetBucket(), c.GetCopyPrefix().GetToBucket(),
		c.GetCopyPast().GetToBucket(), c.GetUndo().GetToBucket(), c.GetCreateSnapshot().GetBucket(),
	}
	return adds, []string{
		c.GetCommit().GetRemoves().GetBucket(), c.GetDelete().GetBucket(), c.GetDeleteVersions().GetBucket(), c.GetUndelete().GetBucket(),
		c.GetSetAttributes().GetBucket(), c.GetSetLock().GetBucket(), c.GetDeletePrefix().GetBucket(), movedFrom(c.GetCopyPrefix()),
	}
}

func movedFrom(q *pb.CopyPrefixRequest) string {
	if q.GetMoves() {
		return q.Bucket
	}
	return ""
}
