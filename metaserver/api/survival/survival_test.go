package survival

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/protocol/pb"
)

// build makes a cluster from a drawing. Blanks separate machines, which are named a, b, c and so on, and commas their
// disks. On a disk, N is a node, V a voter and M a metaserver without a vote. A small letter is a server that is down.
// Each machine is a zone, and has a label as from `ashlar server`, unless change says otherwise.
func build(drawing string, copies, quorum int, change func(*Cluster)) Cluster {
	c := Cluster{Quorum: quorum}
	disk := uint64(0)
	for i, machine := range strings.Fields(drawing) {
		name := string(rune('a' + i))
		for servers := range strings.SplitSeq(machine, ",") {
			disk++
			for _, s := range servers {
				if down := s >= 'a'; s == 'N' || s == 'n' {
					c.Nodes = append(c.Nodes, Node{ID: uint32(len(c.Nodes) + 1), Host: name, Zone: name, Disks: []uint64{disk}, Down: down})
				} else {
					c.Metaservers = append(c.Metaservers, Metaserver{Host: name, Machine: name, Disk: disk, Voter: s == 'V' || s == 'v', Down: down})
				}
			}
		}
	}
	if change != nil {
		change(&c)
	}
	var nodes []placement.Node
	for _, n := range c.Nodes {
		nodes = append(nodes, placement.Node{ID: n.ID, Zone: n.Zone, Machine: n.Host, Weight: 1})
	}
	table := placement.Compute(placement.Input{Nodes: nodes, Redundancy: copies, Spares: 2, Partitions: 256})
	c.Tables = append(c.Tables, Table{copies, slices.Collect(slices.Chunk(table.Places, table.Width))})
	return c
}

func spanZones(c *Cluster) { c.QuorumSpansZones = true }

func asMirror(c *Cluster) { c.Metaservers[len(c.Metaservers)-1].IsMirror = true }

func withoutLabels(c *Cluster) {
	for i := range c.Metaservers {
		c.Metaservers[i].Machine = ""
	}
}

func withZones(zones ...string) func(*Cluster) {
	return func(c *Cluster) {
		for i := range c.Nodes {
			c.Nodes[i].Zone = zones[i%len(zones)]
		}
	}
}

func withStored(sets ...[]uint32) func(*Cluster) { return func(c *Cluster) { c.Stored = sets } }

func TestAMachineWithoutAMetaserverHasItsName(t *testing.T) {
	c := build("VN MN n", 3, 2, func(c *Cluster) { c.Nodes[2].Host = "10.0.0.3" })
	if machines := Usually(c).GetMachines(); !slices.ContainsFunc(machines, func(m *pb.LossOutcome) bool { return m.GetName() == "c" }) {
		t.Errorf("the machines are %v", machines)
	}
}

