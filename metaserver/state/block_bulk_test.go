package state_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bulk is a machine for large tests. The test fails if an entry changes too many rows. The
// invariants are only checked on request, by checkNow.
type bulk struct {
	*machine
	counting *countingTable
}

func newBulk(t *testing.T, nodes int) *bulk {
	t.Helper()
	counting := &countingTable{Table: table.NewMemory()}
	b := &bulk{newMachineOn(t, counting), counting}
	b.unchecked = true
	b.bootstrap(nodes)
	return b
}

func (b *bulk) applyOne(c *record.Command) *record.Result {
	b.tb.Helper()
	r := b.machine.applyOne(c)
	if b.counting.most > protocol.MaxEntryRows {
		b.tb.Fatalf("%T: an entry touched %d rows", c.Body, b.counting.most)
	}
	return r
}

// mustApply applies one command, which must succeed.
func (b *bulk) mustApply(c *record.Command) *record.Result {
	b.tb.Helper()
	r := b.applyOne(c)
	if r.Kind != 0 {
		b.tb.Fatalf("%T: %s: %s", c.Body, protocol.Kind(r.Kind), r.Detail)
	}
	return r
}

// mustApplyItems applies a command about blocks and returns how many it has changed.
func (b *bulk) mustApplyItems(c *record.Command) *record.EffectResult {
	b.tb.Helper()
	return b.mustApply(c).GetEffect()
}

func (b *bulk) checkNow() {
	b.tb.Helper()
	if err := state.Check(b.table); err != nil {
		b.tb.Fatal(err)
	}
}

// commitBlocks commits objects with n new blocks in all, which these nodes have, and
// returns the hashes. The names of the objects begin with name.
func (b *bulk) commitBlocks(name string, n int, nodes ...uint32) (hashes []byte) {
	b.tb.Helper()
	for part := 0; n > 0; part++ {
		count := min(n, protocol.MaxBlocksPerPage)
		blocks := manyBlocks(fmt.Sprint(name, part, " "), count)
		q := blocksRequest(blocks, claimsOf(count, b.Version(), nodes[:min(len(nodes), protocol.MaxClaimsPerBlock)]...))
		q.Name = fmt.Sprint(name, part)
		if r := b.applyOne(commitCommand(q)); r.Kind != 0 {
			b.tb.Fatal(r.Detail)
		}
		if rest := nodes[min(len(nodes), protocol.MaxClaimsPerBlock):]; len(rest) > 0 {
			b.applyOne(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocks, Claims: claimsOf(count, b.Version(), rest...)}}})
		}
		hashes = append(hashes, blocks.Hashes...)
		n -= count
	}
	return hashes
}

func (b *bulk) deleteParts(name string, parts int) {
	b.tb.Helper()
	for part := range parts {
		b.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "limits", Items: []*pb.DeleteItem{{Name: fmt.Sprint(name, part)}}}}})
	}
	runJobs(b.tb.(*testing.T), b.machine)
}

// hashesInLane returns the blocks in one lane of the schedule.
func (b *bulk) hashesInLane(class, lane uint32, limit int) (hashes []byte) {
	b.tb.Helper()
	rows, err := state.ListDueWork(b.table, class, lane, math.MaxInt64, state.Place{}, limit)
	if err != nil {
		b.tb.Fatal(err)
	}
	for _, w := range rows {
		hashes = append(hashes, w.Hash[:]...)
	}
	return hashes
}

// TestBulkReclaim deletes blocks that have more copies than their redundancy, from live to
// gone, in the largest batches. No entry may change too many rows, and the next entry does
// what did not fit into the last one.
func TestBulkReclaim(t *testing.T) {
	tier.Need(t, tier.CI)
	const blocks = 2000
	nodes := []uint32{1, 2, 3, 4, 5, 6, 7, 8}
	b := newBulk(t, len(nodes))
	b.commitBlocks("a", blocks, nodes...)
	b.checkNow()
	b.deleteParts("a", blocks/protocol.MaxBlocksPerPage)
	b.checkNow()
	for hashes := b.hashesInLane(state.ClassCondemn, 0, state.MaxBatch); len(hashes) > 0; hashes = b.hashesInLane(state.ClassCondemn, 0, state.MaxBatch) {
		if e := b.mustApplyItems(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: hashes}}}); e.Applied == 0 {
			t.Fatal("a batch of condemnations did nothing")
		}
	}
	b.checkNow()
	for _, node := range nodes {
		for hashes := b.hashesInLane(state.ClassDelete, node, state.MaxBatch); len(hashes) > 0; hashes = b.hashesInLane(state.ClassDelete, node, state.MaxBatch) {
			if e := b.mustApplyItems(deletedCommand(t, b, node, hashes)); e.Ignored > 0 {
				t.Fatal("an acknowledgement was ignored")
			}
		}
	}
	b.checkNow()
	for hashes := b.hashesInLane(state.ClassReap, 0, state.MaxBatch); len(hashes) > 0; hashes = b.hashesInLane(state.ClassReap, 0, state.MaxBatch) {
		if e := b.mustApplyItems(&record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: versionPB(b.Version()), Hashes: hashes}}}); e.Ignored > 0 {
			t.Fatal("a row that was due was not reaped")
		}
	}
	b.checkNow()
	counters, err := state.Recount(b.table)
	if err != nil || counters.CondemnedBlocks+counters.UnreferencedBlocks+counters.LiveBlocks != 0 {
		t.Fatal(err, counters)
	}
}

