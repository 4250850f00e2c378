package state_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	model "github.com/ashlar/ashlar/integration/versionmodel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	versioningEnabled   = pb.Versioning_VERSIONING_ENABLED
	versioningSuspended = pb.Versioning_VERSIONING_SUSPENDED
)

func deleteVersionsCommand(bucket string, items ...*pb.DeleteItem) *record.Command {
	return &record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: &pb.DeleteRequest{Bucket: bucket, Items: items, AlwaysMarks: true}}}
}

// modelStore is the bucket "docs" as a store for package versionmodel. An object has one block, and its
// content type says what the content is. So the invariants also check the references. From feature level 7 on, the
// content is inline instead, and each lookup compares it.
type modelStore struct{ bucketTest }

func newModelStore(tb testing.TB) modelStore { return newModelStoreAt(tb, 3) }

func newModelStoreAt(tb testing.TB, level uint32) modelStore {
	m := newMachine(tb)
	m.bootstrapAt(level, 3)
	m.mustApply(createBucketCommand("docs", nil))
	return modelStore{bucketTest{m}}
}

func (s modelStore) SetVersioning(status string) {
	s.mustApply(updateBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning(pb.Versioning_value["VERSIONING_"+strings.ToUpper(status)])}))
}

func (s modelStore) commit(name, content string, from *pb.ObjectVersion) string {
	q := &pb.CommitRequest{Bucket: "docs", Name: name, ContentType: content, Size: uint64(len(content)), AttributesFrom: from}
	if s.Level() >= 7 {
		q.Inline = []byte(content)
	} else {
		q.Blocks, q.Claims = blocksOf(content), claimsOf(1, s.Version(), 1, 2)
		q.Blocks.PlainSizes[0], q.Blocks.StoredSizes[0] = uint32(len(content)), uint32(len(content))
	}
	return s.mustApply(commitCommand(q)).GetCommit().VersionId
}

func (s modelStore) Put(name, content string) string { return s.commit(name, content, nil) }

func (s modelStore) lookup(name, id string) *pb.ObjectInfo {
	ans, err := state.LookupObject(s.table, &pb.LookupRequest{Bucket: "docs", Name: name, VersionId: id, Markers: true})
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		s.tb.Fatal(err)
	}
	if want := ans.GetObject().GetContentType(); s.Level() >= 7 && string(ans.GetInline()) != want {
		s.tb.Fatalf("%s %s has the content %q, not %q", name, id, ans.GetInline(), want)
	}
	return ans.GetObject()
}

func (s modelStore) Copy(from, fromID, to string) (string, bool) {
	o := s.lookup(from, fromID)
	if o == nil || o.DeleteMarker {
		return "", false
	}
	return s.commit(to, o.ContentType, &pb.ObjectVersion{Bucket: "docs", Name: from, Version: o.Version, VersionId: fromID}), true
}

func (s modelStore) Tag(name, id, tag string) bool {
	c := setAttributesCommand("docs", name, &pb.AttributeChange{Tags: tagsPB("t=" + tag)})
	c.GetSetAttributes().VersionId = id
	return s.applyOne(c).Kind == 0
}

func (s modelStore) Delete(name, id string) (string, bool) {
	for _, v := range s.mustApply(deleteVersionsCommand("docs", &pb.DeleteItem{Name: name, VersionId: id})).GetDelete().Versions {
		return v.VersionId, v.DeleteMarker
	}
	return "", false
}

func (s modelStore) Read(name, id string) model.Version {
	o := s.lookup(name, id)
	v := model.Version{ID: o.GetVersionId(), Content: o.GetContentType(), Marker: o.GetDeleteMarker()}
	for _, tag := range o.GetAttributes().GetTags().GetTags() {
		v.Tag = tag.Value
	}
	return v
}

func (s modelStore) ListVersions(prefix, delimiter string, after model.Position, limit int) (page []model.Entry, next model.Position) {
	ans, err := state.ListVersions(s.table, &pb.VersionListRequest{Bucket: "docs", Prefix: prefix, Delimiter: delimiter, After: after.Name, AfterId: after.ID, Limit: uint32(limit)})
	if err != nil {
		s.tb.Fatal(err)
	}
	for _, v := range ans.Versions {
		page = append(page, model.Entry{Name: v.Name, ID: v.VersionId, Size: int(v.Size), Marker: v.DeleteMarker, Latest: !v.Noncurrent})
	}
	for _, p := range ans.Prefixes {
		page = append(page, model.Entry{Name: p})
	}
	slices.SortStableFunc(page, func(x, y model.Entry) int { return strings.Compare(x.Name, y.Name) })
	if len(page) > limit || ans.Next != "" && len(page) < limit {
		s.tb.Fatalf("a page of %d has %d lines, and the next begins after %q", limit, len(page), ans.Next)
	}
	return page, model.Position{Name: ans.Next, ID: ans.NextId}
}

