package past

import (
	"slices"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	// Only the first bucket gets versioning early, so that both versioned and unversioned buckets are tested.
	buckets = []string{"docs", "other"}
	names   = []string{"a", "a/", "a/1", "a/2", "b"}
)

// maxSnapshots is the number of snapshots at which clients stop taking more.
const maxSnapshots = 6

// act performs a random action of a client or an operator.
func (w *world) act() {
	bucket, name := seeded.Pick(w.rng, buckets...), seeded.Pick(w.rng, names...)
	switch n := w.rng.IntN(112); {
	case n < 6 && w.m.Level() == state.FeatureLevel:
		w.tag(bucket, name, &pb.Meta{Key: "state", Value: w.newName("tag")})
	case n < 30:
		w.put(bucket, name)
	case n < 42:
		w.deleteItems(bucket, &pb.DeleteItem{Name: name}, &pb.DeleteItem{Name: seeded.Pick(w.rng, names...)})
	case n < 52:
		w.purge(bucket)
	case n < 64:
		w.undelete(bucket)
	case n < 69:
		w.apply(&record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{
			Bucket: bucket, Prefix: "a/", ToBucket: buckets[1-slices.Index(buckets, bucket)], ToPrefix: "a/", Moves: w.chance(0.7),
		}}})
	case n < 70:
		w.apply(&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: bucket, Prefix: "a"}}})
	case n < 73:
		if bucket == buckets[0] || w.chance(0.1) {
			w.setVersioning(bucket)
		}
	case n < 76:
		w.setTrash(bucket, w.chance(0.6))
		if w.m.Level() == state.FeatureLevel {
			w.setAmpleQuota(bucket)
		}
	case n < 78:
		w.emptyTrash(bucket)
	case n < 82:
		w.copyFromPast(bucket, name)
	case n < 89:
		w.beginJob(bucket)
	case n < 93:
		w.useShown(bucket, name)
	case n < 94:
		w.setSchedule(bucket)
	case n < 104 && len(w.snapshots) < maxSnapshots:
		w.createSnapshot(bucket)
	case len(w.snapshots) > 0:
		w.deleteSnapshot(w.rng.IntN(len(w.snapshots)))
	}
}

func (w *world) tag(bucket, name string, tag *pb.Meta) {
	w.apply(&record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{
		Bucket: bucket, Name: name, Change: &pb.AttributeChange{Tags: &pb.Tags{Tags: []*pb.Meta{tag}}},
	}}})
}

func (w *world) purge(bucket string) {
	if v := seeded.Pick(w.rng, w.versions(bucket)...); v != nil {
		w.deleteItems(bucket, &pb.DeleteItem{Name: v.Name, VersionId: state.VersionID(v.Object)})
	}
}

func (w *world) undelete(bucket string) {
	if t := seeded.Pick(w.rng, w.trashed(bucket)...); t != nil {
		w.apply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{
			Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, Precondition: &pb.Precondition{}, KeepId: w.chance(0.4),
		}}})
	}
}

func (w *world) setVersioning(bucket string) {
	versioning := seeded.Pick(w.rng, pb.Versioning_VERSIONING_ENABLED, pb.Versioning_VERSIONING_ENABLED, pb.Versioning_VERSIONING_SUSPENDED)
	w.apply(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{
		Bucket: bucket, Change: &pb.BucketChange{Versioning: versioning},
	}}})
}

// put stores content that no other object has: inline, in a block, or in the page of an upload.
func (w *world) put(bucket, name string) {
	content := w.newName("content")
	q := &pb.CommitRequest{Bucket: bucket, Name: name, Size: uint64(len(content)), ContentType: "text/" + content}
	hash, present := protocol.HashOf([]byte(content)), w.m.Version()
	blocks := &pb.Blocks{Hashes: hash[:], PlainSizes: []uint32{uint32(q.Size)}, StoredSizes: []uint32{uint32(q.Size)}}
	claims := []*pb.Claim{{Node: 1, Incarnation: 1, Ack: uint64(w.numbers), Generation: present.Generation, Counter: present.Counter}}
	switch n := w.rng.IntN(8); {
	case n == 0, n > 4 && w.level >= 7:
		q.Inline = []byte(content)
	case n == 1:
		w.upload(q, func(call *pb.Call) *record.Command {
			return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
				Call: call, Upload: q.Upload, Blocks: blocks, Claims: claims,
			}}}
		})
		return
	default:
		q.Blocks, q.Claims = blocks, claims
	}
	w.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
}

// upload commits q with one page, in a session of its own, and reports whether the page was accepted.
func (w *world) upload(q *pb.CommitRequest, page func(*pb.Call) *record.Command) (accepted bool) {
	session := seeded.IDOf(w.newName("session"))
	opened := w.apply(&record.Command{Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: session}}}).Version
	call := func(sequence uint64) *pb.Call {
		return &pb.Call{Session: session, Opened: opened, Sequence: sequence, LowestUnacked: sequence}
	}
	q.Call, q.Upload = call(3), seeded.IDOf(w.newName("upload"))
	w.apply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: call(1), Upload: q.Upload, Bucket: q.Bucket}}})
	if accepted = w.apply(page(call(2))).Kind == 0; accepted {
		w.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
	}
	w.apply(&record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: session}}})
	return accepted
}

