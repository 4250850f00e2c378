package state_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// holder is a machine at feature level 3 that checks the invariants after each entry.
type holder struct{ *copier }

func newHolder(t *testing.T) holder {
	c := newCopierAt(t, 3, someNodes)
	c.unchecked = false
	return holder{c}
}

func holdCommand(q *pb.HoldRequest) *record.Command {
	return stamp(&record.Command{Body: &record.Command_Hold{Hold: q}})
}

func releaseCommand(q *record.ReleaseHold) *record.Command {
	return stamp(&record.Command{Body: &record.Command_ReleaseHold{ReleaseHold: q}})
}

// put commits bucket/name, and returns a request that holds this version.
func (h holder) put(id string, pages ...*pb.Blocks) *pb.HoldRequest {
	h.commitPages(&pb.CommitRequest{Bucket: "bucket", Name: "name"}, pages, 1, 2, 3)
	return &pb.HoldRequest{Hold: idOf(id), Bucket: "bucket", Name: "name", Version: versionPB(h.Version())}
}

// runJobs releases all references that jobs have, and returns how many remain.
func (h holder) runJobs() uint64 {
	jobs, err := state.ListUnreferenceJobs(h.table, 100)
	h.requireNoError(err)
	for _, j := range jobs {
		step := &record.UnreferenceStep{Job: versionPB(j.Job), Cursor: j.Cursor, Count: uint32(j.Left)}
		h.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}})
	}
	cluster, err := state.ClusterRow(h.table)
	h.requireNoError(err)
	return cluster.Counters.References
}

// readHeld returns the hashes that lookups through a hold find, from offset on.
func (h holder) readHeld(q *pb.HoldRequest, offset uint64) (hashes []byte, err error) {
	for more := true; more; {
		ans, err := state.LookupObject(h.table, &pb.LookupRequest{Bucket: q.Bucket, Name: q.Name, IfVersion: q.Version, Hold: q.Hold, Offset: offset})
		if err != nil {
			return nil, err
		}
		hashes, more = append(hashes, ans.Blocks.Hashes...), ans.More
		for offset = ans.FirstOffset; len(ans.Blocks.PlainSizes) > 0; ans.Blocks.PlainSizes = ans.Blocks.PlainSizes[1:] {
			offset += uint64(ans.Blocks.PlainSizes[0])
		}
	}
	return hashes, nil
}

func (h holder) expectKind(c *record.Command, want protocol.Kind) {
	h.tb.Helper()
	if r := h.applyOne(c); protocol.Kind(r.Kind) != want {
		h.tb.Errorf("%s answered %q (%s), want %q", state.CommandName(c), protocol.Kind(r.Kind), r.Detail, want)
	}
}

// The content of a replaced object stays until the last of its holds has ended, in either order.
func TestHoldOutlivesItsObject(t *testing.T) {
	for _, pages := range [][]*pb.Blocks{{blocksOf("a", "b", "c")}, {blocksOf("a", "b"), blocksOf("c")}} {
		for _, ids := range [][2]string{{"one", "two"}, {"two", "one"}} {
			h := newHolder(t)
			first := h.put(ids[0], pages...)
			last := &pb.HoldRequest{Hold: idOf(ids[1]), Bucket: first.Bucket, Name: first.Name, Version: first.Version}
			h.mustApply(holdCommand(first))
			h.mustApply(holdCommand(last))
			h.put("", blocksOf("new"))
			h.mustApply(releaseCommand(&record.ReleaseHold{Hold: first.Hold}))
			h.mustApply(holdCommand(last))
			if left := h.runJobs(); left != 4 {
				t.Errorf("%d pages: %d references while one hold is left", len(pages), left)
			}
			if got, err := h.readHeld(last, 0); !bytes.Equal(got, blocksOf("a", "b", "c").Hashes) {
				t.Errorf("%d pages: the hold has %x, %v", len(pages), got, err)
			}
			if _, err := h.readHeld(first, 0); protocol.KindOf(err) != protocol.Changed {
				t.Errorf("a lookup through a released hold: %v", err)
			}
			h.expectKind(releaseCommand(&record.ReleaseHold{Hold: last.Hold, Expire: true}), protocol.Changed)
			h.mustApply(releaseCommand(&record.ReleaseHold{Hold: last.Hold, Expire: true, IfRenewals: 1}))
			if left := h.runJobs(); left != 1 {
				t.Errorf("%d pages: %d references after the last hold", len(pages), left)
			}
		}
	}
}

