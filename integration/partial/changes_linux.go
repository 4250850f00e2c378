package partial

import (
	"errors"
	"fmt"
)

// Change is work in whose middle a fault can strike.
type Change struct {
	Name string
	// Begin starts the work. After the fault, finish waits until it is complete.
	Begin func(s *Site) (finish func() error, err error)
	// IsUnderWay reports whether the work has begun and not ended.
	IsUnderWay func(Status) bool
}

// The changes. Repair needs a node to spare, and Upgrade three machines and Config.Previous.
var (
	Growth  = Change{"growth", grow, isMoving}
	Drain   = Change{"drain", drain, isMoving}
	Repair  = Change{"repair", repair, isRepairing}
	Upgrade = Change{"upgrade", upgrade, func(Status) bool { return true }}
)

func isMoving(st Status) bool { return st.Counters.Moving > 0 }

func isRepairing(st Status) bool {
	for _, n := range st.Blockservers {
		if n.Away {
			return st.AtRisk > 0
		}
	}
	return false
}

// slowDown makes background work last, as it does with real amounts of data. awaitMoves ends that.
func (s *Site) slowDown() error {
	const objects = 200
	if err := s.WriteObjects(objects); err != nil {
		return err
	}
	if _, err := s.AwaitProtection(); err != nil {
		return err
	}
	_, err := s.Command("gc", "set", "--orders-per-node", "1", "--tranquility", "1000", "--grace", "1s")
	return err
}

func (s *Site) awaitMoves() error {
	if _, err := s.Command("gc", "set", "--orders-per-node", "0", "--tranquility", "0"); err != nil {
		return err
	}
	_, err := s.AwaitStatus("the end of the moves", func(st Status) error {
		if isMoving(st) {
			return fmt.Errorf("%d blocks are left", st.Counters.Moving)
		}
		return nil
	})
	return err
}

// grow adds a disk to a single machine, and otherwise a machine.
func grow(s *Site) (func() error, error) {
	if err := s.slowDown(); err != nil {
		return nil, err
	}
	if h := s.Hosts[0]; len(s.Hosts) == 1 {
		h.SwitchOff()
		d, err := h.addDrive()
		if err != nil {
			return nil, err
		}
		h.Args = append(h.Args, h.folderOn(d))
		return s.awaitMoves, s.startHost(h)
	}
	h, err := s.joinHost(s.cfg.Layout.storageProgram(), s.cfg.Binary)
	if err == nil && h.S3 != nil {
		s.startClients(h)
	}
	return s.awaitMoves, err
}

// drain drains the node that came last.
func drain(s *Site) (func() error, error) {
	if err := s.slowDown(); err != nil {
		return nil, err
	}
	_, err := s.Command("node", "drain", fmt.Sprint(s.deployment.countNodes(s)))
	return s.awaitMoves, err
}

// ShortenAbsence makes a part count as long dead after seconds instead of minutes.
func (s *Site) ShortenAbsence() error {
	_, err := s.Command("node", "settings", "--down-after", "5s", "--away-after", "15s")
	return err
}

// repair lets a spare disk die. It returns only after its blocks have been re-replicated.
func repair(s *Site) (func() error, error) {
	st, err := s.AwaitProtection()
	if err = errors.Join(err, s.slowDown(), s.ShortenAbsence()); err != nil {
		return nil, err
	}
	spare, err := s.FindPart(st, map[program]Role{allRoles: Spare, blockserver: Blockserver}[s.cfg.Layout.storageProgram()])
	if err != nil {
		return nil, err
	}
	s.Checker.SuspectCopies()
	end, err := DiskDies.Strike(s, spare)
	return func() error {
		if err := s.awaitMoves(); err != nil {
			return err
		}
		s.writersRest.Store(true)
		defer s.writersRest.Store(false)
		_, err := s.AwaitStatus("the end of the repair", func(st Status) error {
			if st.AtRisk > 0 {
				return fmt.Errorf("%d %w", st.AtRisk, errAtRisk)
			}
			return nil
		})
		return errors.Join(err, end())
	}, err
}

// upgrade leaves the last machine with a metaserver at the previous release. The first one leads, because an old leader has its old faults.
func upgrade(s *Site) (func() error, error) {
	install := func(h *Host) (Status, error) {
		h.SwitchOff()
		h.Binary = s.cfg.Binary
		if err := s.startHost(h); err != nil {
			return Status{}, err
		}
		return s.AwaitProtection()
	}
	voters := s.listHosts(allRoles, metaserver)
	last := voters[len(voters)-1]
	var st Status
	var err error
	for _, h := range without(s.Servers(), last) {
		if st, err = install(h); err != nil {
			return nil, err
		}
	}
	for _, m := range st.Metaservers {
		if s.findHost(m.Address) == voters[0] && Role(m.Role) == Voter {
			_, err = s.Command("member", "transfer", m.ID)
		}
	}
	return func() error {
		_, err := install(last)
		return err
	}, err
}
