package diagnosis

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// site returns the facts of h1 in a healthy cluster in which every disk votes.
func site(machines, disks int) Facts {
	f := Facts{Status: &pb.ClusterStatus{}, IsCurrent: true}
	f.Machine = Machine{Name: "h1", Host: "h1", Cluster: protocol.ID{1}, IsRunning: true, Uptime: time.Hour, User: "7:7"}
	for i := range machines * disks {
		host, id, node := fmt.Sprint("h", 1+i/disks), fmt.Sprint("m", i+1), uint32(i+1)
		f.Voters = append(f.Voters, id)
		f.Status.Members = append(f.Status.Members, &pb.MetaMember{Id: id, Machine: host, ClientAddress: host + ":7400", Voter: true, Leader: i == 0})
		f.Status.Nodes = append(f.Status.Nodes, &pb.BlockNode{Node: node, Zone: host, Address: host + ":7420", Reachable: true})
		if i < disks {
			f.Disks = append(f.Disks, Disk{ID: fmt.Sprint(node), Path: fmt.Sprint("/d", node), Node: node, Member: id, HasMetadata: true})
		} else {
			f.Peers = append(f.Peers, host+":7400")
		}
	}
	return f
}

type change = func(*Facts)

func noLeader(f *Facts) { f.Status.Members[0].Leader, f.IsCurrent = false, false }

func stopped(f *Facts) { f.Status, f.IsCurrent, f.IsRunning, f.Voters = nil, false, false, nil }

func lastCopy(f *Facts) { f.Status.UnreadableBlocks = 1 }

func fault(disk int, how Fault) change { return func(f *Facts) { f.Disks[disk-1].Fault = how } }

func link(host int, state LinkState) change {
	return func(f *Facts) {
		f.Status.Nodes[host-1].Reachable, f.Status.Members[host-1].Silent = false, true
		f.Links = append(f.Links, Link{Machine: fmt.Sprint("h", host), Address: fmt.Sprint("h", host, ":7400"), State: state})
	}
}

func otherTime(f *Facts) {
	for i := range f.Links {
		f.Links[i].HasClock, f.Links[i].Ahead = true, 1000*time.Hour
	}
}

func with(f Facts, changes ...change) Facts {
	for _, apply := range changes {
		apply(&f)
	}
	return f
}

// outline writes "|" before an alternative, and "!" after a step that loses data.
func outline(f *pb.Finding) string {
	words := []string{f.GetCode() + ":"}
	for _, s := range f.GetSteps() {
		if s.GetOtherwise() {
			words = append(words, "|")
		}
		word := s.GetAction()
		if word == "run" {
			word = "(" + strings.TrimPrefix(s.GetCommand(), "ashlar ") + ")"
		}
		if s.GetLosesData() {
			word += "!"
		}
		words = slices.Concat(words, []string{word}, s.GetServerFlags())
	}
	return strings.Join(words, " ")
}

