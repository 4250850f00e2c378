package machines

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// networks counts the networks of this process, for names and addresses.
var networks atomic.Int64

// Network is a bridge and the machines on it. It is safe for concurrent use.
type Network struct {
	number int64
	here   *Machine

	mu       sync.Mutex
	machines []*Machine
}

// Machine is one host of a network.
type Machine struct {
	// Name is the name given to Add.
	Name string
	// Address is its IP address.
	Address string

	// newName replaces Name in DNS.
	newName atomic.Pointer[string]
	// space is its network namespace; empty for the test process.
	space string
	// cuts are the addresses whose packets are dropped, loss is the percentage of
	// arriving packets that are dropped, and slow reports a limited sending rate.
	cuts []string
	loss int
	slow bool
	// drops are further conditions, in the words of nftables, under which an arriving packet is dropped.
	drops []string
}

// New creates a network with only the test process on it.
func New() (*Network, error) {
	n := &Network{number: networks.Add(1)}
	n.here = &Machine{Name: "test", Address: n.address(1)}
	for _, line := range []string{
		"ip link add " + n.bridgeName() + " address 02:00:00:00:00:01 type bridge", // otherwise a new port may change it
		"ip addr add " + n.here.Address + "/24 dev " + n.bridgeName(),
		"ip link set " + n.bridgeName() + " up",
	} {
		if err := runCommand(line); err != nil {
			return nil, err
		}
	}
	return n, nil
}

func (n *Network) bridgeName() string { return fmt.Sprintf("bridge%d", n.number) }

func (n *Network) address(i int) string { return fmt.Sprintf("10.77.%d.%d", n.number%250, i) }

// Here returns the machine that stands for the test process on this network.
func (n *Network) Here() *Machine { return n.here }

// Add creates a machine with a name that is unique in the network.
func (n *Network) Add(name string) (*Machine, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := len(n.machines) + 10
	m := &Machine{Name: name, Address: n.address(i), space: fmt.Sprintf("net%d-%s", n.number, name)}
	port := fmt.Sprintf("port%d-%d", n.number, i)
	for _, line := range []string{
		"ip netns add " + m.space,
		"ip link add " + port + " type veth peer name eth0 netns " + m.space,
		"ip link set " + port + " master " + n.bridgeName() + " up",
		"ip -n " + m.space + " addr add " + m.Address + "/24 dev eth0",
		"ip -n " + m.space + " link set eth0 up",
		"ip -n " + m.space + " link set lo up",
	} {
		if err := runCommand(line); err != nil {
			return nil, err
		}
	}
	n.machines = append(n.machines, m)
	return m, nil
}

// Close removes the network and its machines, whose processes must have ended.
func (n *Network) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.heal()
	for _, m := range n.machines {
		if failed := runCommand("ip netns del " + m.space); failed != nil {
			err = failed
		}
	}
	if failed := runCommand("ip link del " + n.bridgeName()); failed != nil {
		err = failed
	}
	return err
}

// Rename gives m another name in DNS. The old one is no longer found.
func (m *Machine) Rename(name string) { m.newName.Store(&name) }

// EnterCommand returns the prefix that makes a command line run on m.
func (m *Machine) EnterCommand() []string {
	if m.space == "" {
		return nil
	}
	return []string{"nsenter", "--net=/run/netns/" + m.space, "--"}
}

// Cut drops everything that from sends to to, but not the other direction.
func (n *Network) Cut(from, to *Machine) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(to.cuts, from.Address) {
		to.cuts = append(to.cuts, from.Address)
	}
	return to.setFirewall()
}

// CutBoth cuts the link between a and b in both directions.
func (n *Network) CutBoth(a, b *Machine) error {
	if err := n.Cut(a, b); err != nil {
		return err
	}
	return n.Cut(b, a)
}

// Isolate cuts m off from all machines except those in but.
func (n *Network) Isolate(m *Machine, but ...*Machine) error {
	if err := n.Mute(m, but...); err != nil {
		return err
	}
	return n.Deafen(m, but...)
}

// Mute drops everything that m sends, except to those named.
func (n *Network) Mute(m *Machine, but ...*Machine) error {
	for _, other := range n.otherMachines(m, but) {
		if err := n.Cut(m, other); err != nil {
			return err
		}
	}
	return nil
}

// Deafen drops everything that is sent to m, except by those named.
func (n *Network) Deafen(m *Machine, but ...*Machine) error {
	for _, other := range n.otherMachines(m, but) {
		if err := n.Cut(other, m); err != nil {
			return err
		}
	}
	return nil
}

func (n *Network) otherMachines(m *Machine, but []*Machine) []*Machine {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := append([]*Machine{n.here}, n.machines...)
	return slices.DeleteFunc(all, func(o *Machine) bool { return o == m || slices.Contains(but, o) })
}

// Drop drops the packets from other machines that arrive at m and match one of these conditions of nftables, such as
// "tcp dport 7400".
func (n *Network) Drop(m *Machine, matches ...string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m.drops = append(m.drops, matches...)
	return m.setFirewall()
}

// LosePackets drops this percentage of the packets that arrive at m, at random.
func (n *Network) LosePackets(m *Machine, percent int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m.loss = percent
	return m.setFirewall()
}

// LimitRate limits what m sends, in bits per second.
func (n *Network) LimitRate(m *Machine, rate int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m.slow = true
	burstBytes := max(2<<10, rate/8/100) // A fast link must not stand still while the kernel's timer is late.
	return runCommand(fmt.Sprintf("ip netns exec %s tc qdisc replace dev eth0 root tbf rate %dbit burst %d latency 400ms", m.space, rate, burstBytes))
}

// SentBytes returns how many bytes m has sent, with the headers of its packets.
func (m *Machine) SentBytes() (int64, error) {
	text, err := exec.Command("ip", "netns", "exec", m.space, "cat", "/sys/class/net/eth0/statistics/tx_bytes").Output()
	if err != nil {
		return 0, fmt.Errorf("the counters of %s: %w", m.Name, err)
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}

// Heal removes all cuts, losses and limits of this network.
func (n *Network) Heal() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.heal()
}

func (n *Network) heal() error {
	for _, m := range append([]*Machine{n.here}, n.machines...) {
		if len(m.cuts) > 0 || len(m.drops) > 0 || m.loss > 0 {
			m.cuts, m.drops, m.loss = nil, nil, 0
			if err := m.setFirewall(); err != nil {
				return err
			}
		}
		if m.slow {
			if err := runCommand("ip netns exec " + m.space + " tc qdisc del dev eth0 root"); err != nil {
				return err
			}
			m.slow = false
		}
	}
	return nil
}

// setFirewall replaces the machine's firewall rules in one transaction.
func (m *Machine) setFirewall() error {
	var b strings.Builder
	b.WriteString("add table ip faults\ndelete table ip faults\nadd table ip faults\n")
	b.WriteString("add chain ip faults input { type filter hook input priority 0 ; }\n")
	for _, from := range m.cuts {
		fmt.Fprintf(&b, "add rule ip faults input ip saddr %s drop\n", from)
	}
	for _, match := range m.drops {
		fmt.Fprintf(&b, "add rule ip faults input iif != lo %s drop\n", match)
	}
	if m.loss > 0 {
		fmt.Fprintf(&b, "add rule ip faults input iif != lo numgen random mod 100 <= %d drop\n", m.loss-1)
	}
	words := append(m.EnterCommand(), "nft", "-f", "-")
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(b.String())
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft on %s: %w: %s", m.Name, err, strings.TrimSpace(string(text)))
	}
	return nil
}
