package state_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// manyBlocks returns n blocks that differ from those of every other prefix.
func manyBlocks(prefix string, n int) *pb.Blocks {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = fmt.Sprint(prefix, i)
	}
	return blocksOf(texts...)
}

func inlineRequest(name string, size int) *pb.CommitRequest {
	return &pb.CommitRequest{Bucket: "limits", Name: name, Inline: []byte(strings.Repeat("x", size)), Size: uint64(size)}
}

func blocksRequest(b *pb.Blocks, claims []*pb.Claim) *pb.CommitRequest {
	q := &pb.CommitRequest{Bucket: "limits", Name: "blocks", Blocks: b, Claims: claims}
	for _, plain := range b.PlainSizes {
		q.Size += uint64(plain)
	}
	return q
}

// TestLimits: a commit at a limit is valid, and one beyond it is not.
func TestLimits(t *testing.T) {
	long := func(n int) string { return strings.Repeat("n", n) }
	metadata := func(n int) *pb.CommitRequest {
		q := inlineRequest("metadata", 1)
		q.UserMetadata = []*pb.Meta{{Key: "k", Value: long(n - 1)}}
		return q
	}
	contentType := func(n int) *pb.CommitRequest {
		q := inlineRequest("type", 1)
		q.ContentType = long(n)
		return q
	}
	plainSize := func(n uint32) *pb.CommitRequest {
		b := blocksOf("A")
		b.PlainSizes[0] = n
		return blocksRequest(b, nil)
	}
	storedSize := func(n uint32) *pb.CommitRequest {
		b := blocksOf("A")
		b.StoredSizes[0] = n
		return blocksRequest(b, nil)
	}
	cases := []struct {
		what         string
		good, beyond *pb.CommitRequest
	}{
		{"name", inlineRequest(long(protocol.MaxNameLength), 1), inlineRequest(long(protocol.MaxNameLength+1), 1)},
		{"empty name", inlineRequest("n", 1), inlineRequest("", 1)},
		{"control character", inlineRequest("a b", 1), inlineRequest("a\x00b", 1)},
		{"inline", inlineRequest("i", protocol.MaxInlineSizeLevel2), inlineRequest("i", protocol.MaxInlineSizeLevel2+1)},
		{"metadata", metadata(protocol.MaxUserMetadata), metadata(protocol.MaxUserMetadata + 1)},
		{"content type", contentType(protocol.MaxContentTypeLength), contentType(protocol.MaxContentTypeLength + 1)},
		{"blocks", blocksRequest(manyBlocks("", protocol.MaxBlocksPerPage), nil), blocksRequest(manyBlocks("", protocol.MaxBlocksPerPage+1), nil)},
		{"claims", blocksRequest(blocksOf("A"), claimsOf(1, protocol.Version{}, 1, 2, 3, 4, 5)), blocksRequest(blocksOf("A"), claimsOf(1, protocol.Version{}, 1, 2, 3, 4, 5, 6))},
		{"plain size", plainSize(protocol.MaxBlockSize), plainSize(protocol.MaxBlockSize + 1)},
		{"no plain size", plainSize(1), plainSize(0)},
		{"stored size", storedSize(protocol.MaxStoredSize), storedSize(protocol.MaxStoredSize + 1)},
		{"no stored size", storedSize(1), storedSize(0)},
	}
	for _, c := range cases {
		if err := state.Validate(commitCommand(c.good)); err != nil {
			t.Errorf("%s at its limit: %v", c.what, err)
		}
		if err := state.Validate(commitCommand(c.beyond)); err == nil {
			t.Errorf("%s beyond its limit is taken", c.what)
		}
	}
}

