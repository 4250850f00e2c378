package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A fork is a new bucket that a point-in-time copy (snapshot_restore.go) fills. One command creates the bucket, begins
// the job, and takes a snapshot of the source that has the job's name. The command that ends the job deletes that
// snapshot. So no client has to stay, and nothing that happens to the source changes the result.
//
// The new bucket is marked as an unfinished fork until the job has copied every object, and refuses new objects from
// clients meanwhile. If the job ends early, the mark stays. A finished fork is an ordinary bucket, with no link to its
// source.

// rowsOfForkEnd is the most rows that endFork touches.
const rowsOfForkEnd = rowsOfSnapshot + fewRows

func rowsOfForkBucket(*pb.BucketForkRequest) int { return rowsOfBucket + 3*fewRows + rowsOfSnapshot }

func validateForkBucket(q *pb.BucketForkRequest) error {
	if err := cmp.Or(validateCall(q.Call), validateCreatable(q.Bucket), validateCreatable(q.ToBucket), protocol.CheckOwner(q.Owner)); err != nil {
		return err
	}
	if q.Bucket == q.ToBucket {
		return protocol.Errorf(protocol.InvalidArgument, "a fork must be a new bucket; choose a name other than %s", q.Bucket)
	}
	for _, s := range q.Settings {
		if kind := s.GetKind(); kind != pb.SettingKind_SETTING_KIND_POLICY && kind != pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK {
			return protocol.Errorf(protocol.InvalidArgument, "the initial settings of a fork may include only a policy and a public access block")
		}
	}
	return validateSettingChanges(q.ToBucket, &pb.BucketChange{Settings: q.Settings})
}

// addForkBucket adds a fork request to the fingerprint that identifies retries. It omits the bucket settings, which are
// derived from the source bucket and so may differ in a retry.
func (f *request) addForkBucket(q *pb.BucketForkRequest) {
	f.addNumber(470).addAt(q.At).addText(q.Bucket).addText(q.ToBucket).addText(q.Owner)
	if q.NoPolicy || q.AcceptWiderAccess {
		f.addNumber(680).addFlag(q.NoPolicy).addFlag(q.AcceptWiderAccess)
	}
}

func (a *applier) forkBucket(q *pb.BucketForkRequest) *record.Result {
	fork := &pb.ForkJob{OfPast: q.At != nil}
	job := &record.PrefixJob{Bucket: q.Bucket, Copy: &pb.PrefixCopy{ToBucket: q.ToBucket, PastBucket: q.Bucket, Fork: fork}}
	source, err := a.createdBucket(q.Bucket)
	if err == nil {
		err = cmp.Or(guardForkSource(q.Bucket, source), a.guardJobInto(q.ToBucket), a.guardJobLimits(job))
	}
	if err != nil {
		return a.refuseWith(err)
	}
	// Creating the snapshot, the new bucket and the job uses one log version each. Turning an implicit source bucket
	// into a created one uses one more before them.
	begun := a.version().Next().Next().Next()
	if a.version().Less(VersionFromPB(source.Adopted)) {
		begun = begun.Next()
	}
	change := &pb.BucketChange{Owner: &q.Owner, Settings: q.Settings}
	row, changed, err := a.draftBucket(q.ToBucket, change)
	if err == nil && q.At == nil && a.cluster.UsageCounted {
		all := a.usageOf(q.Bucket)[usageCurrent]
		fork.Total, err = all.objects, a.guardForkQuota(q.ToBucket, row, all)
	}
	pin := &pb.Snapshot{Name: protocol.PrefixJobID(protocol.JobFork, begun)}
	if q.At != nil {
		pin.At = VersionToPB(VersionFromPB(q.At))
	}
	if err == nil {
		err = a.takeSnapshot(q.Bucket, pin)
	}
	if err != nil {
		return a.refuseWith(err)
	}
	a.markCreated(row) // again, because the snapshot has taken the version of the draft
	if row.Owner != "" {
		a.markAccessChanged(row)
	}
	inheritStorage(row, source)
	job.Copy.At, row.UnfinishedFork = pin.At, &pb.UnfinishedFork{Source: q.Bucket, Job: VersionToPB(begun)}
	a.storeNewBucket(q.ToBucket, row, change, append(changed, "fork of "+q.Bucket+" at version "+VersionFromPB(pin.At).String()))
	result := a.storeNewJob(job, pb.AuditKind_AUDIT_KIND_PREFIX_COPY)
	a.copySlashRule(q.Bucket, q.ToBucket)
	return result
}

func guardForkSource(bucket string, row *record.Bucket) error {
	if ref := row.Shows; ref != nil {
		return protocol.Errorf(protocol.InvalidArgument, "bucket %s is a published snapshot; fork the snapshot with `ashlar bucket fork %s NEW --at %s`",
			bucket, ref.Bucket, ref.Name)
	}
	return unfinishedForkError(bucket, row.UnfinishedFork)
}