func TestSurvival(t *testing.T) {
	const (
		well, stops     = " (keeps running, loses no data)", " (stops, loses no data)"
		risky, hurt     = " (keeps running, may lose the newest writes)", " (stops, may lose the newest writes)"
		nothing, sturdy = "a disk nor of this machine", "one disk or one machine" + well
		scattered       = "a disk (some blocks have all their copies on one disk)"
	)
	sentence := func(losses string) string {
		if strings.Contains(losses, " nor ") {
			return "neither the loss of " + losses
		}
		return "the loss of " + losses
	}
	for _, c := range []struct {
		name, drawing  string
		copies, quorum int
		change         func(*Cluster)
		// now is empty if it is the same as usually.
		usually, now string
	}{
		{"one disk", "VN", 1, 1, nil, nothing, ""},
		{"two disks", "VN,VN", 2, 2, nil, "one disk" + stops + ", but not of this machine", ""},
		{"two folders of one disk", "VNVN", 2, 2, nil, "a disk (several data folders are on one disk) nor of this machine", ""},
		{"three disks", "VN,VN,VN", 3, 2, nil, "one disk" + well + ", but not of this machine", ""},
		{"three disks, one dead", "VN,VN,vn", 3, 2, nil, "one disk" + well + ", but not of this machine", "one disk" + stops + ", but not of this machine"},
		{"three disks, one copy", "VN,VN,VN", 1, 1, nil, scattered + " nor of this machine", ""},
		{"three disks, one metaserver", "VN,N,N", 3, 2, nil, "a disk (one disk has all the metadata) nor of this machine", ""},
		{"one metadata disk", "V,N,N,N", 3, 2, nil, "one data disk" + well + ", but not of the metadata disk (needs a restore, loses all changes since the last backup) or of this machine", ""},
		{"two metadata disks", "V,V,N,N,N", 3, 2, nil, "one data disk" + well + ", of one metadata disk" + stops + ", but not of this machine", ""},
		{"a metadata disk in each of three machines", "V,N V,N V,N", 3, 2, spanZones, sturdy, ""},
		{"two machines", "VN MN", 2, 1, nil, "one disk" + hurt + ", of machine a" + hurt + ", of machine b" + risky, ""},
		{"two machines, two disks first", "VN,VN MN", 3, 2, nil, "one disk" + stops + ", of machine a" + hurt + ", of machine b" + well, ""},
		{"two machines, one down", "VN mn", 2, 1, nil, "one disk" + hurt + ", of machine a" + hurt + ", of machine b" + risky, "a disk nor of a machine"},
		{"a mirror", "VN MN", 2, 1, asMirror, "one disk" + stops + ", of machine a" + stops + ", of machine b" + well, ""},
		{"a mirror, two disks first", "VN,VN MN", 3, 2, asMirror, "one disk" + stops + ", of machine a" + stops + ", of machine b" + well, ""},
		{"a mirror that is behind", "VN MN", 2, 1, func(c *Cluster) {
			asMirror(c)
			c.IsMirrorBehind = true
		}, "one disk" + stops + ", of machine a" + stops + ", of machine b" + well, "one disk" + hurt + ", of machine a" + hurt + ", of machine b" + risky},
		{"three machines", "VN VN VN", 3, 2, spanZones, sturdy, ""},
		{"three machines, one down", "VN VN vn", 3, 2, spanZones, sturdy, "one disk or one machine" + stops},
		{"three machines of many disks", "VN,N,N VN,N VN,N N", 3, 2, spanZones, sturdy, ""},
		{"a quorum in two zones", "VN,N V V N n", 3, 2, spanZones, sturdy, "one disk" + stops + ", of machine a or d" + stops + ", of machine b or c" + well},
		{"five voters, one down", "VN VN VN VN vn", 3, 2, nil, sturdy, ""},
		{"a block with one copy", "VN VN VN", 3, 2, withStored([]uint32{1, 2, 3}, []uint32{2}), sturdy, "machine a or c" + well + ", but not of " + scattered + " or of machine b"},
		{"a block that was written during an outage", "VN,N,N VN VN", 3, 2, withStored([]uint32{1, 2, 3}), sturdy, "one disk" + well + ", of machine b or c" + well + ", but not of machine a"},
		{"a block with one copy beyond the sample", "VN VN VN", 3, 2, func(c *Cluster) { c.FewestCopies = 1 }, sturdy, scattered + " nor of a machine"},
		{"a node that has lost a disk", "VN VN VN", 2, 2, func(c *Cluster) { c.Stored, c.Nodes[0].Doubtful = [][]uint32{{1, 2}}, true }, sturdy, "machine a or c" + well + ", but not of " + scattered + " or of machine b"},
		{"a bucket with one copy", "VN VN VN", 3, 2, func(c *Cluster) { c.Tables = []Table{{1, [][]uint32{{1}, {2}, {3}}}} }, scattered + " nor of a machine", ""},
		{"one metaserver for many machines", "V N N N N", 3, 2, withoutLabels, "one machine" + well + ", but not of a disk (one disk has all the metadata) or of machine a", ""},
		{"no zones", "VN,N,N VN,N,N VN,N,N", 3, 2, withZones(""), sturdy, ""},
		{"three zones", "VN VN VN N N N", 3, 2, withZones("x", "y", "z"), sturdy + ", of one zone" + well, ""},
		{"two zones", "VN VN VN N N N", 3, 2, withZones("x", "y"), sturdy + ", of one zone" + hurt, ""},
		{"metaservers outside the zones", "V V V N N N N", 3, 2, func(c *Cluster) {
			withoutLabels(c)
			withZones("x", "y")(c)
		}, sturdy + "; the loss of a zone is not judged, because the metaserver on a has no --zone", ""},
		{"containers on one disk", "VN VN VN", 3, 2, func(c *Cluster) {
			for i := range 3 {
				c.Nodes[i].Disks, c.Metaservers[i].Disk = []uint64{7}, 7
			}
		}, "one machine" + well + ", but not of a disk (several data folders are on one disk)", ""},
		{"servers that do not name their disks", "VN,VN,VN", 3, 2, func(c *Cluster) {
			for i := range 3 {
				c.Nodes[i].Disks, c.Metaservers[i].Disk = nil, 0
			}
		}, nothing, ""},
		{"nodes of several disks", "VN VN V", 2, 2, func(c *Cluster) {
			c.Nodes[0].Disks, c.Nodes[1].Disks = []uint64{1, 11}, []uint64{2, 12}
		}, "one disk" + well + ", of machine c" + well + ", of machine a or b" + stops, ""},
	} {
		cluster := build(c.drawing, c.copies, c.quorum, c.change)
		if c.now == "" {
			c.now = c.usually
		}
		if got := Usually(cluster).GetText(); got != sentence(c.usually) {
			t.Errorf("%s: usually %s\nwant the loss of %s", c.name, got, c.usually)
		}
		if got := Now(cluster).GetText(); got != sentence(c.now) {
			t.Errorf("%s: now %s\nwant the loss of %s", c.name, got, c.now)
		}
	}
	if s := Usually(build("VN,VN,vn", 3, 2, func(c *Cluster) { c.Nodes[2].Disks = nil })); s != nil {
		t.Errorf("with a disk that was never seen: %v", s)
	}
	if s := Now(Cluster{}); s.GetDisk().GetData() != pb.LossOutcome_LOST {
		t.Errorf("a cluster without servers survives %v", s)
	}
}

