//go:build scenarios

package partial

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	firstPromiseSeed = flag.Uint64("promises.seed", 0, "the first seed of the promises; 0 draws one")
	promiseSeeds     = flag.Int("promises.seeds", 0, "how many promises are drawn (default: 100 in the release tier, and otherwise one if there is a seed)")
)

// blockLinkDelay is the time in which the leader must know of a broken link that carries blocks: a failed transfer, two
// probes of ten seconds each, and the next report of the gateway.
const blockLinkDelay = 45 * time.Second

// trial strikes a cluster whose clients never stop writing, and then takes it at its word.
type trial struct {
	layout Layout
	// fault breaks the link from a server with this role to another that does not lead. Without one, a node is down during
	// an election.
	fault LinkFault
	role  Role
	// metaservers, unless it is 0, is the number of metaservers that a Gateway or a Blockserver cannot reach.
	metaservers int
	// strikesAllNodes gives every blockserver the same fault.
	strikesAllNodes bool
	// duringHandover breaks the link while the leader hands over to its first end.
	duringHandover bool
	// asksMayStop stops a server that may stop. Otherwise a machine whose loss the cluster survives is switched off.
	asksMayStop bool
	seed        uint64
}

var knownTrials = []trial{
	{layout: ThreeMachines, fault: LinkFault{Traffic: Raft, Direction: Both, Loss: Everything}, role: Voter, asksMayStop: true},
	{layout: ThreeMachines, fault: LinkFault{Traffic: Blocks, Direction: In, Loss: Everything}, role: Blockserver},
	{layout: smallRoles, fault: LinkFault{Traffic: AllTraffic, Direction: Both, Loss: Everything}, role: Voter, duringHandover: true},
	{layout: smallRoles, fault: LinkFault{Traffic: Clients, Direction: Out, Loss: Everything}, role: Gateway, metaservers: 2, asksMayStop: true},
	{layout: smallRoles, fault: LinkFault{Traffic: AllTraffic, Direction: Both, Loss: Everything}, role: Blockserver, metaservers: 1},
	{layout: smallRoles, fault: LinkFault{Traffic: Clients, Direction: Out, Loss: LargePackets}, role: Gateway, metaservers: 2},
	{layout: smallRoles, fault: LinkFault{Traffic: AllTraffic, Direction: Out, Loss: Everything}, role: Blockserver, metaservers: 2, strikesAllNodes: true},
	{layout: smallRoles, role: Blockserver, asksMayStop: true},
}

// drawTrial gives even seeds to `ashlar server`, and odd ones to separate roles. A link that loses only a share of its
// packets is left out, because its state is a matter of chance.
func drawTrial(seed uint64) trial {
	r := rand.New(rand.NewPCG(seed, 1))
	tr := trial{layout: []Layout{ThreeMachines, smallRoles}[seed%2], role: pick(r, Voter, Voter, Blockserver, Blockserver, Gateway), seed: seed}
	tr.fault = LinkFault{Traffic: pick(r, Raft, AllTraffic), Direction: pick(r, In, Out, Both), Loss: pick(r, Everything, NewConnections, LargePackets)}
	tr.duringHandover, tr.asksMayStop = tr.role == Voter && r.IntN(3) == 0, r.IntN(2) == 0
	switch kind := r.IntN(3); {
	case tr.role == Voter:
	case tr.role == Gateway:
		tr.fault.Traffic, tr.fault.Direction, tr.metaservers = Clients, Out, pick(r, 1, 2)
	case kind == 0:
		tr.fault.Traffic = Blocks
	case kind == 1:
		tr.fault.Traffic, tr.fault.Direction, tr.metaservers = AllTraffic, pick(r, Out, Both), pick(r, 1, 2)
	default:
		tr.fault = LinkFault{}
	}
	if !tr.layout.HasSeparateRoles {
		tr.metaservers = min(tr.metaservers, 1) // The other would be the leader.
	}
	return tr
}

func (tr trial) name() string {
	name := fmt.Sprintf("%v/%s/%s", tr.layout, tr.fault.Fault().Name, tr.role)
	if tr.fault == (LinkFault{}) {
		name = fmt.Sprintf("%v/election/%s-down", tr.layout, tr.role)
	}
	if tr.metaservers > 0 {
		name += fmt.Sprintf("-to-%d-metaservers", tr.metaservers)
	}
	if tr.strikesAllNodes {
		name += "-from-all-nodes"
	}
	if tr.duringHandover {
		name += "-during-handover"
	}
	if tr.asksMayStop {
		name += "-may-stop"
	}
	if tr.seed != 0 {
		name += fmt.Sprint("-seed", tr.seed)
	}
	return name
}

