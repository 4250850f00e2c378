package partial

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
)

// Scope is what would be switched off in place of a fault.
type Scope int

// The scopes. A link or a clock belongs to its machine. DNS fails for all machines, and all must go on.
const (
	OfDisk Scope = iota
	OfMachine
	OfLink
	OfClock
	OfDNS
)

// Fault is one way in which a part fails.
type Fault struct {
	Name  string
	Scope Scope
	// Strike begins the fault. end takes the cause away, and gives Ashlar no command.
	Strike func(s *Site, p Part) (end func() error, err error)
	// Leaves has the operations that the disk itself still allows.
	Leaves []Operation
	// Delay is how long the fault may take to show.
	Delay time.Duration
	// RestartsPeer means that Strike also restarts another machine.
	RestartsPeer bool
}

const (
	// Servers call each other at these ports.
	firstPort, lastPort = 7400, 7479
	year                = 365 * 24 * time.Hour
)

// The faults. DiskDies and MachineOff are the complete failures with which the others are compared.
var (
	DiskDies        = Fault{Name: "disk-dies", Strike: breakDisk((*machines.Drive).Die)}
	DiskReadOnly    = Fault{Name: "disk-read-only", Strike: breakDisk((*machines.Drive).TurnReadOnly), Leaves: []Operation{Read}}
	DiskHangs       = Fault{Name: "disk-hangs-warm", Strike: hangDisk}
	DiskHangsCold   = Fault{Name: "disk-hangs-cold", Strike: hangColdDisk, Delay: 10 * time.Second}
	DiskHangsAtBoot = Fault{Name: "disk-hangs-at-boot", Strike: hangDiskAtBoot}
	DiskFull        = Fault{Name: "disk-full", Strike: fillDisk(0), Leaves: []Operation{Read, Delete}}
	DiskNearlyFull  = Fault{Name: "disk-nearly-full", Strike: fillDisk(driveSize / 12), Leaves: []Operation{Read, Delete}}
	DiskLate        = Fault{Name: "disk-mounted-late", Strike: mountLate}

	MachineOff = Fault{Name: "machine-off", Scope: OfMachine, Strike: switchOff}
	NoCallsIn  = LinkFault{Traffic: AllTraffic, Direction: In, Loss: Everything}.Fault()

	DNSAway      = Fault{Name: "dns-away", Scope: OfDNS, Strike: delayDNS(machines.Never, machines.Never)}
	DNSFirstAway = Fault{Name: "dns-first-away", Scope: OfDNS, Strike: delayDNS(machines.Never, 0)}
	DNSSlow      = Fault{Name: "dns-slow", Scope: OfDNS, Strike: delayDNS(4*time.Second, 4*time.Second)}

	ClockAhead  = Fault{Name: "clock-hours-ahead", Scope: OfClock, Strike: shiftClock(2 * time.Hour)}
	ClockBehind = Fault{Name: "clock-year-behind", Scope: OfClock, Strike: shiftClock(-year)}
	ClockLeaps  = Fault{Name: "clock-years-ahead", Scope: OfClock, Strike: shiftClock(10 * year)}
	BootIn1970  = Fault{Name: "clock-boots-in-1970", Scope: OfClock, Strike: bootWithClock(time.Until(time.Unix(60, 0)))}
	BootAhead   = Fault{Name: "clock-boots-years-ahead", Scope: OfClock, Strike: bootWithClock(10 * year)}
)

// TakesCopies reports whether the fault makes some copies of blocks unavailable to every machine.
func (f Fault) TakesCopies() bool { return f.Scope == OfDisk || f.Scope == OfMachine }

// Expect returns the service that must go on during a fault: that of the site without the part, and what the part still allows.
func (s *Site) Expect(f Fault, p Part) Service { return s.deployment.expect(s, f, p) }

type strike = func(s *Site, p Part) (end func() error, err error)