// guardForkQuota refuses a fork that is sure to fail. Each object is checked again when it is copied.
func (a *applier) guardForkQuota(bucket string, row *record.Bucket, all amount) error {
	used := a.usageOf(bucket)
	if limit := findExcess(quotaOf(row), used.total(), all); limit != nil {
		return protocol.Errorf(protocol.QuotaExceeded, "the name %s has a quota of %s%s and uses %s, so the fork's %s would not fit; choose another name",
			bucket, limit.show(limit.of(quotaOf(row))), limit.unit, limit.show(limit.of(used.total())), limit.show(limit.of(all)))
	}
	return a.guardNewOwner(bucket, row.Owner, all)
}

// inheritStorage gives a forked bucket the storage settings of its source, so that the shared blocks need no additional
// copies or stripes. Redundancy that an operator has already set for the fork's name takes precedence.
func inheritStorage(row, source *record.Bucket) {
	row.BlockSize, row.CutByContent, row.Compression = source.BlockSize, source.CutByContent, source.Compression
	if dropDefaultCode(row); askedByBucket(row) == 0 && askedByBucket(source) != 0 {
		row.Redundancy, row.Code, row.CodeWrites, row.RedundancyInherited = source.Redundancy, source.Code, source.CodeWrites, true
	}
}

// keepDateAndETag gives an object in a forked bucket the modification time and ETag of its source, which an ordinary
// copy would not preserve.
func keepDateAndETag(object, source *record.Object) {
	object.ModifiedUnixMs = source.ModifiedUnixMs
	hasDigest := len(source.Digest) == protocol.HashSize && !protocol.Hash(source.Digest).IsZero()
	if hasDigest || slices.ContainsFunc(source.UserMetadata, func(m *pb.Meta) bool { return m.Key == protocol.ETagKey }) {
		return
	}
	// Without a digest, the ETag is derived from the source object's version, so the copy must store it explicitly.
	metadata := append(slices.Clone(source.UserMetadata), &pb.Meta{Key: protocol.ETagKey, Value: protocol.ETag("", protocol.Hash{}, FirstVersion(source))})
	slices.SortFunc(metadata, func(x, y *pb.Meta) int { return strings.Compare(x.Key, y.Key) })
	if protocol.MeasureMetadata(metadata).Check() == nil {
		object.UserMetadata = metadata
	}
}

// rowsToEndJob returns the extra rows that ending this job touches. Only a job that forks a bucket needs any.
func rowsToEndJob(job *record.PrefixJob) int {
	if job.Copy.GetFork() == nil {
		return 0
	}
	return rowsOfForkEnd
}

// endFork cleans up when a bucket fork's job ends. It deletes the job's snapshot of the source, unless that snapshot
// has since been published as a bucket or a website.
func (a *applier) endFork(job *record.PrefixJob, isDone bool) {
	pin, err := FindSnapshot(a, job.Bucket, PrefixJobName(job))
	if a.noteError(err); pin != nil && pin.PublishedAs == "" && a.bucketRow(job.Bucket).WebsiteSnapshot.GetName() != pin.Name {
		a.dropSnapshot(job.Bucket, pin)
	}
	row, outcome := a.bucketRow(job.Copy.ToBucket), "fork complete"
	if isDone && job.Copy.Failed+job.Kept == 0 {
		row.UnfinishedFork = nil
	} else {
		row.UnfinishedFork, outcome = &pb.UnfinishedFork{Source: job.Bucket, Job: job.Upto, Failed: true}, "fork incomplete"
	}
	a.storeBucket(job.Copy.ToBucket, row)
	a.addAuditRow(&pb.AuditRow{
		Kind: pb.AuditKind_AUDIT_KIND_BUCKET_CHANGED, Bucket: job.Copy.ToBucket, Changed: []string{outcome}, Causes: []*pb.Version{job.Upto},
	})
}

// guardForkSnapshot refuses a job that reads a point in time retained only by the temporary snapshots of running forks.
// Those snapshots could be deleted while the job runs, leaving a restore half done.
func (a *applier) guardForkSnapshot(bucket string, at protocol.Version) error {
	if a.cluster.UnfinishedForks == 0 {
		return nil
	}
	horizon, err := readHorizon(a, a.cluster, bucket)
	if a.noteError(err); !at.Less(VersionFromPB(horizon.GetVersion())) {
		return nil
	}
	jobs, err := PrefixJobs(a, false)
	a.noteError(err)
	pins, name, ofForks := keyPins(bucket, at), "", false
	a.noteError(a.Scan(pins, prefixEnd(pins), func(key, _ []byte) bool {
		name = string(key[len(pins):])
		ofForks = slices.ContainsFunc(jobs, func(j *record.PrefixJob) bool {
			return j.Copy.GetFork() != nil && j.Bucket == bucket && PrefixJobName(j) == name
		})
		return ofForks
	}))
	if !ofForks {
		return nil
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"snapshot %s ends with the job of its fork, perhaps before this job; keep that moment first with `ashlar snapshot create %s NAME --at %[1]s`", name, bucket)
}

