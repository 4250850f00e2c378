package findings

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// threeMachines returns a healthy cluster of `ashlar server` with two disks on each machine.
func threeMachines() Facts {
	f := healthyFacts()
	label(&f)
	f.Nodes, f.FailedDisks = nil, map[uint32][]*pb.DiskStatus{}
	for i := range uint32(6) {
		n, m := reachableNode(i+1), f.Status.Members[i/2]
		n.Node.Zone, n.Node.Address, m.RaftAddress = m.Machine, fmt.Sprint(m.Machine, ":", i), m.Machine+":9"
		f.Nodes = append(f.Nodes, n)
	}
	return f
}

func TestStepsFollowTheCause(t *testing.T) {
	const forget, remove = "| ashlar disk forget --node 6 insert-disk", "| ashlar node remove --machine host-c"
	for name, c := range map[string]struct {
		reason         string
		isWholeMachine bool
		want           string
	}{
		"a stopped server":  {advice.SilenceRefused, true, "start-server | open-link " + remove},
		"a power cut":       {advice.SilenceTimeout, true, "start-server | open-link " + remove},
		"a renamed host":    {advice.SilenceUnresolved, true, "fix-dns | start-server " + remove},
		"a blocked port":    {advice.SilenceTimeout, false, "open-link | ashlar doctor"},
		"an unmounted disk": {advice.SilenceRefused, false, "check-disk | open-link " + forget},
		"a read-only disk":  {advice.SilenceDisk + "read-only file system", false, "check-disk " + forget},
		"a smaller MTU":     {advice.SilenceStalled, true, "open-link"},
		"failing copies":    {advice.SilenceNoCopies + "timeout; check its log", false, "read"},
		"a wrong clock":     {"it refuses this metaserver: the clock says 1970", true, "read"},
	} {
		f := threeMachines()
		silence(&f, 6)
		f.Nodes[5].Node.WhySilent = c.reason
		f.Nodes[4].Node.Reachable, f.Status.Members[2].Silent = !c.isWholeMachine, c.isWholeMachine
		found := List(f)
		var got []string
		for _, s := range found[slices.IndexFunc(found, func(f *pb.Finding) bool { return f.Subject == "node 6" })].Steps {
			if s.Otherwise {
				got = append(got, "|")
			}
			got = append(got, cmp.Or(s.Command, s.Action))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestSeparateBlockserverIsReplacedByOneCommand(t *testing.T) {
	next := func(f Facts, code string) string {
		found := List(f)
		return found[slices.IndexFunc(found, func(f *pb.Finding) bool { return f.Code == code })].Next
	}
	f := healthyFacts()
	silence(&f, 2)
	if got := next(f, "blockserver-silent"); !strings.Contains(got, "`ashlar disk forget --node 2`") {
		t.Errorf("for a lost node: %s", got)
	}
	f = healthyFacts()
	f.Nodes[1].Node.BadDisks, f.FailedDisks = 1, map[uint32][]*pb.DiskStatus{2: {{Disk: []byte{0xab}, Path: "/d", Missing: true}}}
	if got := next(f, "disk-failed"); !strings.Contains(got, "`ashlar disk forget 2 ab`") || strings.Contains(got, "restart") {
		t.Errorf("for a lost disk: %s", got)
	}
}

// breakAtRandom returns what a metaserver sees of a broken cluster. needed has the nodes that do not work and hold a
// block that no working node has, including blocks whose loss the metaserver cannot have noticed.
func breakAtRandom(random *rand.Rand) (f Facts, needed []*pb.BlockNode) {
	f = threeMachines()
	reasons := []string{"", advice.SilenceRefused, advice.SilenceTimeout, advice.SilenceUnresolved, advice.SilenceDisk + "EIO", "it is odd"}
	hasRoles := random.IntN(3) == 0
	for i, m := range f.Status.Members {
		m.Silent = i > 0 && random.IntN(3) == 0
		if hasRoles {
			m.Machine = ""
		}
	}
	f.Status.Members[0].Leader = !f.Status.Members[1].Silent || !f.Status.Members[2].Silent
	works := map[*pb.BlockNode]bool{}
	for i, n := range f.Nodes {
		switch b, fault := n.Node, random.IntN(20); {
		case fault < 3 || f.Status.Members[i/2].Silent && fault < 16:
			b.Reachable, b.WhySilent, n.Away = false, reasons[random.IntN(len(reasons))], random.IntN(2) == 0
		case fault == 3:
			b.BadDisks, f.FailedDisks[b.Node] = 1, []*pb.DiskStatus{{Disk: []byte{1}, Path: "/d"}}
		case fault == 4:
			b.Answered = false
		case fault == 5:
			b.Suspect = true
		default:
			works[b] = true
		}
	}
	for range 3 {
		var holders []*pb.BlockNode
		for range 1 + random.IntN(3) {
			holders = append(holders, f.Nodes[random.IntN(len(f.Nodes))].Node)
		}
		if !slices.ContainsFunc(holders, func(b *pb.BlockNode) bool { return works[b] }) {
			needed = append(needed, holders...)
		}
		if f.Status.Members[0].Leader && !slices.ContainsFunc(holders, func(b *pb.BlockNode) bool { return b.Reachable && b.BadDisks == 0 }) {
			f.Status.UnreadableBlocks++
		}
	}
	return f, needed
}

func TestNoStepGivesUpALastCopy(t *testing.T) {
	seed := chance.Seed(t)
	random, offered := rand.New(rand.NewPCG(seed, 0)), 0
	givesUp := regexp.MustCompile(`(?:node remove|disk forget|member remove)(?: --node| --machine)? (\S+)`)
	for range 3000 {
		f, needed := breakAtRandom(random)
		for _, found := range List(f) {
			checkSteps(t, found)
			isAlternative := false
			for _, s := range found.Steps {
				isAlternative = isAlternative || s.Otherwise
				target := givesUp.FindStringSubmatch(s.Command + " " + s.Text)
				if target == nil {
					continue
				}
				offered++
				isNeeded := slices.ContainsFunc(needed, func(b *pb.BlockNode) bool { return target[1] == b.Zone || target[1] == numberOf(b) })
				if isNeeded || !isAlternative || !f.Status.Members[0].Leader {
					t.Fatalf("%s advises %q, and these are needed: %v", found.Code, found.Next, needed)
				}
			}
		}
	}
	if offered < 500 {
		t.Errorf("only %d steps gave anything up", offered)
	}
}

var placeholder = regexp.MustCompile("`ashlar [^`]*\\b[A-Z]{2,}\\b[^`]*`")

func checkSteps(t *testing.T, f *pb.Finding) {
	t.Helper()
	if placeholder.MatchString(f.Next) || strings.Contains(f.Next, "--lost") || strings.Contains(f.Next, "--accept-loss") {
		t.Fatalf("%s advises %q", f.Code, f.Next)
	}
	for i, s := range advice.StepsOf(f) {
		if s.Text == "" || s.LosesData || i == 0 && s.Otherwise {
			t.Fatalf("%s has the step %+v", f.Code, s)
		}
	}
}

func TestLostBlocksAreHealedFromExports(t *testing.T) {
	f := healthyFacts()
	f.Status.Counters.ReferencedByCopies[0] = 1
	f.Exports = []*pb.LastExport{
		{Target: "https://s3.example.com/b", StartedUnixMs: 1, Encrypted: true},
		{Target: "nas:/mnt/my usb", StartedUnixMs: 2},
		{Target: "nas:/mnt/my usb (only bucket docs)", StartedUnixMs: 3},
		{Target: "nas:/never-complete"},
	}
	s := List(f)[0].Steps
	if s[0].Command != "ashlar heal --quick --from-export '/mnt/my usb'" || s[0].Host != "nas" ||
		s[1].Command != "" || !strings.Contains(s[1].Text, "--source-key and --age-identity") || !s[2].Otherwise {
		t.Error(s)
	}
}
