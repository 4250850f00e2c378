package findings

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// outline writes symptoms in brackets.
func outline(found []*pb.Finding) string {
	var words []string
	for _, f := range found {
		if f.Cause == "" {
			words = append(words, f.Code)
		} else {
			words = append(words, "("+f.Code+")")
		}
	}
	return strings.Join(words, " ")
}

func TestOneCauseHasOneFinding(t *testing.T) {
	killMachine := func(f *Facts) {
		silence(f, 5, 6)
		f.Status.Members[2].Silent, f.Status.AtRiskBlocks = true, 9
	}
	const deadMachine = "machine-silent (blockserver-silent) (blockserver-silent) (blocks-at-risk) (no-spare-metaserver) (metaserver-silent)"
	for name, c := range map[string]struct {
		spoil func(*Facts)
		want  string
	}{
		"a dead machine": {killMachine, deadMachine},
		"a dead machine with separate roles": {func(f *Facts) {
			killMachine(f)
			for _, m := range f.Status.Members {
				m.ClientAddress, m.Machine = m.Machine+":7400", ""
			}
		}, deadMachine},
		"a dead machine whose zone has its name, and another machine": {func(f *Facts) {
			killMachine(f)
			for _, n := range f.Nodes {
				n.Node.Machine = n.Node.Zone
			}
			f.Nodes[2].Node.Zone, f.Nodes[3].Node.Zone = f.Nodes[4].Node.Zone, f.Nodes[4].Node.Zone
		}, deadMachine},
		"a smaller MTU": {func(f *Facts) {
			killMachine(f)
			f.Status.Members[2].WhySilent, f.Nodes[4].Node.WhySilent, f.Nodes[5].Node.WhySilent = advice.SilenceStalled, advice.SilenceStalled, advice.SilenceStalled
		}, deadMachine},
		"a dead disk": {func(f *Facts) {
			killMachine(f)
			f.Nodes[4].Node.Reachable, f.Nodes[5].Node.Scrub = true, &pb.Scrub{Problem: "no disk works"}
		}, "blockserver-silent (blocks-at-risk) (no-spare-metaserver) (metaserver-silent) (scrub-stuck)"},
		"two dead disks": {func(f *Facts) {
			silence(f, 1, 3)
			f.Status.AtRiskBlocks, f.Status.UnreadableBlocks = 9, 1
		}, "blockserver-silent (blocks-unreadable) (blocks-at-risk) blockserver-silent"},
		"no quorum": {func(f *Facts) {
			f.Status.Members[0].Leader, f.Status.Members[1].Silent, f.Status.Members[2].Silent = false, true, true
		}, "no-leader (metaserver-silent) (metaserver-silent)"},
		"full disks": {func(f *Facts) {
			f.Nodes = f.Nodes[:3]
			f.Nodes[0].Full, f.Nodes[1].Full = true, true
		}, "no-write-quorum (blockserver-full) (blockserver-full)"},
		"one wrong clock": {func(f *Facts) {
			f.Clocks = append(f.Clocks, Clock{"blockserver 5 (host-c:4)", time.Hour}, Clock{"blockserver 6 (host-c:5)", time.Hour})
		}, "clock-wrong (clock-wrong)"},
	} {
		f := threeMachines()
		c.spoil(&f)
		if got := outline(List(f)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestEachSymptomFollowsACauseThatIsAsSevere(t *testing.T) {
	for seed := range uint64(2000) {
		f, _ := breakAtRandom(rand.New(rand.NewPCG(seed, 0)))
		var cause *pb.Finding
		for _, one := range List(f) {
			if one.Cause == "" {
				cause = one
			} else if one.Cause != advice.KeyOf(cause) || one.Severity < cause.Severity {
				t.Fatalf("seed %d: %v follows %v", seed, one, cause)
			}
		}
	}
}

func TestATakenAddressLeadsToTheFolder(t *testing.T) {
	f := healthyFacts()
	silence(&f, 3)
	f.Nodes[2].Node.WhySilent = "node 4 responds at the address of node 3; " + advice.SilenceReplaced
	f.DiskPaths = map[uint32]string{3: "/srv/blocks"}
	if first := List(f)[0]; !strings.Contains(first.What, "wrong or empty folder") || !strings.Contains(first.Steps[0].Text, "on x, see that /srv/blocks") {
		t.Error(first)
	}
}
