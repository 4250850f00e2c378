package diagnosis

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// probeTimeout bounds a DNS lookup, and the probe of a port. It allows for one lost SYN.
	probeTimeout = 2 * time.Second
	// maxProbedMachines and maxProbedPorts bound the probes, which all run at once. Metaservers come first.
	maxProbedMachines, maxProbedPorts = 32, 12
)

// Link is the way from this machine to another one.
type Link struct {
	// Machine is the other machine's name, or its host if no metaserver could be asked.
	Machine string
	State   LinkState
	// Address is the port that shows the state, and Error what happened there.
	Address, Error string
	// Ahead is how far the other clock is ahead of this one. It is valid if HasClock is set.
	Ahead    time.Duration
	HasClock bool
	// RoundTrip is measured only if connections take so long that it may be a cause.
	RoundTrip time.Duration
}

// LinkState is the result of probing the ports of a machine.
type LinkState int

// These are the states of a link.
const (
	// Open: all ports accept connections.
	Open LinkState = iota
	// PartlyOpen: the server runs, but not all of its roles do.
	PartlyOpen
	// Refused: the machine is up, and nothing listens.
	Refused
	// Blocked: some ports respond, and the packets to others are dropped.
	Blocked
	// Silent: no port responds.
	Silent
	// UnknownName: DNS says that there is no such host.
	UnknownName
	// NoDNS: DNS does not respond.
	NoDNS
	// Foreign: a server of another cluster responds.
	Foreign
)

type target struct {
	machine   string
	addresses []string
	// raftAddresses are probed with TCP alone, because they serve no HTTP.
	raftAddresses []string
	isSilent      bool
}

// listTargets returns the other machines that may be a cause. With a leader, `ashlar server` asks why that misses a
// machine. A single role leaves that to the cluster's findings, and asks whether it reaches the other metaservers too.
func (f Facts) listTargets() (all []*target) {
	add := func(machine string, isSilent bool, address string) *target {
		t := first(all, func(t *target) bool { return t.machine == machine })
		if t == nil {
			t = &target{machine: machine}
			all = append(all, t)
		}
		t.addresses = append(t.addresses, address)
		t.isSilent = t.isSilent || isSilent
		return t
	}
	if f.Status == nil {
		// A response at another port tells a firewall from a machine that is off.
		otherPorts := filter(f.AdminPeers, func(address string) bool { return f.nameMachineAt(address) != address })
		for _, address := range namelist.Merge(f.Peers, otherPorts) {
			add(f.nameMachineAt(address), true, address)
		}
		return all
	}
	// A client's machine need not reach the ports that servers use among themselves.
	if f.isClient() {
		return nil
	}
	for _, m := range f.Status.GetMembers() {
		isReported := f.isSingleRole() && f.IsFromLeader() && m.GetSilent()
		if f.nameMachineOf(m) == "" || isReported || f.isLeftBehind(m) {
			continue
		}
		t := add(f.nameMachineOf(m), m.GetSilent() || !f.IsFromLeader(), m.GetClientAddress())
		if f.Role != Gateway {
			t.addresses = append(t.addresses, m.GetAdminAddress())
		}
		if f.Role == Metaserver && !f.IsFromLeader() {
			t.raftAddresses = append(t.raftAddresses, m.GetRaftAddress())
		}
	}
	if f.isSingleRole() {
		return all
	}
	for _, n := range f.nodes() {
		add(topology.MachineOf(n), f.IsFromLeader() && !n.GetReachable(), n.GetAddress())
	}
	return filter(all, func(t *target) bool {
		// A zone may be a rack. Its hosts do not fail together.
		isOtherHost := func(address string) bool { return hostport.Host(address) != hostport.Host(t.addresses[0]) }
		isRack := f.IsFromLeader() && slices.ContainsFunc(t.addresses, isOtherHost)
		return t.isSilent && t.machine != f.Name && !isRack
	})
}

// nameMachineAt returns the host of an address. A single role names another server on this machine by its address
// instead, so that the steps for that one do not get its own commands.
func (f Facts) nameMachineAt(address string) string {
	host := hostport.Host(address)
	isHere := hostport.IsLoopback(host) || slices.Contains(f.Place.Hosts, host)
	if isHere && f.isSingleRole() {
		return address
	}
	return host
}

// nameMachineOf returns the name that the link to a member has, or "" if there is no such link.
func (f Facts) nameMachineOf(m *pb.MetaMember) string {
	switch {
	case !f.isSingleRole():
		return m.GetMachine()
	case f.hasMember(m):
		return ""
	}
	return f.nameMachineAt(m.GetClientAddress())
}

func (f Facts) nodes() []*pb.BlockNode {
	return filter(f.Status.GetNodes(), func(n *pb.BlockNode) bool { return n.GetState() != pb.NodeState_NODE_STATE_REMOVED })
}

// ProbeLinks sets Links, and Paths for a client that no metaserver serves. It connects only to machines of the cluster,
// and takes about four seconds at most, unless they are far away.
func (f *Facts) ProbeLinks(ctx context.Context) {
	targets := f.listTargets()
	f.Links = make([]Link, min(len(targets), maxProbedMachines))
	var probing sync.WaitGroup
	known := *f
	for i := range f.Links {
		probing.Go(func() { known.Links[i] = known.probeMachine(ctx, targets[i]) })
	}
	if f.isClient() && len(targets) > 0 {
		address := targets[0].addresses[0]
		f.Paths = map[string]pathcheck.Path{address: pathcheck.Check(ctx, address)}
	}
	probing.Wait()
	if f.isMissedByLeader() {
		f.measureLeader(ctx)
	}
}

