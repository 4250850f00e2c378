package sim

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/integration/sim/told"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PrefixCopyChecker is the name of the checker for jobs that copy or move a prefix.
const PrefixCopyChecker = "prefixes"

// shapeForPrefixCopies configures a world for jobs that copy or move a prefix. It has all buckets, and usually a write
// quorum of two, for which the objects of the bucket "few" must wait.
func (w *world) shapeForPrefixCopies() {
	s := &w.shape
	s.copiesPrefixes, s.buckets, s.copies = true, []string{"bucket", "few", "many"}, []uint32{0, 1, 1, 3}
	s.clients, s.names = max(s.clients, 3), max(s.names, 2)
	if w.chance(0.8) {
		s.redundancy, s.quorum = max(s.redundancy, 2), 2
	}
	s.nodes = max(s.nodes, int(s.redundancy))
}

// setFirstBuckets gives the buckets different settings from the start.
func (w *world) setFirstBuckets() {
	for _, q := range []*record.PutBucket{{Bucket: "few", Redundancy: 1}, {Bucket: "bucket", TrashKeepMs: w.shape.keepMs}} {
		w.log.commitEntry([]proposal{{cmd: &record.Command{Body: &record.Command_PutBucket{PutBucket: q}}}})
	}
}

// drawCopyPrefix returns a request for all objects of a prefix, or for a single one. Clients
// write only names that begin with "object". Those with "other" let a job have several
// objects within one bucket.
func (w *world) drawCopyPrefix(r *replica) *pb.CopyPrefixRequest {
	q := &pb.CopyPrefixRequest{Bucket: w.drawBucket(), Prefix: "object", ToBucket: w.drawBucket(), ToPrefix: "object", Moves: w.chance(0.5)}
	for range 3 {
		if list, err := state.ListObjects(r.table, &pb.ListRequest{Bucket: q.Bucket, Limit: 1}); err == nil && len(list.Objects) > 0 {
			q.Prefix = strings.TrimRight(list.Objects[0].Name, "0123456789")
			break
		}
		q.Bucket = w.drawBucket()
	}
	if q.Bucket == q.ToBucket && q.Prefix == q.ToPrefix {
		q.ToPrefix = "other"
	}
	if w.chance(0.2) {
		q.Prefix += fmt.Sprint(w.intN(w.shape.names))
		q.ToPrefix += fmt.Sprint(w.intN(w.shape.names))
	}
	return q
}

// copyPrefix starts a job that copies or moves a prefix. The leaders carry it out.
func (c *client) copyPrefix() {
	q := c.w.drawCopyPrefix(c.drawReplica())
	c.callInSession(protocol.Version{}, func(call *pb.Call) *record.Command {
		q.Call = call
		return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: q}}
	}, func(*record.Result) { c.endAction() })
}

// drawMetadata gives some objects metadata, which a job must copy, and labels, which it must not.
func (c *client) drawMetadata(q *pb.CommitRequest) {
	w := c.w
	if !w.shape.copiesPrefixes {
		return
	}
	switch w.intN(8) {
	case 0:
		q.ContentType = "text/plain"
	case 1:
		q.UserMetadata = []*pb.Meta{{Key: "client", Value: fmt.Sprint(c.id)}}
	case 2:
		q.Labels = &pb.Labels{Data: []byte("public")}
	case 3:
		if q.Blocks != nil {
			digest := protocol.HashOf(q.Blocks.Hashes)
			q.Digest = digest[:]
		}
	}
}

// copyPrefixes continues the running copies and moves of prefixes, in small steps. Now and
// then an operator cancels one. Clients with sessions are slow, so others without one start
// further jobs.
func (s *server) copyPrefixes() {
	w := s.w
	jobs, err := state.PrefixJobs(s.table, false)
	if err != nil {
		w.fail("state", "prefixes: %v", err)
	}
	if !w.calm && len(jobs) < 3 && w.chance(0.5) {
		s.propose(&record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: w.drawCopyPrefix(s.replica)}}, nil)
	}
	for _, j := range jobs {
		if j.GetCopy().GetPending() > 0 && !w.calm && w.rates[FaultRot] > 0 && w.chance(0.2) {
			w.rotOnlyCopy()
		}
		switch {
		case j.Copy == nil, !w.calm && w.chance(0.2):
		case !w.calm && w.chance(0.2):
			s.disturbJob(j)
		case !w.calm && w.chance(0.05):
			s.propose(&record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: j.Upto}}}, nil)
		default:
			count := []uint32{1, 1, 1, 2, 3, 8}[w.intN(6)]
			s.propose(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: j.Upto, Count: count}}}, nil)
		}
	}
}

// rotOnlyCopy damages a block that has one copy and waits for a second, so that a job which waits for it must give up.
func (w *world) rotOnlyCopy() {
	for i, row := range w.facts.rows {
		if len(row.GetCopies()) != 1 || w.facts.quorumOf(row) < 2 {
			continue
		}
		if n := w.facts.hostOf(row.Copies[0].Node); n != nil && n.isUp() && n.files[i].good {
			n.rotBlock(i)
			return
		}
	}
}

