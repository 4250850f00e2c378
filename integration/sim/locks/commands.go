package locks

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	buckets = []string{"vault", "other"}
	names   = []string{"a/1", "a/2", "b/1"}
)

func hashes() []protocol.Hash {
	return []protocol.Hash{protocol.HashOf([]byte("A")), protocol.HashOf([]byte("B")), protocol.HashOf([]byte("C"))}
}

func bodies() protoreflect.FieldDescriptors {
	return (&record.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
}

// Commands returns the names of all commands of the log.
func Commands() (all []string) {
	for i := range bodies().Len() {
		c := &record.Command{}
		c.ProtoReflect().Mutable(bodies().Get(i))
		all = append(all, state.CommandName(c))
	}
	return all
}

// byID is the body of the command that deletes versions. The plain delete has the same message.
type byID struct{ *pb.DeleteRequest }

// commandOf returns the command with this body, which may be a command already.
func commandOf(body any) *record.Command {
	switch b := body.(type) {
	case *record.Command:
		return b
	case byID:
		return &record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: b.DeleteRequest}}
	}
	c, m := &record.Command{}, body.(proto.Message).ProtoReflect()
	for i := range bodies().Len() {
		if f := bodies().Get(i); f.Message() == m.Descriptor() {
			c.ProtoReflect().Set(f, protoreflect.ValueOfMessage(m))
		}
	}
	return c
}

// drawCommand returns the body of a command that is likely to do something, or any command with random fields.
func (w *world) drawCommand() any {
	switch n := w.rng.IntN(100); {
	case n < 14:
		return w.commit()
	case n < 28:
		v := w.drawVersion()
		return &pb.LockRequest{
			Bucket: v.Bucket, Name: v.Name, VersionId: state.VersionID(v.Object), Change: w.drawLock(v.Lock), BypassGovernance: w.chance(0.3),
		}
	case n < 46:
		v := w.drawVersion()
		return byID{&pb.DeleteRequest{
			Bucket: v.Bucket, Items: []*pb.DeleteItem{{Name: v.Name, VersionId: state.VersionID(v.Object)}}, BypassGovernance: w.chance(0.3),
		}}
	case n < 53:
		return w.changeBucket()
	case n < 57:
		return w.expire()
	case n < 65:
		return w.runJob()
	case n < 77:
		return w.operate()
	case n < 80:
		return w.doChore()
	}
	return w.drawAny()
}

func (w *world) drawVersion() *state.Stored {
	return cmp.Or(seeded.Pick(w.rng, w.seen.versions...), &state.Stored{Bucket: buckets[0], Name: names[0], Object: &record.Object{}})
}

func (w *world) drawMode() pb.LockMode {
	return seeded.Pick(w.rng, pb.LockMode_LOCK_MODE_GOVERNANCE, pb.LockMode_LOCK_MODE_COMPLIANCE)
}

// drawLock returns a change of the lock old. It often keeps the mode, so that extensions are frequent.
func (w *world) drawLock(old *record.Lock) *pb.LockChange {
	switch {
	case old.GetLegalHold() && w.chance(0.7), w.chance(0.1):
		return &pb.LockChange{LegalHold: new(!old.GetLegalHold())}
	case w.chance(0.1):
		return &pb.LockChange{Retention: &pb.Retention{}}
	}
	asked := epoch + w.now + w.drawSkew(0.7)
	r := &pb.Retention{Mode: w.drawMode(), AskedUnixMs: asked, RetainUntilUnixMs: asked + 1 + w.rng.Int64N(seeded.Pick[int64](w.rng, hour, day, 5*day))}
	if w.chance(0.6) {
		r.Mode = cmp.Or(old.GetMode(), r.Mode)
	}
	return &pb.LockChange{Retention: r}
}