// TestMalformed: invalid commits, which no client of ours sends, are refused.
func TestMalformed(t *testing.T) {
	change := func(f func(*pb.CommitRequest)) *pb.CommitRequest {
		q := blocksRequest(blocksOf("A", "B"), claimsOf(2, protocol.Version{}, 1))
		f(q)
		return q
	}
	cases := map[string]*pb.CommitRequest{
		"hashes cut short":      change(func(q *pb.CommitRequest) { q.Blocks.Hashes = q.Blocks.Hashes[:63] }),
		"a stored size missing": change(func(q *pb.CommitRequest) { q.Blocks.StoredSizes = q.Blocks.StoredSizes[:1] }),
		"hashes and no sizes": change(func(q *pb.CommitRequest) {
			q.Blocks.PlainSizes, q.Blocks.StoredSizes, q.Size, q.Claims = nil, nil, 0, nil
		}),
		"the zero hash":         change(func(q *pb.CommitRequest) { clear(q.Blocks.Hashes) }),
		"claim of no block":     change(func(q *pb.CommitRequest) { q.Claims[0].Block = 2 }),
		"digest of 31 bytes":    change(func(q *pb.CommitRequest) { q.Digest = make([]byte, 31) }),
		"bucket":                change(func(q *pb.CommitRequest) { q.Bucket = "Bucket" }),
		"no bucket":             change(func(q *pb.CommitRequest) { q.Bucket = "" }),
		"precondition":          change(func(q *pb.CommitRequest) { q.Precondition = &pb.Precondition{Kind: 9} }),
		"if-version of nothing": change(func(q *pb.CommitRequest) { q.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_VERSION} }),
		"key twice":             change(func(q *pb.CommitRequest) { q.UserMetadata = []*pb.Meta{{Key: "k"}, {Key: "l"}, {Key: "k"}} }),
		"session of 3 bytes": change(func(q *pb.CommitRequest) {
			q.Call = &pb.Call{Session: []byte("abc"), Opened: sampleVersion(), Sequence: 1}
		}),
		"the zero session": change(func(q *pb.CommitRequest) {
			q.Call = &pb.Call{Session: make([]byte, 16), Opened: sampleVersion(), Sequence: 1}
		}),
		"no opening":         change(func(q *pb.CommitRequest) { q.Call = &pb.Call{Session: idOf("session"), Sequence: 1} }),
		"an upload's claims": change(func(q *pb.CommitRequest) { q.Upload, q.Blocks = idOf("upload"), nil }),
	}
	m := bootstrappedMachine(t, 3)
	for what, q := range cases {
		if r := m.applyOne(commitCommand(q)); r.Kind == 0 || r.Kind == uint32(protocol.ClaimsRefused) {
			t.Errorf("%s: answered %v", what, r)
		}
	}
}

// TestEntryRows: an entry never changes more rows than its limit. A command that does not
// fit gets Busy, changes nothing, and succeeds when it is sent again.
func TestEntryRows(t *testing.T) {
	tier.Need(t, tier.CI)
	counting := &countingTable{Table: table.NewMemory()}
	m := newMachineOn(t, counting)
	m.bootstrap(3)
	m.mustApply(openSessionCommand("session"))
	var commands []*record.Command
	for i := range 20 {
		q := blocksRequest(manyBlocks(fmt.Sprint(i, " "), protocol.MaxBlocksPerPage), claimsOf(protocol.MaxBlocksPerPage, m.Version(), 1, 2))
		m.mustApply(commitCommand(q))
		q.Claims, q.Call = nil, m.sessionCall("session", uint64(i+1), 0)
		commands = append(commands, commitCommand(q))
	}
	busy := 0
	for i, r := range m.apply(commands...) {
		if r.Kind == uint32(protocol.Busy) {
			busy++
			m.mustApply(commands[i])
		}
	}
	if busy == 0 || counting.most > protocol.MaxEntryRows {
		t.Fatalf("%d commands were put off, an entry touched %d rows", busy, counting.most)
	}
}

// countingTable records the size of the largest batch, in rows and in bytes.
type countingTable struct {
	state.Table
	most, mostBytes int
	fail            error
}

func (c *countingTable) Write(sorted []state.Mutation) error {
	if c.fail != nil {
		return c.fail
	}
	c.most = max(c.most, len(sorted))
	bytes := 0
	for _, m := range sorted {
		bytes += len(m.Key) + len(m.Value)
	}
	c.mostBytes = max(c.mostBytes, bytes)
	return c.Table.Write(sorted)
}