// copyFromPast makes an earlier object current again. That must work exactly if its version can be read.
func (w *world) copyFromPast(bucket, name string) {
	then := w.pickMoment()
	o := then.buckets[bucket][name]
	if o.hashes == "" || w.m.Level() < 3 {
		return
	}
	q := &pb.CommitRequest{Bucket: bucket, Name: name, Size: o.size}
	source := &pb.CopySource{Bucket: bucket, Name: name, Version: state.VersionToPB(o.version), Blocks: 1, At: state.VersionToPB(then.version)}
	isReadable := false
	accepted := w.upload(q, func(call *pb.Call) *record.Command {
		isReadable = state.CheckReadable(w.table, w.cluster(), bucket, then.version) == nil
		return &record.Command{Body: &record.Command_CopyPage{CopyPage: &pb.UploadCopyRequest{Call: call, Upload: q.Upload, Sources: []*pb.CopySource{source}}}}
	})
	if accepted != isReadable {
		w.Fail("exact", "%s can be read at %s: %v, and %s was copied: %v", bucket, then.version, isReadable, name, accepted)
	}
}

func (w *world) deleteItems(bucket string, items ...*pb.DeleteItem) {
	q := &pb.DeleteRequest{Bucket: bucket, Items: items}
	if items[0].VersionId == "" {
		w.apply(&record.Command{Body: &record.Command_Delete{Delete: q}})
	} else {
		w.apply(&record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: q}})
	}
}

func (w *world) versions(bucket string) (all []*state.Stored) {
	w.Require(state.WalkVersions(w.table, bucket, "", "", protocol.Version{}, func(v *state.Stored) bool {
		all = append(all, v)
		return true
	}))
	return all
}

func (w *world) trashed(bucket string) []*pb.TrashedObject {
	page, err := state.ListTrash(w.table, &pb.TrashListRequest{Bucket: bucket})
	w.Require(err)
	return page.GetObjects()
}

func (w *world) setTrash(bucket string, on bool) {
	settings, err := state.BucketSettings(w.table, &pb.BucketGetRequest{Bucket: bucket})
	w.Require(err)
	q := &record.PutBucket{Bucket: bucket, IfVersion: settings.GetBucket().GetVersion()}
	if on {
		q.TrashKeepMs = trashKeep
	}
	w.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}})
	if _, isOn := w.covered[bucket]; !on {
		delete(w.covered, bucket)
	} else if !isOn {
		w.covered[bucket] = w.m.Version()
	}
}

// emptyTrash simulates an operator who deletes one object from the trash before it is due.
func (w *world) emptyTrash(bucket string) {
	if t := seeded.Pick(w.rng, w.trashed(bucket)...); t != nil {
		w.apply(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{
			Items: []*record.TrashItem{{Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, IfDueUnixMs: t.DueUnixMs}},
		}}})
		w.coverFrom(w.m.Version(), bucket)
	}
}

// setAmpleQuota refuses no write, but makes restores move content instead of copying it.
func (w *world) setAmpleQuota(bucket string) {
	change := &pb.BucketChange{QuotaObjects: new(uint64(1 << 40))}
	w.apply(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: bucket, Change: change}}})
}

func (w *world) createSnapshot(bucket string) {
	q := &pb.SnapshotCreateRequest{Bucket: bucket, Name: w.newName("snapshot")}
	if w.chance(0.4) {
		q.At = state.VersionToPB(seeded.Pick(w.rng, w.pickMoment().version, w.pickMoment().version, seeded.Pick(w.rng, w.snapshots...).at))
	}
	if made := w.apply(&record.Command{Body: &record.Command_CreateSnapshot{CreateSnapshot: q}}).GetSnapshot(); made != nil {
		w.snapshots = append(w.snapshots, snapshot{bucket: bucket, name: q.Name, at: state.VersionFromPB(made.Snapshot.At)})
	}
}

func (w *world) deleteSnapshot(i int) {
	s := w.snapshots[i]
	r := w.apply(&record.Command{Body: &record.Command_DeleteSnapshot{DeleteSnapshot: &pb.SnapshotDeleteRequest{Bucket: s.bucket, Name: s.name}}})
	switch isUsed := w.isUsed(s); {
	case isUsed && protocol.Kind(r.Kind) == protocol.PreconditionFailed:
		w.Counts["snapshot in use"]++
	case isUsed:
		w.Fail("published", "%s of %s is in use, and its deletion gives %v", s.name, s.bucket, r)
	case r.Kind != 0:
		w.Fail("promise", "%s of %s cannot be deleted: %s", s.name, s.bucket, r.Detail)
	default:
		w.snapshots = slices.Delete(w.snapshots, i, i+1)
	}
}

// isUsed reports whether a snapshot is published, or a job reads it.
func (m *model) isUsed(s snapshot) bool {
	return s == m.shown || slices.ContainsFunc(m.jobs, func(j job) bool { return j.from == s.bucket && j.at == s.at })
}
