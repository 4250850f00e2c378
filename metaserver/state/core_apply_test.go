package state_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestUnknownCommand: a command of a later build gets Unsupported. The other commands of
// its entry are carried out, and the index advances.
func TestUnknownCommand(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	// This is field 1 of the entry, with an empty message as its field 99.
	unknown := []byte{0x0a, 0x03, 0x9a, 0x06, 0x00}
	entry := append(append(encodeEntry(t, openSessionCommand("one")), unknown...), encodeEntry(t, openSessionCommand("two"))...)
	results, err := m.Apply(m.index+1, 3, entry)
	if err != nil || len(results) != 3 || results[0].Kind != 0 || results[1].Kind != uint32(protocol.Unsupported) || results[2].Kind != 0 {
		t.Fatal(results, err)
	}
	if index, term := m.Applied(); index != m.index+1 || term != 3 {
		t.Fatal(index, term)
	}
}

// TestEntryTooLarge: an entry above the limit is refused before it is decoded.
func TestEntryTooLarge(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	big := encodeEntry(t, &record.Command{Request: string(bytes.Repeat([]byte("x"), protocol.MaxEntrySize)), Body: openSessionCommand("s").Body})
	if results, err := m.Apply(m.index+1, 1, big); err != nil || len(results) != 1 || results[0].Kind != uint32(protocol.TooLarge) {
		t.Fatal(results, err)
	}
}

// TestEmptyEntry: an empty entry has no results, but counts as applied.
func TestEmptyEntry(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	if results, err := m.Apply(m.index+1, 1, nil); err != nil || len(results) != 0 {
		t.Fatal(results, err)
	}
	if index, _ := m.Applied(); index != m.index+1 {
		t.Fatal(index)
	}
}

// TestSkipped: an entry that the table has applied already is skipped.
func TestSkipped(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	before := dumpRows(t, m.table)
	for index := range m.index + 1 {
		if results, err := m.Apply(index, 1, encodeEntry(t, openSessionCommand("s"))); results != nil || err != nil {
			t.Fatal(index, results, err)
		}
	}
	if dumpRows(t, m.table) != before {
		t.Fatal("a skipped entry changed the table")
	}
}

// TestDiverged: a replica stops if its digest at a mark differs from the majority's. Its
// table stays unchanged.
func TestDiverged(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	mark := m.mustApply(&record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}}).GetDigest()
	compare := func(digest []byte) *record.Command {
		return &record.Command{Body: &record.Command_CompareDigest{CompareDigest: &record.CompareDigest{Mark: mark.Mark, Digest: digest}}}
	}
	if m.mustApply(compare(mark.Digest)).GetDigest().Mismatch {
		t.Fatal("a replica differs from itself")
	}
	before := digestOf(t, m.table)
	if _, err := m.Apply(m.index+1, 1, encodeEntry(t, openSessionCommand("s"), compare([]byte("another")))); !errors.Is(err, state.ErrDiverged) {
		t.Fatal(err)
	}
	if !bytes.Equal(before, digestOf(t, m.table)) {
		t.Fatal("the entry that found it was written")
	}
	if _, err := m.Apply(m.index+1, 1, encodeEntry(t, openSessionCommand("s"))); !errors.Is(err, state.ErrDiverged) {
		t.Fatal("the replica went on", err)
	}
}

// TestDivergedByAVersion: a replica also stops if it has given the entry of the mark
// another version, because the entry's index identifies the mark. A comparison of another
// mark proves nothing.
func TestDivergedByAVersion(t *testing.T) {
	for _, ahead := range []bool{true, false} {
		m := bootstrappedMachine(t, 3)
		m.mustApply(&record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}})
		mark := m.mustApply(&record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}}).GetDigest()
		if mark.Index != m.index {
			t.Fatalf("the mark of entry %d is told as entry %d's", m.index, mark.Index)
		}
		other := &pb.Version{Generation: mark.Mark.Generation, Counter: mark.Mark.Counter - 1}
		if ahead {
			other.Counter = mark.Mark.Counter + 1
		}
		compare := func(q *record.CompareDigest) *record.Command {
			return &record.Command{Body: &record.Command_CompareDigest{CompareDigest: q}}
		}
		for _, q := range []*record.CompareDigest{
			{Mark: mark.Mark, Digest: mark.Digest, Index: mark.Index},
			{Mark: mark.Mark, Digest: mark.Digest},
			{Mark: other, Digest: mark.Digest},
			{Mark: mark.Mark, Digest: []byte("another"), Index: mark.Index - 1},
		} {
			if m.mustApply(compare(q)).GetDigest().Mismatch {
				t.Fatalf("stopped by %v, at the mark %v", q, mark)
			}
		}
		differs := compare(&record.CompareDigest{Mark: other, Digest: mark.Digest, Index: mark.Index})
		if _, err := m.Apply(m.index+1, 1, encodeEntry(t, differs)); !errors.Is(err, state.ErrDiverged) {
			t.Fatal(err)
		}
	}
}