func (c *countingTable) Get(key []byte) ([]byte, bool, error) {
	if c.fail != nil {
		return nil, false, c.fail
	}
	return c.Table.Get(key)
}

// TestTableFailure: when the table fails, the machine stops permanently. It still reports the
// last entry that was applied before.
func TestTableFailure(t *testing.T) {
	failing := &countingTable{Table: table.NewMemory()}
	m := newMachineOn(t, failing)
	m.bootstrap(3)
	before, _ := m.Applied()
	failing.fail = errors.New("the disk is gone")
	entry := encodeEntry(t, commitCommand(inlineRequest("a", 1)))
	if _, err := m.Apply(before+1, 1, entry); !errors.Is(err, failing.fail) {
		t.Fatal(err)
	}
	failing.fail = nil
	if _, err := m.Apply(before+1, 1, entry); err == nil {
		t.Fatal("the machine went on after a failure")
	}
	if after, _ := m.Applied(); after != before {
		t.Fatalf("applied %d, though the write of it failed", after)
	}
	m = newMachineOn(t, failing)
	m.mustApply(commitCommand(inlineRequest("a", 1)))
}

// TestLargeUpload: an object of many pages is written, read page by page and deleted in
// steps. Every entry stays within its limit of rows.
func TestLargeUpload(t *testing.T) {
	const pages = 7
	counting := &countingTable{Table: table.NewMemory()}
	m := newMachineOn(t, counting)
	m.bootstrap(3)
	m.mustApply(openSessionCommand("session"))
	m.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: m.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	var all []byte
	for page := range uint32(pages) {
		blocks := manyBlocks(fmt.Sprint(page, " "), protocol.MaxBlocksPerPage-int(page))
		all = append(all, blocks.Hashes...)
		m.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Call: m.sessionCall("session", uint64(page)+2, 0), Upload: idOf("upload"), Page: page, Blocks: blocks, Claims: claimsOf(len(blocks.PlainSizes), m.Version(), 1, 2),
		}}})
	}
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "large", Upload: idOf("upload"), Size: uint64(100 * len(all) / 32)}))
	checkReadsBack(t, m, all)
	m.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "limits", Items: []*pb.DeleteItem{{Name: "large"}}}}})
	runJobs(t, m)
	if counting.most > protocol.MaxEntryRows {
		t.Fatalf("an entry touched %d rows", counting.most)
	}
	status, err := state.Status(m.table)
	if err != nil || status.Counters.References != 0 || status.Counters.UnreferencedBlocks != uint64(len(all)/32) {
		t.Fatal(err, status.Counters)
	}
}

func checkReadsBack(t *testing.T, m *machine, want []byte) {
	t.Helper()
	q := &pb.LookupRequest{Bucket: "limits", Name: "large"}
	var got []byte
	for more := true; more; {
		answer, err := state.LookupObject(m.table, q)
		if err != nil {
			t.Fatal(err)
		}
		if answer.FirstOffset != q.Offset || len(answer.Copies) != 2*len(answer.Blocks.PlainSizes) {
			t.Fatalf("asked from %d, answered from %d with %d copies", q.Offset, answer.FirstOffset, len(answer.Copies))
		}
		got = append(got, answer.Blocks.Hashes...)
		q.Offset, more = uint64(100*len(got)/32), answer.More
	}
	if string(got) != string(want) {
		t.Fatal("other blocks were read than were written")
	}
}

// runJobs runs every unreference job to its end, as a leader does.
func runJobs(t *testing.T, m *machine) {
	t.Helper()
	for {
		jobs, err := state.ListUnreferenceJobs(m.table, 1)
		if err != nil {
			t.Fatal(err)
		}
		if len(jobs) == 0 {
			return
		}
		step := &record.UnreferenceStep{Job: versionPB(jobs[0].Job), Cursor: jobs[0].Cursor, Count: protocol.MaxUnreferenceStep}
		r := m.mustApply(&record.Command{NowUnixMs: 1, Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}})
		if r.GetUnreference().Applied != 1 {
			t.Fatal("the step of a present cursor did nothing")
		}
	}
}