// A key's rights are checked for the name in the request. So a hold serves no other name.
func TestHoldServesOnlyItsObject(t *testing.T) {
	h := newHolder(t)
	q := h.put("hold", blocksOf("a"))
	h.mustApply(holdCommand(q))
	other := &pb.HoldRequest{Hold: q.Hold, Bucket: q.Bucket, Name: "other", Version: q.Version}
	h.expectKind(holdCommand(other), protocol.PreconditionFailed)
	if _, err := h.readHeld(other, 0); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("a lookup of another name: %v", err)
	}
}

// A reader whose object has gone already can hold its blocks, as long as they are not condemned.
func TestHoldOnBlocks(t *testing.T) {
	h := newHolder(t)
	q := h.put("hold", blocksOf("a", "b", "b", "c"))
	h.put("", blocksOf("new"))
	h.runJobs()
	h.expectKind(holdCommand(q), protocol.Changed)
	q.Blocks, q.Offset = blocksOf("b", "b", "unknown"), 100
	h.expectKind(holdCommand(q), protocol.ClaimsRefused)
	for _, blocks := range []*pb.Blocks{blocksOf("b", "b"), blocksOf("b", "b"), blocksOf("b", "c"), nil} {
		q.Blocks = blocks
		h.mustApply(holdCommand(q))
	}
	if got, err := h.readHeld(q, 250); !bytes.Equal(got, blocksOf("b", "c").Hashes) || h.runJobs() != 4 {
		t.Errorf("the hold has %x, %v, with %d references", got, err, h.runJobs())
	}
	if _, err := h.readHeld(q, 99); protocol.KindOf(err) != protocol.RangeInvalid {
		t.Errorf("a lookup before the held blocks: %v", err)
	}
	h.mustApply(releaseCommand(&record.ReleaseHold{Hold: q.Hold}))
	if left := h.runJobs(); left != 1 {
		t.Errorf("%d references after the hold", left)
	}
}

// TestRandomHolds mixes holds with all other commands: the trash, moves and jobs on prefixes pass
// references on. Each hold must go on finding the blocks that its object had.
func TestRandomHolds(t *testing.T) {
	tier.Need(t, tier.CI)
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	for range max(2, runLength(400)) {
		h := newHolder(t)
		g := newGenerator(h.machine, draw)
		h.unchecked = false
		h.storeLongObjects(g, newCopierAt(t, 3, someNodes))
		var holds [6]*pb.HoldRequest
		var wanted [len(holds)][]byte
		for range 80 {
			c := g.anyCommand()
			if g.chance(30) {
				c.Body = g.anyCopyPrefixCommand().Body
			}
			g.learnResult(c, h.applyOne(c))
			switch i := draw(4 * len(holds)); {
			case i >= len(holds):
			case holds[i] == nil:
				holds[i], wanted[i] = h.holdAny(g, fmt.Sprint("hold", i))
			case h.applyOne(releaseCommand(&record.ReleaseHold{Hold: holds[i].Hold})).Kind == 0:
				holds[i] = nil
			}
			for i, q := range holds {
				if q == nil {
					continue
				}
				if got, err := h.readHeld(q, 0); !bytes.Equal(got, wanted[i]) {
					t.Fatalf("after %v, the hold on %s has %x, %v", c, q.Name, got, err)
				}
			}
		}
	}
}

// holdAny holds some object and returns its hashes, or nil if that is refused.
func (h holder) holdAny(g *generator, id string) (*pb.HoldRequest, []byte) {
	q := &pb.HoldRequest{Hold: idOf(id), Bucket: "random", Name: g.anyName("name", someNames)}
	found, err := state.LookupObject(h.table, &pb.LookupRequest{Bucket: q.Bucket, Name: q.Name, StatOnly: true})
	if err != nil || found.Object.BlockCount == 0 {
		return nil, nil
	}
	q.Version = found.Object.Version
	hashes, err := h.readHeld(q, 0)
	h.requireNoError(err)
	if h.applyOne(holdCommand(q)).Kind != 0 {
		return nil, nil
	}
	return q, hashes
}
