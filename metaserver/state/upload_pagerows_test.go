package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// returning has full pages of blocks that are committed a second time. Page r belongs to a
// bucket that asks for redundancy r.
type returning struct {
	*bulk
	pages []*pb.CommitRequest
}

// TestPageThatComesBack: a full page of blocks is committed again, and must fit into one
// entry. The test tries blocks in every phase, with fewer copies than their redundancy, as
// many, or more. One of the nodes is being drained, and the work for the blocks is due or
// postponed. The full tier tries more numbers of copies.
func TestPageThatComesBack(t *testing.T) {
	tier.Need(t, tier.CI)
	copies := []uint32{8}
	if tier.Includes(tier.Full) {
		copies = []uint32{2, 3, 5, 8}
	}
	for _, held := range copies {
		for _, phase := range []struct {
			name string
			take func(*returning)
		}{
			{"live", func(*returning) {}},
			{"unreferenced", (*returning).unreferencePages},
			{"condemned, owed", (*returning).condemnPages},
			{"condemned, deleted", func(r *returning) { r.condemnPages(); r.acknowledgeDeletes(held) }},
		} {
			for _, postponed := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/held %d/postponed %v", phase.name, held, postponed), func(t *testing.T) {
					r := newReturning(t, held)
					phase.take(r)
					if postponed {
						r.postponeAllWork()
					}
					r.commitAgain(func(int) uint32 { return min(held, protocol.MaxClaimsPerBlock) })
				})
			}
		}
	}
}

// TestPageOfUnevenClaims: the limit of claims is for a whole request, so one block may have
// more claims than another.
func TestPageOfUnevenClaims(t *testing.T) {
	tier.Need(t, tier.CI)
	r := newReturning(t, 8)
	r.condemnPages()
	r.postponeAllWork()
	r.commitAgain(func(block int) uint32 { return []uint32{8, 2}[block%2] })
}

func newReturning(t *testing.T, held uint32) *returning {
	const n = protocol.MaxBlocksPerPage
	r := &returning{bulk: newBulk(t, 12)}
	for redundancy := range uint32(protocol.MaxRedundancy + 1) {
		page := blocksRequest(manyBlocks(fmt.Sprint(redundancy, " "), n), claimsOf(n, r.Version(), nodeRange(1, min(held, 5))...))
		page.Name = fmt.Sprint(redundancy)
		r.setBucketRedundancy("other"+page.Name, redundancy)
		r.mustApply(commitCommand(page))
		if held > 5 {
			r.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: page.Blocks, Claims: claimsOf(n, r.Version(), nodeRange(6, held)...)}}})
		}
		r.pages = append(r.pages, page)
	}
	r.changeLayout(&pb.NodeChange{Node: 1, Kind: pb.NodeChange_DRAIN})
	return r
}

func nodeRange(first, last uint32) (nodes []uint32) {
	for n := first; n <= last; n++ {
		nodes = append(nodes, n)
	}
	return nodes
}

func (r *returning) unreferencePages() {
	for _, page := range r.pages {
		r.mustApply(&record.Command{NowUnixMs: 1, Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: page.Bucket, Items: []*pb.DeleteItem{{Name: page.Name}}}}})
	}
	runJobs(r.tb.(*testing.T), r.machine)
}

func (r *returning) condemnPages() {
	r.unreferencePages()
	r.eachBatch(state.ClassCondemn, 0, func(hashes []byte) {
		r.mustApplyItems(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: hashes}}})
	})
}

func (r *returning) acknowledgeDeletes(held uint32) {
	for node := uint32(1); node <= held; node++ {
		r.eachBatch(state.ClassDelete, node, func(hashes []byte) { r.mustApplyItems(deletedCommand(r.tb.(*testing.T), r.bulk, node, hashes)) })
	}
}

// postponeAllWork postpones all work once, as if it had failed.
func (r *returning) postponeAllWork() {
	for class := state.ClassRedundancy; class < state.ClassScrub; class++ {
		for lane := range uint32(13) {
			r.eachBatch(class, lane, func(hashes []byte) { r.mustApplyItems(postponeCommand(class, lane, hashes)) })
		}
	}
}

// eachBatch calls do with all hashes in a lane of the schedule, a hundred at a time.
func (r *returning) eachBatch(class, lane uint32, do func(hashes []byte)) {
	all := r.hashesInLane(class, lane, len(r.pages)*protocol.MaxBlocksPerPage)
	for hashes := range slices.Chunk(all, 100*protocol.HashSize) {
		do(hashes)
	}
}

