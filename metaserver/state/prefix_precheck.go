package state

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// One log entry cannot read all objects of a job. So before a client starts a job that copies, moves, restores or
// forks, it asks page by page whether the job would end whole. Each page starts the job on a scratch overlay of the
// state, and tries the next objects there. This reserves nothing: the job itself still checks each object.

// maxComparedBlocks bounds the blocks that a page compares beyond its budget. An object that needs more counts as different.
const maxComparedBlocks = 1 << 22

// precheck is one page of the check of a job.
type precheck struct {
	copyStep
	// owner is the owner that the job's writes are charged to.
	owner             string
	ofBucket, ofOwner quotaAccount
}

// quotaAccount follows the usage of a bucket or an owner through a job.
type quotaAccount struct {
	// limit is what the job's allowance makes of the quota.
	limit, used amount
	// growth is what the objects so far add, and peak the most that it has been.
	growth, peak amount
}

// PrecheckJob returns the error that would refuse a job or leave it incomplete, or else where the check continues.
// access is as in the job's command, and budget bounds the names that the page examines.
func PrecheckJob(r Reader, q *pb.PrefixCheckRequest, access *record.AccessCheck, nowUnixMs int64, budget int) (*pb.PrefixCheckAnswer, error) {
	cluster := &record.Cluster{} // not the shared row of ClusterRow, because the job changes it
	if _, err := load(r, keyCluster(), cluster); err != nil {
		return nil, err
	}
	c := &precheck{copyStep: copyStep{applier: readingApplier(r, cluster), budget: budget + maxComparedBlocks}}
	c.nowUnixMs, c.asked.access = nowUnixMs, access
	next, err := c.checkPage(q, budget)
	if err = cmp.Or(c.err, err); err != nil {
		return nil, err
	}
	return &pb.PrefixCheckAnswer{Next: next}, nil
}

// CommandOfPrecheck returns the command that starts the job which q asks about.
func CommandOfPrecheck(q *pb.PrefixCheckRequest) *record.Command {
	if q.Fork != nil {
		return &record.Command{Body: &record.Command_ForkBucket{ForkBucket: q.Fork}}
	}
	if q.At == nil {
		return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{
			Bucket: q.Bucket, Prefix: q.Prefix, ToBucket: q.ToBucket, ToPrefix: q.ToPrefix, Moves: q.Moves,
		}}}
	}
	return commandOfPastJob(&pb.CopyPastRequest{
		Bucket: q.Bucket, Prefix: q.Prefix, At: q.At, ToBucket: q.ToBucket, ToPrefix: q.ToPrefix, Restore: q.Restore,
	})
}

func commandOfPastJob(q *pb.CopyPastRequest) *record.Command {
	if isUndo(q.Restore) {
		return &record.Command{Body: &record.Command_Undo{Undo: q}}
	}
	return &record.Command{Body: &record.Command_CopyPast{CopyPast: q}}
}

func (c *precheck) checkPage(q *pb.PrefixCheckRequest, budget int) (next *pb.PrefixCheckCursor, err error) {
	switch err := c.startOnOverlay(CommandOfPrecheck(q)); {
	case protocol.KindOf(err) == protocol.Busy:
		return nil, nil // Only the real start can end that, by aborting the uploads of a deleted bucket.
	case err != nil:
		return nil, err
	case q.After != nil && !strings.HasPrefix(q.After.Name, c.job.Prefix):
		return nil, protocol.Errorf(protocol.InvalidArgument, "the cursor must be the `next` of the previous page")
	}
	if err := c.openAccounts(q.After); err != nil {
		return nil, err
	}
	// A job cannot write more than the bucket of its sources holds.
	most := c.usageOf(cmp.Or(c.job.Copy.PastBucket, c.job.Bucket)).total()
	mayExceed := c.ofBucket.findExcess(most) != nil || c.ofOwner.findExcess(most) != nil
	mayDeny := c.job.DeniesSsec || c.job.RequiresSsec
	if !mayExceed && !mayDeny && len(c.job.Copy.ToPrefix) <= len(c.job.Prefix) {
		return nil, nil
	}
	c.job.Cursor = q.After.GetName()
	checked := q.After.GetChecked()
	page, last := c.readNextObjects(c.job, budget)
	for _, n := range page {
		if c.budget <= maxComparedBlocks || c.bytes >= maxPrefixStepBytes {
			last = false
			break
		}
		if err := c.checkName(n); err != nil {
			return nil, err
		}
		if mayExceed || mayDeny {
			if err := c.tryObject(n); err != nil {
				return nil, err
			}
		}
		c.job.Cursor = n.name
		c.budget--
		checked++
	}
	if last {
		return nil, c.guardPeaks()
	}
	return &pb.PrefixCheckCursor{Name: c.job.Cursor, Bucket: c.ofBucket.toPB(), Owner: c.ofOwner.toPB(), Checked: checked}, nil
}