func (s modelStore) ListObjects(prefix, delimiter string) []string {
	ans, err := state.ListObjects(s.table, &pb.ListRequest{Bucket: "docs", Prefix: prefix, Delimiter: delimiter})
	if err != nil {
		s.tb.Fatal(err)
	}
	names := ans.Prefixes
	for _, o := range ans.Objects {
		names = append(names, o.Name)
	}
	slices.Sort(names)
	return names
}

// moveAsJob moves the object "b" with a job, which S3 does not have. To the model, that is a copy and a delete.
func (s modelStore) moveAsJob(h *model.History) error {
	source, to := h.Find("b", ""), model.Pick(h.Rand, "a", "a/b")
	if source == nil || source.Marker {
		return nil
	}
	moved := *source
	job := s.mustApply(&record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{Bucket: "docs", Prefix: "b", ToBucket: "docs", ToPrefix: to, Moves: true}}})
	s.mustApply(copyStepCommand(state.VersionFromPB(job.Version), 10))
	moved.ID = s.lookup(to, "").GetVersionId()
	return cmp.Or(h.Added(to, moved), h.Added("b", model.Version{ID: s.lookup("b", "").GetVersionId(), Marker: true}))
}

// deleteAndPutBack deletes a version by its id and takes it out of the trash again. Nothing must have changed.
func (s modelStore) deleteAndPutBack(h *model.History) {
	name := model.Pick(h.Rand, model.Names...)
	if len(h.Versions[name]) == 0 || h.Status == model.Off {
		return
	}
	if v := model.Pick(h.Rand, h.Versions[name]...); !v.Marker {
		h.Logf("delete %s %s and put it back", name, v.ID)
		trashed := s.lookup(name, v.ID).Version
		s.Delete(name, v.ID)
		s.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: name, Version: trashed, KeepId: true}}})
	}
}

func TestVersionsAgainstModel(t *testing.T) {
	for seed := range tier.Pick[uint64](4, 12, 12) {
		s := newModelStoreAt(t, []uint32{3, state.FeatureLevel}[seed/2%2])
		h := model.NewHistory(s, rand.New(rand.NewPCG(seed, 30)))
		hasTrash := seed%2 == 1
		if hasTrash {
			s.setTrash("docs", 1000)
		}
		for step := range 200 {
			// The invariants read the whole table, so most steps leave them to a later one.
			s.unchecked = step%10 != 9
			err := h.Step()
			if err == nil && step%11 == 0 {
				err = s.moveAsJob(h)
			}
			if err == nil && step%7 == 0 && hasTrash {
				s.deleteAndPutBack(h)
			}
			if err = cmp.Or(err, h.CompareAll()); err != nil {
				t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(h.Log, "\n"))
			}
		}
		s.unchecked = false
		s.check()
		if len(h.List("", "", false)) > 0 {
			s.refuses(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
		}
		for _, e := range h.List("", "", false) {
			s.Delete(e.Name, e.ID)
		}
		s.mustApply(deleteBucketCommand("docs"))
	}
}