func TestWhyNotStop(t *testing.T) {
	for _, c := range []struct {
		drawing        string
		copies, quorum int
		change         func(*Cluster)
		node           uint32
		want           string
	}{
		{"VN", 1, 1, withoutLabels, 1, "without it too few blockservers are left for the write quorum of 1"},
		{"VN,N", 2, 2, withoutLabels, 2, "the write quorum of 2"},
		{"VN,VN,VN", 3, 2, withoutLabels, 1, ""},
		{"VN,VN,VN", 3, 2, nil, 1, "`ashlar server` of its machine, and without that the metaservers have no quorum"},
		{"VN MN", 2, 1, nil, 1, "the metaservers have no quorum"},
		{"VN MN", 2, 1, nil, 2, ""},
		{"VN MN,N", 3, 2, nil, 2, "too few blockservers"},
		{"VN,N VN,N VN,N", 3, 2, nil, 1, ""},
		{"VN,N VN,N vN,N", 3, 2, nil, 1, "the metaservers have no quorum; a metaserver on c does not respond"},
		{"VN N n", 3, 2, withoutLabels, 1, "the write quorum of 2; node 3 does not respond"},
		{"VN N n n", 3, 2, withoutLabels, 1, "; node 3 does not respond; node 4 does not respond"},
		{"VN,N VN,N VN,n", 3, 2, withStored([]uint32{1, 6}), 1, "some blocks cannot be read; node 6 does not respond"},
		{"VN,N VN,N VN,N", 3, 2, withStored([]uint32{1, 2}), 1, "some blocks cannot be read"},
		{"VN VN VN", 3, 2, func(c *Cluster) {
			for i := range 3 {
				c.Nodes[i].Host, c.Metaservers[i].Host = "one", "one"
			}
		}, 1, ""},
	} {
		got := whyNotStop(build(c.drawing, c.copies, c.quorum, c.change), c.node)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("node %d of %q: %q, want %q", c.node, c.drawing, got, c.want)
		}
	}
}

