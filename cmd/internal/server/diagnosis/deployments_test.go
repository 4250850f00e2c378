package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

var rolesWithDisks = []Role{"", Metaserver, Blockserver}

// as makes h1 of site(3, 1) a single role. Separate metaservers do not name their machines.
func as(role Role) change {
	return func(f *Facts) {
		if role == "" {
			return
		}
		f.Role, f.Voters, f.IsSelfReported = role, nil, true
		for _, m := range f.Status.Members {
			m.Machine, m.RaftAddress = "", m.Machine+":7410"
		}
		f.Disks = map[Role][]Disk{Metaserver: {{Path: "/d1", Member: "m1"}}, Blockserver: {{Path: "/d1", Node: 1}}}[role]
	}
}

func silentHere(reason pb.Link_Reason, why string) change {
	return func(f *Facts) {
		m, n := f.Status.Members[0], f.Status.Nodes[0]
		m.Leader, f.Status.Members[1].Leader = false, true
		m.Silent, m.Silence, m.WhySilent = true, reason, why
		n.Reachable, n.Silence, n.WhySilent = false, reason, why
	}
}

func TestEachDeploymentFindsTheSameCauses(t *testing.T) {
	clockBehind := func(f *Facts) { f.IsClockBehind = true }
	for name, c := range map[string]struct {
		changes []change
		// want has the code and the first step of each cause.
		want string
	}{
		"healthy":              {nil, ""},
		"stopped":              {[]change{stopped}, "server-stopped start-server"},
		"a clone":              {[]change{stopped, func(f *Facts) { f.IsClone = true }}, "server-is-clone read"},
		"stopped, wrong clock": {[]change{stopped, clockBehind}, "clock-wrong set-clock, server-stopped start-server"},
		"its disk is missing":  {[]change{stopped, fault(1, Missing)}, "disk-missing check-disk"},
		"its disk hangs":       {[]change{fault(1, Hung)}, "disk-hung check-disk"},
		"its disk is full":     {[]change{fault(1, Full)}, "disk-out-of-space free-space"},
		"files of root":        {[]change{stopped, fault(1, Denied)}, "wrong-owner run"},
		"a firewall here":      {[]change{silentHere(pb.Link_TIMEOUT, "")}, "link-blocked open-link"},
		"a peer is blocked":    {[]change{noLeader, link(2, Blocked)}, "link-blocked open-link"},
		"two dead peers":       {[]change{noLeader, link(2, Silent), link(3, Refused)}, "quorum-lost start-server"},
		"nobody responds":      {[]change{func(f *Facts) { f.Status, f.IsCurrent = nil, false }}, "server-waits wait"},
	} {
		for _, role := range rolesWithDisks {
			var got []string
			for _, f := range Diagnose(with(with(site(3, 1), as(role)), c.changes...)).Causes {
				got = append(got, f.GetCode()+" "+f.GetSteps()[0].GetAction())
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("%s, role %q: got %q, want %q", name, role, got, c.want)
			}
		}
	}
}

func TestASingleRoleGetsNoCommandOfAWholeServer(t *testing.T) {
	changes := []change{func(*Facts) {}, noLeader, lastCopy, func(f *Facts) { f.IsRunning = false }, func(f *Facts) { f.Host = "new" }}
	changes = append(changes, func(f *Facts) { f.Peers, f.Status.NotServing = nil, "rolled back" })
	for how := range faults {
		changes = append(changes, fault(1, how))
	}
	for state := range Foreign + 1 {
		changes = append(changes, link(2, state), func(f *Facts) { *f = with(*f, link(2, state), link(3, state)) })
	}
	for _, role := range []Role{Metaserver, Blockserver} {
		for _, one := range changes {
			for _, other := range changes {
				for _, f := range Diagnose(with(site(3, 1), as(role), one, other)).Causes {
					got := outline(f)
					if strings.Contains(got, "(rebuild") || strings.Contains(got, "--machine") || strings.Contains(got, "--join") {
						t.Fatalf("%s: %s", role, got)
					}
				}
			}
		}
	}
}

func TestTheCodeOfASilenceCountsBeforeItsSentence(t *testing.T) {
	for _, c := range []struct {
		reason               pb.Link_Reason
		why                  string
		isFirewall, isCutOff bool
	}{
		{pb.Link_TIMEOUT, "new words", true, true},
		{pb.Link_STALLED, "new words", true, true},
		{pb.Link_LATE, "", false, true},
		{pb.Link_NO_DISK, "", false, false},
		{pb.Link_REJECTED, advice.SilenceTimeout, false, false},
		{pb.Link_NONE, advice.SilenceTimeout, true, true},
		{pb.Link_NONE, advice.SilenceDisk + "it hangs", false, false},
	} {
		name := fmt.Sprintf("%v and %q", c.reason, c.why)
		for _, role := range rolesWithDisks {
			if causes := Diagnose(with(site(3, 1), as(role), silentHere(c.reason, c.why))).Causes; (len(causes) > 0) != c.isFirewall {
				t.Errorf("%s, role %q: the causes are %v", name, role, causes)
			}
		}
		if got := with(site(3, 1), silentHere(c.reason, c.why), transfers("")).isLeaderCutOff(); got != c.isCutOff {
			t.Errorf("%s: the leader is cut off: %v", name, got)
		}
	}
}
