package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxLogLines bounds how much of a unit's log is read.
	maxLogLines = 100
	// maxServiceWait bounds the wait for a server that reports an obstacle, and maxServiceStart that for one that works.
	maxServiceWait, maxServiceStart = 2 * time.Minute, 24 * time.Hour
	// pollServiceEvery is the pause between two looks at a service.
	pollServiceEvery = 200 * time.Millisecond
)

var errServiceEnded, errServiceWaits = errors.New("the server has ended"), errors.New("the server still waits")

// systemdUnit is the name of a service.
type systemdUnit string

// unitState is what systemd knows of a unit.
type unitState struct {
	// isStarted is also true between the attempts of a server that keeps failing.
	isActive, isStarted, isEnabled bool
	// status is what the server has reported (package systemd), and invocation changes with each start.
	status, invocation string
	// environment has the variables that the unit itself sets.
	pid, environment string
}

func (s unitState) isServing() bool { return s.isActive && s.status == "serving" }

func (u systemdUnit) show(ctx context.Context) (unitState, error) {
	out, err := systemctl(ctx, "show", "--property", "ActiveState,UnitFileState,StatusText,InvocationID,MainPID,Environment", string(u))
	values := map[string]string{}
	for line := range strings.Lines(out) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	state := values["ActiveState"]
	return unitState{
		isActive: state == "active", isStarted: state == "active" || state == "activating", isEnabled: values["UnitFileState"] == "enabled",
		status: values["StatusText"], invocation: values["InvocationID"], pid: values["MainPID"], environment: values["Environment"],
	}, err
}

func (u systemdUnit) dropInFile() string {
	return "/run/systemd/system/" + string(u) + ".service.d/" + advice.TrialDropIn
}

// restartWith restarts the unit, with a drop-in for this one start unless that is "".
func (u systemdUnit) restartWith(ctx context.Context, dropIn string) (invocation string, err error) {
	if _, err := systemctl(ctx, "stop", string(u)); err != nil {
		return "", err
	}
	if dropIn != "" {
		defer func() { err = errors.Join(err, u.removeDropIn(context.WithoutCancel(ctx))) }()
		if err := errors.Join(os.MkdirAll(filepath.Dir(u.dropInFile()), 0o755), os.WriteFile(u.dropInFile(), []byte(dropIn), 0o644)); err != nil {
			return "", protocol.Errorf(protocol.Disk, "%w", err)
		}
		if _, err := systemctl(ctx, "daemon-reload"); err != nil {
			return "", err
		}
	}
	u.resetFailed(ctx)
	if _, err := systemctl(ctx, "start", string(u)); err != nil {
		return "", cmp.Or(ctx.Err(), errServiceEnded)
	}
	now, err := u.show(ctx)
	return now.invocation, err
}

// enable also syncs the link, which systemd does not.
func (u systemdUnit) enable(ctx context.Context) error {
	if _, err := systemctl(ctx, "enable", string(u)); err != nil {
		return err
	}
	for _, dir := range []string{"/etc/systemd/system/multi-user.target.wants", "/etc/systemd/system"} {
		if err := durablefile.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return protocol.Errorf(protocol.Disk, "%w", err)
		}
	}
	return nil
}

// resetFailed also resets systemd's count for the start limit.
func (u systemdUnit) resetFailed(ctx context.Context) {
	_, _ = systemctl(ctx, "reset-failed", string(u)) // it fails for a unit that is not loaded
}

func (u systemdUnit) removeDropIn(ctx context.Context) error {
	switch err := os.Remove(u.dropInFile()); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	_, err := systemctl(ctx, "daemon-reload")
	return err
}

// awaitServing returns errServiceEnded if this invocation ends, and errServiceWaits if it reports an obstacle after limit.
func (u systemdUnit) awaitServing(ctx context.Context, invocation string, limit time.Duration, note func(string, ...any)) error {
	for began, said := time.Now(), map[string]bool{}; ; {
		now, err := u.show(ctx)
		switch waited := time.Since(began); {
		case err != nil:
			return err
		case !now.isActive || now.invocation != invocation:
			return errServiceEnded
		case now.isServing():
			return nil
		case waited > maxServiceStart, waited > limit && now.status != "starting":
			return fmt.Errorf("%w (%s)", errServiceWaits, now.status)
		case !said[now.status]:
			said[now.status] = true
			note("%s: %s", u, now.status)
		}
		if !sleep.For(ctx, pollServiceEvery) {
			return ctx.Err()
		}
	}
}

// selectLog returns the arguments of journalctl for the unit's log.
func (u systemdUnit) selectLog(since time.Time) []string {
	return []string{"--unit", string(u), "--output", "cat", "--since", since.UTC().Format("2006-01-02 15:04:05.000000 UTC")}
}

// readLog returns the unit's last lines in the journal, or why they cannot be read.
func (u systemdUnit) readLog(ctx context.Context, since time.Time) string {
	_, _ = runProgram(ctx, "journalctl", "--sync") // without it, the last lines may be missing
	out, err := runProgram(ctx, "journalctl", append(u.selectLog(since), "--lines", strconv.Itoa(maxLogLines))...)
	if err != nil {
		return err.Error()
	}
	return out
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	return runProgram(ctx, "systemctl", args...)
}

// runProgram returns the output of a program. An error has it too.
func runProgram(ctx context.Context, name string, args ...string) (string, error) {
	raw, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	out := strings.TrimSpace(string(raw))
	if err != nil {
		return "", protocol.Errorf(protocol.PreconditionFailed, "%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return out, nil
}
