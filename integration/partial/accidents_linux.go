package partial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
)

// Accident is what an Operator is called for.
type Accident struct {
	Name   string
	Happen func(s *Scene, p Part) error
	// Role is that of the part that it strikes. If it is empty, that is the leader or another voter.
	Role Role
}

// At returns the same accident for a part with this role.
func (a Accident) At(role Role) Accident {
	return Accident{a.Name + "-at-" + string(role), a.Happen, role}
}

// AfterTokensExpired returns the same accident on a later day, when the tokens in the command lines are no longer valid.
func (a Accident) AfterTokensExpired() Accident {
	return Accident{a.Name + "-without-tokens", func(s *Scene, p Part) error {
		if err := s.revokeTokens(); err != nil {
			return err
		}
		return a.Happen(s, p)
	}, a.Role}
}

const (
	// renamedPrefix comes before the name of a machine that was renamed.
	renamedPrefix = "new-"
	// batch is the number of objects that are written between two events of an accident.
	batch = 8
	// unattendedTime is how long clients write before somebody comes. It is enough for a server to take an empty folder for a disk.
	unattendedTime = 25 * time.Second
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
	Stopped      = Accident{Name: "server-stopped", Happen: stopServer}
	Killed       = Accident{Name: "server-killed", Happen: killServer}
	Mistyped     = Accident{Name: "folder-mistyped", Happen: mistypeFolder}
	// EarlyStart is for containers, whose volumes are mount points even without their disks.
	EarlyStart = Accident{Name: "start-before-mounts", Happen: startBeforeMounts}
)

// The repairs that somebody has begun without asking doctor. A machine can be replaced only if there are three or more.
var (
	DiskReplaced       = Accident{Name: "disk-replaced", Happen: replaceDisk}
	MachineReinstalled = Accident{Name: "machine-reinstalled", Happen: reinstallMachine}
	MachineReplaced    = Accident{Name: "machine-replaced", Happen: replaceMachine}
)

// The accidents that nothing undoes. Renamed needs `ashlar server`, LiveCopy a single machine, and the last three a Layout with an SSD.
var (
	DiskDestroyed    = Accident{Name: "disk-destroyed", Happen: destroyDisk}
	MachineDestroyed = Accident{Name: "machine-destroyed", Happen: destroyMachine}
	Renamed          = Accident{Name: "hosts-renamed", Happen: renameHosts}
	DiskRolledBack   = Accident{Name: "disk-rolled-back", Happen: rollBackDisk}
	LiveCopy         = Accident{Name: "live-copy", Happen: restoreLiveCopy}
	BlocksRolledBack = Accident{Name: "blocks-rolled-back", Happen: rollBackBlocks}
	SSDRolledBack    = Accident{Name: "ssd-rolled-back", Happen: rollBackSSD}
	SSDDestroyed     = Accident{Name: "ssd-destroyed", Happen: destroySSD}
)

// The damage to each kind of file.
var (
	DamagedLog   = damaging("log", `/replica/log/[^/]*\.log$`)
	DamagedVotes = damaging("votes", `/raft\.db$`)
	DamagedTable = damaging("table", `/state/[^/]*/(MANIFEST-[^/]*|[^/]*\.sst)$`)
	DamagedBlock = damaging("block", `/blocks/data/.*/[0-9a-f]{32}[^/]*$`)
	// The other files of a metaserver, of a blockserver, and of `ashlar server`.
	DamagedMetaFiles = []Accident{
		damaging("table-name", `/state/CURRENT$`),
		damaging("identity", `/ashlar-meta\.json$`),
		damaging("authority", `/ashlar-authority\.pem$`),
		damagedCertificate,
	}
	DamagedBlockFiles = []Accident{
		damaging("marker", `/ashlar-disk\.json$`),
		damaging("acknowledgements", `/ashlar-acks$`),
		damaging("journal", `/ashlar-journal-\d$`),
	}
	DamagedOthers = slices.Concat(DamagedMetaFiles, DamagedBlockFiles, []Accident{
		damaging("record", `/ashlar-server\.json$`),
		damaging("progress", `/(ashlar-scrub\.json|ashlar-last-start|\.growth\.json)$`),
	})
	damagedCertificate = damaging("certificate", `/(ashlar-tls|login)\.pem$`)
)

