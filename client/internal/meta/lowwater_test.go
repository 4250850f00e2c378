package meta

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestLowWater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := func(c uint64) protocol.Version { return protocol.Version{Generation: 1, Counter: c} }
		_, g := newScript(t)
		g.NoteVersion(at(5))
		first := g.BeginUpload()
		second := g.BeginUpload()
		g.NoteVersion(at(9))
		third := g.BeginUpload()
		if lowWaterMark(g) != at(5) {
			t.Errorf("the mark is %s with uploads from 1.5 on", lowWaterMark(g))
		}
		first()
		if lowWaterMark(g) != at(5) {
			t.Errorf("the mark is %s while one of two goes on", lowWaterMark(g))
		}
		second()
		g.NoteVersion(at(12))
		if lowWaterMark(g) != at(9) {
			t.Errorf("the mark is %s", lowWaterMark(g))
		}
		third()
		if lowWaterMark(g) != at(12) || g.uploads.Len() != 0 {
			t.Errorf("the mark is %s with no upload", lowWaterMark(g))
		}
	})
}

// TestUploadsBeginAtAnOlderVersion: the mark must follow the version at which the blocks are stored.
func TestUploadsBeginAtAnOlderVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := func(c uint64) protocol.Version { return protocol.Version{Generation: 1, Counter: c} }
		_, g := newScript(t)
		g.cfg.VersionAge = time.Hour
		g.NoteVersion(at(5))
		g.BeginUpload()()
		g.NoteVersion(at(9))
		end := g.BeginUpload()
		if g.UploadVersion() != at(5) || lowWaterMark(g) != at(5) {
			t.Errorf("a block is stored at %s, and the mark is %s", g.UploadVersion(), lowWaterMark(g))
		}
		end()
		g.freshAt = g.freshAt.Add(-time.Hour)
		if g.UploadVersion() != at(9) {
			t.Errorf("an hour later, a block is stored at %s", g.UploadVersion())
		}
	})
}

func lowWaterMark(g *Group) protocol.Version {
	low, _ := g.lowWater()
	return low
}

// TestNoneUploading: a request reports whether any upload continues after it. A commit
// ends its own upload.
func TestNoneUploading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newScript(t)
		s.always = func(string, rpc.Message) error { return nil }
		ask := func(path string) bool {
			build := func(c *pb.Call) rpc.Message { return &pb.DeleteRequest{Call: c} }
			if err := g.Mutate(t.Context(), nil, path, build, &pb.DeleteAnswer{}); err != nil {
				t.Fatal(err)
			}
			return s.calls[len(s.calls)-1].NoneUploading
		}
		if !ask(protocol.PathDelete) {
			t.Error("nothing is in flight beside a delete")
		}
		first := g.BeginUpload()
		if ask(protocol.PathDelete) || !ask(protocol.PathCommit) {
			t.Error("an upload is in flight until its commit")
		}
		second := g.BeginUpload()
		if ask(protocol.PathCommit) {
			t.Error("another upload is in flight")
		}
		first()
		second()
		if !ask(protocol.PathDelete) {
			t.Error("both have ended")
		}
	})
}

// TestReportUploads: a report names the running uploads and ends none, although it asks to end one that does not exist.
func TestReportUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newScript(t)
		s.always = func(path string, _ rpc.Message) error {
			if path == protocol.PathUploadAbort {
				return protocol.Errorf(protocol.NotFound, "no such upload is open")
			}
			return nil
		}
		g.NoteVersion(protocol.Version{Generation: 1, Counter: 5})
		defer g.BeginUpload()()
		if err := g.ReportUploads(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if call := s.calls[len(s.calls)-1]; call.NoneUploading || call.GetOldestUpload().GetCounter() != 5 {
			t.Errorf("the report is %v", call)
		}
	})
}

// TestUploadRunsUntilItsCommitSucceeds: once a session has said that no upload runs, the leader deletes the blocks that
// no object has yet. A put from a stream cannot store them again.
func TestUploadRunsUntilItsCommitSucceeds(t *testing.T) {
	commit := func(t *testing.T, g *Group) error {
		build := func(c *pb.Call) rpc.Message { return &pb.CommitRequest{Call: c} }
		return g.Mutate(t.Context(), nil, protocol.PathCommit, build, &pb.CommitAnswer{})
	}
	for name, meanwhile := range map[string]func(*testing.T, *Group) error{
		"its own report": func(t *testing.T, g *Group) error { return g.ReportUploads(t.Context(), nil) },
		"a delete":       func(t *testing.T, g *Group) error { return g.testDelete(t.Context()) },
		"another commit": func(t *testing.T, g *Group) error {
			defer g.BeginUpload()()
			return commit(t, g)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, g := newScript(t)
			s.always = func(string, rpc.Message) error { return nil }
			isFirst := true
			g.cfg.Caller = callerFunc(func(ctx context.Context, addr, path string, req, ans rpc.Message) error {
				if path != protocol.PathCommit || !isFirst {
					return s.Call(ctx, addr, path, req, ans)
				}
				isFirst = false
				if err := meanwhile(t, g); err != nil {
					t.Error(err)
				}
				return protocol.Errorf(protocol.Busy, "the disk with the metadata is full until garbage is deleted")
			})
			defer g.BeginUpload()()
			if err := commit(t, g); err != nil {
				t.Fatal(err)
			}
			if len(s.calls) != 2 || s.calls[0].NoneUploading || !s.calls[1].NoneUploading {
				t.Errorf("%s beside a busy commit, and then that commit, report %v", name, s.calls)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		s, g := newScript(t)
		s.always = func(_ string, req rpc.Message) error {
			if _, isCommit := req.(*pb.CommitRequest); isCommit {
				return protocol.Errorf(protocol.ClaimsRefused, "a blockserver has restarted")
			}
			return nil
		}
		defer g.BeginUpload()()
		if err := commit(t, g); protocol.KindOf(err) != protocol.ClaimsRefused || s.calls[len(s.calls)-1].NoneUploading {
			t.Errorf("after %v, the session has reported %v", err, s.calls)
		}
	})
}