func (c *precheck) startOnOverlay(cmd *record.Command) error {
	if err := Validate(cmd); err != nil {
		return err
	}
	var begun *record.Result
	switch {
	case cmd.GetForkBucket() != nil:
		begun = c.forkBucket(cmd.GetForkBucket())
	case cmd.GetCopyPast() != nil:
		begun = c.copyPast(cmd.GetCopyPast())
	case cmd.GetUndo() != nil:
		begun = c.copyPast(cmd.GetUndo())
	default:
		begun = c.copyPrefix(cmd.GetCopyPrefix())
	}
	if begun.Kind != 0 {
		return protocol.Errorf(protocol.Kind(begun.Kind), "%s", begun.Detail)
	}
	c.job = &record.PrefixJob{Copy: &pb.PrefixCopy{}}
	c.load(keyPrefixJob(VersionFromPB(begun.Version)), c.job)
	c.keepsNullVersions = c.onlyAddsVersions(c.job)
	return c.err
}

func (c *precheck) openAccounts(after *pb.PrefixCheckCursor) error {
	bucket := c.job.Copy.ToBucket
	c.ofBucket = newQuotaAccount(c.allowance().limit(quotaOf(c.bucketRow(bucket))), c.usageOf(bucket).total(), after.GetBucket())
	c.ofOwner = newQuotaAccount(amount{}, amount{}, after.GetOwner())
	owner, creation, err := c.findChargedOwner(write{bucket: bucket, jobOwner: c.job.Owner}, bucket)
	quota := c.quotaOfOwner(owner)
	if err != nil || quota == nil {
		return err
	}
	if err := c.guardOwnerGrowth(owner, quota, creation); err != nil {
		return err
	}
	c.owner = owner
	c.ofOwner.limit = c.allowance().limit(amount{quota.QuotaObjects, quota.QuotaBytes})
	c.ofOwner.used = c.loadOwnerUsage(owner).amount
	c.ofOwner.used.add(creation.amount, 1)
	return nil
}

func (c *precheck) checkName(n named) error {
	if n.object != nil && len(c.targetName(n.name)) > protocol.MaxNameLength {
		return protocol.Errorf(protocol.InvalidArgument, "the new name of %s would be longer than %d bytes, so nothing was changed; choose a shorter target",
			protocol.Quote(n.name), protocol.MaxNameLength)
	}
	return nil
}

// tryObject follows what removeNew or copyObject would do with a name.
func (c *precheck) tryObject(n named) error {
	to, name := c.job.Copy, c.targetName(n.name)
	old := c.findObject(keyObject(to.ToBucket, name))
	if to.Undo != nil {
		walk, known := &record.UndoWalk{}, false
		n.object, known = c.chooseUndone(c.openHistory(name, old), walk)
		if !known || walk.Oldest == nil { // A history that is too long for one page is left to the job.
			return nil
		}
	}
	if n.object == nil {
		if old != nil && to.Restore != nil && !to.Restore.KeepsNew {
			trial := c.newTrial()
			trial.removeObject(to.ToBucket, name, old, pb.TrashCause_TRASH_CAUSE_PREFIX)
			c.noteError(trial.err)
			c.charge(trial, false)
		}
		return nil
	}
	// Such a version comes back from the trash, where it counts already. A folder marker cannot become a bucket.
	returns := to.BucketReturn != nil && old == nil && c.findInHistory(to.ToBucket, name, nil) == nil
	if returns || name == "" {
		return nil
	}
	p := pendingCopy{n.name, &record.PendingCopy{}}
	attributes := c.chooseAttributes(n.object, old)
	if same, _ := c.compareTarget(p, n.object, old, attributes); same || c.restoresInPlace(n.object, old) {
		return nil
	}
	if c.deniesEncryptionOf(c.job, n.object) {
		return protocol.Errorf(protocol.Unauthorized,
			"a policy denies storing %s with the encryption that it has, so nothing was changed; copy it with an S3 client, which can change that",
			protocol.Quote(n.name))
	}
	w := c.writeOfCopy(p, name, n.object)
	c.charge(c.tryWrite(w), n.object.BlockCount > 0 && w.restores == removedContent{})
	return nil
}