func TestBrokenLinksTakeAPromiseAway(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Cluster)
		// needed has the machines without which the cluster stops, and why is in the refusal to stop the last.
		needed, why string
	}{
		"between two voters":    {func(c *Cluster) { c.BrokenLinks = [][2]int{{0, 1}} }, "c", "metaservers on a and b cannot reach each other"},
		"of one voter":          {func(c *Cluster) { c.BrokenLinks = [][2]int{{0, 1}, {2, 0}} }, "bc", "no quorum"},
		"from a gateway":        {func(c *Cluster) { c.Gateways = []Gateway{{"a", []uint32{2}}} }, "c", "gateway on a cannot reach node 2"},
		"of a useless gateway":  {func(c *Cluster) { c.Gateways = []Gateway{{"a", []uint32{2, 3}}} }, "", ""},
		"of a separate gateway": {func(c *Cluster) { c.Gateways = []Gateway{{"edge", []uint32{2}}} }, "ac", "too few blockservers"},
	} {
		cluster, needed := build("VN VN VN", 3, 2, c.change), ""
		for _, m := range Now(cluster).GetMachines() {
			if !m.GetKeepsRunning() {
				needed += m.GetName()
			}
		}
		why := whyNotStop(cluster, 3)
		if needed != c.needed || !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("a link %s: the cluster needs %q, and node 3 may not stop because %q", name, needed, why)
		}
		if !Usually(cluster).GetMachine().GetKeepsRunning() {
			t.Errorf("a link %s changes what the cluster usually survives", name)
		}
	}
}

func TestHostOf(t *testing.T) {
	for address, want := range map[string]string{"127.0.0.2:1": "localhost", "[::1]:1": "localhost", "Host1:7400": "host1", "10.0.0.1:1": "10.0.0.1"} {
		if got := HostOf(address); got != want {
			t.Errorf("%s is on %s, not %s", address, got, want)
		}
	}
}

func TestAStopSaysWhetherWaitingHelps(t *testing.T) {
	breakLink := func(c *Cluster) {
		withoutLabels(c)
		c.BrokenLinks = [][2]int{{1, 2}}
	}
	for name, c := range map[string]struct {
		cluster  Cluster
		want     string
		isAlways bool
	}{
		"one of three":  {build("VN VN VN", 3, 2, withoutLabels), "", false},
		"the only one":  {build("VN N N", 3, 2, withoutLabels), "no quorum", true},
		"a silent one":  {build("VN VN vN", 3, 2, withoutLabels), "no quorum", false},
		"a broken link": {build("VN VN VN", 3, 2, breakLink), "cannot reach each other", false},
	} {
		s := JudgeStop(c.cluster, nil, []int{0})
		if !strings.Contains(s.Why, c.want) || (s.Why == "") != (c.want == "") || s.IsAlways != c.isAlways || len(s.Nodes) > 0 {
			t.Errorf("%s: %+v", name, s)
		}
	}
	if s := JudgeStop(build("vN VN vN", 3, 2, withoutLabels), nil, []int{0}); !s.HasVoter || s.Why == "" || s.IsAlways {
		t.Errorf("a voter that seems to be down, although the leader has its quorum: %+v", s)
	}
	if s := JudgeStop(build("VN,N VN,N VN,N", 3, 2, nil), []uint32{3}, nil); !slices.Equal(s.Nodes, []uint32{3, 4}) || !s.HasVoter {
		t.Errorf("a node of `ashlar server` stops with %+v", s)
	}
}

func whyNotStop(c Cluster, id uint32) string { return JudgeStop(c, []uint32{id}, nil).Why }
