//go:build scenarios

package partial

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/advice"
)

var (
	firstSeed   = flag.Uint64("operator.seed", 0, "the first seed of the operator's tests; 0 draws one")
	half        = flag.Int("operator.half", 0, "in which half of its incidents TestOperator waits for the alert: 0 or 1")
	seeds       = flag.Int("operator.seeds", 50, "how many random incidents the operator attends to in each deployment")
	deployments = flag.String("operator.deployments", "server,roles", "the deployments of the random incidents")
)

// stepsAim is the number of steps above which the report marks an incident.
const stepsAim = 3

var (
	withSSD    = Layout{Machines: 1, Disks: 1, HasSSD: true}
	threeDisks = Layout{Machines: 1, Disks: 3}
	// These keep three copies after the loss of one machine, and of two.
	fourSmall, fiveSmall = Layout{Machines: 4, Disks: 1}, Layout{Machines: 5, Disks: 1}
	// The code of the first needs each disk. The second has a machine to spare.
	codedDisks, codedMachines = Layout{Machines: 1, Disks: 4, Code: "2+2"}, Layout{Machines: 4, Disks: 1, Code: "2+1"}
	codedBlockservers         = Layout{Machines: 4, Disks: 1, Code: "2+1", HasSeparateRoles: true}
)

// incident is one accident, or two at different parts.
type incident struct {
	layout    Layout
	accidents []Accident
	// finding has steps that the operator must come to follow, or is nil.
	finding *advice.Kind
	// waitsForAlert calls the operator when an alert has fired. Otherwise she comes at once, while the cluster still reacts.
	waitsForAlert bool
}

func (in incident) name() string {
	var names []string
	for _, a := range in.accidents {
		names = append(names, a.Name)
	}
	layout := in.layout.String()
	if in.layout.Code != "" {
		layout += "-coded"
	}
	return layout + "/" + strings.Join(names, "-and-") // it is in the paths, and --metadata-dir splits at commas
}

func after(l Layout, accidents ...Accident) incident {
	return incident{layout: l, accidents: accidents}
}

func (in incident) leadingTo(finding *advice.Kind) incident {
	in.finding = finding
	return in
}

func (in incident) waitingForAlert() incident {
	in.waitsForAlert = true
	return in
}

// someIncidents is the full tier, the longest first.
var someIncidents = []incident{
	after(fiveSmall, MachineDestroyed, MachineDestroyed).leadingTo(advice.QuorumLost),
	after(threeWithTwoDisks.Containerized(), EarlyStart),
	after(ThreeBlockservers.Containerized(), EarlyStart),
	after(FourBlockservers, MachineReplaced),
	after(FourBlockservers, MachineReinstalled.At(Blockserver)),
	after(ThreeBlockservers, DiskReplaced.At(Blockserver).AfterTokensExpired()),
	after(ThreeBlockservers, DamagedTable.AfterTokensExpired()),
	after(ThreeBlockservers, HungDisk),
	after(FourBlockservers, Unmounted.At(Blockserver)),
	after(FourBlockservers, Mistyped),
	after(ThreeBlockservers, WrongClock.At(Gateway)).leadingTo(advice.ClockWrong),
	after(OneDisk, Mistyped),
	after(codedDisks, DiskDestroyed),
	after(codedDisks, LiveCopy),
	after(ThreeMachines, Renamed),
	after(ThreeMachines, Firewall),
	after(withSSD, BlocksRolledBack).leadingTo(advice.BlocksLost),
	after(TwoDisks, DiskDestroyed),
	after(threeDisks, DiskDestroyed),
	after(threeDisks, DamagedVotes),
	after(withSSD, SSDRolledBack).leadingTo(advice.NeedsRebuild),
	after(withSSD, SSDDestroyed).leadingTo(advice.MetadataMissing),
	after(OneDisk, HungDisk),
	after(OneDisk, ReadOnlyDisk),
	after(OneDisk, DamagedTable),
	after(OneDisk, LiveCopy),
}

// draws has a function for each deployment. It returns an incident after which some disk still holds each object that the
// ledger asks for.
var draws = map[string]func(*rand.Rand) incident{"server": drawServerIncident, "roles": drawRolesIncident}

// combine returns an accident that nothing undoes, one that an action undoes, or both.
func combine(r *rand.Rand, final, mendable Accident) []Accident {
	pair := []Accident{final, mendable}
	return pick(r, pair[:1], pair[:1], pair[1:], pair, pair)
}