// charge adds the changes of a trial to the accounts. mayWait is set for a copy that later names can overtake.
func (c *precheck) charge(trial *applier, mayWait bool) {
	var ofOwner amount
	for _, change := range trial.usageChanges {
		if change.bucket == c.job.Copy.ToBucket || c.owner != "" && c.chargeOf(change.bucket).owner == c.owner {
			ofOwner.add(change.total(), 1)
		}
	}
	c.ofBucket.grow(trial.changeOf(c.job.Copy.ToBucket).total(), mayWait)
	c.ofOwner.grow(ofOwner, mayWait)
}

// guardPeaks does not advise freeing space, because the trash or a snapshot may be all that keeps the job's sources.
func (c *precheck) guardPeaks() error {
	bucket := c.job.Copy.ToBucket
	if l := c.ofBucket.findExcess(c.ofBucket.peak); l != nil {
		quota, used, peak := l.of(quotaOf(c.bucketRow(bucket))), l.of(c.ofBucket.used), l.of(c.ofBucket.peak)
		verb := "set"
		if c.isAbsent(bucket) { // the quota has outlived it
			verb = "create"
		}
		next := fmt.Sprintf("raise the quota with `ashlar bucket %s %s %s %d%s`", verb, bucket, l.flag, used+peak, l.flagUnit)
		if c.job.Copy.Fork != nil {
			next = "choose another name"
		}
		return protocol.Errorf(protocol.QuotaExceeded, "the job needs %s%s more, but bucket %s has a quota of %s and uses %s, so nothing was changed; %s",
			l.show(peak), l.unit, bucket, l.show(quota), l.show(used), next)
	}
	if l := c.ofOwner.findExcess(c.ofOwner.peak); l != nil {
		return protocol.Errorf(protocol.QuotaExceeded,
			"the job needs %s%s more, which do not fit into the total quota of the owner %s, so nothing was changed; "+
				"ask an operator to raise it with `ashlar limit set --owner %[3]s %[4]s`",
			l.show(l.of(c.ofOwner.peak)), l.unit, protocol.Quote(c.owner), l.flag)
	}
	return nil
}

func newQuotaAccount(limit, used amount, before *pb.UsageGrowth) quotaAccount {
	fromPB := func(x *pb.Amount) amount { return amount{x.GetObjects(), x.GetBytes()} }
	return quotaAccount{limit: limit, used: used, growth: fromPB(before.GetSum()), peak: fromPB(before.GetPeak())}
}

func (q *quotaAccount) toPB() *pb.UsageGrowth {
	return &pb.UsageGrowth{Sum: q.growth.toPB(), Peak: q.peak.toPB()}
}

func (q *quotaAccount) findExcess(growth amount) *quotaLimit {
	return findExcess(q.limit, q.used, growth)
}

// grow adds the change that one object makes. Space that it frees is not counted if it may come too late, or if the
// usage is above the quota anyway.
func (q *quotaAccount) grow(change amount, mayWait bool) {
	if q.limit == (amount{}) {
		return
	}
	follow := func(growth, peak *uint64, change, used, quota uint64) {
		isUseless := mayWait || used > quota
		if int64(change) > 0 || !isUseless {
			*growth += change
			*peak = uint64(max(int64(*peak), int64(*growth)))
		}
	}
	follow(&q.growth.bytes, &q.peak.bytes, change.bytes, q.used.bytes, q.limit.bytes)
	follow(&q.growth.objects, &q.peak.objects, change.objects, q.used.objects, q.limit.objects)
}