// commit stores a block on some of the members, or inline bytes. It may move another object.
func (w *world) commit() *pb.CommitRequest {
	q := &pb.CommitRequest{
		Bucket: seeded.Pick(w.rng, buckets[0], buckets[0], buckets[1]), Name: seeded.Pick(w.rng, names...), Size: 1, Inline: []byte{byte(w.rng.Uint32())},
	}
	if w.chance(0.5) {
		q.Lock = w.drawLock(nil)
	}
	if v := w.drawVersion(); w.chance(0.15) {
		q.Precondition, q.Removes = &pb.Precondition{Kind: pb.Precondition_IF_BOTH}, &pb.ObjectVersion{Bucket: v.Bucket, Name: v.Name, Version: v.Version}
	} else if w.chance(0.1) {
		q.Bucket, q.Name, q.Labels = v.Bucket, v.Name, &pb.Labels{Origin: v.Version} // a renewal with other content
	}
	if w.chance(0.5) {
		at := w.m.Version()
		q.Inline, q.Blocks = nil, w.drawBlocks()
		for i, n := range w.nodes() {
			if state.IsMember(n) && w.chance(0.6) {
				q.Claims = append(q.Claims, &pb.Claim{Node: uint32(i + 1), Incarnation: n.Incarnation, Generation: at.Generation, Counter: at.Counter})
			}
		}
	}
	return q
}

func (w *world) drawBlocks() *pb.Blocks {
	h := seeded.Pick(w.rng, hashes()...)
	return &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{1}, StoredSizes: []uint32{1}}
}

func (w *world) changeBucket() any {
	bucket, change := seeded.Pick(w.rng, buckets...), &pb.BucketChange{}
	switch w.rng.IntN(8) {
	case 0:
		info, err := state.BucketSettings(w.table, &pb.BucketGetRequest{Bucket: bucket})
		w.Require(err)
		return &record.PutBucket{
			Bucket: bucket, TrashKeepMs: seeded.Pick[uint64](w.rng, 0, day), Redundancy: w.rng.Uint32N(3), IfVersion: info.GetBucket().GetVersion(),
			MayWeaken: w.chance(0.5),
		}
	case 1:
		change.Versioning = pb.Versioning_VERSIONING_SUSPENDED
	case 2:
		change.Versioning, change.ObjectLock = pb.Versioning_VERSIONING_ENABLED, w.chance(0.5)
	case 3:
		change.DefaultRetention = &pb.DefaultRetention{}
	case 4, 5:
		rule := lifecycle.Rule{Days: w.rng.Int64N(3), NoncurrentDays: 1}
		value, err := lifecycle.Encode(lifecycle.Config{Rules: []lifecycle.Rule{rule}}, time.UnixMilli(w.leaderClock()))
		w.Require(err)
		change.Settings = []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: value}}
	default:
		change.DefaultRetention = &pb.DefaultRetention{Mode: w.drawMode(), Days: 1 + w.rng.Uint32N(5)}
	}
	if !state.IsCreated(w.bucketRow(bucket)) && w.chance(0.5) {
		return &pb.BucketCreateRequest{Bucket: bucket, Change: change}
	}
	return &pb.BucketUpdateRequest{Bucket: bucket, Change: change}
}

// expire names all versions of a bucket, as a leader might that has seen none of their locks.
func (w *world) expire() *record.Expire {
	q := &record.Expire{Bucket: w.drawVersion().Bucket}
	for _, v := range w.seen.versions {
		if v.Bucket == q.Bucket && len(q.Items) < state.MaxExpireItems {
			q.Items = append(q.Items, &record.ExpireItem{Name: v.Name, First: state.VersionToPB(state.FirstVersion(v.Object))})
		}
	}
	return q
}

// runJob starts a job on a prefix or goes on with one, or uses the trash.
func (w *world) runJob() any {
	jobs, err := state.PrefixJobs(w.table, false)
	w.Require(err)
	bucket := seeded.Pick(w.rng, buckets...)
	trash, err := state.ListTrash(w.table, &pb.TrashListRequest{Bucket: bucket})
	w.Require(err)
	switch job, t := seeded.Pick(w.rng, jobs...), seeded.Pick(w.rng, trash.GetObjects()...); {
	case t != nil && w.chance(0.2):
		return &pb.UndeleteRequest{Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, Precondition: &pb.Precondition{}, KeepId: w.chance(0.5)}
	case t != nil && w.chance(0.2):
		return &record.EmptyTrash{Items: []*record.TrashItem{{Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, IfDueUnixMs: t.DueUnixMs}}}
	case job != nil && job.Copy != nil:
		return &record.CopyPrefixStep{Job: job.Upto, Count: 100}
	case job != nil:
		return &record.DeletePrefixStep{Job: job.Upto, Cursor: job.Cursor, Count: 100}
	case w.chance(0.1):
		return &pb.BucketForkRequest{Bucket: bucket, ToBucket: "fork"}
	case w.chance(0.25):
		return w.undo(bucket)
	case w.chance(0.4):
		return &pb.DeletePrefixRequest{Bucket: bucket, Prefix: seeded.Pick(w.rng, "", "a/")}
	}
	return &pb.CopyPrefixRequest{Bucket: bucket, Prefix: "a/", ToBucket: seeded.Pick(w.rng, buckets...), ToPrefix: "b/", Moves: w.chance(0.5)}
}

