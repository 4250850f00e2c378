package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func sampleZoneLoss() *record.Command {
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		Algorithm: state.LayoutAlgorithm, TableDigest: make([]byte, protocol.HashSize), AcceptZoneLoss: true,
	}}}
}

func sampleRefusedZone() sample {
	return sample{"Node with a refused zone", &record.Node{ZoneRefused: true, FormerZone: new("former")}}
}

// zoneBed has a node for each letter of its zones, and restarts them.
type zoneBed struct {
	*stripeBed
	starts uint32
}

// newZoneBed stores four blocks as copies, or with coded in a stripe of 4+2.
func newZoneBed(t *testing.T, level uint32, zones string, coded bool) *zoneBed {
	const fourTwo protocol.Code = 4<<8 | 2
	b := &zoneBed{stripeBed: &stripeBed{machine: newMachine(t)}}
	b.bootstrapAt(level, 0)
	for i, zone := range zones {
		b.start(uint32(i+1), string(zone))
	}
	if blocks := madeUpBlocks("a", 4); coded {
		b.mustApply(bucketCodeCommand("coded", fourTwo))
		b.put("a", blocks)
		b.encode(fourTwo, blocks.Hashes)
	} else {
		b.mustApply(commitCommand(blocksRequest(manyBlocks("", 4), claimsOf(4, b.Version(), 1, 2, 3))))
	}
	return b
}

func (b *zoneBed) start(node uint32, zone string) (refused bool) {
	b.starts++
	c := registerCommand(node, b.starts)
	c.GetRegister().Zone = zone
	return b.mustApply(c).GetRegister().GetZoneRefused()
}

func (b *zoneBed) zones() (zones string) {
	for _, n := range b.placing().Nodes {
		zones += n.Zone
	}
	return zones
}

func (b *zoneBed) setZone(node uint32, zone string, accept bool) (*record.Result, []string) {
	plan, err := state.PlanLayout(b.table, []*pb.NodeChange{{Node: node, Kind: pb.NodeChange_ZONE, Zone: zone}})
	b.require(err)
	return b.applyOne(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest, AcceptZoneLoss: accept,
	}}}), plan.Risks
}

func TestZoneChangeKeepsZoneSurvival(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		before, after string
		coded         bool
		loss          string
	}{
		{"abb", "bbb", false, `all copies of the 4 blocks would be in the zone "b"`},
		{"abc", "bbc", false, ""},
		{"aaa", "baa", false, ""},
		{"aabbcc", "babbcc", true, "more than 2 shards of the 1 stripes of the erasure code 4+2"},
		{"aaabbcc", "baabbcc", true, ""},
	} {
		t.Run(c.before, func(t *testing.T) {
			b, refused := newZoneBed(t, 4, c.before, c.coded), c.loss != ""
			r, risks := b.setZone(1, "b", false)
			if refused != (protocol.Kind(r.Kind) == protocol.PreconditionFailed) || refused == (b.zones() == c.after) ||
				!strings.Contains(r.Detail, c.loss) || strings.Join(risks, "") != r.Detail {
				t.Errorf("a change of layout gives %s: %v; the plan said %q", b.zones(), r, risks)
			}

			b = newZoneBed(t, 4, c.before, c.coded)
			for range 2 {
				if b.start(1, "b") != refused || refused == (b.zones() == c.after) {
					t.Errorf("a start gives %s", b.zones())
				}
			}
			if r, _ := b.setZone(1, "b", true); r.Kind != 0 || b.start(1, "b") || b.zones() != c.after {
				t.Errorf("an accepted loss gives %s: %v", b.zones(), r)
			}

			b = newZoneBed(t, 3, c.before, c.coded)
			if r, _ := b.setZone(1, "b", false); r.Kind != 0 || b.start(2, "b") || b.zones()[:2] != "bb" {
				t.Errorf("level 3 gives %s: %v", b.zones(), r)
			}
		})
	}
}

func TestZoneCanBeRenamed(t *testing.T) {
	b := newZoneBed(t, 4, "aaa", false)
	if b.start(1, "x") || b.start(2, "x") || b.start(3, "x") || b.zones() != "xxx" {
		t.Errorf("the zones are %s", b.zones())
	}
	if b.start(1, "y") || !b.start(1, "x") || b.start(1, "y") || b.zones() != "yxx" {
		t.Errorf("after a split and a refused merge, the zones are %s", b.zones())
	}
}

func TestSplitZoneIsNotRenamed(t *testing.T) {
	b := newZoneBed(t, 4, "aaa", false)
	if b.start(1, "x") || b.start(2, "x") || b.start(3, "a") || !b.start(3, "x") || b.zones() != "xxa" {
		t.Errorf("the zones are %s", b.zones())
	}
}
