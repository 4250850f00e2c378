// Package service sets up a server as a systemd service, for `ashlar service`. [SetUp] starts the unit once with a
// [Line], and stores that in the unit's settings file only if the server accepts it. Otherwise it brings the former
// service back.
package service

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// maxInvitationWait bounds the wait for the tokens of a new cluster.
const maxInvitationWait = 15 * time.Second

// Users has the user of each unit in deploy/systemd.
var Users = map[string]string{"server": "ashlar", "metaserver": "ashlar-meta", "blockserver": "ashlar-block", "s3": "ashlar-s3"}

// KeyReader returns the recovery key that a value of --recovery-key-file stands for.
type KeyReader func(ctx context.Context, file string) (string, error)

// roleService is one run of `ashlar service`. The settings file changes only after the server has accepted the line.
type roleService struct {
	serviceLine
	app             *app.App
	unit            systemdUnit
	user            string
	readRecoveryKey KeyReader

	// stored is the text of the settings file, and execStart the unit's command line.
	stored, execStart string
	former            unitState
	// isKnown means that this machine had that server before.
	isKnown bool
	// formerFacts and facts are what the server has reported before and after the line, or zero.
	formerFacts, facts diagnosis.Facts
	// began is when the unit was started, or zero. Its log counts from then.
	began time.Time
}

func (s *roleService) file() string { return SettingsFolder + s.role + ".env" }

func (s *roleService) home() string { return "/var/lib/" + s.user }

// SetUp makes the unit of a role run with the line. It needs root.
func SetUp(ctx context.Context, a *app.App, line Line, readKey KeyReader) (none Started, _ error) {
	s := &roleService{app: a, serviceLine: newServiceLine(line), unit: systemdUnit("ashlar-" + line.Role), user: Users[line.Role], readRecoveryKey: readKey}
	run, err := durable.OpenReal("/run")
	if err != nil {
		return none, protocol.Errorf(protocol.PreconditionFailed, "services need Linux with systemd: %w", err)
	}
	defer run.Close()
	lock, err := run.Lock(string(s.unit) + ".lock")
	switch {
	case durable.IsLocked(err):
		return none, protocol.Errorf(protocol.PreconditionFailed, "another `ashlar service %s` runs on this machine; wait until it has ended", s.role)
	case err != nil:
		return none, protocol.Errorf(protocol.PreconditionFailed, "%w; run this as root", err)
	}
	defer lock.Close()
	if err := s.inspect(ctx); err != nil {
		return none, err
	}
	defer s.removeTrialFiles()
	dismiss, err := s.startCleaner(lock)
	if err != nil {
		return none, err
	}
	defer dismiss()
	if s.runsAsAsked(ctx) {
		err = s.awaitResult(ctx, s.former.invocation)
	} else {
		err = s.restart(ctx)
	}
	if err != nil && ctx.Err() != nil {
		err = protocol.Errorf(protocol.Canceled, "this command was stopped by a signal")
	}
	// Without a leader, a server waits whatever its settings are. It needs the new ones when the others come.
	keepsWaiting := errors.Is(err, errServiceWaits) && !s.formerFacts.IsFromLeader() && (s.isKnown || s.get("peers") != "")
	if err != nil && !keepsWaiting {
		return none, s.undo(context.WithoutCancel(ctx), err)
	}
	if err := s.keep(context.WithoutCancel(ctx)); err != nil {
		return none, app.WithHint(err, "the server runs with this line, but its next start may not; remove the cause, and run the line again")
	}
	if keepsWaiting {
		waits := protocol.Errorf(protocol.Unavailable, "%s has its settings, starts at boot, and keeps trying, but %w", s.unit, err)
		return none, app.WithHint(waits, "`ashlar doctor` on this machine names the next step")
	}
	return s.report(ctx)
}

// keep makes the running settings those of every later start.
func (s *roleService) keep(ctx context.Context) error {
	if err := s.store(s.settings); err != nil {
		return err
	}
	return s.unit.enable(ctx)
}