// commitAgain commits each page again. claims returns the number of claims for each block.
func (r *returning) commitAgain(claims func(block int) uint32) {
	r.tb.Helper()
	for redundancy, page := range r.pages {
		r.counting.most = 0
		page.Bucket, page.Claims = fmt.Sprint("other", redundancy), nil
		for i := range page.Blocks.PlainSizes {
			page.Claims = append(page.Claims, claimsOfBlock(i, r.Version(), nodeRange(1, claims(i)))...)
		}
		if answer := r.applyOne(commitCommand(page)); answer.Kind != 0 {
			r.tb.Errorf("redundancy %d: %s: %s", redundancy, protocol.Kind(answer.Kind), answer.Detail)
		}
		// The rest are 12 nodes, and a few rows of the object, the audit log and the
		// cluster.
		if most := protocol.MaxRowsPerBlock*protocol.MaxBlocksPerPage + 12 + 8; r.counting.most > most {
			r.tb.Errorf("redundancy %d: the entry touched %d rows, of %d", redundancy, r.counting.most, most)
		}
	}
	r.checkNow()
}

func claimsOfBlock(block int, v protocol.Version, nodes []uint32) []*pb.Claim {
	claims := claimsOf(1, v, nodes...)
	for _, c := range claims {
		c.Block = uint32(block)
	}
	return claims
}

// TestPageOfAllNodes: a full page fits into one entry even if each of its copies is on a
// different node. The cluster has the maximum of nodes and many removed ones.
func TestPageOfAllNodes(t *testing.T) {
	tier.Need(t, tier.CI)
	const n, gone = protocol.MaxBlocksPerPage, 3 * protocol.MaxNodes
	b := newBulk(t, 1)
	s := &scenario{m: b.machine}
	for i := uint32(2); i <= protocol.MaxNodes+gone; i++ {
		row := &record.Node{Identity: numberedID("node", i), Incarnation: 1, State: pb.NodeState_NODE_STATE_UP, Disks: []*record.Disk{{Disk: numberedID("disk", i)}}}
		if i > protocol.MaxNodes {
			row.State, row.Cleaned = pb.NodeState_NODE_STATE_REMOVED, true
		}
		s.writeRow(state.KeyNode(i), row)
		s.requireNoError(b.table.Write([]state.Mutation{{Key: state.KeyIdentity(row.Identity), Value: state.KeyNode(i)[1:]}}))
	}
	cluster, err := state.ClusterRow(b.table)
	s.requireNoError(err)
	cluster.LastNode = protocol.MaxNodes + gone
	s.writeRow(state.KeyCluster(), cluster)
	b.Machine, err = state.Open(b.table)
	s.requireNoError(err)
	b.setBucketRedundancy("other", 1)
	page := blocksRequest(manyBlocks("", n), spreadClaims(n, b.Version()))
	b.mustApply(commitCommand(page))
	r := &returning{b, []*pb.CommitRequest{page}}
	r.condemnPages()
	for node := uint32(1); node <= protocol.MaxNodes; node++ {
		if hashes := r.hashesInLane(state.ClassDelete, node, n); len(hashes) > 0 {
			b.mustApplyItems(postponeCommand(state.ClassDelete, node, hashes))
		}
	}
	page.Bucket, page.Claims = "other", spreadClaims(n, b.Version())
	b.counting.most = 0
	b.mustApply(commitCommand(page))
	b.checkNow()
	if b.counting.most < 5*n || b.counting.most > protocol.MaxEntryRows {
		t.Errorf("the entry touched %d rows", b.counting.most)
	}
}

// spreadClaims returns five claims for each of n blocks. No two blocks share a node.
func spreadClaims(n int, v protocol.Version) (claims []*pb.Claim) {
	for i := range n {
		at := 1 + uint32(i)*protocol.MaxClaimsPerBlock
		claims = append(claims, claimsOfBlock(i, v, nodeRange(at, at+protocol.MaxClaimsPerBlock-1))...)
	}
	return claims
}

// TestLongPageIsRead: an object from the time of longer pages can still be read. An answer
// has no more blocks than a page may have now.
func TestLongPageIsRead(t *testing.T) {
	const n = 3*protocol.MaxBlocksPerPage - 1
	b := newBulk(t, 3)
	blocks := manyBlocks("", n)
	object := &record.Object{Version: versionPB(b.Version()), Size: 100 * n, Blocks: blocks, BlockCount: n}
	(&scenario{m: b.machine}).writeRow(state.KeyObject("limits", "long"), object)
	var got []byte
	for more := true; more; {
		answer, err := state.LookupObject(b.table, &pb.LookupRequest{Bucket: "limits", Name: "long", Offset: uint64(100 * len(got) / protocol.HashSize)})
		if err != nil {
			t.Fatal(err)
		}
		if count := len(answer.Blocks.PlainSizes); count == 0 || count > protocol.MaxBlocksPerPage {
			t.Fatalf("an answer has %d blocks", count)
		}
		got, more = append(got, answer.Blocks.Hashes...), answer.More
	}
	if !bytes.Equal(got, blocks.Hashes) {
		t.Error("other blocks were read than were written")
	}
}
