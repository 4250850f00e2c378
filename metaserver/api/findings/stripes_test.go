package findings

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// inZones returns a node for each letter, which is its zone.
func inZones(letters string) (nodes []*pb.BlockNode) {
	for _, zone := range letters {
		nodes = append(nodes, &pb.BlockNode{Zone: string(zone), State: pb.NodeState_NODE_STATE_UP})
	}
	return nodes
}

func TestStripes(t *testing.T) {
	code, _ := protocol.NewCode(4, 2)
	for _, c := range []struct {
		name, zones      string
		spoil            func(*Facts)
		code, what, next string
	}{
		{name: "three zones", zones: "aabbcc"},
		{name: "one machine", zones: "aaaaaa"},
		{name: "a second zone", zones: "aaaaaab", code: "code-needs-zones", what: "one of the 2 zones", next: "--code 4+2 --accept-zone-loss"},
		{name: "a small third zone", zones: "aaabbbc", code: "code-needs-zones"},
		{name: "an accepted risk", zones: "aaabbb", spoil: func(f *Facts) { f.Codes[0].AcceptsZoneLoss = true }},
		{name: "no bucket has the code", zones: "abc", spoil: func(f *Facts) { f.Codes = nil }},
		{name: "a refused zone", zones: "aabbcc", spoil: func(f *Facts) {
			f.Nodes[0].Node.RefusedZone = new("b")
		}, code: "zone-refused", what: `node 1 has started with the zone "b"`, next: `--zone 1=b`},
		{name: "a conversion", zones: "aabbcc", spoil: func(f *Facts) {
			f.Converting = []Converting{{"photos", code, 0, 2, 7}}
		}, code: "converting", what: "bucket photos are being converted to the code 4+2: 2 of 7"},
		{name: "a higher replication factor", zones: "aabbcc", spoil: func(f *Facts) {
			f.Converting = []Converting{{"ledger", 0, 5, 2, 7}}
		}, code: "converting", what: "bucket ledger are being converted to the replication factor 5: 2 of 7"},
		{name: "a search for buckets to convert", zones: "aabbcc", spoil: func(f *Facts) {
			f.Converting = []Converting{{}}
		}, code: "converting", what: "the buckets are being checked"},
		{name: "some born stripes", zones: "aabbcc", spoil: func(f *Facts) { f.Status.Counters.BornStripes = state.MaxBornStripes - 1 }},
		{"too many born stripes", "aabbcc", func(f *Facts) {
			f.Status.Counters.BornStripes = state.MaxBornStripes
		}, "parity-unchecked", "gateways write copies", "--class seal"},
		{"wrong parity", "aabbcc", func(f *Facts) {
			f.Status.WrongParity = &pb.WrongParity{Stripes: 2, LastUnixMs: f.Now.UnixMilli()}
		}, "parity-wrong", "for 2 stripes", "test the memory"},
		{name: "wrong parity long ago", zones: "aabbcc", spoil: func(f *Facts) {
			f.Status.WrongParity = &pb.WrongParity{Stripes: 2, LastUnixMs: f.Now.Add(-wrongParityShown).UnixMilli()}
		}},
		{"a removed node", "aabbcc", func(f *Facts) {
			f.Status.Nodes[0].State = pb.NodeState_NODE_STATE_REMOVED
		}, "code-needs-nodes", "needs 6 blockservers, and the layout has 5", "add blockservers"},
		{"a crowded zone", "aabbcc", func(f *Facts) { f.HasCrowdedStripes = true }, "stripes-crowded", "in one zone", "--class move"},
		{"a crowded zone and a pause", "aabbcc", func(f *Facts) {
			f.HasCrowdedStripes, f.Status.PausedClasses = true, 1<<state.ClassMove
		}, "stripes-crowded paused", "in one zone", "`ashlar resync resume move`"},
		{"lost pieces", "aabbcc", func(f *Facts) {
			f.Status.Counters.StripesByLack, f.Status.Counters.StripesByStrength = []uint64{7, 2, 1}, []uint64{0, 1, 2, 7}
		}, "stripes-degraded", "3 stripes have lost", "automatically"},
		{"a pause", "aabbcc", func(f *Facts) {
			f.Status.Counters.StripesByLack, f.Status.PausedClasses = []uint64{0, 1}, 1<<state.ClassRebuild
		}, "stripes-degraded paused", "1 stripe has lost", "`ashlar resync resume rebuild`"},
		{"too many lost pieces", "aabbcc", func(f *Facts) {
			f.Status.Counters.StripesByLack, f.Status.Counters.StripesByStrength = []uint64{7, 0, 0, 1}, []uint64{1, 0, 0, 7}
		}, "stripes-broken", "1 stripe has too few", "ashlar scrub damaged"},
	} {
		f := healthyFacts()
		f.Status.Nodes, f.Codes = inZones(c.zones), []*pb.CodeUse{{Code: uint32(code)}}
		f.Status.Counters.StripesByLack, f.Status.Counters.StripesByStrength = []uint64{7}, []uint64{0, 0, 0, 7}
		if c.spoil != nil {
			c.spoil(&f)
		}
		found := List(f)
		var codes []string
		for _, one := range found {
			codes = append(codes, one.Code)
		}
		if strings.Join(codes, " ") != c.code || len(found) > 0 && (!strings.Contains(found[0].What, c.what) || !strings.Contains(found[0].Next, c.next)) {
			t.Errorf("%s: %v", c.name, found)
		}
	}
}

func TestPausedConversionSaysHowItGoesOn(t *testing.T) {
	f := healthyFacts()
	f.Converting, f.Status.PausedClasses = []Converting{{Bucket: "photos", Objects: 7}}, 1<<state.PausedConvert
	found := List(f)
	if len(found) != 2 || found[0].Code != "paused" || found[1].Code != "converting" || !strings.Contains(found[1].Next, "`ashlar resync resume convert`") {
		t.Error(found)
	}
}
