package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A prefix job deletes (prefix_delete.go), copies or moves (prefix_copy.go) the
// objects of a prefix, in name order and in steps of limited size. Its row is named by the
// version at which it began. It never deletes or replaces an object that was written after
// that, so it does not race with a client that goes on writing. A finished job stays in the
// list until enough later jobs have finished.

// maxPrefixStepBytes limits the size of the rows that one step deletes, since the step
// copies parts of them: block lists into jobs, and names into the audit.
const maxPrefixStepBytes = protocol.MaxEntrySize

func validatePrefix(bucket, prefix string) error {
	if err := protocol.CheckBucket(bucket); err != nil {
		return err
	}
	return protocol.CheckPrefix(prefix)
}

func validateStepCount(count uint32) error {
	if count < 1 || count > protocol.MaxPrefixStep {
		return protocol.Errorf(protocol.InvalidArgument, "a step must examine 1 to %d names, not %d", protocol.MaxPrefixStep, count)
	}
	return nil
}

// beginPrefixJob stores a new job that deletes, copies or moves a prefix, and records its start in the audit log. It
// refuses the job if no object's name begins with the prefix.
func (a *applier) beginPrefixJob(job *record.PrefixJob, kind pb.AuditKind) *record.Result {
	if err := a.guardNewJob(job); err != nil {
		return a.refuseWith(err)
	}
	return a.storeNewJob(job, kind)
}

func (a *applier) guardNewJob(job *record.PrefixJob) error {
	if err := a.guardSources(job); err != nil {
		return err
	}
	return a.guardJobLimits(job)
}

func (a *applier) guardSources(job *record.PrefixJob) error {
	if !a.hasSources(job) {
		return protocol.Errorf(protocol.NotFound, "no object begins with %s", protocol.Quote(job.Bucket+"/"+job.Prefix))
	}
	return nil
}

func (a *applier) guardJobLimits(job *record.PrefixJob) error {
	if a.cluster.FrozenBuckets > 0 && mayChangeOld(job) {
		return protocol.Errorf(protocol.Busy,
			"the settings in %s cannot change while a bucket is adopted; try again", protocol.GatewayBucket)
	}
	if a.cluster.Counters.PrefixJobs >= protocol.MaxPrefixJobs {
		return protocol.Errorf(protocol.LimitExceeded,
			"%d deletes, copies and moves of prefixes are running, which is the limit; wait for one that `ashlar job list` shows", protocol.MaxPrefixJobs)
	}
	return nil
}

func (a *applier) storeNewJob(job *record.PrefixJob, kind pb.AuditKind) *record.Result {
	upto := a.takeVersion()
	a.cluster.Counters.PrefixJobs++
	if owner := a.callerOwner(); a.level() >= 3 && owner != protocol.DefaultOwner {
		job.Owner = owner
	}
	job.Upto, job.Request, job.ByKey, job.StartedUnixMs = VersionToPB(upto), a.asked.request, a.asked.key, a.nowUnixMs
	if a.level() >= 3 && a.knowsKey(a.asked.forKey) {
		job.ByKey = a.asked.forKey // the job ends with the key whose rights allowed it
	}
	if a.level() >= 5 {
		job.DeniesSsec, job.RequiresSsec = a.asked.access.GetDeniesSsec(), a.asked.access.GetRequiresSsec()
	}
	if job.Actor = a.asked.actor; job.Actor != nil {
		job.ByKey = job.Actor.Key // a session has no row of its own
	}
	if a.level() >= 8 {
		job.Sender = a.describeSender()
	}
	a.store(keyPrefixJob(upto), job)
	a.addAuditRow(auditRowOfJob(kind, job))
	return a.success()
}

// knowsKey reports whether an access key with this id exists or was revoked. It may be neither, because an operator can
// act on behalf of any key id.
func (a *applier) knowsKey(id string) bool {
	return id != "" && (a.load(keyClientKey(id), &record.Key{}) || CheckNotRevoked(a, id) != nil)
}

func auditRowOfJob(kind pb.AuditKind, job *record.PrefixJob) *pb.AuditRow {
	return &pb.AuditRow{
		Kind: kind, Bucket: job.Bucket, Prefix: job.Prefix, ToBucket: job.Copy.GetToBucket(), ToPrefix: job.Copy.GetToPrefix(), Upto: job.Copy.GetAt(),
		Undone: job.Copy.GetUndo().GetWho(),
	}
}

// hasRows reports whether any key begins with prefix.
func (a *applier) hasRows(prefix []byte) bool {
	found, err := hasRows(a, prefix)
	a.noteError(err)
	return found
}

// IsPrefixJobPaused reports whether a job that began at version begun waits for an operator.
// It does if the metadata was restored since then and such jobs are paused.
func IsPrefixJobPaused(c *record.Cluster, begun protocol.Version) bool {
	return IsPaused(c, PausedNames) && begun.Less(VersionFromPB(c.GetFirst()))
}

