package partial

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"

	"github.com/ashlar/ashlar/integration/machines"
)

// Accident is what an Operator is called for.
type Accident struct {
	Name   string
	Happen func(s *Scene, p Part) error
}

const (
	// renamedPrefix comes before the name of a machine that was renamed.
	renamedPrefix = "new-"
	// batch is the number of objects that are written between two events of an accident.
	batch = 8
)

// The accidents that an action can undo.
var (
	LooseCable   = lasting(DiskDies, checkDisk)
	ReadOnlyDisk = lasting(DiskReadOnly, checkDisk)
	HungDisk     = lasting(DiskHangs, checkDisk)
	Unmounted    = lasting(DiskLate, checkDisk)
	FullDisk     = lasting(DiskFull, freeSpace)
	PowerOff     = lasting(MachineOff, startServer)
	Firewall     = lasting(NoCallsIn, openLink)
	WrongClock   = lasting(ClockAhead, setClock)
	Stopped      = Accident{"server-stopped", stopServer}
)

// The accidents that nothing undoes. LiveCopy needs a single machine, and the last three a Layout with an SSD.
var (
	DiskDestroyed    = Accident{"disk-destroyed", destroyDisk}
	MachineDestroyed = Accident{"machine-destroyed", destroyMachine}
	Renamed          = Accident{"hosts-renamed", renameHosts}
	DiskRolledBack   = Accident{"disk-rolled-back", rollBackDisk}
	LiveCopy         = Accident{"live-copy", restoreLiveCopy}
	BlocksRolledBack = Accident{"blocks-rolled-back", rollBackBlocks}
	SSDRolledBack    = Accident{"ssd-rolled-back", rollBackSSD}
	SSDDestroyed     = Accident{"ssd-destroyed", destroySSD}
)

// The damage to each kind of file.
var (
	DamagedLog    = damaging("log", `/replica/log/[^/]*\.log$`)
	DamagedVotes  = damaging("votes", `/raft\.db$`)
	DamagedTable  = damaging("table", `/state/[^/]*/(MANIFEST-[^/]*|[^/]*\.sst)$`)
	DamagedBlock  = damaging("block", `/blocks/data/.*/[0-9a-f]{32}[^/]*$`)
	DamagedOthers = []Accident{
		damaging("table-name", `/state/CURRENT$`),
		damaging("identity", `/ashlar-meta\.json$`),
		damaging("record", `/ashlar-server\.json$`),
		damaging("certificate", `/(ashlar-tls|login)\.pem$`),
		damaging("authority", `/ashlar-authority\.pem$`),
		damaging("marker", `/ashlar-disk\.json$`),
		damaging("acknowledgements", `/ashlar-acks$`),
		damaging("journal", `/ashlar-journal-\d$`),
		damaging("progress", `/(ashlar-scrub\.json|ashlar-last-start|\.growth\.json)$`),
	}
)

func lasting(f Fault, action string) Accident {
	return Accident{f.Name, func(s *Scene, p Part) error {
		end, err := f.Strike(s.Site, p)
		s.causes = append(s.causes, cause{action, p, end})
		p.Host.SetBinary(p.Host.Binary) // commands see a wrong clock too
		return err
	}}
}

func stopServer(_ *Scene, p Part) error {
	p.Host.shutDown()
	return nil
}

func destroyDisk(s *Scene, p Part) error {
	s.causes = append(s.causes, cause{action: checkDisk, Part: p})
	return p.Drive.Die()
}

func destroyMachine(s *Scene, p Part) error {
	s.causes = append(s.causes, cause{action: startServer, Part: p})
	p.Host.SwitchOff()
	return s.Network.Isolate(p.Host.Port, s.Network.Here())
}

func renameHosts(s *Scene, p Part) error {
	s.causes = append(s.causes, cause{action: fixDNS, Part: p})
	for _, h := range s.Hosts {
		h.SwitchOff()
		h.Port.Rename(renamedPrefix + h.Name)
	}
	for _, h := range s.Hosts {
		h.setFlags("--listen", renamedPrefix+h.Name+machines.Domain)
		h.SwitchOn()
	}
	return nil
}