// breakDisk is for faults that end when the disk is mounted again. The running server must let go of it.
func breakDisk(fail func(*machines.Drive) error) strike {
	return func(s *Site, p Part) (func() error, error) {
		return func() error {
			if len(p.Host.Drives) == 1 && p.Host.isOn {
				// It may serve reads from its only disk.
				p.Host.SwitchOff()
				defer p.Host.SwitchOn()
			}
			return p.Host.changeMounts(func() error {
				if err := s.Await("the unmount of the failed disk", p.Drive.Unmount); err != nil {
					return err
				}
				return p.Drive.Mount()
			})
		}, fail(p.Drive)
	}
}

func hangDisk(_ *Site, p Part) (func() error, error) { return p.Drive.Resume, p.Drive.Hang() }

func hangColdDisk(_ *Site, p Part) (func() error, error) {
	return p.Drive.Resume, errors.Join(p.Drive.DropCaches(p.Host.PID()), p.Drive.Hang())
}

func hangDiskAtBoot(s *Site, p Part) (func() error, error) {
	p.Host.SwitchOff()
	defer p.Host.SwitchOn()
	return p.Drive.Resume, errors.Join(s.Await("the unmount", p.Drive.Unmount), p.Drive.Mount(), p.Drive.Hang())
}

func fillDisk(except int64) strike {
	return func(_ *Site, p Part) (func() error, error) { return p.Drive.Free, p.Drive.Fill(except) }
}

func mountLate(s *Site, p Part) (func() error, error) {
	p.Host.SwitchOff()
	defer p.Host.SwitchOn()
	return func() error {
		if files, err := os.ReadDir(p.Drive.Dir); err != nil || len(files) > 0 {
			return errors.Join(fmt.Errorf("the mount point of %v has %v without its disk", p, files), err)
		}
		return p.Host.changeMounts(p.Drive.Mount)
	}, s.Await("the unmount", p.Drive.Unmount)
}

func switchOff(s *Site, p Part) (func() error, error) {
	defer p.Host.SwitchOff()
	return func() error {
		defer p.Host.SwitchOn()
		return s.Network.Heal()
	}, s.Network.Isolate(p.Host.Port, s.Network.Here())
}

// delayDNS also closes the connections between the servers. The clients would keep them from ever being idle.
func delayDNS(first, second time.Duration) strike {
	return func(s *Site, _ Part) (end func() error, err error) {
		set := func(first, second time.Duration) {
			for _, h := range s.Servers() {
				h.Resolvers[0].SetDelay(first)
				h.Resolvers[1].SetDelay(second)
			}
		}
		set(first, second)
		for _, h := range s.Servers() {
			err = errors.Join(err, machines.CloseConnections(h.PID(), firstPort, lastPort))
		}
		return func() error {
			set(0, 0)
			return nil
		}, err
	}
}

func shiftClock(offset time.Duration) strike {
	return func(_ *Site, p Part) (func() error, error) {
		clock, end, err := installClock(p.Host, offset)
		if err != nil {
			return nil, err
		}
		return end, clock.Shift(p.Host.PID(), offset)
	}
}

func bootWithClock(offset time.Duration) strike {
	return func(_ *Site, p Part) (func() error, error) {
		_, end, err := installClock(p.Host, offset)
		if err != nil {
			return nil, err
		}
		p.Host.SwitchOff()
		p.Host.SwitchOn()
		return end, nil
	}
}

// installClock makes the next starts use a wrong clock. end corrects it, also in the running server.
func installClock(h *Host, offset time.Duration) (clock *machines.Clock, end func() error, err error) {
	right, wrong := h.Binary, filepath.Join(h.Dir, "ashlar")
	if clock, err = machines.FindClock(right); err != nil {
		return nil, nil, err
	}
	h.Binary = wrong
	return clock, func() error {
		h.Binary = right
		h.SetBinary(right)
		if h.IsRunning() {
			return errors.Join(clock.Shift(h.PID(), 0), os.Remove(wrong))
		}
		return os.Remove(wrong)
	}, clock.WriteShifted(wrong, offset)
}
