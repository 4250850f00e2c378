//go:build scenarios

package partial

import (
	"fmt"
	"slices"
)

// scenario is one fault at one part. Its subtest is LAYOUT/FAULT/ROLE, with -during-CHANGE, -for-long or -seedN after the role.
type scenario struct {
	fault  Fault
	role   Role
	change *Change
	// isLong means that the fault lasts until a spare has taken the vote.
	isLong bool
	// seed has drawn the scenario, unless it is zero.
	seed uint64
}

func (sc scenario) name(l Layout) string {
	name := l.String() + "/" + sc.fault.Name + "/" + string(sc.role)
	switch {
	case sc.change != nil:
		name += "-during-" + sc.change.Name
	case sc.isLong:
		name += "-for-long"
	case sc.seed != 0:
		name += fmt.Sprint("-seed", sc.seed)
	}
	return name
}

// series is scenarios that follow each other on one cluster. After a failure or a change, the next gets a new one.
type series struct {
	layout    Layout
	scenarios []scenario
}

func (r series) needsHangs() bool {
	return slices.ContainsFunc(r.scenarios, func(sc scenario) bool { return sc.fault.Scope == OfDisk })
}

func on(l Layout, scenarios ...[]scenario) series { return series{l, slices.Concat(scenarios...)} }

func at(role Role, faults ...Fault) (all []scenario) {
	for _, f := range faults {
		all = append(all, scenario{fault: f, role: role})
	}
	return all
}

func during(c *Change, role Role, f Fault) []scenario {
	return []scenario{{fault: f, role: role, change: c}}
}

func forLong(role Role, f Fault) []scenario { return []scenario{{fault: f, role: role, isLong: true}} }

var (
	diskFaults  = []Fault{DiskDies, DiskReadOnly, DiskHangs, DiskHangsCold, DiskHangsAtBoot, DiskFull, DiskNearlyFull, DiskLate}
	clockFaults = []Fault{ClockAhead, ClockBehind, ClockLeaps, BootIn1970, BootAhead}
	// mountFaults are those in which a bind mount differs from the disk's own.
	mountFaults = []Fault{DiskLate, DiskDies, DiskReadOnly, DiskHangsAtBoot}

	threeWithTwoDisks = Layout{Machines: 3, Disks: 2}

	// fourWithCopies is for a fault on top of a dead disk, which 4+2 on four machines does not survive.
	fourWithCopies = Layout{Machines: 4, Disks: 2}
)

// everySeries is the release tier, the longest first.
var everySeries = []series{
	on(ThreeBlockservers, at(Leader, diskFaults...), at(Voter, DiskHangsCold, DiskFull, DiskLate)),
	on(ThreeBlockservers, at(Blockserver, diskFaults...), at(Leader, DNSAway, DNSFirstAway, DNSSlow)),
	on(FourBlockservers, at(Leader, MachineOff), at(Blockserver, MachineOff), at(Gateway, MachineOff)),
	on(FourBlockservers, at(Blockserver, diskFaults...)),
	on(FourBlockservers, at(Leader, clockFaults...), at(Blockserver, ClockAhead, BootIn1970), at(Gateway, ClockAhead, BootAhead)),
	on(ThreeBlockservers.Containerized(), at(Leader, mountFaults...), at(Blockserver, mountFaults...)),
	on(threeWithTwoDisks.Containerized(), at(Leader, mountFaults...), at(Spare, mountFaults...)),
	on(FourMachines, at(Leader, diskFaults...), at(Leader, DNSAway), at(Voter, DiskNearlyFull)),
	on(ThreeMachines, at(Leader, diskFaults...), at(Voter, DiskNearlyFull, DiskFull, DiskHangsCold)),
	on(ThreeMachines, at(Leader, MachineOff, DNSAway, DNSFirstAway, DNSSlow)),
	on(FourDisks, at(Leader, diskFaults...), at(Leader, DNSAway, BootIn1970)),
	on(FourDisks, at(Voter, DiskHangsCold, DiskNearlyFull, DiskLate), at(Spare, DiskHangsCold, DiskLate)),
	on(TwoDisks, at(Leader, diskFaults...), at(Voter, DiskDies, DiskReadOnly, DiskHangsCold, DiskFull), at(Leader, BootIn1970)),
	on(OneDisk, at(Leader, diskFaults...), at(Leader, clockFaults...), at(Leader, DNSAway)),
	on(TwoMachines, at(Spare, MachineOff, DiskHangsCold, DiskNearlyFull, BootAhead), at(Leader, DiskDies, DiskReadOnly, DNSSlow)),
	on(FourMachines, at(Leader, MachineOff), at(Spare, ClockBehind, BootAhead), forLong(Voter, MachineOff)),
	on(ThreeMachines, at(Leader, clockFaults...), at(Voter, ClockAhead, BootIn1970)),
	on(FourDisks, during(&Growth, Leader, DiskHangsCold), during(&Drain, Voter, DiskReadOnly), forLong(Voter, DiskReadOnly)),
	on(ThreeMachines, during(&Growth, Leader, NoCallsIn), during(&Growth, Voter, DiskNearlyFull)),
	on(ThreeMachines, during(&Upgrade, Leader, NoCallsIn), during(&Upgrade, Voter, DiskHangsCold)),
	on(FourDisks, forLong(Voter, DiskFull)),
	on(FourDisks, forLong(Voter, DiskHangsCold)),
	on(FourDisks, forLong(Voter, DiskDies)),
	on(FourMachines, during(&Drain, Leader, NoCallsIn), forLong(Leader, DiskHangsCold)),
	on(fourWithCopies, during(&Repair, Leader, DiskHangsCold), during(&Repair, Leader, NoCallsIn)),
	on(ThreeBlockservers, during(&Growth, Leader, NoCallsIn), during(&Upgrade, Leader, DiskHangsCold)),
	on(FourBlockservers, during(&Drain, Leader, DiskHangsCold), during(&Repair, Leader, NoCallsIn)),
	on(TwoDisks.Containerized(), at(Leader, mountFaults...)),
}

// someSeries is the full tier.
var someSeries = []series{
	on(ThreeBlockservers, at(Leader, DiskHangsCold, DiskLate), at(Blockserver, DiskLate, DiskDies)),
	on(ThreeMachines, at(Leader, DNSAway), at(Voter, DiskNearlyFull)),
	on(FourDisks, at(Voter, DiskHangsCold, DiskLate), forLong(Voter, DiskReadOnly)),
	on(TwoDisks, at(Leader, DiskDies, DiskFull)),
	on(OneDisk, at(Leader, DiskReadOnly, BootIn1970)),
	on(ThreeMachines, during(&Growth, Leader, NoCallsIn)),
}