func drawServerIncident(r *rand.Rand) incident {
	layouts := []Layout{
		OneDisk, OneDisk, withSSD, TwoDisks, TwoDisks, threeDisks, FourDisks, codedDisks,
		TwoMachines, ThreeMachines, threeWithTwoDisks, fourSmall, codedMachines,
	}
	l := pick(r, layouts...)
	l.InContainers = r.IntN(3) == 0
	mendable := []Accident{LooseCable, ReadOnlyDisk, HungDisk, Unmounted, FullDisk, Stopped}
	var final []Accident
	if !usesPeers(l) {
		final = append(final, Renamed)
	}
	if l.HasSSD {
		final = append(final, BlocksRolledBack, SSDRolledBack, SSDDestroyed)
	} else {
		final = append(final, DamagedLog, DamagedVotes, DamagedTable, pick(r, DamagedOthers...), pick(r, DamagedOthers...))
	}
	if l.Machines == 1 {
		final = append(final, LiveCopy, LiveCopy)
	} else {
		mendable = append(mendable, PowerOff, Firewall, WrongClock)
	}
	if l.Machines*l.Disks > 1 {
		final = append(final, DamagedBlock, DiskDestroyed, DiskDestroyed, DiskReplaced, DiskRolledBack)
	}
	if l.Machines >= seats {
		final = append(final, MachineReinstalled, MachineReplaced)
	}
	if l.Machines > seats {
		final = append(final, MachineDestroyed, MachineDestroyed)
	}
	if r.IntN(8) == 0 {
		return after(l, pick(r, Mistyped, EarlyStart))
	}
	return after(l, combine(r, pick(r, final...), pick(r, mendable...))...)
}

func drawRolesIncident(r *rand.Rand) incident {
	l := pick(r, ThreeBlockservers, ThreeBlockservers, FourBlockservers, FourBlockservers, codedBlockservers)
	l.InContainers = r.IntN(3) == 0
	ofAnyServer := []Accident{DiskDestroyed, DiskReplaced, DiskRolledBack, MachineReinstalled, MachineReplaced}
	ofMetaserver := slices.Concat(ofAnyServer, []Accident{DamagedVotes, DamagedTable, DamagedTable}, DamagedMetaFiles)
	ofBlockserver := slices.Concat(ofAnyServer, []Accident{DamagedBlock, damagedCertificate}, DamagedBlockFiles)
	if l.Machines > seats {
		ofBlockserver = append(ofBlockserver, MachineDestroyed)
	}
	final := pick(r, pick(r, ofMetaserver...), pick(r, ofBlockserver...).At(Blockserver))

	one := pick(r, Stopped, PowerOff, WrongClock, Firewall, LooseCable, ReadOnlyDisk, HungDisk, Unmounted, FullDisk)
	// The cluster does not miss a gateway, and one that was stopped by hand is no fault.
	ofGateway := pick(r, Killed, WrongClock).At(Gateway)
	mendable := pick(r, one, one, one.At(Blockserver), one.At(Blockserver), ofGateway)

	accidents := combine(r, final, mendable)
	if r.IntN(8) == 0 {
		accidents = []Accident{pick(r, Mistyped, Mistyped.At(Blockserver), EarlyStart)}
	}
	if r.IntN(2) == 0 {
		accidents[0] = accidents[0].AfterTokensExpired()
	}
	return after(l, accidents...)
}

func TestEachFindingThatCanLoseDataHasAnIncident(t *testing.T) {
	for _, kind := range advice.Kinds() {
		if kind == advice.MoveBlocked {
			continue // It needs MinIO, so TestMoveInWithoutDamagedObjects in miniomove follows its step.
		}
		if kind.LosesData() && !slices.ContainsFunc(someIncidents, func(in incident) bool { return in.finding == kind }) {
			t.Errorf("a step of %s can lose data, but none of someIncidents leads to it", kind.Code())
		}
	}
}

// TestOperator waits for the alert in every second incident. The search runs both halves.
func TestOperator(t *testing.T) {
	needPrometheus(t)
	seed := cmp.Or(*firstSeed, chance.New(t).Uint64N(1<<32))
	attendAll(t, len(someIncidents), func(i int) (incident, uint64) {
		if i%2 == *half {
			return someIncidents[i].waitingForAlert(), seed
		}
		return someIncidents[i], seed
	}, incident.runMonitored)
}

func TestRandomIncidents(t *testing.T) {
	needSites(t)
	tier.Need(t, tier.Release)
	first := cmp.Or(*firstSeed, chance.New(t).Uint64N(1<<32))
	names := strings.Split(*deployments, ",")
	for _, name := range names {
		if draws[name] == nil {
			t.Fatalf("the deployment %q must be server or roles", name)
		}
	}
	attendAll(t, *seeds*len(names), func(i int) (incident, uint64) {
		seed := first + uint64(i/len(names))
		return draws[names[i%len(names)]](rand.New(rand.NewPCG(seed, 0))), seed
	}, incident.run)
}

