package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newProvisionalStore(t *testing.T, level uint32) modelStore {
	s := newModelStoreAt(t, level)
	day := uint64(lifecycle.DayMs)
	configured := s.mustApply(updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled, FeedKeepMs: &day}))
	trash := putBucketCommand("docs", day)
	trash.GetPutBucket().IfVersion = configured.Version
	s.mustApply(trash)
	return s
}

func (s modelStore) importNoncurrent(id string, date int64) {
	s.mustApply(importOf(id, &pb.Import{VersionId: id, ModifiedUnixMs: date, Noncurrent: true}))
}

func TestNoncurrentImportIsNeverCurrent(t *testing.T) {
	s := newProvisionalStore(t, 10)
	begun := s.mustApply(moveCursorCommand(&pb.CursorMove{Name: "source"})).Version
	for i, id := range []string{"null", "b", "c"} {
		s.importNoncurrent(id, int64(i+1)*10_000)
		if o := s.lookup("name", ""); !o.GetDeleteMarker() || !protocol.IsProvisionalID(o.VersionId) {
			t.Fatalf("after %s, the object is %v", id, o)
		}
	}
	s.mustApply(importStepOf(pb.ImportRequest_MARKER, &pb.Import{VersionId: "d", ModifiedUnixMs: 40_000}))
	s.importNoncurrent("e", 50_000)
	s.mustApply(importOf("f", &pb.Import{VersionId: "f", ModifiedUnixMs: 60_000}))
	if got := s.pagedIDs(); !slices.Equal(got, []string{"f", "e", "d", "c", "b", "null"}) {
		t.Errorf("the versions are %v", got)
	}
	feed, err := state.ReadFeed(s.table, &pb.FeedRequest{Bucket: "docs", After: begun})
	if err != nil {
		t.Fatal(err)
	}
	var noncurrent []bool
	for _, e := range feed.Events {
		noncurrent = append(noncurrent, e.Noncurrent)
	}
	if !slices.Equal(noncurrent, []bool{true, true, true, false, true, false}) {
		t.Errorf("the events are %v", feed.Events)
	}
}

func TestProvisionalMarkerStaysBelowAClientsVersion(t *testing.T) {
	s := newProvisionalStore(t, 10)
	s.importNoncurrent("a", 10_000)
	s.Delete("name", s.Put("name", "a client's"))
	if o := s.lookup("name", ""); !o.GetDeleteMarker() {
		t.Errorf("the object is %v", o)
	}
}

func TestProvisionalMarkersHaveDistinctIDs(t *testing.T) {
	s := newProvisionalStore(t, 10)
	s.importNoncurrent("a", 10_000)
	s.Delete("name", "")
	s.Delete("name", "a")
	s.importNoncurrent("a", 10_000)
	if ids := s.pagedIDs(); len(ids) != 4 || ids[0] == ids[3] {
		t.Errorf("the versions are %v", ids)
	}
}

func TestProvisionalMarkerNeedsItsLevel(t *testing.T) {
	s := newProvisionalStore(t, 9)
	s.importNoncurrent("a", 10_000)
	s.mustApply(importStepOf(pb.ImportRequest_MARKER, &pb.Import{VersionId: protocol.ProvisionalIDPrefix, ModifiedUnixMs: 20_000}))
	s.importNoncurrent("b", 30_000)
	if got := s.pagedIDs(); !slices.Equal(got, []string{"b", protocol.ProvisionalIDPrefix, "a"}) {
		t.Errorf("the versions are %v", got)
	}
}

func TestPreconditionAllowsForTheProvisionalMarker(t *testing.T) {
	s := newProvisionalStore(t, 10)
	importAfter := func(id string, after *pb.Version) *record.Command {
		return importOf(id, &pb.Import{VersionId: id, ModifiedUnixMs: 10_000, Noncurrent: true, After: after})
	}
	first := s.mustApply(importAfter("a", &pb.Version{})).Version
	second := s.mustApply(importAfter("b", first)).Version
	s.refuses(protocol.PreconditionFailed, importAfter("c", first))
	s.Delete("name", "")
	s.refuses(protocol.PreconditionFailed, importAfter("c", second))
}

func (u *undoTest) importVersion(name, id string, isNoncurrent bool) *pb.Version {
	imported := textCommit("docs", name, id)
	imported.GetCommit().Import = &pb.Import{VersionId: id, ModifiedUnixMs: u.nowMs, Overwrite: true, Noncurrent: isNoncurrent}
	return u.send("laptop", imported).Version
}

func TestUndoOfAnImportOfSeveralVersions(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "overwritten", "old")
	u.importVersion("resumed", "1", true)
	at := u.now()
	for _, name := range []string{"created", "overwritten"} {
		u.importVersion(name, "1", true)
		u.importVersion(name, "2", true)
		u.importVersion(name, "3", false)
	}
	u.importVersion("resumed", "2", false)
	u.undo(at, "created DELETE, overwritten RESTORE, resumed DELETE", "laptop")
	u.want("docs", "overwritten=old")
}

func TestUndoOfAnImportWhoseOlderVersionsHaveExpired(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.setRules(lifecycle.Rule{ID: "old", NoncurrentDays: 1})
	old := u.send("desk", textCommit("docs", "a", "old")).Version
	at := u.now()
	hidden := u.importVersion("a", "1", true)
	u.importVersion("a", "2", false)
	u.nowMs += 3 * lifecycle.DayMs
	u.send("", expireCommand(&record.Expire{Bucket: "docs", Items: []*record.ExpireItem{{Name: "a", First: old}, {Name: "a", First: hidden}}}))
	u.undo(at, "a STAYS VERSION_GONE", "laptop")
}