func lasting(f Fault, action string) Accident {
	return Accident{Name: f.Name, Happen: func(s *Scene, p Part) error {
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

func killServer(_ *Scene, p Part) error {
	p.Host.SwitchOff()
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

// revokeTokens stands for the day after which the tokens expire.
func (s *Scene) revokeTokens() error {
	out, err := s.Command("token", "list", "-o", "json")
	if err != nil {
		return err
	}
	var tokens []struct{ ID string }
	if err := json.Unmarshal([]byte(out), &tokens); err != nil {
		return err
	}
	for _, token := range tokens {
		if _, err := s.Command("token", "revoke", token.ID); err != nil {
			return err
		}
	}
	return nil
}

// leaveUnattended lets clients write for a while, whether the store takes their writes or not.
func (s *Scene) leaveUnattended() error {
	defer s.keepWriting()()
	begun := time.Now()
	return s.Await("somebody to come", func() error {
		if time.Since(begun) < unattendedTime {
			return errors.New("it is too early")
		}
		return nil
	})
}

// mistypeFolder restarts the server with a letter missing in the name of one folder.
func mistypeFolder(s *Scene, p Part) error {
	h, right := p.Host, p.Host.folderOn(p.Drive)
	name := filepath.Base(right)
	wrong := filepath.Join(filepath.Dir(right), name[:1]+name[2:])
	restart := func(former, folder string) {
		h.shutDown()
		h.Args[slices.Index(h.Args, former)] = folder
		h.SwitchOn()
	}
	restart(right, wrong)
	before := s.Ledger.Count()
	s.causes = append(s.causes, cause{correctTypo, p, func() error {
		restart(wrong, right)
		// A first start on a new folder is allowed. What clients have written since is in that second store.
		if s.countDataDrives() == 1 {
			s.Ledger.GiveUpSince(before)
		}
		return nil
	}})
	return s.leaveUnattended()
}

// startBeforeMounts is a power cut, after which the part's machine and each one with blocks lack their last disk.
func startBeforeMounts(s *Scene, p Part) error {
	for _, h := range s.Servers() {
		h.SwitchOff()
	}
	for _, h := range s.Servers() {
		if h != p.Host && h.program != s.cfg.Layout.storageProgram() {
			h.SwitchOn()
			continue
		}
		if err := Unmounted.Happen(s, Part{Host: h, Drive: h.Drives[len(h.Drives)-1]}); err != nil {
			return err
		}
	}
	return s.leaveUnattended()
}

// replaceDisk swaps a disk for an empty one under the running server.
func replaceDisk(s *Scene, p Part) error {
	s.causes = append(s.causes, cause{action: checkDisk, Part: p})
	return p.Host.changeMounts(func() error { return p.Drive.Replace(driveSize) })
}

// reinstallMachine keeps nothing of a machine but its name and address, and lets it join with a new token.
func reinstallMachine(s *Scene, p Part) error {
	h := p.Host
	h.SwitchOff()
	err := os.RemoveAll(filepath.Join(h.Dir, "home"))
	for _, d := range h.listDrives() {
		s.causes = append(s.causes, cause{action: checkDisk, Part: Part{Host: h, Drive: d}})
		err = errors.Join(err, d.Replace(driveSize))
	}
	if err != nil {
		return err
	}
	err = s.deployment.admit(s.Site, h)
	usual := slices.Clone(h.Args)
	if h.program == blockserver {
		h.setFlags("--format") // The cluster has a node with blocks at this address.
	}
	h.SwitchOn()
	h.Args = usual
	return err
}

// replaceMachine destroys a machine, and lets another one join under a new name.
func replaceMachine(s *Scene, p Part) error {
	successor, err := s.addHost(p.Host.program, p.Host.Binary)
	if err != nil {
		return err
	}
	if err := destroyMachine(s, p); err != nil {
		return err
	}
	if err := s.deployment.admit(s.Site, successor); err != nil {
		return err
	}
	return s.startHost(successor)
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
	return Accident{Name: "damaged-" + kind, Happen: func(s *Scene, p Part) error {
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
		// Without the sync, a second accident could lose the restored files.
		extract := exec.Command("sh", "-c", `tar -xf "$0" -C "$1" && sync -f "$1"`, file, d.Dir)
		return errors.Join(d.Replace(driveSize), extract.Run(), os.Remove(file))
	}, nil
}

// rollBack takes a drive back to the time before meanwhile, as the snapshot of a virtual disk does.
func (s *Scene) rollBack(h *Host, d *machines.Drive, meanwhile func() error) error {
	h.SwitchOff()
	restore, err := archive(d)
	if err = errors.Join(err, s.startHost(h), meanwhile()); err != nil {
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
		s.Checker.SuspectCopies()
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