func deletedCommand(t *testing.T, b *bulk, node uint32, hashes []byte) *record.Command {
	q := &record.Deleted{}
	for ; len(hashes) > 0; hashes = hashes[protocol.HashSize:] {
		row, ok, err := state.BlockRow(b.table, protocol.Hash(hashes))
		if err != nil || !ok {
			t.Fatal(err, ok)
		}
		q.Items = append(q.Items, &record.DeletedItem{Order: &record.NodeBlock{Hash: hashes[:protocol.HashSize], Node: node, Version: row.Floor}})
	}
	return &record.Command{Body: &record.Command_Deleted{Deleted: q}}
}

// TestBulkRedundancy: R and Q change again and again while the first change is being carried out.
// In the end the schedule is that of the last change.
func TestBulkRedundancy(t *testing.T) {
	b := newBulk(t, 3)
	clusterRow := func() *record.Cluster {
		cluster, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		return cluster
	}
	step := func() {
		b.mustApply(&record.Command{Body: &record.Command_Reindex{Reindex: &record.Reindex{Cursor: clusterRow().ReindexCursor, Count: 200}}})
		b.checkNow()
	}
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: 3}, IfVersion: clusterRow().SettingsVersion,
	}}})
	b.commitBlocks("a", 2*state.MaxBatch, 1)
	b.mustApply(setRedundancyCommand(clusterRow().SettingsVersion, &pb.ClusterSetRequest{Redundancy: 2}))
	b.mustApply(setRedundancyCommand(clusterRow().SettingsVersion, &pb.ClusterSetRequest{AutoRedundancy: true, AutoQuorum: true}))
	if clusterRow().Indexing == nil {
		t.Fatal("the first change was over before the second")
	}
	b.commitBlocks("b", 100, 1, 2)
	step()
	b.mustApply(removeNodeCommand(3, true))
	b.commitBlocks("c", 100, 1, 2)
	for clusterRow().Indexed != nil {
		step()
	}
	if c := clusterRow(); c.Settings.Redundancy != 2 || c.Indexing != nil || c.Counters.UnderReplicatedBlocks != 2*state.MaxBatch {
		t.Errorf("settings %v, indexing %v, %d blocks lack copies", c.Settings, c.Indexing, c.Counters.UnderReplicatedBlocks)
	}
}

// TestBulkSettings: a change of R and Q is carried out in steps. Meanwhile clients can
// write, but another change, or the removal of a node, has to wait.
func TestBulkSettings(t *testing.T) {
	b := newBulk(t, 4)
	b.commitBlocks("a", 2*state.MaxBatch, 1, 2, 3)
	b.commitBlocks("b", 100, 1, 2)
	settings := func(r, q uint32) *record.Result {
		cluster, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		return b.applyOne(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
			Settings: &record.Settings{Redundancy: r, Quorum: q}, IfVersion: cluster.SettingsVersion,
		}}})
	}
	if r := settings(4, 3); r.Kind != 0 {
		t.Fatal(r.Detail)
	}
	b.checkNow()
	if r := settings(3, 2); r.Kind != uint32(protocol.Unavailable) {
		t.Fatalf("a second change meanwhile: %v", r)
	}
	if r := b.applyOne(removeNodeCommand(4, false)); r.Kind != uint32(protocol.Unavailable) {
		t.Fatalf("a removal meanwhile: %v", r)
	}
	b.commitBlocks("c", 300, 1, 2, 3)
	b.commitBlocks("d", 300, 1, 2, 3, 4)
	b.deleteParts("b", 1)
	b.checkNow()
	steps := 0
	for ; ; steps++ {
		cluster, err := state.ClusterRow(b.table)
		if err != nil {
			t.Fatal(err)
		}
		if cluster.Indexed == nil {
			break
		}
		step := &record.Command{Body: &record.Command_Reindex{Reindex: &record.Reindex{Cursor: cluster.ReindexCursor, Count: 200}}}
		b.mustApplyItems(step)
		b.checkNow()
		if e := b.mustApplyItems(step); e.Ignored != 1 {
			t.Fatal("a step was done twice")
		}
	}
	if steps < 2 {
		t.Fatalf("%d steps", steps)
	}
	if r := b.applyOne(removeNodeCommand(4, false)); r.Kind != 0 {
		t.Fatal(r.Detail)
	}
	b.checkNow()
}

func removeNodeCommand(node uint32, acceptLoss bool) *record.Command {
	return &record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: node, AcceptLoss: acceptLoss}}}
}