// admitStep returns the prefix job that began at this log version, or nil if the job may not proceed now. It cancels
// the job if the job's access key was revoked, or if a change to a bucket, user or role may have removed the permission
// for the job (access_gain.go).
func (a *applier) admitStep(begun protocol.Version) *record.PrefixJob {
	job := &record.PrefixJob{}
	if IsPrefixJobPaused(a.cluster, begun) || !a.load(keyPrefixJob(begun), job) || job.State != record.PrefixJob_RUNNING {
		return nil
	}
	if job.ByKey != "" && a.isKeyRevokedSince(job.ByKey, begun) {
		a.cancelRunningJob(job) // if there is no room, the next step does it
		return nil
	}
	if a.hasActorEnded(job.Actor, begun) || a.hasAccessChanged(job.Bucket, begun) || job.Copy != nil && a.hasAccessChanged(job.Copy.ToBucket, begun) {
		a.cancelRunningJob(job)
		return nil
	}
	if a.hasLostItsPast(job) {
		job.Copy.Lapsed = true
		a.cancelRunningJob(job)
		return nil
	}
	a.asked.jobSender = job.Sender
	return job
}

// isKeyRevokedSince reports whether an access key or its secret was revoked after a version. That holds even if a key
// with the same id was created since, because that key may have other permissions.
func (a *applier) isKeyRevokedSince(id string, since protocol.Version) bool {
	key := &record.Key{}
	if !a.load(keyClientKey(id), key) || isInactiveWithoutUser(key) { // hasActorEnded judges the key of a user.
		return true
	}
	return since.Less(VersionFromPB(key.Created)) || since.Less(VersionFromPB(key.SecretRevoked))
}

// mustKeep reports whether an object was written after the job began.
func (a *applier) mustKeep(job *record.PrefixJob, object *record.Object) bool {
	return VersionFromPB(job.Upto).Less(VersionFromPB(object.GetVersion())) && a.m.enforces(PrefixUpto)
}

// named is an object together with its name.
type named struct {
	name   string
	object *record.Object
	// current is set only if object is of an earlier version, and the name has a current object.
	current *record.Object
}

// readNextObjects reads the objects that the job's next step looks at. last reports that no
// more objects follow.
func (a *applier) readNextObjects(job *record.PrefixJob, count int) (page []named, last bool) {
	if job.Copy.GetAt() != nil {
		return a.readNextPast(job, count)
	}
	prefix := keyObject(job.Bucket, job.Prefix)
	lower := prefix
	if job.Cursor != "" {
		lower = append(keyObject(job.Bucket, job.Cursor), 0)
	}
	last = true
	size := 0
	a.noteError(a.Scan(lower, prefixEnd(prefix), func(key, value []byte) bool {
		if len(page) == count || size >= maxPrefixStepBytes {
			last = false
			return false
		}
		n := named{object: &record.Object{}}
		_, n.name = splitObjectKey(key)
		a.noteError(decode(key, value, n.object))
		page = append(page, n)
		size += len(key) + len(value)
		return a.err == nil
	}))
	return page, last && a.err == nil
}

// endPrefixJob marks a running job as ended at the current version.
func (a *applier) endPrefixJob(key []byte, job *record.PrefixJob, state record.PrefixJob_State) {
	if job.Copy.GetFork() != nil {
		a.endFork(job, state == record.PrefixJob_DONE)
	}
	a.cluster.Counters.PrefixJobs--
	job.State, job.Ended, job.EndedUnixMs = state, VersionToPB(a.version()), a.nowUnixMs
	a.store(key, job)
	a.trimPrefixJobs()
}

// trimPrefixJobs deletes the row of the job that ended first, if too many ended jobs are
// kept.
func (a *applier) trimPrefixJobs() {
	jobs, err := PrefixJobs(a, true)
	a.noteError(err)
	ended, oldest := 0, 0
	for i, j := range jobs {
		if j.State == record.PrefixJob_RUNNING {
			continue
		}
		if ended++; ended == 1 || VersionFromPB(j.Ended).Less(VersionFromPB(jobs[oldest].Ended)) {
			oldest = i
		}
	}
	if ended > protocol.MaxEndedPrefixJobs {
		a.delete(keyPrefixJob(VersionFromPB(jobs[oldest].Upto)))
	}
}

// cancelPrefixJob stops a job before its next step. It is no error to cancel a job twice.
func (a *applier) cancelPrefixJob(q *record.CancelPrefixJob) *record.Result {
	job := &record.PrefixJob{}
	switch {
	case !a.load(keyPrefixJob(VersionFromPB(q.Job)), job):
		return a.refuse(protocol.NotFound, "no job on a prefix has the number %s, or it ended long ago; `ashlar job list` lists the running ones",
			VersionFromPB(q.Job))
	case job.State == record.PrefixJob_CANCELED:
		return a.success()
	case job.State != record.PrefixJob_RUNNING:
		return a.refuse(protocol.PreconditionFailed, "the job %s has ended already", VersionFromPB(q.Job))
	}
	return a.cancelRunningJob(job)
}

func (a *applier) cancelRunningJob(job *record.PrefixJob) *record.Result {
	if job.Copy != nil {
		if !a.hasRoom(rowsOfAbandon*int(job.Copy.Pending) + rowsToEndJob(job)) {
			return a.refuse(protocol.Busy, "the log entry is full; send the request again")
		}
		a.abandonPendingCopies(job)
	}
	a.takeVersion()
	a.endPrefixJob(keyPrefixJob(VersionFromPB(job.Upto)), job, record.PrefixJob_CANCELED)
	row := auditRowOfJob(pb.AuditKind_AUDIT_KIND_PREFIX_CANCEL, job)
	row.Causes = []*pb.Version{job.Upto}
	a.addAuditRow(row)
	return a.success()
}
