package state_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newImportStore(t *testing.T, change *pb.BucketChange) modelStore {
	s := newModelStore(t)
	if change != nil {
		s.mustApply(updateBucketCommand("docs", change))
	}
	return s
}

// importOf returns the import of docs/name. As in modelStore, the content type says what the content is.
func importOf(content string, m *pb.Import) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "name", ContentType: content, Inline: []byte(content), Size: uint64(len(content)), Import: m})
}

func importStepOf(step pb.ImportRequest_Step, m *pb.Import) *record.Command {
	return importCommand(&pb.ImportRequest{Bucket: "docs", Name: "name", Step: step, Import: m})
}

func moveCursorCommand(c *pb.CursorMove) *record.Command {
	return importCommand(&pb.ImportRequest{Bucket: "docs", Import: &pb.Import{Cursor: c}})
}

func (s modelStore) cursors() (cursors []*pb.ImportCursor) {
	ans, err := state.ListCursors(s.table, &pb.CursorListRequest{Bucket: "docs"})
	if err != nil {
		s.tb.Fatal(err)
	}
	return ans.Cursors
}

// pagedIDs lists the ids of the bucket in pages of one line, the newest first.
func (s modelStore) pagedIDs() (ids []string) {
	for q := (&pb.VersionListRequest{Bucket: "docs", Limit: 1}); ; {
		page, err := state.ListVersions(s.table, q)
		if err != nil || len(ids) > 1000 {
			s.tb.Fatal(ids, err)
		}
		for _, v := range page.Versions {
			ids = append(ids, v.VersionId)
		}
		if q.After, q.AfterId = page.Next, page.NextId; page.Next == "" {
			return ids
		}
	}
}

func TestImportKeepsIDsAndDates(t *testing.T) {
	s := newImportStore(t, &pb.BucketChange{Versioning: versioningEnabled})
	s.mustApply(importOf("first", &pb.Import{ModifiedUnixMs: 10}))
	s.mustApply(importOf("second", &pb.Import{VersionId: "b", ModifiedUnixMs: 20}))
	s.mustApply(importStepOf(pb.ImportRequest_MARKER, &pb.Import{VersionId: "c", ModifiedUnixMs: 30}))
	for id, date := range map[string]int64{"null": 10, "b": 20, "c": 30} {
		if o := s.lookup("name", id); o.GetVersionId() != id || o.ModifiedUnixMs != date || !o.Imported || o.DeleteMarker != (id == "c") {
			t.Errorf("version %s is %v", id, o)
		}
	}
	s.refuses(protocol.VersionExists, importOf("second", &pb.Import{VersionId: "b", ModifiedUnixMs: 20}))
	s.refuses(protocol.VersionExists, importOf("first", &pb.Import{VersionId: "null", ModifiedUnixMs: 10}))
	s.refuses(protocol.Conflict, importOf("another", &pb.Import{VersionId: "b", ModifiedUnixMs: 20, Overwrite: true}))
	s.refuses(protocol.InvalidArgument, importOf("undated", &pb.Import{VersionId: "d"}))
	s.refuses(protocol.InvalidArgument, importOf("a position", &pb.Import{VersionId: "p1.2", ModifiedUnixMs: 1}))

	s.mustApply(importStepOf(pb.ImportRequest_DELETE, &pb.Import{VersionId: "c", ModifiedUnixMs: 31}))
	if s.lookup("name", "c") == nil {
		t.Error("a delete has removed a version with another date")
	}
	s.mustApply(importStepOf(pb.ImportRequest_DELETE, &pb.Import{VersionId: "c"}))
	if o := s.lookup("name", ""); o.GetVersionId() != "b" || o.ModifiedUnixMs != 20 {
		t.Errorf("after the marker has gone, the object is %v", o)
	}
	// A null version is replaced within its millisecond, although the bucket has versioning enabled.
	s.mustApply(importOf("again", &pb.Import{ModifiedUnixMs: 10}))
	if got := s.pagedIDs(); !slices.Equal(got, []string{"null", "b"}) {
		t.Errorf("the versions are %v", got)
	}
}

func TestImportNeedsItsBucket(t *testing.T) {
	s := newImportStore(t, nil)
	s.refuses(protocol.NeedsVersioning, importOf("x", &pb.Import{VersionId: "a", ModifiedUnixMs: 1}))
	s.refuses(protocol.NeedsVersioning, importStepOf(pb.ImportRequest_MARKER, &pb.Import{ModifiedUnixMs: 1}))
	s.mustApply(importOf("x", &pb.Import{ModifiedUnixMs: 1, Cursor: &pb.CursorMove{Name: "source"}}))
	s.mustApply(importStepOf(pb.ImportRequest_DELETE, &pb.Import{}))
	s.mustApply(deleteBucketCommand("docs"))
	if left := s.cursors(); len(left) > 0 {
		t.Errorf("a deleted bucket has the cursors %v", left)
	}
	s.refuses(protocol.NoSuchBucket, importOf("x", &pb.Import{ModifiedUnixMs: 1}))
}