// damaging harms one file after a clean stop. The other files then still have every acknowledged write.
func damaging(kind, pattern string) Accident {
	isOfKind := regexp.MustCompile(pattern).MatchString
	return Accident{"damaged-" + kind, func(s *Scene, p Part) error {
		p.Host.shutDown()
		defer p.Host.SwitchOn()
		var paths []string
		err := filepath.WalkDir(p.Drive.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && isOfKind(path) {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil || len(paths) == 0 {
			return errors.Join(fmt.Errorf("%s has no file like %s", p.Drive.Dir, pattern), err)
		}
		return s.damage(paths[s.Random.IntN(len(paths))])
	}}
}

func (s *Scene) damage(path string) error {
	const sector = 4096
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	// Logs and journals end in zeros that they have not used yet.
	used := len(content)
	for used > 0 && content[used-1] == 0 {
		used--
	}
	at := s.Random.IntN(max(1, used))
	switch how := s.Random.IntN(4); {
	case how == 0 || used == 0:
		s.log("%s is emptied", path)
		content = nil
	case how == 1:
		s.log("%s loses the sector with byte %d of %d", path, at, used)
		at -= at % sector
		clear(content[at:min(at+sector, len(content))])
	default:
		s.log("%s has a flipped bit in byte %d of %d", path, at, used)
		content[at] ^= 1 << s.Random.IntN(8)
	}
	return os.WriteFile(path, content, 0o600)
}

// archive copies the files of a drive with tar. restore replaces the drive with one that has that copy.
func archive(d *machines.Drive) (restore func() error, err error) {
	const filesHaveChanged = 1
	file := d.Dir + ".tar"
	cmd := exec.Command("tar", "-cSf", file, "--ignore-failed-read", "-C", d.Dir, ".")
	if out, err := cmd.CombinedOutput(); err != nil && cmd.ProcessState.ExitCode() != filesHaveChanged {
		return nil, fmt.Errorf("tar: %w: %s", err, out)
	}
	return func() error {
		return errors.Join(d.Replace(driveSize), exec.Command("tar", "-xf", file, "-C", d.Dir).Run(), os.Remove(file))
	}, nil
}

// rollBack takes a drive back to the time before meanwhile, as the snapshot of a virtual disk does.
func (s *Scene) rollBack(h *Host, d *machines.Drive, meanwhile func() error) error {
	h.SwitchOff()
	restore, err := archive(d)
	h.SwitchOn()
	if err = errors.Join(err, s.Await("the start", h.checkStarted), meanwhile()); err != nil {
		return err
	}
	h.SwitchOff()
	defer h.SwitchOn()
	return restore()
}

func rollBackDisk(s *Scene, p Part) error {
	return s.rollBack(p.Host, p.Drive, func() error {
		if err := s.WriteObjects(batch); err != nil {
			return err
		}
		_, err := s.AwaitProtection()
		return err
	})
}

// rollBackBlocks loses the only copy of the newest objects, whose names the SSD keeps.
func rollBackBlocks(s *Scene, p Part) error {
	defer s.Ledger.GiveUpSince(s.Ledger.Count())
	return rollBackDisk(s, p)
}

// writeAroundBackup stores objects that a backup on the data disk has, and then some that only the SSD knows.
func (s *Scene) writeAroundBackup() error {
	if err := s.WriteObjects(batch); err != nil {
		return err
	}
	_, err := s.Command("cluster", "backup", "--into-blocks")
	defer s.Ledger.GiveUpSince(s.Ledger.Count())
	return errors.Join(err, s.WriteObjects(batch))
}

func rollBackSSD(s *Scene, p Part) error { return s.rollBack(p.Host, p.Host.SSD, s.writeAroundBackup) }

func destroySSD(s *Scene, p Part) error {
	p.Drive = p.Host.SSD
	return errors.Join(s.writeAroundBackup(), destroyDisk(s, p))
}

// restoreLiveCopy copies the drives of a busy machine one after the other, and replaces them with the copies.
func restoreLiveCopy(s *Scene, p Part) (err error) {
	const writers = 4
	before := s.Ledger.Count()
	ctx, cancel := context.WithCancel(s.ctx)
	var writing sync.WaitGroup
	for i := range writers {
		writing.Go(func() {
			for s.Ledger.Put(ctx, p.Host.S3, s.newName(), []int{inlineSize, blockSize}[i%2]) == nil {
			}
		})
	}
	err = s.WriteObjects(batch)
	var restores []func() error
	for _, d := range p.Host.listDrives() {
		restore, failure := archive(d)
		restores = append(restores, restore)
		err = errors.Join(err, failure)
	}
	cancel()
	writing.Wait()
	if err != nil {
		return err
	}
	s.Ledger.GiveUpSince(before)
	p.Host.SwitchOff()
	defer p.Host.SwitchOn()
	for _, restore := range restores {
		err = errors.Join(err, restore())
	}
	return err
}
