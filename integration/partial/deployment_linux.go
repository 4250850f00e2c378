package partial

import (
	"fmt"
	"slices"
)

// deployment is a way to spread the roles over machines. Faults, accidents and the operator use only its hosts.
type deployment interface {
	// start starts the hosts of the site's layout. Afterwards each gateway serves Bucket to firstKey.
	start(s *Site) error
	// admit gives a host with empty disks the command line with which it joins, and a new token.
	admit(s *Site, h *Host) error
	// countSeats returns the number of voters.
	countSeats(s *Site) int
	// countNodes returns the number of blockservers.
	countNodes(s *Site) int
	// expect returns the service that must go on during a fault.
	expect(s *Site, f Fault, p Part) Service
}

// program is the command that a host runs as its server.
type program string

const (
	allRoles    program = "server"
	metaserver  program = "metaserver"
	blockserver program = "blockserver"
	gateway     program = "s3"
	// noServer is for the machine at which the operator of separate roles has logged in.
	noServer program = ""
)

// The usual ports.
const metaPort, blockPort, adminPort, s3Port = "7400", "7420", "7430", "7480"

// Layout is the shape of a site: machines with equally many disks, and the erasure code of the bucket, if any.
type Layout struct {
	Machines, Disks int
	Code            string
	// HasSSD gives each machine of `ashlar server` one more disk, for the metadata.
	HasSSD bool
	// HasSeparateRoles makes Machines the number of blockservers. Three metaservers, a gateway and a workstation are added.
	HasSeparateRoles bool
	// InContainers gives the servers their disks as bind mounts.
	InContainers bool
}

// The layouts of the tests.
var (
	OneDisk       = Layout{Machines: 1, Disks: 1}
	TwoDisks      = Layout{Machines: 1, Disks: 2}
	FourDisks     = Layout{Machines: 1, Disks: 4}
	TwoMachines   = Layout{Machines: 2, Disks: 2}
	ThreeMachines = Layout{Machines: 3, Disks: 1}
	FourMachines  = Layout{Machines: 4, Disks: 2, Code: "4+2"}

	ThreeBlockservers = Layout{Machines: 3, Disks: 2, HasSeparateRoles: true}
	FourBlockservers  = Layout{Machines: 4, Disks: 1, HasSeparateRoles: true}
)

// Containerized returns l with bind mounts.
func (l Layout) Containerized() Layout {
	l.InContainers = true
	return l
}

// String returns, for example, 4x2 for four machines with two disks each, or roles-4x2-bind.
func (l Layout) String() string {
	shape := fmt.Sprintf("%dx%d", l.Machines, l.Disks)
	if l.HasSeparateRoles {
		shape = "roles-" + shape
	}
	if l.HasSSD {
		shape += "-ssd"
	}
	if l.InContainers {
		shape += "-bind"
	}
	return shape
}

func (l Layout) newDeployment() deployment {
	if l.HasSeparateRoles {
		return &separateRoles{}
	}
	return allInOne{}
}

// storageProgram returns the program of the machines that have the blocks.
func (l Layout) storageProgram() program {
	if l.HasSeparateRoles {
		return blockserver
	}
	return allRoles
}

// listHosts returns the hosts that run one of these programs.
func (s *Site) listHosts(programs ...program) []*Host {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(h *Host) bool { return !slices.Contains(programs, h.program) })
}

// Servers returns the hosts that run a server.
func (s *Site) Servers() []*Host { return s.listHosts(allRoles, metaserver, blockserver, gateway) }

// Gateways returns the hosts that serve S3.
func (s *Site) Gateways() []*Host { return s.listHosts(allRoles, gateway) }

// listLoggedIn returns the hosts that have an operator's login.
func (s *Site) listLoggedIn() []*Host { return s.listHosts(allRoles, noServer) }

func without(hosts []*Host, h *Host) []*Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(other *Host) bool { return other == h })
}

// joinHost starts a further machine, which joins with a token.
func (s *Site) joinHost(p program, binary string) (*Host, error) {
	h, err := s.addHost(p, binary)
	if err != nil {
		return nil, err
	}
	if err := s.deployment.admit(s, h); err != nil {
		return nil, err
	}
	return h, s.startHost(h)
}

func (s *Site) startHost(h *Host) error {
	h.SwitchOn()
	return s.Await("the start", h.checkStarted)
}