func TestImportConflicts(t *testing.T) {
	s := newImportStore(t, nil)
	own := s.store(importOf("ours", nil).GetCommit())
	s.refuses(protocol.Conflict, importOf("theirs", &pb.Import{ModifiedUnixMs: 1}))
	s.refuses(protocol.Conflict, importStepOf(pb.ImportRequest_DELETE, &pb.Import{}))
	s.SetVersioning("enabled")
	s.refuses(protocol.Conflict, importStepOf(pb.ImportRequest_MARKER, &pb.Import{VersionId: "a", ModifiedUnixMs: 1}))
	s.refuses(protocol.PreconditionFailed, importOf("theirs", &pb.Import{VersionId: "a", ModifiedUnixMs: 1, After: &pb.Version{}}))
	s.mustApply(importOf("theirs", &pb.Import{VersionId: "a", ModifiedUnixMs: 1, After: own}))

	// Our null version is noncurrent now, and another one would still replace it.
	s.refuses(protocol.Conflict, importOf("theirs", &pb.Import{ModifiedUnixMs: 2}))
	s.Delete("name", "")
	s.mustApply(importOf("over a marker", &pb.Import{VersionId: "b", ModifiedUnixMs: 3}))
	s.mustApply(importOf("theirs", &pb.Import{ModifiedUnixMs: 2, Overwrite: true}))
	if got := s.Read("name", "null").Content; got != "theirs" {
		t.Errorf("the null version is %q", got)
	}
}

func TestImportAndLocks(t *testing.T) {
	s := newImportStore(t, &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true, DefaultRetention: &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, Days: 1}})
	s.mustApply(importOf("free", &pb.Import{ModifiedUnixMs: 1}))
	if lock := s.lookup("name", "").Lock; lock != nil {
		t.Errorf("an imported version has got the lock %v", lock)
	}
	change := func(until int64, tag string) *record.Command {
		c := importStepOf(pb.ImportRequest_ATTRIBUTES, &pb.Import{})
		c.GetImport().Attributes = &pb.AttributeChange{Tags: tagsPB("t=" + tag)}
		c.GetImport().Lock = &pb.LockChange{Retention: &pb.Retention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, RetainUntilUnixMs: until, AskedUnixMs: 1}}
		return c
	}
	s.mustApply(change(1<<42, "long"))
	s.refuses(protocol.Locked, change(1<<41, "short"))
	s.refuses(protocol.Locked, importOf("another", &pb.Import{ModifiedUnixMs: 2, Overwrite: true}))
	s.refuses(protocol.Locked, importStepOf(pb.ImportRequest_DELETE, &pb.Import{Overwrite: true}))
	if got := s.Read("name", ""); got.Tag != "long" || got.Content != "free" {
		t.Errorf("the locked version is %+v", got)
	}
}

func TestCursorMovesWithTheData(t *testing.T) {
	s := newImportStore(t, &pb.BucketChange{Versioning: versioningEnabled})
	move := func(from *pb.Version, value string) *pb.CursorMove {
		return &pb.CursorMove{Name: "source", From: from, Value: []byte(value)}
	}
	one := s.mustApply(importOf("one", &pb.Import{VersionId: "a", ModifiedUnixMs: 1, Cursor: move(nil, "1")})).Version
	s.refuses(protocol.VersionExists, importOf("one", &pb.Import{VersionId: "a", ModifiedUnixMs: 1, Cursor: move(one, "1")}))
	two := s.mustApply(importStepOf(pb.ImportRequest_DELETE, &pb.Import{VersionId: "missing", Cursor: move(one, "2")})).Version
	s.refuses(protocol.Changed, importOf("late", &pb.Import{VersionId: "b", ModifiedUnixMs: 1, Cursor: move(one, "2")}))
	s.refuses(protocol.Changed, moveCursorCommand(move(nil, "0")))
	s.refuses(protocol.TooLarge, moveCursorCommand(move(two, strings.Repeat("x", protocol.MaxCursorValue+1))))
	if got := s.cursors(); len(got) != 1 || string(got[0].Value) != "2" || state.VersionFromPB(got[0].Version) != state.VersionFromPB(two) {
		t.Errorf("the cursors are %v", got)
	}
	for i := 1; i < protocol.MaxCursors; i++ {
		s.mustApply(moveCursorCommand(&pb.CursorMove{Name: fmt.Sprint("lane ", i)}))
	}
	s.refuses(protocol.LimitExceeded, moveCursorCommand(&pb.CursorMove{Name: "one more"}))
	s.mustApply(moveCursorCommand(&pb.CursorMove{Name: "source", From: two, Remove: true}))
	s.mustApply(moveCursorCommand(&pb.CursorMove{Name: "one more"}))
}

// TestImportedIDsOfAnotherLog mixes puts with imports whose ids lie close to this log's version, as after a failover.
// Each id must lead to its own content, and pages must list each version once.
func TestImportedIDsOfAnotherLog(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range uint64(5) {
		s, random := newImportStore(t, &pb.BucketChange{Versioning: versioningEnabled}), rand.New(rand.NewPCG(seed, 0))
		var ids []string
		contents := map[string]string{}
		for step := range 60 {
			near := s.Version()
			near.Counter += random.Uint64N(7) - 3
			id, content := protocol.VersionIDOf(near), fmt.Sprint("step ", step)
			_, taken := contents[id]
			switch random.IntN(4) {
			case 0:
				id = s.Put("name", content)
			case 1:
				s.Delete("name", id)
				delete(contents, id)
				ids, id = slices.DeleteFunc(ids, func(one string) bool { return one == id }), ""
			default:
				c := importOf(content, &pb.Import{VersionId: id, ModifiedUnixMs: int64(step + 1), Overwrite: true})
				if !taken {
					s.mustApply(c)
					break
				}
				s.refuses(protocol.Conflict, c)
				id = ""
			}
			if id != "" {
				ids, contents[id] = slices.Insert(ids, 0, id), content
			}
			if got := s.pagedIDs(); !slices.Equal(got, ids) || len(ids) != len(contents) {
				t.Fatalf("seed %d, step %d: the versions are %v, want %v", seed, step, got, ids)
			}
			for id, want := range contents {
				if got := s.Read("name", id).Content; got != want {
					t.Fatalf("seed %d, step %d: version %s is %q, want %q", seed, step, id, got, want)
				}
			}
		}
	}
}