func TestPromisesAreKept(t *testing.T) {
	needSites(t)
	trials, count := slices.Clone(knownTrials), cmp.Or(*promiseSeeds, tier.Pick(0, 0, 100))
	if *firstPromiseSeed != 0 {
		trials, count = nil, max(count, 1)
	}
	first := cmp.Or(*firstPromiseSeed, 1+chance.New(t).Uint64N(1<<32))
	for i := range uint64(count) {
		trials = append(trials, drawTrial(first+i))
	}
	places := make(chan struct{}, *atOnce)
	var running sync.WaitGroup
	for _, tr := range trials {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(tr.name(), tr.run)
		})
	}
	running.Wait()
}

func (tr trial) run(t *testing.T) {
	s := NewSite(t, Config{
		Layout: tr.layout, Binary: ashlar, Limit: *limit, NewDrive: machines.NewQuickDrive,
		WritersNeverRest: true, Env: []string{"ASHLAR_SERVER_STOP_WAIT=1h"},
	})
	defer func() { closeSite(t, s, t.Failed()) }()
	must(t, s.Start())
	st, err := s.AwaitProtection()
	must(t, err)
	leader, err := s.FindPart(st, Leader)
	must(t, err)
	part, err := s.FindPart(st, tr.role)
	must(t, err)
	for _, p := range []program{allRoles, metaserver, blockserver} {
		allowed, err := s.RaceToStop(s.listHosts(p))
		if err != nil || len(allowed) > 1 {
			t.Fatalf("of simultaneous stops, those of %v are allowed: %v", allowed, err)
		}
	}
	s.Checker.SuspectCopies()
	strike := tr.breakLinks
	if tr.fault == (LinkFault{}) {
		strike = electWithoutNode
	}
	heal := strike(t, s, leader, part)

	// The leader's machine is the one to doubt: it is in the middle, or the only one that the part still reaches.
	hosts := append([]*Host{leader.Host}, without(s.listHosts(allRoles, metaserver, blockserver), leader.Host)...)
	hosts = slices.DeleteFunc(hosts, func(h *Host) bool { return !h.IsRunning() })
	var victim, needed *Host
	must(t, s.Await("a promise", func() (err error) {
		if tr.asksMayStop {
			victim, needed, err = findAllowedStop(t, s, st, hosts)
		} else {
			victim, err = findSurvivedLoss(s, hosts)
		}
		return err
	}))
	t.Logf("%s is struck, %s has led, and %s goes", part.Host.Name, leader.Host.Name, victim.Name)
	if reachOnlyLeader := tr.metaservers == seats-1 && (tr.role == Gateway || tr.strikesAllNodes); reachOnlyLeader && victim == leader.Host {
		t.Errorf("the cluster promises to do without %s, although no other metaserver is within reach", victim.Name)
	}
	if needed != nil {
		must(t, syscall.Kill(needed.PID(), syscall.SIGTERM))
		must(t, s.Await("--stop-wait to hold back "+needed.Name, func() error {
			if !strings.Contains(needed.Log(), "have no quorum") {
				return errors.New("it has not logged the leader's answer")
			}
			return nil
		}))
	}
	if tr.asksMayStop {
		victim.isOn = false
		victim.Stop()
	}
	victim.SwitchOff()
	want := s.FullService()
	want.Hosts = without(want.Hosts, victim)
	_, err = s.AwaitService(want, time.Now(), shortestFault)
	must(t, err)
	if needed != nil && len(needed.Exits) > 0 {
		t.Errorf("%s has stopped although it may not", needed.Name)
	}

	must(t, heal())
	victim.SwitchOn()
	must(t, s.Await("the end of a delayed stop", func() error {
		if needed != nil && len(needed.Exits) == 0 {
			return fmt.Errorf("%s still waits", needed.Name)
		}
		return nil
	}))
	_, err = s.AwaitProtection()
	must(t, err)
	must(t, errors.Join(s.Verify(s.Gateways()[0], 0), s.Ledger.Violations()))
}