// undo takes back up to a day of changes. No command of this world has a key, so one sender has made them all.
func (w *world) undo(bucket string) *record.Command {
	since := &pb.PastVersionRequest{Bucket: bucket, UnixMs: w.leaderClock() - w.rng.Int64N(day), AcceptsIncomplete: true}
	past, _ := state.PastVersion(w.table, since) // Without a restore point, the command is refused.
	return &record.Command{Body: &record.Command_Undo{Undo: &pb.CopyPastRequest{
		Bucket: bucket, At: past.GetAt(), ToBucket: bucket, Restore: &pb.Restore{Who: []string{"anonymous"}},
	}}}
}

// operate returns what an operator or the leader does about nodes and settings.
func (w *world) operate() any {
	cluster, nodes := w.cluster(), w.nodes()
	id := 1 + w.rng.Uint32N(uint32(len(nodes)))
	switch n := w.rng.IntN(12); {
	case cluster.Indexed != nil && n < 8:
		return &record.Reindex{Cursor: cluster.ReindexCursor, Count: 100}
	case !state.IsMember(nodes[id-1]) && !nodes[id-1].Cleaned:
		return &record.CleanNode{Node: id, Cursor: nodes[id-1].CleanCursor, Count: 100}
	case nodes[id-1].InventoryDue != nil && n%2 == 0:
		return &record.InventoryTaken{Node: id, Due: nodes[id-1].InventoryDue}
	case n < 1 || w.resort && n < 4:
		return &pb.LastResortRequest{End: w.resort}
	case n < 4:
		return w.register(w.rng.IntN(len(w.firstLock)))
	case n < 6:
		return &record.RemoveNode{Node: id, AcceptLoss: w.chance(0.8)}
	case n < 7:
		asked := &pb.ClusterSetRequest{Redundancy: w.rng.Uint32N(4), Quorum: w.rng.Uint32N(3)}
		asked.AutoRedundancy, asked.AutoQuorum = asked.Redundancy == 0, asked.Quorum == 0
		return &record.SetRedundancy{IfVersion: cluster.SettingsVersion, Asked: asked}
	case n < 8:
		return w.putSettings(func(s *record.Settings) { s.Redundancy, s.Quorum = 1+w.rng.Uint32N(3), 1 })
	case n < 10 || w.resort:
		return w.putSettings(func(s *record.Settings) { s.PausedClasses = 0 })
	}
	return w.changeLayout(id, seeded.Pick(w.rng, pb.NodeChange_ADD, pb.NodeChange_DRAIN, pb.NodeChange_CANCEL_DRAIN))
}

func (w *world) changeLayout(id uint32, kind pb.NodeChange_Kind) *record.ChangeLayout {
	changes := []*pb.NodeChange{{Node: id, Kind: kind}}
	q := &record.ChangeLayout{
		IfLayoutVersion: w.cluster().LayoutVersion, Changes: changes, Algorithm: state.LayoutAlgorithm, TableDigest: make([]byte, protocol.HashSize),
	}
	if plan, err := state.PlanLayout(w.table, changes); err == nil { // apply has to refuse what cannot be planned
		q.TableDigest = plan.GetTableDigest()
	}
	return q
}

func (w *world) putSettings(change func(*record.Settings)) *record.PutSettings {
	cluster := w.cluster()
	q := &record.PutSettings{Settings: proto.CloneOf(cluster.Settings), IfVersion: cluster.SettingsVersion}
	change(q.Settings)
	return q
}

func (w *world) register(machine int) *pb.RegisterRequest {
	w.starts++
	name := fmt.Sprintf("node%d", machine)
	return &pb.RegisterRequest{
		Identity: seeded.IDOf(name), Address: name + ":1", Start: seeded.IDOf(fmt.Sprint(w.starts)), FirstLock: w.firstLock[machine],
		Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk of " + name), CapacityBytes: 1 << 30}},
	}
}

func (w *world) startGeneration() *record.StartGeneration {
	w.generation++
	return &record.StartGeneration{Generation: w.generation, PausedClasses: seeded.Pick[uint32](w.rng, 0, state.HeldByRestore)}
}
