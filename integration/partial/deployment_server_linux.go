package partial

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
)

const clusterSecret = "the-secret-that-the-peers-of-the-partial-faults-share"

// allInOne runs `ashlar server` on each machine. The machines join with tokens. Three or more containers find each other
// with --peers instead, as in the compose file.
type allInOne struct{}

func (d allInOne) start(s *Site) error {
	if usesPeers(s.cfg.Layout) {
		return d.startPeers(s)
	}
	first, err := s.addHost(allRoles, s.firstBinary())
	if err != nil {
		return err
	}
	d.configure(s, first)
	err = s.startHost(first)
	for err == nil && len(s.Hosts) < s.cfg.Layout.Machines {
		_, err = s.joinHost(allRoles, s.firstBinary())
	}
	return err
}

func usesPeers(l Layout) bool { return l.InContainers && l.Machines >= seats }

func (d allInOne) startPeers(s *Site) error {
	for range s.cfg.Layout.Machines {
		h, err := s.addHost(allRoles, s.firstBinary())
		if err != nil {
			return err
		}
		d.configure(s, h)
		h.SwitchOn()
	}
	for _, h := range s.Hosts {
		if err := s.Await("the start", h.checkStarted); err != nil {
			return err
		}
	}
	return nil
}

func (allInOne) configure(s *Site, h *Host) {
	h.Env = append(h.Env, "ASHLAR_SERVER_ACCESS_KEY="+firstKey.ID, "ASHLAR_SERVER_SECRET_KEY="+firstKey.Secret)
	// A cache would hide lost blocks.
	h.Args = []string{"--listen", h.Name + machines.Domain, "--zone", h.Name, "--allow-http", "--no-console", "--cache", "0", "--buckets", Bucket}
	for _, d := range h.Drives {
		h.Args = append(h.Args, d.Folder())
	}
	if h.SSD != nil {
		h.setFlags("--metadata-dir", h.SSD.Folder())
	}
	if usesPeers(s.cfg.Layout) {
		var peers []string
		for i := range max(s.cfg.Layout.Machines, len(s.Hosts)) {
			peers = append(peers, fmt.Sprint(hostPrefixes[allRoles], i+1, machines.Domain))
		}
		h.Env = append(h.Env, "ASHLAR_SERVER_CLUSTER_SECRET="+clusterSecret)
		h.setFlags("--peers", strings.Join(peers, ","))
	}
}

func (d allInOne) admit(s *Site, h *Host) error {
	d.configure(s, h)
	if usesPeers(s.cfg.Layout) {
		return nil
	}
	line, err := s.Command("token", "create", "--machine")
	if err != nil {
		return err
	}
	h.setFlags(server.ParseJoinLine(line)...)
	return nil
}

// countSeats gives the first machine the majority if there are fewer than three machines.
func (allInOne) countSeats(s *Site) int {
	mirrorVotes := len(s.Hosts) == 2 && len(s.Hosts[0].Drives) == 2
	if len(s.Hosts) >= seats || mirrorVotes {
		return seats
	}
	return min(seats, len(s.Hosts[0].Drives))
}

func (allInOne) countNodes(s *Site) int { return s.countDataDrives() }

func (d allInOne) expect(s *Site, f Fault, p Part) Service {
	want, voters := s.FullService(), d.countSeats(s)
	hasNoVote := p.Role != Leader && p.Role != Voter
	keepsQuorum := hasNoVote || len(s.Hosts) >= seats
	hasSpareDisk := f.Scope == OfDisk && voters == seats
	switch {
	case f.Scope == OfDNS:
	case keepsQuorum || hasSpareDisk:
		if f.Scope != OfDisk || len(p.Host.Drives) == 1 {
			want.Hosts = without(want.Hosts, p.Host)
		}
	case f.Scope == OfDisk && len(f.Leaves) > 0:
		want.Operations = f.Leaves
	case f.Scope == OfDisk && voters == 2:
		// The other voter has every acknowledged write.
		want.Operations = []Operation{Read}
	default:
		return Service{}
	}
	return want
}