// breakLinks returns when the leader must have noticed the fault.
func (tr trial) breakLinks(t *testing.T, s *Site, leader, part Part) (heal func() error) {
	faults := map[Part][]LinkFault{part: tr.listFaults(t, s, leader, part)}
	if tr.strikesAllNodes {
		for _, h := range without(s.listHosts(blockserver), part.Host) {
			other := Part{Host: h, Role: Blockserver}
			faults[other] = tr.listFaults(t, s, leader, other)
		}
	}
	var transferring sync.WaitGroup
	if tr.duringHandover {
		asker := s.findInformant()
		transferring.Go(func() { _, _ = asker.Ask("member", "transfer", part.Member) })
	}
	var err error
	for struck, list := range faults {
		for _, f := range list {
			if err == nil {
				heal, err = f.strike(s, struck)
			}
		}
	}
	transferring.Wait()
	must(t, err)
	notice := linkDelay
	if tr.role != Voter {
		notice = blockLinkDelay
	}
	_, err = s.AwaitService(s.FullService(), time.Now(), notice)
	must(t, err)
	return heal
}

// listFaults returns a fault for each link of part that is to break.
func (tr trial) listFaults(t *testing.T, s *Site, leader, part Part) (faults []LinkFault) {
	peerRole := part.Host.program
	if tr.metaservers > 0 {
		peerRole = metaserver
	}
	for i, h := range tr.fault.listPeers(s, part) {
		if h != leader.Host && h.program.includes(peerRole) && len(faults) < max(1, tr.metaservers) {
			t.Logf("the link between %s and %s breaks", part.Host.Name, h.Name)
			tr.fault.Peer = 1 + i
			faults = append(faults, tr.fault)
		}
	}
	if len(faults) < max(1, tr.metaservers) {
		t.Fatalf("the fault finds only the links %+v", faults)
	}
	return faults
}

// electWithoutNode changes the leader while a node is down. The new leader's very first answers must know of that node.
func electWithoutNode(t *testing.T, s *Site, leader, part Part) (heal func() error) {
	part.Host.SwitchOff()
	st, err := s.AwaitStatus("the log to say that the node is down", func(st Status) error {
		for _, n := range st.Blockservers {
			if n.State == "down" {
				return nil
			}
		}
		return fmt.Errorf("the nodes are %+v", st.Blockservers)
	})
	must(t, err)
	_, err = s.Command("member", "transfer")
	must(t, err)
	holders := without(s.listHosts(allRoles, blockserver), part.Host)
	if h, err := findSurvivedLoss(s, holders); err == nil {
		t.Errorf("after the election, status promises to survive %s too", h.Name)
	}
	for _, h := range holders {
		if err := s.AskToStop(st, h); !errors.Is(err, errMayNotStop) {
			t.Errorf("after the election, %s does not get a no: %v", h.Name, err)
		}
	}
	heal = func() error {
		if !part.Host.isOn {
			part.Host.SwitchOn()
		}
		return nil
	}
	if leader.Host.program == allRoles {
		must(t, heal()) // Until then, no machine may stop.
	}
	return heal
}

// findAllowedStop requires that all ways to ask agree about each host. It returns the first that may stop, and one of
// `ashlar server` without which there is no quorum, if there is one.
func findAllowedStop(t *testing.T, s *Site, st Status, hosts []*Host) (allowed, needed *Host, err error) {
	for _, h := range hosts {
		answer := s.AskToStop(st, h)
		t.Logf("may %s stop? %v", h.Name, cmp.Or(answer, errors.New("yes")))
		switch {
		case answer == nil:
			allowed = cmp.Or(allowed, h)
		case !errors.Is(answer, errMayNotStop):
			return nil, nil, fmt.Errorf("%s: %w", h.Name, answer)
		case h.program == allRoles && strings.Contains(answer.Error(), "have no quorum"):
			needed = h
		}
	}
	if allowed == nil {
		return nil, nil, errors.New("no server may stop")
	}
	return allowed, needed, nil
}

// findSurvivedLoss returns the first of the hosts without which status says that the cluster keeps running.
func findSurvivedLoss(s *Site, hosts []*Host) (*Host, error) {
	var st struct {
		SurvivesNow struct {
			Machines []struct {
				Name         string
				KeepsRunning bool `json:"keeps_running"`
			}
		} `json:"survives_now"`
	}
	text, err := s.findInformant().Ask("status", "-o", "json") // The exit code says that the cluster is not well.
	if json.Unmarshal([]byte(text), &st) != nil {
		return nil, fmt.Errorf("there is no status: %w", err)
	}
	for _, h := range hosts {
		for _, m := range st.SurvivesNow.Machines {
			if s.findHost(m.Name) == h && m.KeepsRunning {
				return h, nil
			}
		}
	}
	return nil, fmt.Errorf("the cluster survives only this: %+v", st.SurvivesNow.Machines)
}