// TestInlineLimitOfLevel1: until the feature level rises, larger inline content is refused as
// before. A build that knows only level 1 refuses it too, and the states must stay the same.
func TestInlineLimitOfLevel1(t *testing.T) {
	for _, c := range []struct {
		level uint32
		size  int
		want  protocol.Kind
	}{
		{1, protocol.MaxInlineSize, 0},
		{1, protocol.MaxInlineSize + 1, protocol.Unsupported},
		{2, protocol.MaxInlineSizeLevel2, 0},
	} {
		m := newMachine(t)
		m.bootstrapAt(c.level, 3)
		r := m.applyOne(commitCommand(inlineRequest("i", c.size)))
		row, err := state.ClusterRow(m.table)
		if err != nil {
			t.Fatal(err)
		}
		stored := row.Counters.GetObjects() > 0
		if protocol.Kind(r.Kind) != c.want || stored != (c.want == 0) {
			t.Errorf("%d bytes at level %d: %v", c.size, c.level, r)
		}
	}
}

// TestMetadataLimitOfLevel1: Ashlar's own keys have their own room only from feature level 2 on.
func TestMetadataLimitOfLevel1(t *testing.T) {
	for _, c := range []struct {
		level     uint32
		user, own int
		want      protocol.Kind
	}{
		{1, protocol.MaxUserMetadata - 10, 10, 0},
		{1, protocol.MaxUserMetadata - 10, 11, protocol.Unsupported},
		{2, protocol.MaxUserMetadata, protocol.MaxOwnMetadata, 0},
		{2, 1, protocol.MaxOwnMetadata + 1, protocol.TooLarge},
	} {
		m := newMachine(t)
		m.bootstrapAt(c.level, 3)
		q := inlineRequest("i", 1)
		q.UserMetadata = []*pb.Meta{{Key: strings.Repeat("k", c.user)}, {Key: "s3:k", Value: strings.Repeat("v", c.own-4)}}
		if r := m.applyOne(commitCommand(q)); protocol.Kind(r.Kind) != c.want {
			t.Errorf("%+v: %v", c, r)
		}
	}
}

// TestLabelsOfLevel1: until the feature level rises, labels are ignored, as a build of level 1
// ignores them.
func TestLabelsOfLevel1(t *testing.T) {
	for _, c := range []struct {
		level        uint32
		sent, stored int
		want         protocol.Kind
	}{
		{1, protocol.MaxLabels + 1, 0, 0},
		{2, protocol.MaxLabels, protocol.MaxLabels, 0},
		{2, protocol.MaxLabels + 1, 0, protocol.TooLarge},
	} {
		m := newMachine(t)
		m.bootstrapAt(c.level, 3)
		q := inlineRequest("i", 1)
		q.Labels = &pb.Labels{Data: make([]byte, c.sent)}
		r := m.applyOne(commitCommand(q))
		found, err := state.LookupObject(m.table, &pb.LookupRequest{Bucket: q.Bucket, Name: q.Name})
		if stored := len(found.GetObject().GetLabels().GetData()); protocol.Kind(r.Kind) != c.want || stored != c.stored {
			t.Errorf("%+v: %v, %d bytes, %v", c, r, stored, err)
		}
	}
}

// TestOriginOfLabels: an origin must be that of the replaced object.
func TestOriginOfLabels(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(2, 3)
	commit := func(name string, origin *pb.Version, want protocol.Kind) *pb.Version {
		t.Helper()
		q := inlineRequest(name, 1)
		q.Labels = &pb.Labels{Origin: origin}
		r := m.applyOne(commitCommand(q))
		if protocol.Kind(r.Kind) != want {
			t.Errorf("%s with origin %v: %v", name, origin, r)
		}
		return r.Version
	}
	first := commit("i", nil, 0)
	second := commit("i", first, 0)
	commit("i", second, protocol.PreconditionFailed)
	commit("new", first, protocol.PreconditionFailed)
	commit("i", first, 0)
}