func (f Facts) probeMachine(ctx context.Context, t *target) Link {
	link := Link{Machine: t.machine, Address: t.addresses[0]}
	host := hostport.Host(link.Address)
	if _, err := lookUp(ctx, host); err != nil {
		link.State, link.Error = NoDNS, err.Error()
		if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
			link.State = UnknownName
		}
		return link
	}
	ports, isUp := f.probePorts(ctx, t)
	link.judge(ports, isUp, f.Cluster)
	isNear := slices.ContainsFunc(ports, func(p port) bool { return p.err == nil && p.took < maxRoundTrip })
	if link.State == Open && !isNear {
		link.RoundTrip, _ = pathcheck.MeasureRoundTrip(ctx, link.Address)
	}
	return link
}

// probePorts also reports whether the machine is up, whatever those ports do.
func (f Facts) probePorts(ctx context.Context, t *target) (all []port, isUp bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	host := hostport.Host(t.addresses[0])
	ports := make([]port, min(len(t.addresses), maxProbedPorts))
	var probing sync.WaitGroup
	probe := probePort
	if f.isSingleRole() && f.Role != Gateway && f.IsFromLeader() {
		probe = connect // The leader has checked its clock and its cluster, and each request would be logged.
	}
	for i := range ports {
		probing.Go(func() { ports[i] = probe(ctx, t.addresses[i]) })
	}
	raftPorts := make([]port, min(len(t.raftAddresses), maxProbedPorts))
	for i := range raftPorts {
		probing.Go(func() { raftPorts[i] = connect(ctx, t.raftAddresses[i]) })
	}
	isUp = hostport.IsLoopback(host)
	if !isUp && f.S3Port != 0 {
		isUp = !connect(ctx, net.JoinHostPort(host, strconv.Itoa(f.S3Port))).isSilent()
	}
	probing.Wait()
	return append(ports, raftPorts...), isUp
}

func lookUp(ctx context.Context, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return net.DefaultResolver.LookupHost(ctx, host)
}

// port is the result of one probe. err and took are those of the TCP connection.
type port struct {
	address  string
	err      error
	took     time.Duration
	cluster  string
	hasClock bool
	ahead    time.Duration
}

func (p port) isRefused() bool { return pathcheck.IsRefused(p.err) }

func (p port) isSilent() bool { return p.err != nil && !p.isRefused() }

func connect(ctx context.Context, address string) port {
	began := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return port{address: address, err: err, took: time.Since(began)}
}

// askReadiness returns nil if there is no response. It verifies no certificate, because a wrong clock would fail that.
// It sends no secret, and a forged response can only lead to harmless advice, or to a refused start.
func askReadiness(ctx context.Context, scheme, address string) *http.Response {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+"/readyz", nil)
	if err != nil {
		return nil
	}
	transport := &http.Transport{
		DisableKeepAlives: true, TLSHandshakeTimeout: probeTimeout,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true},
	}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil
	}
	_ = response.Body.Close()
	return response
}

func probePort(ctx context.Context, address string) port {
	p := connect(ctx, address)
	if p.err != nil {
		return p
	}
	response := askReadiness(ctx, "https", address)
	if response == nil {
		return p
	}
	p.cluster = response.Header.Get(protocol.HeaderCluster)
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		p.ahead, p.hasClock = time.Until(date), true
	}
	return p
}

func (l *Link) judge(ports []port, isUp bool, cluster protocol.ID) {
	for _, p := range ports {
		if id, err := protocol.ParseID(p.cluster); err == nil && !id.IsZero() && !cluster.IsZero() && id != cluster {
			l.State, l.Address, l.Error = Foreign, p.address, "a server of cluster "+id.String()+" responds at "+p.address
			return
		}
		if p.hasClock {
			l.Ahead, l.HasClock = p.ahead, true
		}
	}
	silent, refused := filter(ports, port.isSilent), filter(ports, port.isRefused)
	switch {
	case len(silent) == len(ports) && !isUp:
		l.State = Silent
	case len(silent) > 0:
		l.State = Blocked
	case len(refused) == len(ports):
		l.State = Refused
	case len(refused) > 0:
		l.State = PartlyOpen
	default:
		return
	}
	failed := slices.Concat(silent, refused)[0]
	l.Address, l.Error = failed.address, failed.err.Error()
}

// CheckListen sets ListenError and OwnAddress, unless a server can listen at host.
func (m *Machine) CheckListen(ctx context.Context, host string) {
	if host == "" || hostport.IsLoopback(host) {
		return
	}
	found, err := lookUp(ctx, host)
	for _, address := range found {
		if err = checkOwnAddress(host, address); err == nil {
			return
		}
	}
	m.ListenError = err.Error()
	all, _ := net.InterfaceAddrs()
	usable := filter(all, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.IsGlobalUnicast() && n.IP.To4() != nil
	})
	if len(usable) == 1 {
		m.OwnAddress = usable[0].(*net.IPNet).IP.String()
	}
}

func checkOwnAddress(host, address string) error {
	if hostport.IsLoopback(address) {
		return errors.New(host + " is " + address + " on this machine, which others cannot reach")
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		return errors.New("this machine has no address " + address)
	}
	return listener.Close()
}