func TestBucketWithOnlyMarkersIsNotEmpty(t *testing.T) {
	s := newModelStore(t)
	s.SetVersioning(model.Enabled)
	id, _ := s.Delete("never there", "")
	s.refuses(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
	s.Delete("never there", id)
	s.mustApply(deleteBucketCommand("docs"))
	if s.mustApply(createBucketCommand("docs", nil)); s.Put("a", "x") != "" {
		t.Error("a new bucket has the versioning of the deleted one")
	}
}

// TestVersionIDsNeedTheirCommand: a command that an older build knows must never carry an id, because that
// build would delete the current object.
func TestVersionIDsNeedTheirCommand(t *testing.T) {
	s := newModelStore(t)
	s.Put("a", "x")
	plain := removeObjectCommand("docs", "a")
	plain.GetDelete().Items[0].VersionId = protocol.NullVersionID
	s.refuses(protocol.InvalidArgument, plain)
	s.refuses(protocol.InvalidArgument, deleteVersionsCommand("docs", &pb.DeleteItem{Name: "a", VersionId: "no id"}))
	s.refuses(protocol.Unsupported, updateBucketCommand("docs", &pb.BucketChange{Versioning: 3}))

	old := bucketTest{newMachine(t)}
	old.bootstrapAt(2, 0)
	old.store(&pb.CommitRequest{Bucket: "docs", Name: "a"})
	old.refuses(protocol.Unsupported, deleteVersionsCommand("docs", &pb.DeleteItem{Name: "a", VersionId: "v1.1"}))
}

// TestReadByIDOutlivesChanges: a hold and a copy find a version by its id, also after its promotion. The hold
// keeps the blocks when the version is deleted.
func TestReadByIDOutlivesChanges(t *testing.T) {
	s := newModelStore(t)
	s.SetVersioning(model.Enabled)
	id, newer := s.Put("a", "old"), s.Put("a", "new")
	seen := s.lookup("a", id).Version
	hold := func(name, id string) *record.Command {
		return &record.Command{Body: &record.Command_Hold{Hold: &pb.HoldRequest{Hold: idOf(name), Bucket: "docs", Name: "a", Version: seen, VersionId: id}}}
	}
	s.refuses(protocol.Changed, hold("current", ""))
	s.refuses(protocol.Changed, hold("other", newer))
	s.Delete("a", newer)
	s.mustApply(hold("read", id))
	s.commit("copy", "other content", &pb.ObjectVersion{Bucket: "docs", Name: "a", Version: seen, VersionId: id})
	s.Delete("a", id)
	ans, err := state.LookupObject(s.table, &pb.LookupRequest{Bucket: "docs", Name: "a", IfVersion: seen, VersionId: id, Hold: idOf("read")})
	if err != nil || !slices.Equal(ans.Blocks.Hashes, blocksOf("old").Hashes) {
		t.Fatalf("the hold has %v, %v", ans, err)
	}
}

func TestNoncurrentVersionsAreFoundByTheirBlocks(t *testing.T) {
	s := newModelStore(t)
	s.SetVersioning(model.Enabled)
	id := s.Put("a", "old")
	s.Put("a", "new")
	hash := protocol.Hash(blocksOf("old").Hashes)
	holders, err := state.FindHolders(s.table, hash, nil, 100)
	needing, err2 := state.FindObjectsWith(s.table, nil, 100, func(h protocol.Hash) (bool, error) { return h == hash, nil })
	for _, found := range [][]*pb.Holder{holders.Holders, needing.Holders} {
		if err != nil || err2 != nil || len(found) != 1 || found[0].Kind != "noncurrent version" || found[0].VersionId != id {
			t.Errorf("found %v, %v, %v", found, err, err2)
		}
	}
}

func TestReturnToTheHistoryNeedsABackup(t *testing.T) {
	s := newModelStore(t)
	s.SetVersioning(model.Enabled)
	s.setTrash("docs", 1000)
	id := s.Put("a", "old")
	s.Put("a", "new")
	s.Delete("a", id)
	before, err := state.TakeBaseline(s.table)
	s.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: "a", KeepId: true}}})
	if changed, err2 := state.HasChanged(s.table, before); err != nil || err2 != nil || !changed {
		t.Error(changed, err, err2)
	}
}

// TestVersionsKeepCountedTimes: lifecycle rules need them, and nothing could reconstruct them.
func TestVersionsKeepCountedTimes(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(2, 0)
	at := func(ms uint64, c *record.Command) *record.Result {
		c.LedMs, c.LedTerm, c.NowUnixMs = ms, 1, int64(ms)+5
		return b.mustApply(c)
	}
	put := func(ms uint64) string {
		return at(ms, commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "a"})).GetCommit().VersionId
	}
	put(0)
	cluster, _ := state.ClusterRow(b.table)
	cluster.Settings.FeatureLevel = 3
	at(100, &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
	at(150, updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	second, third := put(200), put(300)
	check := func(id string, stored, replaced uint64) {
		t.Helper()
		cluster, _ := state.ClusterRow(b.table)
		v, err := state.FindVersion(b.table, "docs", "a", id)
		if err != nil || state.StoredElapsedMs(cluster, v.Object) != stored || v.Replaced.GetElapsedMs() != replaced {
			t.Errorf("version %s is %v, %v; want it stored at %d and replaced at %d", id, v, err, stored, replaced)
		}
	}
	check(protocol.NullVersionID, 100, 200)
	check(second, 200, 300)
	at(400, deleteVersionsCommand("docs", &pb.DeleteItem{Name: "a", VersionId: third}))
	check(second, 200, 0)
}

// TestFullEntryOfVersionDeletes: in a suspended bucket, a delete touches more rows than its estimate says.
func TestFullEntryOfVersionDeletes(t *testing.T) {
	s := newModelStore(t)
	s.setTrash("docs", 1000)
	s.unchecked = true
	var puts, deletes []*record.Command
	for batch := range 8 {
		var items []*pb.DeleteItem
		for i := range protocol.MaxDeleteBatch {
			items = append(items, &pb.DeleteItem{Name: numberedName("", batch*protocol.MaxDeleteBatch+i)})
			puts = append(puts, commitCommand(&pb.CommitRequest{Bucket: "docs", Name: items[i].Name}))
		}
		deletes = append(deletes, &record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "docs", Items: items}}})
	}
	s.applyAll(puts)
	s.SetVersioning(model.Enabled)
	s.applyAll(puts)
	s.SetVersioning(model.Suspended)
	counting := &trafficTable{Table: s.table}
	m := newMachineOn(t, counting)
	m.index = s.index
	if results := m.apply(deletes...); counting.written > protocol.MaxEntryRows || results[0].Kind != 0 || protocol.Kind(results[7].Kind) != protocol.Busy {
		t.Errorf("the entry has written %d rows; its first result is %v, its last %v", counting.written, results[0].Kind, results[7].Kind)
	}
}
