package partial

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/integration/machines"
)

// seats is the number of voters of a cluster that is large enough.
const seats = 3

// Status is a part of what `ashlar status` prints.
type Status struct {
	Term     uint64
	Paused   []string
	AtRisk   int `json:"at_risk_blocks"`
	Counters struct {
		Moving int `json:"moving_blocks"`
	}
	Survives    *Survival
	SurvivesNow *Survival `json:"survives_now"`
	Metaservers []struct {
		ID, Machine, Role string
		Address           string `json:"client_address"`
		AdminAddress      string `json:"admin_address"`
		Answers           bool
	}
	Blockservers []struct {
		Node                  int
		Address, Zone, State  string
		Reachable, Full, Away bool
		BadDisks              int `json:"bad_disks"`
	}
}

// Survival says what the loss of any disk, and of any machine, would do.
type Survival struct {
	Disk, Machine struct {
		Data         string
		KeepsRunning bool `json:"keeps_running"`
	}
}

// Voters returns the sorted ids of the voters, and how many of them respond.
func (st Status) Voters() (ids []string, responding int) {
	for _, m := range st.Metaservers {
		if m.Role == string(Leader) || m.Role == string(Voter) {
			ids = append(ids, m.ID)
			if m.Answers {
				responding++
			}
		}
	}
	slices.Sort(ids)
	return ids, responding
}

func (st Status) findLeadersAdminAddress() string {
	for _, m := range st.Metaservers {
		if m.Role == string(Leader) {
			return m.AdminAddress
		}
	}
	return ""
}

// CheckServers returns an error if a server does not respond, or a node has a full or failed disk.
func (st Status) CheckServers() error {
	for _, n := range st.Blockservers {
		if !n.Reachable || n.Full || n.Away || n.BadDisks > 0 || !slices.Contains([]string{"up", "draining", "drained"}, n.State) {
			return fmt.Errorf("a node is %+v", n)
		}
	}
	for _, m := range st.Metaservers {
		if !m.Answers {
			return fmt.Errorf("a metaserver is %+v", m)
		}
	}
	return nil
}

// RoleOf returns the role of the metaserver on a drive, which must not hang.
func (st Status) RoleOf(d *machines.Drive) Role { return findRole(st, readMember(d)) }

// AwaitStatus waits for a status from the leader that passes check.
func (s *Site) AwaitStatus(what string, check func(Status) error) (st Status, err error) {
	err = s.Await(what, func() error {
		st = Status{}
		// The exit code also says whether the cluster is well.
		text, err := s.findInformant().Ask("status", "-o", "json")
		if json.Unmarshal([]byte(text), &st) != nil || st.SurvivesNow == nil {
			s.informant++
			return errors.Join(errors.New("no status from a leader"), err)
		}
		for _, m := range st.Metaservers {
			s.watchMetaserver(m.Address)
		}
		return check(st)
	})
	return st, err
}

// AwaitProtection waits until all servers work, no block is at risk, and the site survives what its shape allows.
func (s *Site) AwaitProtection() (Status, error) {
	defer s.writersRest.Store(false)
	return s.AwaitStatus("full protection", func(st Status) error {
		err := s.checkProtection(st)
		if errors.Is(err, errAtRisk) && !s.cfg.WritersNeverRest {
			// A write is acknowledged before its last copy, so on a busy machine some new block is always at risk.
			s.writersRest.Store(true)
		}
		if err == nil {
			s.Checker.TrustCopies()
		}
		return err
	})
}

var errAtRisk = errors.New("blocks are at risk")

func (s *Site) countDataDrives() (drives int) {
	for _, h := range s.listHosts(allRoles, blockserver) {
		drives += len(h.Drives)
	}
	return drives
}

func (s *Site) checkProtection(st Status) error {
	drives, nodes := s.countDataDrives(), s.deployment.countNodes(s)
	if err := st.CheckServers(); err != nil {
		return err
	}
	now := *st.SurvivesNow
	switch _, voters := st.Voters(); {
	case len(st.Blockservers) != nodes:
		return fmt.Errorf("there are %d nodes instead of %d", len(st.Blockservers), nodes)
	case voters != s.deployment.countSeats(s):
		return fmt.Errorf("the metaservers are %+v", st.Metaservers)
	case st.AtRisk > 0:
		return fmt.Errorf("%d %w", st.AtRisk, errAtRisk)
	case len(st.Paused) > 0:
		return fmt.Errorf("this work is paused: %v", st.Paused)
	case st.Survives == nil || now != *st.Survives,
		drives > 1 && now.Disk.Data != "kept",
		voters == seats && !now.Disk.KeepsRunning,
		len(s.Hosts) >= seats && (now.Machine.Data != "kept" || !now.Machine.KeepsRunning):
		return fmt.Errorf("it survives %+v, and with all servers %+v", now, st.Survives)
	}
	return nil
}

// Role is what a part does for the cluster.
type Role string

// The roles. A Voter does not lead, and a Spare has no vote. With `ashlar server`, a Blockserver or a Gateway is
// that of the last machine that does not lead.
const (
	Leader      Role = "leader"
	Voter       Role = "voter"
	Spare       Role = "spare"
	Blockserver Role = "blockserver"
	Gateway     Role = "gateway"
)

// Part is what a fault strikes: a drive, or its machine.
type Part struct {
	Host *Host
	// Drive is nil for a Gateway, and for a Blockserver of `ashlar server`.
	Drive *machines.Drive
	Role  Role
	// Member is the id of the drive's metaserver, if it has one.
	Member string
}

// String returns the names of the host and the drive.
func (p Part) String() string {
	if p.Drive == nil {
		return p.Host.Name
	}
	return p.Host.Name + ", " + p.Drive.Folder()
}

// FindPart returns the first drive with this role. If possible, a Spare is on a machine without a vote. No drive may hang.
func (s *Site) FindPart(st Status, role Role) (Part, error) {
	if gateways := s.listHosts(gateway); role == Gateway && len(gateways) > 0 {
		return Part{Host: gateways[0], Role: role}, nil
	}
	if !s.cfg.Layout.HasSeparateRoles && (role == Gateway || role == Blockserver) {
		leader, err := s.FindPart(st, Leader)
		if err != nil {
			return Part{}, err
		}
		others := without(s.Hosts, leader.Host)
		if len(s.Hosts) == 2 {
			others = s.Hosts // The mirror may lead, but only the first machine has a quorum.
		}
		return Part{Host: others[len(others)-1], Role: role}, nil
	}
	var found []Part
	votes := map[*Host]bool{}
	for _, h := range s.Hosts {
		for _, d := range h.Drives {
			member := readMember(d)
			has := findRole(st, member)
			votes[h] = votes[h] || has != Spare
			if h.program == blockserver {
				has = Blockserver
			}
			if has == role {
				found = append(found, Part{h, d, role, member})
			}
		}
	}
	if len(found) == 0 {
		return Part{}, fmt.Errorf("no drive has a %s: %+v", role, st.Metaservers)
	}
	return found[max(0, slices.IndexFunc(found, func(p Part) bool { return !votes[p.Host] }))], nil
}

func readMember(d *machines.Drive) string {
	var identity struct{ Server string }
	text, _ := os.ReadFile(filepath.Join(d.Dir, "meta", "ashlar-meta.json"))
	_ = json.Unmarshal(text, &identity)
	return identity.Server
}

func findRole(st Status, member string) Role {
	for _, m := range st.Metaservers {
		if role := Role(m.Role); m.ID == member && (role == Leader || role == Voter) {
			return role
		}
	}
	return Spare
}
