package serve

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// maxLogLines bounds how much of a unit's log is read.
const maxLogLines = 100

// systemdUnit is the name of a service.
type systemdUnit string

// unitState is what systemd knows of a unit.
type unitState struct {
	isActive, isEnabled bool
	// status is what the server has reported (package systemd), and invocation changes with each start.
	status, invocation string
}

func (u systemdUnit) show(ctx context.Context) (unitState, error) {
	out, err := systemctl(ctx, "show", "--property", "ActiveState,UnitFileState,StatusText,InvocationID", string(u))
	values := map[string]string{}
	for line := range strings.Lines(out) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	return unitState{
		isActive: values["ActiveState"] == "active", isEnabled: values["UnitFileState"] == "enabled",
		status: values["StatusText"], invocation: values["InvocationID"],
	}, err
}

// readLog returns the unit's last lines in the journal, or why they cannot be read.
func (u systemdUnit) readLog(ctx context.Context, since time.Time) string {
	_, _ = runProgram(ctx, "journalctl", "--sync") // without it, the last lines may be missing
	out, err := runProgram(ctx, "journalctl", "--unit", string(u), "--output", "cat", "--lines", strconv.Itoa(maxLogLines),
		"--since", since.UTC().Format("2006-01-02 15:04:05.000000 UTC"))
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