func attendAll(t *testing.T, count int, choose func(int) (incident, uint64), run func(incident, *testing.T, *Operator)) {
	lines := make([]string, count)
	places := make(chan struct{}, *atOnce)
	var running sync.WaitGroup
	for i := range count {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			in, seed := choose(i)
			name := fmt.Sprint(in.name(), "/seed", seed)
			t.Run(name, func(t *testing.T) {
				cfg := Config{Layout: in.layout, Binary: ashlar, Limit: *limit, WithoutClients: true}
				if !slices.ContainsFunc(in.accidents, func(a Accident) bool { return strings.HasPrefix(a.Name, HungDisk.Name) }) {
					cfg.NewDrive = machines.NewQuickDrive
				}
				site := NewSite(t, cfg)
				o := &Operator{Scene: &Scene{Site: site, Random: rand.New(rand.NewPCG(seed, 1))}}
				defer func() {
					closeSite(t, site, t.Failed())
					called := "at once"
					if in.waitsForAlert {
						called = "after the alert"
					}
					note := judge(t, o.Steps > stepsAim)
					lines[i] = fmt.Sprintf("%-80s %-15s %d steps %v %s\n", name, called, o.Steps, slices.Compact(o.Followed), note)
					t.Log(lines[i])
				}()
				run(in, t, o)
			})
		})
	}
	running.Wait()
	t.Logf("what the operator did:\n%s", strings.Join(lines, ""))
}

func (in incident) run(t *testing.T, o *Operator) {
	in.strike(t, o.Scene, in.prepare(t, o.Scene))
	in.mend(t, o)
}

// prepare starts the site, and returns the part that each accident strikes.
func (in incident) prepare(t *testing.T, s *Scene) []Part {
	must(t, s.Start())
	if err := s.VerifyKeysAreRequired(); err != nil {
		t.Error(err)
	}
	// The backup is older than some objects, so that a needless restore shows.
	_, err := s.Command("cluster", "backup", "--into-blocks")
	must(t, err)
	must(t, s.WriteObjects(batch))
	for _, size := range []int{inlineSize, largeSize, largeSize} {
		must(t, s.Await("a write", func() error { return s.Ledger.Put(s.ctx, s.Gateways()[0].S3, s.newName(), size) }))
	}
	must(t, s.Ledger.Delete(s.ctx, s.Gateways()[0].S3, s.Ledger.Name(0)))
	st, err := s.AwaitProtection()
	must(t, err)

	parts := []Part{{Host: s.Hosts[0], Drive: s.Hosts[0].Drives[0]}}
	if leader, err := s.FindPart(st, Leader); err == nil {
		parts[0] = leader
	}
	if voter, err := s.FindPart(st, Voter); err == nil {
		parts = slices.Insert(parts, s.Random.IntN(2), voter)
	}
	// The parts are chosen first, because a drive may hang afterwards.
	struck := make([]Part, len(in.accidents))
	for i, a := range in.accidents {
		struck[i] = parts[i%len(parts)]
		if a.Role == Blockserver {
			h := s.listHosts(blockserver)[i]
			struck[i] = Part{Host: h, Drive: pick(s.Random, h.Drives...), Role: a.Role}
		} else if a.Role != "" {
			struck[i], err = s.FindPart(st, a.Role)
			must(t, err)
		}
	}
	return struck
}

func (in incident) strike(t *testing.T, s *Scene, struck []Part) {
	for i, a := range in.accidents {
		p := struck[i]
		if a.Name != Firewall.Name {
			s.Checker.SuspectCopies()
		}
		err := a.Happen(s, p)
		if errors.Is(err, errors.ErrUnsupported) && strings.HasPrefix(a.Name, WrongClock.Name) {
			t.Skip(err)
		}
		must(t, err)
		s.log("%s at %v", a.Name, p)
	}
}

func (in incident) mend(t *testing.T, o *Operator) {
	s := o.Scene
	stopWriting := s.keepWriting()
	defer stopWriting()
	must(t, o.Attend())
	stopWriting()
	must(t, s.Verify(s.listReachableGateways()[0], 0))
	must(t, s.VerifyKeysAreRequired())
	if in.finding != nil && !slices.Contains(o.Followed, in.finding.Code()) {
		t.Errorf("the operator has not met %s", in.finding.Code())
	}
}
