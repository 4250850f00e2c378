package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindHolders returns each object that has a block once, with pages of any size. That
// includes deleted objects whose references were not removed yet.
func TestHolders(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	commit := func(name string, texts ...string) {
		t.Helper()
		m.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: "bucket", Name: name, Size: uint64(100 * len(texts)), Blocks: blocksOf(texts...),
			Claims: claimsOf(len(texts), m.Version(), 1, 2, 3),
		}}})
	}
	for i := range 5 {
		commit(fmt.Sprint("other", i), "b")
	}
	commit("twice", "a", "b", "a")
	commit("gone", "a")
	m.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "bucket", Items: []*pb.DeleteItem{{Name: "gone"}}}}})
	for _, limit := range []int{1, 2, 3, 100} {
		found := map[string]uint64{}
		var after []byte
		for rows := 0; ; {
			page, err := state.FindHolders(m.table, protocol.HashOf([]byte("a")), after, limit)
			if err != nil || page.Scanned > limit {
				t.Fatalf("looked at %d rows, %v", page.Scanned, err)
			}
			for _, h := range page.Holders {
				found[h.Kind+" "+h.Name] += h.References
			}
			if rows += page.Scanned; page.Next == nil {
				if rows != 7 {
					t.Errorf("pages of %d: %d rows in all", limit, rows)
				}
				break
			}
			after = page.Next
		}
		if len(found) != 2 || found["object twice"] != 2 || found["ended object "] != 1 {
			t.Errorf("pages of %d: %v", limit, found)
		}
	}
}

// TestDamagedObjects: an object is in the list if one of its blocks has no counted copy. It
// leaves the list when the block was stored again.
func TestDamagedObjects(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	commit := func(name string, texts ...string) {
		t.Helper()
		m.mustApply(commitCommand(&pb.CommitRequest{
			Bucket: "bucket", Name: name, Size: uint64(100 * len(texts)), Blocks: blocksOf(texts...),
			Claims: claimsOf(len(texts), m.Version(), 1, 2, 3),
		}))
	}
	commit("good", "a")
	commit("one of two", "a", "b")
	commit("twice", "b", "b")
	m.mustApply(openSessionCommand("session"))
	m.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: m.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "bucket"}}})
	for page, text := range []string{"a", "b"} {
		m.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Upload: idOf("upload"), Page: uint32(page), Blocks: blocksOf(text), Claims: claimsOf(1, m.Version(), 1, 2, 3),
		}}})
	}
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "bucket", Name: "of pages", Upload: idOf("upload"), Size: 200}))
	damaged := func(limit int) (found []string) {
		t.Helper()
		for after, more := []byte(nil), true; more; {
			page, err := state.FindDamagedObjects(m.table, after, limit)
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range page.Holders {
				found = append(found, fmt.Sprintf("%s/%s %d", h.Bucket, h.Name, h.References))
			}
			after, more = page.Next, page.Next != nil
		}
		return found
	}
	b := protocol.HashOf([]byte("b"))
	for node := range uint32(3) {
		if found := damaged(10); len(found) > 0 {
			t.Fatalf("with %d copies: %v", 3-node, found)
		}
		info, err := state.BlockInfo(m.table, &pb.BlockInfoRequest{Hash: b[:]})
		if err != nil {
			t.Fatal(err)
		}
		m.mustApply(&record.Command{Body: &record.Command_Lost{Lost: &record.Lost{Items: []*record.NodeBlock{{Hash: b[:], Node: node + 1, Version: info.Copies[0].Version}}}}})
	}
	for _, limit := range []int{1, 2, 10} {
		if found := damaged(limit); !slices.Equal(found, []string{"bucket/of pages 1", "bucket/one of two 1", "bucket/twice 2"}) {
			t.Errorf("pages of %d: %v", limit, found)
		}
	}
	commit("again", "b")
	if found := damaged(10); len(found) > 0 {
		t.Errorf("stored again: %v", found)
	}
}