func TestTheFirstCause(t *testing.T) {
	onSSD := func(f *Facts) { f.Disks[0].Member, f.Disks[0].HasMetadata, f.Disks[1].MetadataOnly = "", false, true }
	afterClone := func(f *Facts) {
		f.Status.Members[2].ClientAddress, f.Status.Members[2].Silent = "clone:7400", true
		f.Status.Members = append(f.Status.Members, &pb.MetaMember{Id: "m4", Machine: "h3", ClientAddress: "h3:7400"})
	}
	const rebuild = "needs-rebuild: stop-server (rebuild --data /d1) start-server | (rebuild --data /d1 --accept-loss)! start-server"
	for name, c := range map[string]struct {
		facts Facts
		want  string
	}{
		"healthy":                {site(3, 1), ""},
		"stopped":                {with(site(1, 1), stopped), "server-stopped: start-server"},
		"the only disk hangs":    {with(site(1, 1), fault(1, Hung)), "disk-hung: check-disk | read"},
		"one of three disks":     {with(site(1, 3), fault(2, Failing)), "disk-error: check-disk | (disk forget /d2) insert-disk"},
		"an empty disk is there": {with(site(1, 3), fault(2, Missing), func(f *Facts) { f.Disks[1].HasEmptyDisk = true }), "disk-missing: check-disk | (disk forget /d2)"},
		"a last copy":            {with(site(1, 3), fault(2, Failing), lastCopy), "disk-error: check-disk | read"},
		"one of two disks":       {with(site(1, 2), fault(2, Missing), noLeader), "disk-missing: check-disk | (disk forget /d2) insert-disk"},
		"files of root":          {with(site(1, 1), fault(1, Denied), stopped), "wrong-owner: (chown -R 7:7 /d1) restart-server"},
		"damage with peers":      {with(site(1, 3), fault(2, DamagedMetadata)), "files-damaged: wait"},
		"damage alone":           {with(site(1, 1), fault(1, DamagedMetadata), noLeader), rebuild},
		"rolled back":            {with(site(1, 1), func(f *Facts) { f.Status.NotServing = "rolled back" }), rebuild},
		"a stopped peer":         {with(site(3, 1), link(2, Refused)), "server-stopped: start-server | open-link"},
		"a dead peer":            {with(site(3, 1), link(2, Silent)), "machine-unreachable: start-server | open-link | (node remove --machine h2)"},
		"its last copy":          {with(site(3, 1), link(2, Silent), lastCopy), "machine-unreachable: start-server | open-link"},
		"a firewall there":       {with(site(3, 1), link(2, Blocked)), "link-blocked: open-link"},
		"a firewall here":        {with(site(3, 1), func(f *Facts) { f.Status.Nodes[0].Reachable = false }), "link-blocked: open-link | fix-dns"},
		"no DNS":                 {with(site(3, 1), link(2, NoDNS), link(3, NoDNS), noLeader), "name-unresolved: fix-dns"},
		"the clock here":         {with(site(3, 1), link(2, Open), link(3, Open), otherTime, noLeader), "clock-wrong: set-clock"},
		"after a clone":          {with(site(3, 1), afterClone), "metaserver-left-behind: (member remove m3)"},
		"damage on a nearly full disk": {
			with(site(1, 1), fault(1, DamagedMetadata), stopped, func(f *Facts) { f.Disks[0].LacksSpace = true }),
			strings.Replace(rebuild, "stop-server", "free-space stop-server", 1),
		},
		"renamed, and the start hangs": {
			with(site(1, 1), fault(1, Hung), stopped, func(f *Facts) { f.ListenError = "no such host" }),
			"disk-hung: check-disk start-server | read",
		},
		"read-only beside a dead disk": {
			with(site(1, 2), fault(1, ReadOnly), fault(2, Failing), noLeader),
			"disk-read-only: stop-server check-disk start-server | read",
		},
		"read-only beside other machines": {
			with(site(3, 1), fault(1, ReadOnly)),
			"disk-read-only: check-disk | (disk forget /d1) insert-disk",
		},
		"renamed": {
			with(site(3, 1), link(2, UnknownName), link(3, UnknownName), noLeader, func(f *Facts) { f.Host = "new" }),
			"address-changed: restart-server --join new restart-server --join new | read",
		},
		"two dead peers": {
			with(site(3, 1), link(2, Silent), link(3, Refused), noLeader),
			"quorum-lost: start-server | start-server | open-link | read (node remove --machine h2,h3 --accept-loss)!",
		},
		"two dead disks": {
			with(site(1, 3), fault(2, Missing), fault(3, Failing), noLeader),
			"quorum-lost: check-disk | check-disk | read (disk forget /d2 /d3 --accept-loss)! insert-disk insert-disk",
		},
		"a dead SSD": {
			with(site(1, 2), onSSD, fault(2, Failing), stopped),
			"metadata-missing: check-disk start-server | stop-server insert-disk (rebuild --data /d1 --data /d2) start-server | " +
				"(rebuild --data /d1 --data /d2 --accept-loss)! start-server",
		},
	} {
		got := ""
		if causes := Diagnose(c.facts).Causes; len(causes) > 0 {
			got = outline(causes[0])
		}
		if got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestNothingIsGivenUpBesideACauseThatCanBeMended(t *testing.T) {
	var all []Facts
	for state := range Foreign + 1 {
		all = append(all, with(site(3, 1), link(2, Open), otherTime, link(3, state), noLeader))
		for _, mendable := range []change{link(2, Blocked), link(2, NoDNS), fault(1, Full), fault(1, ReadOnly)} {
			all = append(all, with(site(3, 1), mendable, link(3, state), noLeader))
		}
	}
	for how := range faults {
		for _, mendable := range []Fault{Full, ReadOnly, Denied} {
			all = append(all, with(site(1, 3), fault(1, how), fault(2, mendable), noLeader))
		}
	}
	for _, facts := range all {
		causes := Diagnose(facts).Causes
		if len(causes) == 0 {
			t.Errorf("no cause in %+v", facts)
		}
		for _, f := range causes {
			if got := outline(f); strings.Contains(got, "!") || strings.Contains(got, "forget") || strings.Contains(got, "remove") {
				t.Errorf("%+v %+v: %s", facts.Disks, facts.Links, got)
			}
		}
	}
}

func TestAVoterThatServesNoReadsMayBeAnOlderCopy(t *testing.T) {
	for _, serves := range []bool{false, true} {
		f := with(site(1, 2), fault(2, Missing), noLeader, func(f *Facts) { f.ServesReads = serves })
		if next := Diagnose(f).Causes[0].GetNext(); strings.Contains(next, "older copy") == serves {
			t.Errorf("serves reads: %v: %s", serves, next)
		}
	}
}

func TestProbes(t *testing.T) {
	peer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderCluster, protocol.ID{1}.String())
		w.Header().Set("Date", time.Now().Add(48*time.Hour).UTC().Format(http.TimeFormat))
	}))
	defer peer.Close()
	found := probePort(t.Context(), peer.Listener.Addr().String())
	refused, dropped := port{err: syscall.ECONNREFUSED}, port{err: os.ErrDeadlineExceeded}
	for i, c := range []struct {
		ports   []port
		isUp    bool
		cluster byte
		want    LinkState
	}{
		{[]port{found}, true, 1, Open},
		{[]port{found}, true, 2, Foreign},
		{[]port{found, refused}, true, 1, PartlyOpen},
		{[]port{refused, refused}, false, 1, Refused},
		{[]port{found, dropped}, false, 1, Blocked},
		{[]port{dropped}, true, 1, Blocked},
		{[]port{dropped}, false, 1, Silent},
	} {
		var l Link
		l.judge(c.ports, c.isUp, protocol.ID{c.cluster})
		if l.State != c.want || c.want == Open && l.Ahead.Round(time.Hour) != 48*time.Hour {
			t.Errorf("case %d: %+v", i, l)
		}
	}
}

func TestTheMirrorGivesUpNoMachineThatHasAVoterLeft(t *testing.T) {
	for _, hasVoterLeft := range []bool{true, false} {
		f := with(site(2, 1), link(2, PartlyOpen), noLeader)
		f.Status.Members[0].Voter, f.Voters = false, []string{"m2", "m3"}
		f.Status.Members = append(f.Status.Members, &pb.MetaMember{Id: "m3", Machine: "h2", ClientAddress: "h2:7401", Voter: true, Silent: !hasVoterLeft})
		cause := Diagnose(f).Causes[0]
		for _, words := range []string{"store is down", "--accept-loss"} {
			if strings.Contains(cause.String(), words) == hasVoterLeft {
				t.Errorf("a voter is left: %v: %v", hasVoterLeft, cause)
			}
		}
	}
}