// disturbJob forces events that would rarely coincide with a job: a backup, or a write to the source or target object
// at the job's cursor. The new object reuses the blocks of a random one.
func (s *server) disturbJob(j *record.PrefixJob) {
	w := s.w
	if w.chance(0.3) && !w.regretting {
		w.log.keepBackup()
		return
	}
	all := w.clients[0].findOriginals()
	if len(all) == 0 || j.Cursor == "" {
		return
	}
	q := &pb.CommitRequest{Bucket: j.Bucket, Name: j.Cursor, Blocks: all[0].pages[0]}
	if w.chance(0.3) {
		q.Bucket, q.Name = j.Copy.ToBucket, j.Copy.ToPrefix+j.Cursor[len(j.Prefix):]
	}
	for _, plain := range q.Blocks.PlainSizes {
		q.Size += uint64(plain)
	}
	s.propose(&record.Command{Body: &record.Command_Commit{Commit: q}}, nil)
}

func isCopyStep(p proposal) bool { return p.cmd.GetCopyPrefixStep() != nil }

// readObjects reads all objects from the true state.
func (f *facts) readObjects() map[told.Name]*told.Seen {
	all := map[told.Name]*told.Seen{}
	for _, bucket := range f.w.shape.buckets {
		list, err := state.ListObjects(f.w.log.truth.table, &pb.ListRequest{Bucket: bucket, Limit: 100})
		if err != nil {
			f.w.fail("state", "list: %v", err)
		}
		for _, o := range list.GetObjects() {
			name := told.Name{Bucket: bucket, Name: o.Name}
			all[name] = f.readObject(name)
		}
	}
	return all
}

// readObject reads an object that exists, page by page.
func (f *facts) readObject(name told.Name) *told.Seen {
	seen := &told.Seen{Info: &pb.ObjectInfo{}, Blocks: &pb.Blocks{}}
	ask := &pb.LookupRequest{Bucket: name.Bucket, Name: name.Name}
	for more := true; more; {
		found, err := state.LookupObject(f.w.log.truth.table, ask)
		if err != nil {
			f.w.fail("state", "%s: %v", name, err)
			break
		}
		seen.Info, more = found.Object, found.More
		seen.Blocks.Hashes = append(seen.Blocks.Hashes, found.Blocks.GetHashes()...)
		for _, plain := range found.Blocks.GetPlainSizes() {
			seen.Blocks.PlainSizes = append(seen.Blocks.PlainSizes, plain)
			ask.Offset += uint64(plain)
		}
	}
	return seen
}

// checkCopyStep checks a step of a copy or move of a prefix, which was alone in its entry.
// before are the objects as the step found them.
func (f *facts) checkCopyStep(q *record.CopyPrefixStep, r *record.Result, before map[told.Name]*told.Seen) {
	w, settings := f.w, f.cluster.Settings
	job := state.VersionFromPB(q.Job)
	step := &told.CopyStep{
		Job: job, Result: r.GetPrefixStep(), Before: before, After: f.readObjects(),
		Paused: state.IsPaused(f.cluster, state.PausedNames) && job.Generation < f.cluster.Generation,
		Blocks: f.countCopies(), Redundancy: settings.Redundancy, Quorum: settings.Quorum, HasTrash: map[string]bool{}, Versioning: map[string]pb.Versioning{},
		IsTrashed: func(n told.Name, v *pb.Version) bool {
			_, is := f.trashed[trashKey(n.Bucket, n.Name, v)]
			return is
		},
	}
	if step.Result == nil {
		step.Result = &record.PrefixStepResult{Stale: true}
	}
	for _, bucket := range w.shape.buckets {
		ans, err := state.BucketSettings(w.log.truth.table, &pb.BucketGetRequest{Bucket: bucket})
		if err != nil {
			w.fail("state", "bucket: %v", err)
		}
		step.HasTrash[bucket] = ans.GetBucket().GetTrashKeepMs() > 0
		step.Versioning[bucket] = ans.GetBucket().GetVersioning()
	}
	list, err := state.ListPrefixJobs(w.log.truth.table, &pb.PrefixListRequest{Job: q.Job})
	if err != nil || len(list.Jobs) == 0 && !step.Result.Stale {
		w.fail("state", "job %s has taken a step and is not listed: %v", job, err)
		return
	}
	if len(list.Jobs) > 0 {
		step.Listed = list.Jobs[0]
	}
	placed, err := f.told.NoteCopyStep(step)
	if err != nil {
		w.fail(PrefixCopyChecker, "%v", err)
	}
	w.cover.CountCopyStep(step, placed)
}

func (f *facts) countCopies() map[protocol.Hash]told.Copies {
	all := map[protocol.Hash]told.Copies{}
	for i, row := range f.rows {
		var n told.Copies
		for _, c := range row.GetCopies() {
			if f.isMember(c.Node) {
				n.Counted++
			}
			if f.isTrusted(c) {
				n.Trusted++
			}
		}
		all[f.w.blocks[i].hash] = n
	}
	return all
}

// followPromise records that a pending copy or a conversion has raised a block's write quorum above its number of
// copies. Until the block has enough copies, only the previous quorum is guaranteed. p begins the entry.
func (f *facts) followPromise(i int, before, after *record.Block, p proposal) {
	switch was := f.quorumOf(before); {
	case after.GetRefs() == 0 || f.isSound(after, i):
		f.promised[i] = 0
	case f.promised[i] > 0 || was >= f.quorumOf(after):
	case isCopyStep(p):
		f.promised[i] = was
		f.w.cover.Points[cover.PendingRaisedQuorum]++
	case f.w.mayRaiseCopies(p):
		f.promised[i] = was
	}
}

// promisedCopies returns how many copies of a referenced block must exist.
func (f *facts) promisedCopies(i int, row *record.Block) int {
	if f.promised[i] > 0 {
		return min(f.promised[i], f.quorumOf(row))
	}
	return f.quorumOf(row)
}
