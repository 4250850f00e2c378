package state_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These are the parts of the scenarios, the generator and the twin for pages whose blocks
// come from other objects.

// buildCopyPage reads from=NAME@VERSION+OFFSET:BLOCKS,... and the bucket= of the sources.
func (s *scenario) buildCopyPage(a *arguments) *record.Command {
	q := &pb.UploadCopyRequest{Call: s.parseCall(a), Upload: idOf(a.word(0)), Page: uint32(a.number("page", 0))}
	bucket := parseBucket(a)
	for _, text := range a.list("from") {
		source := &pb.CopySource{Bucket: bucket}
		name, rest, _ := strings.Cut(text, "@")
		version, run, _ := strings.Cut(rest, "+")
		source.Name = name
		if version != "" {
			source.Version = versionPB(s.parseVersion(version))
		}
		if _, err := fmt.Sscanf(run, "%d:%d", &source.Offset, &source.Blocks); err != nil {
			s.m.tb.Fatalf("%s: %v", text, err)
		}
		q.Sources = append(q.Sources, source)
	}
	return &record.Command{Body: &record.Command_CopyPage{CopyPage: q}}
}

// anyCopyPage copies from existing objects, mostly at their present version.
func (g *generator) anyCopyPage() *record.Command {
	q := &pb.UploadCopyRequest{Call: g.anyCall(50), Upload: idOf(g.anyName("upload", someUploads))}
	q.Page = uint32(g.pages[string(q.Upload)])
	if g.chance(5) {
		q.Page = uint32(g.draw(3))
	}
	for range 1 + g.draw(2) {
		source := &pb.CopySource{Bucket: "random", Version: versionPB(g.m.Version()), Blocks: 1}
		if g.chance(30) {
			source.Offset, source.Blocks = 100*uint64(g.draw(3)), uint32(1+g.draw(2))
		}
		for range 8 {
			source.Name = g.anyName("name", someNames)
			found, err := state.LookupObject(g.m.table, &pb.LookupRequest{Bucket: source.Bucket, Name: source.Name, StatOnly: true})
			if err == nil && found.Object.BlockCount > 0 && !g.chance(5) {
				source.Version = found.Object.Version
				break
			}
		}
		q.Sources = append(q.Sources, source)
	}
	return &record.Command{Body: &record.Command_CopyPage{CopyPage: q}}
}

// anyRemoved returns another object for a commit to delete, mostly at its present version.
func (g *generator) anyRemoved(q *pb.CommitRequest) *pb.ObjectVersion {
	r := &pb.ObjectVersion{Bucket: q.Bucket, Name: g.anyName("name", someNames), Version: versionPB(g.m.Version())}
	if r.Name == q.Name {
		return nil
	}
	found, err := state.LookupObject(g.m.table, &pb.LookupRequest{Bucket: r.Bucket, Name: r.Name, StatOnly: true})
	if err == nil && !g.chance(10) {
		r.Version = found.Object.Version
	}
	return r
}

func (w *twin) copyPage(q *pb.UploadCopyRequest) string {
	u := w.uploads[string(q.Upload)]
	if u == nil || u.closed {
		return w.answerText(protocol.NotFound)
	}
	if int(q.Page) != u.pages {
		return w.answerText(protocol.Changed)
	}
	var names []string
	for _, s := range q.Sources {
		o := w.objects[s.Name]
		if o == nil || o.version != s.Version.Counter {
			return w.answerText(protocol.Changed)
		}
		from := int(s.Offset / 100)
		to := from + int(s.Blocks)
		if from >= len(o.blocks) || to > o.pageEnd(from) {
			return w.answerText(protocol.InvalidArgument)
		}
		names = append(names, o.blocks[from:to]...)
	}
	blocks := &pb.Blocks{Hashes: []byte(strings.Join(names, "")), PlainSizes: make([]uint32, len(names))}
	if refused := w.referenceBlocks(blocks, nil, u.asked); refused != "" {
		return w.answerText(protocol.ClaimsRefused) + refused
	}
	u.addPage(names)
	w.takeVersion()
	return w.answerText(0)
}

// addPage adds blocks to the upload, and remembers where the page ends.
func (u *twinUpload) addPage(names []string) {
	u.pages++
	u.blocks = append(u.blocks, names...)
	u.ends = append(u.ends, len(u.blocks))
}

// pageEnd returns the number of the block after the page that has this block.
func (o *twinObject) pageEnd(block int) int {
	for _, end := range o.ends {
		if end > block {
			return end
		}
	}
	return len(o.blocks)
}

// TestOlderBuildsRemoveNothing: below feature level 2, some metaservers may not know that a commit can
// delete another object. All of them must do the same with it.
func TestOlderBuildsRemoveNothing(t *testing.T) {
	commit := func(m *machine, q *pb.CommitRequest) *record.Result {
		q.Bucket, q.Name, q.Inline, q.Size = "bucket", "new", []byte("x"), 1
		return m.applyOne(&record.Command{Body: &record.Command_Commit{Commit: q}})
	}
	other := &pb.ObjectVersion{Bucket: "bucket", Name: "other", Version: &pb.Version{Generation: 1, Counter: 9}}
	today, older := bootstrappedMachine(t, 1), bootstrappedMachine(t, 1)
	for _, c := range []struct{ given, understood *pb.CommitRequest }{
		{&pb.CommitRequest{Removes: other}, &pb.CommitRequest{}},
		{&pb.CommitRequest{Removes: other, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_BOTH}}, &pb.CommitRequest{Precondition: &pb.Precondition{Kind: 99}}},
	} {
		got, want := commit(today, c.given), commit(older, c.understood)
		if got.Kind != want.Kind || !bytes.Equal(digestOf(t, today.table), digestOf(t, older.table)) {
			t.Errorf("%v: replicas of two builds disagree: %v, %v", c.given, got, want)
		}
	}
}
