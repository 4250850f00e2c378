package findings

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestAdviceAfterALoss: findings count a block once, and advise nothing that cannot work.
func TestAdviceAfterALoss(t *testing.T) {
	lose := func(f *Facts, atRisk, unreadable, lost uint64) {
		f.Status.AtRiskBlocks, f.Status.UnreadableBlocks, f.Status.LostBlocks = atRisk, unreadable, &lost
	}
	fourTwo, _ := protocol.NewCode(4, 2)
	for name, c := range map[string]struct {
		spoil       func(*Facts)
		has, hasNot []string
	}{
		"blocks of sealed stripes are lost": {
			func(f *Facts) { lose(f, 248, 248, 248) },
			[]string{"248 blocks have no copy left", "`ashlar heal`"},
			[]string{"bring back", "no reachable copy", "automatically"},
		},
		"some are lost, and a node is silent": {
			func(f *Facts) { lose(f, 20, 7, 2); silence(f, 1) },
			[]string{"2 blocks have no copy left", "5 blocks have no reachable copy", "start blockserver 1 again", "includes the 2"},
			[]string{"disk list"},
		},
		"the count is not ready": {
			func(f *Facts) { f.Status.UnreadableBlocks, f.Status.AtRiskAtMost = 9, true },
			[]string{"up to 9", "still counting"},
			[]string{"bring back"},
		},
		"a machine that was given up calls": {
			func(f *Facts) {
				lose(f, 1, 1, 1)
				f.RefusedJoins = []RefusedJoin{{Server: "blockserver", Why: "node 5 was removed; its machine may join as a new node", IsRemoved: true}}
			},
			[]string{"--from-disk"},
			[]string{"may join"},
		},
		"too few nodes rebuild a stripe": {
			func(f *Facts) {
				lose(f, 4, 0, 0)
				f.Status.Nodes, f.Codes, f.Status.Counters.StripesByLack = inZones("aabbc"), []*pb.CodeUse{{Code: uint32(fourTwo)}}, []uint64{0, 1}
			},
			[]string{"add blockservers"},
			[]string{"automatically"},
		},
		"a bucket asks for too many copies": {
			func(f *Facts) {
				lose(f, 4, 0, 0)
				f.Status.Counters.ReferencesByRedundancy = []uint64{0, 0, 0, 0, 4, 0}
			},
			[]string{"add blockservers"},
			[]string{"automatically"},
		},
		"a bucket needs a node that is away": {
			func(f *Facts) {
				lose(f, 4, 0, 0)
				silence(f, 2)
				f.Nodes = append(f.Nodes, reachableNode(4))
				f.Nodes[1].Away = true
				f.Status.Counters.ReferencesByRedundancy = []uint64{0, 0, 0, 0, 4, 0}
			},
			[]string{"start blockserver 2 again"},
			[]string{"re-replicated"},
		},
		"a code needs a node that is silent": {
			func(f *Facts) {
				silence(f, 2)
				f.Nodes = append(f.Nodes, reachableNode(4), reachableNode(5), reachableNode(6))
				f.Status.Nodes = inZones("aabbcc")
				f.Codes = []*pb.CodeUse{{Code: uint32(fourTwo)}}
			},
			[]string{"start a new one"},
			[]string{"re-replicated"},
		},
		"the layout is automatic": {
			func(f *Facts) { join(f); f.AutoLayout = true },
			[]string{"automatically"},
			[]string{"ashlar layout"},
		},
	} {
		f := healthyFacts()
		c.spoil(&f)
		var text string
		for _, one := range List(f) {
			text += one.What + " -> " + one.Next + "\n"
		}
		for _, part := range c.has {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q is not in:\n%s", name, part, text)
			}
		}
		for _, part := range c.hasNot {
			if strings.Contains(text, part) {
				t.Errorf("%s: %q is in:\n%s", name, part, text)
			}
		}
	}
}
