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
	"sync"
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

// trial breaks the link between two servers that do not lead, and then takes the cluster at its word.
type trial struct {
	layout Layout
	fault  LinkFault
	// role is Voter or Blockserver.
	role Role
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
}

// drawTrial gives even seeds to `ashlar server`, and odd ones to separate roles. A link that loses only a share of its
// packets is left out, because its state is a matter of chance.
func drawTrial(seed uint64) trial {
	r := rand.New(rand.NewPCG(seed, 1))
	tr := trial{layout: []Layout{ThreeMachines, smallRoles}[seed%2], role: pick(r, Voter, Voter, Blockserver), seed: seed}
	tr.fault = LinkFault{Traffic: pick(r, Raft, AllTraffic), Direction: pick(r, In, Out, Both), Loss: pick(r, Everything, NewConnections, LargePackets)}
	if tr.role == Blockserver {
		tr.fault.Traffic = Blocks
	}
	tr.duringHandover, tr.asksMayStop = tr.role == Voter && r.IntN(3) == 0, r.IntN(2) == 0
	return tr
}

func (tr trial) name() string {
	name := fmt.Sprintf("%v/%s/%s", tr.layout, tr.fault.Fault().Name, tr.role)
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
	s := NewSite(t, Config{Layout: tr.layout, Binary: ashlar, Limit: *limit, NewDrive: machines.NewQuickDrive})
	defer func() { closeSite(t, s, t.Failed()) }()
	must(t, s.Start())
	st, err := s.AwaitProtection()
	must(t, err)
	leader, err := s.FindPart(st, Leader)
	must(t, err)
	part, err := s.FindPart(st, tr.role)
	must(t, err)
	peers := tr.fault.listPeers(s, part)
	at := slices.IndexFunc(peers, func(h *Host) bool { return h != leader.Host && h.program == part.Host.program })
	tr.fault.Peer = 1 + at
	s.Checker.SuspectCopies()

	var transferring sync.WaitGroup
	if tr.duringHandover {
		asker := s.findInformant()
		transferring.Go(func() { _, _ = asker.Ask("member", "transfer", part.Member) })
	}
	heal, err := tr.fault.strike(s, part)
	transferring.Wait()
	must(t, err)
	notice := linkDelay
	if tr.role == Blockserver {
		notice = blockLinkDelay
	}
	_, err = s.AwaitService(s.FullService(), time.Now(), notice)
	must(t, err)

	// The machine in the middle is the one to doubt, and it is the leader's by now.
	var victim *Host
	must(t, s.Await("a promise", func() error {
		var refusals []error
		for _, h := range slices.Concat([]*Host{leader.Host}, s.listHosts(allRoles, metaserver, blockserver)) {
			err := tr.askForPromise(s, h)
			if err == nil {
				victim = h
				return nil
			}
			refusals = append(refusals, fmt.Errorf("%s: %w", h.Name, err))
		}
		// While the link is broken, a new block waits for its third copy, and that is a reason to refuse.
		s.writersRest.Store(true)
		return errors.Join(refusals...)
	}))
	s.writersRest.Store(false)
	t.Logf("the link between %s and %s is broken, %s has led, and %s goes", part.Host.Name, peers[at].Name, leader.Host.Name, victim.Name)
	if tr.asksMayStop {
		victim.shutDown()
	} else {
		victim.SwitchOff()
	}
	want := s.FullService()
	want.Hosts = without(want.Hosts, victim)
	_, err = s.AwaitService(want, time.Now(), shortestFault)
	must(t, err)

	must(t, heal())
	victim.SwitchOn()
	_, err = s.AwaitProtection()
	must(t, err)
	must(t, errors.Join(s.Verify(s.Gateways()[0], 0), s.Ledger.Violations()))
}

func (tr trial) askForPromise(s *Site, h *Host) error {
	asker := s.findInformant()
	var st struct {
		SurvivesNow struct {
			Machines []struct {
				Name         string
				KeepsRunning bool `json:"keeps_running"`
			}
		} `json:"survives_now"`
		Blockservers []struct {
			Node    int
			Address string
		}
	}
	text, err := asker.Ask("status", "-o", "json") // The exit code says that the cluster is not well.
	if json.Unmarshal([]byte(text), &st) != nil {
		return fmt.Errorf("there is no status: %w", err)
	}
	if tr.asksMayStop {
		for _, n := range st.Blockservers {
			if s.findHost(n.Address) == h {
				_, err := asker.Ask("node", "may-stop", fmt.Sprint(n.Node))
				return err
			}
		}
		return errors.New("it has no node")
	}
	for _, m := range st.SurvivesNow.Machines {
		if s.findHost(m.Name) == h && m.KeepsRunning {
			return nil
		}
	}
	return fmt.Errorf("the cluster survives only this: %+v", st.SurvivesNow.Machines)
}