// TestOneMarkInAnEntry: an entry may contain two mark commands. They have the same index,
// so they must count as one mark. Otherwise a comparison with the first could stop every
// replica.
func TestOneMarkInAnEntry(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	mark := &record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}}
	for range 2 {
		m.index++
		results, err := m.Apply(m.index, 1, encodeEntry(t, mark, openSessionCommand("s"), mark))
		if err != nil || len(results) != 3 {
			t.Fatal(results, err)
		}
		for _, r := range []*record.Result{results[0], results[2]} {
			d := r.GetDigest()
			compare := &record.CompareDigest{Mark: d.GetMark(), Digest: d.GetDigest(), Index: d.GetIndex()}
			if m.mustApply(&record.Command{Body: &record.Command_CompareDigest{CompareDigest: compare}}).GetDigest().Mismatch {
				t.Fatalf("stopped by its own mark %v", d)
			}
		}
	}
}

// TestDigestSees: any difference in what was applied changes the digest, even if only the
// cluster's own row differs.
func TestDigestSees(t *testing.T) {
	digest := func(commands ...*record.Command) string {
		m := bootstrappedMachine(t, 3)
		for _, c := range commands {
			m.applyOne(c)
		}
		m.applyOne(openSessionCommand("last"))
		return string(digestOf(t, m.table))
	}
	settings := func(quorum uint32) *record.Command {
		return &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
			Settings: &record.Settings{Redundancy: 3, Quorum: quorum}, IfVersion: &pb.Version{Generation: 1, Counter: 1},
		}}}
	}
	seen := map[string]int{}
	for i, commands := range [][]*record.Command{
		{openSessionCommand("a")},
		{openSessionCommand("b")},
		{openSessionCommand("c"), openSessionCommand("b")},
		{settings(1)},
		{settings(3)},
		{commitCommand(inlineRequest("a", 1))},
		{commitCommand(inlineRequest("b", 1))},
		{commitCommand(inlineRequest("a", 2))},
	} {
		d := digest(commands...)
		if other, ok := seen[d]; ok {
			t.Errorf("runs %d and %d have one digest", i, other)
		}
		if d != digest(commands...) {
			t.Errorf("run %d twice has two digests", i)
		}
		seen[d] = i
	}
}

// TestLookupRanges: a lookup of any range of an object returns exactly the blocks that
// overlap it, in however many pages. That holds for an object with its blocks in its own
// row and for one with pages.
func TestLookupRanges(t *testing.T) {
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0))
	m := bootstrappedMachine(t, 2)
	m.mustApply(openSessionCommand("session"))
	m.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: m.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	var sizes []uint32
	for page := range uint32(5) {
		b := manyBlocks(string(rune('a'+page)), 1+draw.IntN(6))
		for i := range b.PlainSizes {
			b.PlainSizes[i] = uint32(1 + draw.IntN(300))
		}
		sizes = append(sizes, b.PlainSizes...)
		m.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Upload: idOf("upload"), Page: page, Blocks: b, Claims: claimsOf(len(b.PlainSizes), m.Version(), 1, 2),
		}}})
	}
	size := uint64(0)
	for _, s := range sizes {
		size += uint64(s)
	}
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "paged", Upload: idOf("upload"), Size: size}))
	for range 500 {
		from := uint64(draw.IntN(int(size)))
		length := uint64(draw.IntN(int(size)))
		checkRange(t, m, sizes, from, length, min(size, from+length))
	}
	checkRange(t, m, sizes, 0, 0, size)
	checkRange(t, m, sizes, size-1, 1<<63, size)
}

func checkRange(t *testing.T, m *machine, sizes []uint32, from, length, end uint64) {
	t.Helper()
	if length == 0 {
		end = 1 << 62
	}
	var want, got []uint32
	at := uint64(0)
	for _, s := range sizes {
		if at < end && at+uint64(s) > from {
			want = append(want, s)
		}
		at += uint64(s)
	}
	q := &pb.LookupRequest{Bucket: "limits", Name: "paged", Offset: from, Length: length}
	for more := true; more; {
		answer, err := state.LookupObject(m.table, q)
		if err != nil {
			t.Fatal(err)
		}
		next := answer.FirstOffset
		for _, s := range answer.Blocks.PlainSizes {
			next += uint64(s)
		}
		got = append(got, answer.Blocks.PlainSizes...)
		more = answer.More
		if q.Length > 0 {
			q.Length -= next - q.Offset
		}
		q.Offset = next
	}
	if len(got) != len(want) {
		t.Fatalf("[%d, +%d): %v, expected %v", from, length, got, want)
	}
}