// countUnfinishedFork updates the cluster's count of unfinished forks for a bucket row that is about to be stored.
func (a *applier) countUnfinishedFork(bucket string, row *record.Bucket) {
	if a.cluster.UnfinishedForks > 0 && a.bucketRow(bucket).UnfinishedFork != nil {
		a.cluster.UnfinishedForks--
	}
	if row.UnfinishedFork != nil {
		a.cluster.UnfinishedForks++
	}
}

// unfinishedForkError returns the error for using a bucket whose fork has failed or is still running, or nil if fork is
// nil.
func unfinishedForkError(bucket string, fork *pb.UnfinishedFork) error {
	job := protocol.PrefixJobID(protocol.JobFork, VersionFromPB(fork.GetJob()))
	switch {
	case fork == nil:
		return nil
	case fork.Failed:
		return protocol.Errorf(protocol.ReadOnly,
			"bucket %s is an incomplete fork, because the job %s was canceled or could not copy all objects; delete it with `ashlar rm -r %[1]s/` and `ashlar bucket rm %[1]s`, and fork again", bucket, job)
	}
	return protocol.Errorf(protocol.ReadOnly,
		"bucket %s is a fork that does not have all its objects yet; wait for the job %s, as `ashlar bucket fork SOURCE %[1]s --watch` does", bucket, job)
}

// guardUnfinishedFork refuses a command that would build on an unfinished fork. While the job runs, it also refuses
// those that would take objects away, or change what the job stores.
func (a *applier) guardUnfinishedFork(c *record.Command) error {
	if a.cluster.UnfinishedForks == 0 {
		return nil
	}
	adds, changes := changedBuckets(c)
	if q := c.GetUpdateBucket(); q.GetChange().GetSnapshotSchedule().GetEveryMs() > 0 {
		adds = append(adds, q.Bucket) // A snapshot could be published, and would not say that it lacks objects.
	} else if shapesObjects(q.GetChange()) {
		changes = append(changes, q.Bucket)
	}
	for i, bucket := range append(adds, changes...) {
		if bucket == "" {
			continue
		}
		if fork := a.peekBucketRow(bucket).UnfinishedFork; fork != nil && (i < len(adds) || !fork.Failed) {
			return unfinishedForkError(bucket, fork)
		}
	}
	return nil
}

// shapesObjects reports whether a change may decide what a bucket keeps, or who may use it. c may be nil.
func shapesObjects(c *pb.BucketChange) bool {
	return c != nil && (c.Owner != nil || len(c.Settings) > 0 || c.Versioning != pb.Versioning_VERSIONING_OFF || c.ObjectLock || c.SnapshotSchedule != nil)
}

// checkForks checks that a running fork, its bucket and its snapshot name each other. The cluster's row counts the unfinished forks.
func checkForks(w *world) error {
	var unfinished, filling uint32
	for b := range w.buckets.all {
		if fork := b.row.UnfinishedFork; fork != nil {
			if unfinished++; !IsCreated(b.row) {
				return brokenInvariant("forks", "bucket %s is a fork, and is not created", b.key)
			}
			filling += uint32(numberOf(!fork.Failed))
		}
	}
	for _, j := range w.prefixJobs {
		c := j.row.Copy
		if c.GetFork() == nil || j.row.State != record.PrefixJob_RUNNING {
			continue
		}
		filling--
		row, _ := w.buckets.find([]byte(c.ToBucket))
		pin, _ := w.past.snapshots.find(keySnapshot(j.row.Bucket, PrefixJobName(j.row))[1:])
		if fork := row.GetUnfinishedFork(); fork.GetFailed() ||
			VersionFromPB(fork.GetJob()) != VersionFromPB(j.row.Upto) || VersionFromPB(pin.GetAt()) != VersionFromPB(c.At) {
			return brokenInvariant("forks", "job %s has the snapshot %v, and its bucket the mark %v", PrefixJobName(j.row), pin, fork)
		}
	}
	if filling != 0 || unfinished != w.cluster.UnfinishedForks {
		return brokenInvariant("forks", "%d wait for no job; %d are unfinished, and the cluster's row counts %d",
			filling, unfinished, w.cluster.UnfinishedForks)
	}
	return nil
}
