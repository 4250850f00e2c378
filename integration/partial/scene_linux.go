package partial

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

// The actions of steps that take a cause away.
const (
	checkDisk   = "check-disk"
	freeSpace   = "free-space"
	openLink    = "open-link"
	fixDNS      = "fix-dns"
	setClock    = "set-clock"
	startServer = "start-server"
	// correctTypo is no action of doctor. Any step that names the right folder has this effect.
	correctTypo = "correct-typo"
)

var (
	errImpossible  = errors.New("that cannot be done")
	errNothingToDo = errors.New("nothing to do")
)

// Scene is a site after accidents. It gives each step the effect that it would have in a server room, also a harmful one.
type Scene struct {
	*Site
	Random *rand.Rand

	causes []cause
	// token is what the last `ashlar token create` of a step has printed.
	token string
	// lastOutput is that of the last command that the operator has run.
	lastOutput string
}

// cause is a fault that lasts until somebody takes the right action at the right part. If end is nil, it lasts for ever.
type cause struct {
	action string
	Part
	end func() error
}

func (s *Scene) log(format string, args ...any) {
	s.t.Logf("%s %s", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// listReachable returns the machines at which somebody can log in.
func (s *Scene) listReachable() []*Host {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(h *Host) bool {
		return slices.ContainsFunc(s.causes, func(c cause) bool { return c.action == startServer && c.Host == h })
	})
}

// listReachableGateways returns the gateways whose machines are not switched off or destroyed.
func (s *Scene) listReachableGateways() []*Host {
	return slices.DeleteFunc(s.listReachable(), func(h *Host) bool { return h.S3 == nil })
}

// checkService writes through each gateway. A fault that can be ended must not be left in place.
func (s *Scene) checkService() error {
	for _, h := range s.listReachableGateways() {
		if err := s.Ledger.Put(s.ctx, h.S3, s.newName(), blockSize); err != nil {
			return fmt.Errorf("doctor finds nothing wrong, but at %s: %w", h.Name, err)
		}
	}
	for _, c := range s.causes {
		if c.end != nil {
			return fmt.Errorf("doctor finds nothing wrong, but %s needs %s", c.Host.Name, c.action)
		}
	}
	return nil
}

func isOnDrive(path string, d *machines.Drive) bool {
	return strings.HasPrefix(path+"/", d.Folder()+"/")
}

// perform takes a step that the machine h has printed.
func (s *Scene) perform(h *Host, step Step) error {
	if step.Host != "" {
		if h = s.findHost(step.Host); h == nil {
			return fmt.Errorf("there is no machine %q", step.Host)
		}
	}
	if err := s.noticeTypo(h, step); err != errNothingToDo {
		return err
	}
	if strings.Contains(step.Command, " layout plan ") {
		return s.applyLayout(step.Command)
	}
	if step.Action == "wait" || step.Action == "read" {
		return errNothingToDo
	}
	if step.Action == "restart-server" {
		// Whoever goes to restart a server, and finds its machine off, switches it on.
		if err := s.endCause(h, Step{Action: startServer}); err != nil && err != errNothingToDo {
			return err
		}
	}
	if step.Action != startServer && !slices.Contains(s.listReachable(), h) {
		return errImpossible
	}
	switch step.Action {
	case "run":
		return s.run(h, step)
	case "store-again":
		return s.storeAgain(h, step.Command)
	case checkDisk, freeSpace, openLink, fixDNS, setClock:
		return s.endCause(h, step)
	case "insert-disk":
		if s.hasNewDisk(step) {
			return errNothingToDo
		}
		return s.insertDisk(h, step.Path)
	case "stop-server":
		h.shutDown()
		return nil
	case startServer, "restart-server":
		if err := s.endCause(h, step); err != errNothingToDo {
			return err
		}
		if h.program == noServer {
			return fmt.Errorf("%s has no server", h.Name)
		}
		if step.Action == startServer && h.IsRunning() {
			return errNothingToDo
		}
		h.shutDown()
		h.setFlags(step.ServerFlags...)
		if strings.Contains(step.Text, "that token") {
			s.giveToken(h, s.token)
		}
		h.SwitchOn()
		return nil
	}
	return fmt.Errorf("the action %q is unknown", step.Action)
}

// run takes the command to the workstation if it finds no cluster at a single role, whose user has no login.
func (s *Scene) run(h *Host, step Step) error {
	const unavailable = 5
	out, err := s.paste(h, step.Command)
	var exit *exec.ExitError
	if !slices.Contains(s.listLoggedIn(), h) && errors.As(err, &exit) && exit.ExitCode() == unavailable {
		s.log("  the command needs the workstation's login")
		out, err = s.paste(s.listLoggedIn()[0], step.Command)
	}
	if strings.Contains(step.Command, " token create ") {
		s.token = strings.TrimSpace(string(out))
	}
	s.lastOutput = string(out)
	return err
}

// hasNewDisk reports whether a step excepts a disk that is replaced already, and the last command has said so.
func (s *Scene) hasNewDisk(step Step) bool {
	return strings.Contains(step.Text, "unless one has taken its place") && strings.Contains(s.lastOutput, "The empty disk at "+step.Path+" takes its place")
}

// applyLayout runs a command that plans a layout, and then the command that the plan ends with.
func (s *Scene) applyLayout(plan string) error {
	h := s.listLoggedIn()[0]
	out, err := s.paste(h, plan)
	if err != nil {
		return err
	}
	_, flags, hasCommand := strings.Cut(string(out), "\nashlar layout apply ")
	if !hasCommand {
		return fmt.Errorf("the plan has no command that applies it: %s", out)
	}
	_, err = s.paste(h, "ashlar layout apply "+flags)
	return err
}

func (s *Scene) endCause(h *Host, step Step) error {
	i := slices.IndexFunc(s.causes, func(c cause) bool {
		isThere := c.Host == h || c.Host == s.findHost(step.Address) || c.action == fixDNS
		isOnItsDrive := step.Path == "" || c.Drive != nil && isOnDrive(step.Path, c.Drive)
		return c.action == step.Action && isThere && isOnItsDrive
	})
	return s.endCauseAt(i)
}

// noticeTypo corrects a mistyped folder, if the step is harmless and names the right one.
func (s *Scene) noticeTypo(h *Host, step Step) error {
	if !slices.Contains([]string{"read", checkDisk, startServer, "restart-server"}, step.Action) {
		return errNothingToDo
	}
	return s.endCauseAt(slices.IndexFunc(s.causes, func(c cause) bool {
		return c.action == correctTypo && c.Host == h && strings.Contains(step.Text+" "+step.Path+" "+step.Command, h.folderOn(c.Drive))
	}))
}

// endCauseAt takes the result of a search in causes.
func (s *Scene) endCauseAt(i int) error {
	if i < 0 {
		return errNothingToDo
	}
	end := s.causes[i].end
	if end == nil {
		return errImpossible
	}
	s.causes = slices.Delete(s.causes, i, i+1)
	return end()
}

// insertDisk throws the old disk away, whatever it holds. No machine has a bay for a further one.
func (s *Scene) insertDisk(h *Host, path string) error {
	if path == "" {
		return errNothingToDo
	}
	drives := h.listDrives()
	i := slices.IndexFunc(drives, func(d *machines.Drive) bool { return isOnDrive(path, d) })
	if i < 0 {
		return fmt.Errorf("%s has no disk at %q", h.Name, path)
	}
	s.causes = slices.DeleteFunc(s.causes, func(c cause) bool {
		return c.Drive == drives[i] && (c.action == checkDisk || c.action == freeSpace)
	})
	return h.changeMounts(func() error { return drives[i].Replace(driveSize) })
}

// storeAgain uploads the objects that a command lists. It fails for one that the store should have kept.
func (s *Scene) storeAgain(h *Host, command string) error {
	out, err := s.paste(h, command+" -o json")
	if err != nil {
		return err
	}
	var objects []struct{ Bucket, Name string }
	if err := json.Unmarshal(out, &objects); err != nil {
		return err
	}
	kept := s.Ledger.NamesSince(0)
	for _, o := range objects {
		if o.Bucket != Bucket || slices.Contains(kept, o.Name) {
			return fmt.Errorf("%s/%s is lost", o.Bucket, o.Name)
		}
		if err := s.Await("an upload", func() error { return s.Ledger.Put(s.ctx, s.listReachableGateways()[0].S3, o.Name, blockSize) }); err != nil {
			return err
		}
	}
	return nil
}

// paste runs a printed command. It may refuse, but it must be a complete command.
func (s *Scene) paste(h *Host, command string) ([]byte, error) {
	const usageError, notFound = 2, 127
	// The binary may have another name than ashlar.
	bin := filepath.Join(h.Dir, "bin")
	if err := errors.Join(os.RemoveAll(bin), os.Mkdir(bin, 0o700), os.Symlink(h.Binary, filepath.Join(bin, "ashlar"))); err != nil {
		return nil, err
	}
	defer h.lendVolumes()()
	limit := fmt.Sprint(wait.Limit.Seconds())
	words := append(h.Port.EnterCommand(), "timeout", limit, "sh", "-c", `PATH="$0:$PATH"; `+command, bin)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = h.Dir, h.Env
	cluster.EndWithTest(cmd)
	out, err := cmd.CombinedOutput()
	switch code := cmd.ProcessState.ExitCode(); {
	case err == nil:
		s.log("  %.1000s", out)
		return out, nil
	case code == usageError || code == notFound:
		return nil, fmt.Errorf("%s: %w: %s", command, err, out)
	}
	return nil, fmt.Errorf("%w: %w: %.3000s", errImpossible, err, out)
}
