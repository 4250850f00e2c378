package service

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// A line is tried with a drop-in and with files in /run, so neither a crash nor a reboot can repeat a flag for one start.

// digestVariable shows in the environment of a server with which flags for one start it was started.
const digestVariable = "SERVICE_LINE_DIGEST"

func (s *roleService) trialFolder() string { return "/run/" + string(s.unit) + ".trial/" }

// backupCopy is on a disk, because a backup may not fit into memory.
func (s *roleService) backupCopy() string { return s.home() + "/.backup-to-restore" }

func (s *roleService) removeTrialFiles() {
	_, _ = os.RemoveAll(s.trialFolder()), os.Remove(s.backupCopy()) // the next run tries again
}

// cleanerScript waits until its input ends. It then removes the files that its arguments name, and starts the unit $1
// unless that is empty.
const cleanerScript = `read -r _; unit=$1; shift; rm -rf -- "$@"; systemctl daemon-reload
[ -z "$unit" ] || { systemctl reset-failed "$unit"; systemctl start --no-block "$unit"; }`

// startCleaner starts a process that ends the trial if this command is killed. Otherwise the drop-in would repeat
// --format at each start, a recovery key would stay in /run, and a server that was just stopped would stay down.
func (s *roleService) startCleaner(lock io.Closer) (dismiss func(), err error) {
	unit := ""
	if s.former.isStarted {
		unit = string(s.unit)
	}
	cleaner := exec.CommandContext(context.Background(), "setsid", "sh", "-c", cleanerScript, "sh", unit, s.unit.dropInFile(), s.trialFolder(), s.backupCopy())
	// The next line must not begin before the cleaner has ended.
	if file, isFile := lock.(*os.File); isFile {
		cleaner.ExtraFiles = []*os.File{file}
	}
	// cleaner keeps the pipe open until Wait.
	if _, err = cleaner.StdinPipe(); err == nil {
		err = cleaner.Start()
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.PreconditionFailed, "%w; install util-linux", err)
	}
	return func() { _, _ = cleaner.Process.Kill(), cleaner.Wait() }, nil
}

// digest identifies the flags for one start and their files, or is "". It leaves out those for joining, because the
// cluster shows whether they are done.
func (l serviceLine) digest() string {
	parts := slices.Clone(l.confirmations)
	for _, flag := range slices.Sorted(maps.Keys(l.once)) {
		if flag == "bootstrap" || flag == "token" {
			continue
		}
		parts = append(parts, flag, l.once[flag])
		if info, err := os.Stat(l.once[flag]); err == nil {
			parts = append(parts, fmt.Sprint(info.Size(), info.ModTime().UnixNano()))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(parts, "\n"))))
}

// prepareTrial writes the files for one start, and returns the drop-in that uses them.
func (s *roleService) prepareTrial(ctx context.Context) (dropIn string, err error) {
	s.removeTrialFiles()
	if err := errors.Join(os.Mkdir(s.trialFolder(), 0o700), os.Chmod(s.trialFolder(), 0o711)); err != nil {
		return "", protocol.Errorf(protocol.Disk, "%w", err)
	}
	once := append(s.listRotationSettings(), serviceSetting{name: digestVariable, value: s.digest()})
	for flag, value := range s.once {
		if value, err = s.handOver(ctx, flag, value); err != nil {
			return "", err
		}
		once = append(once, serviceSetting{name: s.variable(flag), value: value})
	}
	changes := s.withoutOneStart(s.settings)
	file := s.trialFolder() + "settings.env"
	if err := os.WriteFile(file, []byte(once.applyTo(changes.applyTo(s.stored))), 0o600); err != nil {
		return "", protocol.Errorf(protocol.Disk, "%w", err)
	}
	dropIn = "[Service]\nRestart=no\nEnvironmentFile=" + file + "\n"
	for _, one := range changes {
		if one.isRemoved && once.find(one.name) < 0 {
			dropIn += "UnsetEnvironment=" + one.name + "\n"
		}
	}
	if len(s.confirmations) > 0 {
		dropIn += "ExecStart=\nExecStart=" + s.execStart + " " + strings.Join(s.confirmations, " ") + "\n"
	}
	return dropIn, nil
}

// handOver returns the value of a flag for the service, which can read neither root's files nor its terminal.
func (s *roleService) handOver(ctx context.Context, flag, value string) (string, error) {
	path := s.trialFolder() + flag
	switch {
	case value == "":
	case flag == "old-root-key-file":
		key, err := atrest.ReadRootKey(value)
		if err != nil {
			return "", err
		}
		return path, s.writeForUser(path, strings.NewReader(key.Text()))
	case flag == "recovery-key-file":
		key, err := s.readRecoveryKey(ctx, value)
		if err != nil {
			return "", err
		}
		return path, s.writeForUser(path, strings.NewReader(key))
	case flag == "restore-from":
		backup, err := os.Open(value)
		if err != nil {
			return "", protocol.Errorf(protocol.InvalidArgument, "--restore-from: %w", err)
		}
		defer backup.Close()
		return s.backupCopy(), s.writeForUser(s.backupCopy(), terminal.Interruptible(ctx, backup))
	}
	return value, nil
}

// writeForUser makes a new file, so it follows no link that the service's user has made.
func (s *roleService) writeForUser(path string, content io.Reader) error {
	owner, err := s.lookUpOwner()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o400)
	if err == nil {
		_, err = io.Copy(f, content)
		err = errors.Join(err, f.Chown(owner.UID, owner.GID), f.Close())
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "cannot make a copy for the service: %w", err)
	}
	return nil
}