// TestBulkClean: a removed node is deleted from the records of blocks in steps. A step
// looks at a limited number of blocks, however many of them never had a copy on the node.
func TestBulkClean(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBulk(t, 4)
	b.commitBlocks("others", 5000, 2, 3, 4)
	b.commitBlocks("a", 700, 1, 2, 3)
	if r := b.applyOne(removeNodeCommand(1, false)); r.Kind != 0 {
		t.Fatal(r.Detail)
	}
	cleaned, steps := uint32(0), 0
	for ; ; steps++ {
		nodes, err := state.Nodes(b.table)
		if err != nil {
			t.Fatal(err)
		}
		if nodes[0].Cleaned {
			break
		}
		cleaned += b.mustApplyItems(&record.Command{Body: &record.Command_CleanNode{CleanNode: &record.CleanNode{
			Node: 1, Cursor: nodes[0].CleanCursor, Count: state.MaxBatch,
		}}}).Applied
	}
	b.checkNow()
	if cleaned != 700 || steps < 2 {
		t.Fatalf("%d mentions in %d steps", cleaned, steps)
	}
	if got := len(b.hashesInLane(state.ClassRedundancy, 2, 1000)) / protocol.HashSize; got != 700 {
		t.Fatalf("%d blocks lack a copy", got)
	}
}

// TestBulkPages: the references of an upload with many short pages are removed in several
// entries, because they do not fit into one.
func TestBulkPages(t *testing.T) {
	const pages = 1000
	b := newBulk(t, 3)
	b.mustApply(openSessionCommand("session"))
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: b.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	for page := range uint32(pages) {
		b.mustApply(&record.Command{NowUnixMs: 1, Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Upload: idOf("upload"), Page: page, Blocks: blocksOf(fmt.Sprint(page)), Claims: claimsOf(1, b.Version(), 1, 2),
		}}})
	}
	b.mustApply(&record.Command{Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{Upload: idOf("upload")}}})
	cluster, err := state.ClusterRow(b.table)
	if err != nil {
		t.Fatal(err)
	}
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: &record.Settings{Redundancy: 3, Quorum: 2, GraceMs: 1000}, IfVersion: cluster.SettingsVersion,
	}}})
	jobs, err := state.ListUnreferenceJobs(b.table, 1)
	if err != nil || len(jobs) != 1 {
		t.Fatal(err, jobs)
	}
	step := &record.UnreferenceStep{Job: versionPB(jobs[0].Job), Count: pages}
	if r := b.applyOne(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}}); r.Kind != 0 {
		t.Fatal(r.Detail)
	}
	b.checkNow()
	if jobs, err = state.ListUnreferenceJobs(b.table, 1); err != nil || len(jobs) != 1 || jobs[0].Left == 0 || jobs[0].Left > pages/2 {
		t.Fatalf("%v: the step went on too far or stopped too early: %v", err, jobs)
	}
	runJobs(t, b.machine)
	b.checkNow()
}

// TestBulkRevive: commits that bring back condemned blocks also change rows of the
// schedule. If several of them do not fit into one entry, the answer is Busy, and the
// session does not remember that answer.
func TestBulkRevive(t *testing.T) {
	const pages, page = 3, protocol.MaxBlocksPerPage
	b := newBulk(t, 3)
	b.mustApply(openSessionCommand("session"))
	hashes := b.commitBlocks("a", pages*page, 1, 2, 3)
	b.deleteParts("a", pages)
	for part := range slices.Chunk(hashes, page*protocol.HashSize) {
		b.mustApplyItems(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: part}}})
	}
	revive := func(at int) *record.Command {
		blocks := &pb.Blocks{Hashes: hashes[at*page*protocol.HashSize : (at+1)*page*protocol.HashSize]}
		for range page {
			blocks.PlainSizes, blocks.StoredSizes = append(blocks.PlainSizes, 100), append(blocks.StoredSizes, 60)
		}
		q := blocksRequest(blocks, claimsOf(page, b.Version(), 1, 2, 3))
		q.Name, q.Call = fmt.Sprint("again", at), b.sessionCall("session", uint64(at+1), 0)
		return commitCommand(q)
	}
	for node := range uint32(3) {
		for part := range slices.Chunk(b.hashesInLane(state.ClassDelete, node+1, pages*page), page*protocol.HashSize) {
			b.mustApplyItems(postponeCommand(state.ClassDelete, node+1, part))
		}
	}
	b.checkNow()
	results := b.apply(revive(0), revive(1), revive(2))
	if results[0].Kind != 0 || results[1].Kind != 0 || results[2].Kind != uint32(protocol.Busy) {
		t.Fatal(results)
	}
	if r := b.applyOne(revive(2)); r.Kind != 0 {
		t.Fatalf("sent again: %v", r)
	}
	b.checkNow()
}

func postponeCommand(class, lane uint32, hashes []byte) *record.Command {
	q := &record.Postpone{}
	for ; len(hashes) > 0; hashes = hashes[protocol.HashSize:] {
		q.Items = append(q.Items, &record.PostponeItem{Class: class, Lane: lane, Hash: hashes[:protocol.HashSize], DueUnixMs: 7})
	}
	return &record.Command{Body: &record.Command_Postpone{Postpone: q}}
}