// inspect reads the state of the service.
func (s *roleService) inspect(ctx context.Context) error {
	stored, err := os.ReadFile(s.file())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return protocol.Errorf(protocol.PreconditionFailed, "%s does not exist; install the package, or run systemd/install of the archive", s.file())
	case err != nil:
		return protocol.Errorf(protocol.PreconditionFailed, "%w; run this as root", err)
	}
	s.stored = string(stored)
	// A run that was killed may have left it.
	if err := s.unit.removeDropIn(ctx); err != nil {
		return err
	}
	if s.former, err = s.unit.show(ctx); err != nil {
		return err
	}
	s.adoptOneStartSettings(s.stored, s.former.isServing())
	if old := s.once["old-root-key-file"]; old != "" {
		if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
			s.app.Screen.Notef("ashlar: warning: the old root key %s does not exist, so it is left out", old)
			delete(s.once, "old-root-key-file")
		}
	}
	definition, _ := advice.ReadRoleUnit(os.DirFS("/"), s.role)
	s.execStart = definition.ExecStart
	if err := cmp.Or(s.refuseOverridden(definition), s.refuseUnitVariables(definition)); err != nil {
		return err
	}
	s.isKnown = s.former.isEnabled || s.former.isServing() || s.hasServed()
	if !s.isKnown && s.isEmpty() {
		return protocol.Errorf(protocol.InvalidArgument,
			"this machine has no %s yet; check the role, or give the arguments of a new one, which `ashlar service %s --help` lists", s.unit, s.role)
	}
	if s.former.isServing() {
		s.formerFacts, _ = s.readFacts(ctx) // checkRestart refuses a server that does not report
	}
	return nil
}

// refuseUnitVariables refuses a line that would work in its trial, but whose settings the unit overrules at later starts.
func (s *roleService) refuseUnitVariables(u *advice.Unit) error {
	var later map[string]string
	if u.EnvironmentFile != s.file() {
		text, _ := os.ReadFile(u.EnvironmentFile) // the file may be optional
		later = parseSettings(string(text))
	}
	for _, one := range s.settings {
		if value, isSet := later[one.name]; isSet && (one.isRemoved || value != one.value) {
			return protocol.Errorf(protocol.PreconditionFailed, "%s also reads %s, which sets %s; remove it there", u.Name, u.EnvironmentFile, one.name)
		}
		if one.isRemoved && strings.Contains(s.former.environment, one.name+"=") {
			return protocol.Errorf(protocol.PreconditionFailed, "%s sets %s, which does not go with this line; remove it with `systemctl edit %[1]s`", u.Name, one.name)
		}
	}
	return nil
}

func (s *roleService) hasServed() bool {
	folders, _ := s.listFolders(s.wanted()) // giveFolders reports the error
	hasServed := func(r monitor.Record) bool { return r.Role != "" && r.HasServed }
	return slices.ContainsFunc(monitor.ReadRecords(app.MemoryIn(s.home())), hasServed) || disks.HasAnyStore(append(folders, s.home()+"/data"))
}

// isEmpty reports whether the line has no arguments, and the settings are those of the package.
func (s *roleService) isEmpty() bool {
	stored := parseSettings(s.stored)
	delete(stored, s.variable("require-keys"))
	if stored[disksVariable] == s.home()+"/data" {
		delete(stored, disksVariable)
	}
	return len(stored)+len(s.settings)+len(s.once) == 0
}

// restart starts the unit with the line, and waits for the result.
func (s *roleService) restart(ctx context.Context) error {
	announced, withdraw := context.WithCancel(ctx)
	defer withdraw()
	if err := s.checkRestart(announced); err != nil {
		return err
	}
	if err := s.giveRootKey(ctx); err != nil {
		return err
	}
	if err := s.giveFolders(ctx); err != nil {
		return err
	}
	dropIn, err := s.prepareTrial(ctx)
	if err != nil {
		return err
	}
	s.began = time.Now()
	invocation, err := s.unit.restartWith(ctx, dropIn)
	if err != nil {
		return err
	}
	return s.awaitResult(ctx, invocation)
}

func (s *roleService) awaitResult(ctx context.Context, invocation string) error {
	limit := maxServiceWait
	if s.once["restore-from"] != "" || s.once["recover-from-survivor"] != "" {
		limit = maxServiceStart
	}
	if err := s.unit.awaitServing(ctx, invocation, limit, s.app.Screen.Notef); err != nil {
		return err
	}
	return s.checkResult(ctx)
}

// store changes the settings file, and removes all flags for one start from it.
func (s *roleService) store(changes serviceSettings) error {
	text := s.withoutOneStart(changes).applyTo(s.stored)
	if text == s.stored {
		return nil
	}
	if err := durablefile.Replace(s.file(), []byte(text)); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}

// stepsInLog matches a server's advice, which assumes the settings of the line that has failed.
var stepsInLog = regexp.MustCompile("(?s:\\s*`ashlar doctor` finds:.*)| next=\".*")

// undo brings the former service back after a start that has failed.
func (s *roleService) undo(ctx context.Context, cause error) error {
	if s.began.IsZero() {
		return cause
	}
	_, err := systemctl(ctx, "stop", string(s.unit))
	log := s.unit.readLog(ctx, s.began)
	s.app.Screen.Notef("%s", stepsInLog.ReplaceAllString(log, ""))
	state := "its settings are as before"
	if s.isRotating() && s.readRotation(ctx).line != "" {
		state += ", except that its folders have the new root key already"
		err = errors.Join(err, s.store(s.listRootKeySettings()))
	}
	if s.former.isStarted {
		err = errors.Join(err, s.startFormer(ctx))
	} else {
		s.forgetFailedStart(ctx)
	}
	if err != nil {
		return protocol.Errorf(protocol.PreconditionFailed, "%s has failed: %s. Going back has failed too, and `ashlar doctor` says why: %s",
			s.unit, describe(cause), describe(err))
	}
	failure := protocol.Errorf(protocol.PreconditionFailed, "%s has failed: %s. Its log is above, and %s", s.unit, describe(cause), state)
	return app.WithHint(failure, "nothing of this line is stored; remove the cause or correct the line, and run the whole line again")
}

func describe(err error) string { return protocol.AsError(err).Detail }

// startFormer waits only for a server that has served with a leader.
func (s *roleService) startFormer(ctx context.Context) error {
	invocation, err := s.unit.restartWith(ctx, "")
	switch {
	case !s.former.isServing():
		return nil
	case err != nil || !s.formerFacts.IsFromLeader():
		return err
	}
	return s.unit.awaitServing(ctx, invocation, maxServiceWait, s.app.Screen.Notef)
}

// forgetFailedStart keeps systemd and `ashlar doctor` from reporting a server that this machine has never had.
func (s *roleService) forgetFailedStart(ctx context.Context) {
	s.unit.resetFailed(ctx)
	if s.former.isEnabled {
		return
	}
	// The service's user can make links in its home folder.
	home, err := os.OpenRoot(s.home())
	if err != nil {
		return
	}
	defer home.Close()
	for _, r := range monitor.ReadRecords(app.MemoryIn(s.home())) {
		if name, err := filepath.Rel(s.home(), r.File); err == nil && !r.HasServed {
			_ = home.Remove(name) // `ashlar doctor` says how to delete it
		}
	}
}

// Started is the JSON output of `ashlar service`.
type Started struct {
	Unit     string `json:"unit"`
	Settings string `json:"settings"`
	// Restarted is false if the server ran as asked already.
	Restarted bool `json:"restarted"`
	// Invitation has the lines that add the other servers to a new cluster. The caller words them from Offer.
	Invitation string           `json:"invitation,omitempty"`
	Offer      *role.Invitation `json:"-"`
}

func (s *roleService) report(ctx context.Context) (Started, error) {
	started := Started{Unit: string(s.unit), Settings: s.file(), Restarted: !s.began.IsZero()}
	if started.Restarted && s.isRotating() {
		if said := s.readRotation(ctx); !said.isComplete {
			return started, protocol.Errorf(protocol.PreconditionFailed, "%s serves, but its root key is not rotated: %s",
				s.unit, cmp.Or(said.line, "the journal does not confirm it, so keep the old key"))
		}
	}
	// Only a running metaserver can end this state, so the line is not undone.
	if why := s.facts.Status.GetNotServing(); why != "" {
		return started, protocol.Errorf(protocol.Unavailable, "%s runs with its settings, but its cluster does not serve: %s", s.unit, why)
	}
	isBootstrap := s.once["bootstrap"] == "true"
	getsNewCA := s.role == "metaserver" && s.once["restore-from"] != "" && s.once["recovery-key-file"] == ""
	if started.Restarted && (isBootstrap || getsNewCA) {
		started.Offer = s.awaitInvitation(ctx)
	}
	if isBootstrap && started.Offer == nil {
		s.app.Screen.Notef("ashlar: warning: the metaserver has printed no join tokens; its cluster is not new, or has no CA. `ashlar token create` makes them")
	}
	return started, nil
}

func (s *roleService) putRecoveryKey(ctx context.Context, public []byte) error {
	ctx, cancel := context.WithTimeout(ctx, maxInvitationWait)
	defer cancel()
	return s.ask(ctx, control.Call, role.PathRecoveryKey, public, &struct{}{})
}

// awaitInvitation returns what the metaserver of a new cluster offers to the other servers, or nil.
func (s *roleService) awaitInvitation(ctx context.Context) *role.Invitation {
	ctx, cancel := context.WithTimeout(ctx, maxInvitationWait)
	defer cancel()
	for {
		var made *role.Invitation
		if s.read(ctx, role.PathInvitation, &made) == nil && made != nil {
			made.PutRecoveryKey = s.putRecoveryKey
			return made
		}
		if !sleep.For(ctx, pollServiceEvery) {
			return nil
		}
	}
}
