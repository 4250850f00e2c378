package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// maxReportWait bounds the wait for a server's report, and maxDialWait that for a connection.
	maxReportWait = 20 * time.Second
	maxDialWait   = 3 * time.Second
	// A check is repeated for maxCheckWait, because the leader needs a moment to notice that a server has restarted.
	maxCheckWait, checkEvery = 15 * time.Second, time.Second
)

// listSockets returns where package control may reach the running server.
func (s *roleService) listSockets() []string {
	if s.role == "server" {
		return app.ListServiceLogins()
	}
	return slices.Collect(maps.Values(monitor.ListRunning(app.MemoryIn(s.home()))))
}

// ask sends a command to the running server with send, which is control.Call or control.Hold.
func (s *roleService) ask(ctx context.Context, send func(context.Context, string, string, any, any) error, path string, request, response any) error {
	err := control.ErrNoServer
	for _, socket := range s.listSockets() {
		if err = send(ctx, socket, path, request, response); !errors.Is(err, control.ErrNoServer) {
			break
		}
	}
	return err
}

// read is ask for a command that changes nothing.
func (s *roleService) read(ctx context.Context, path string, response any) error {
	ctx, cancel := context.WithTimeout(ctx, maxReportWait)
	defer cancel()
	return s.ask(ctx, control.Call, path, struct{}{}, response)
}

// readFacts asks the running server what it knows of itself and of its cluster.
func (s *roleService) readFacts(ctx context.Context) (diagnosis.Facts, error) {
	var report monitor.Report
	err := s.read(ctx, monitor.PathReport, &report)
	return report.Facts(), err
}

// runsAsAsked reports whether a restart would change nothing. It trusts the environment of the process, because the file
// may have been edited since.
func (s *roleService) runsAsAsked(ctx context.Context) bool {
	environ, err := os.ReadFile(fmt.Sprintf("/proc/%s/environ", s.former.pid))
	if err != nil || !s.former.isActive || hasReplacedProgram(s.former.pid) {
		return false
	}
	if s.isRotating() && !s.readRotation(ctx).isComplete {
		return false
	}
	running := map[string]string{}
	for pair := range strings.SplitSeq(string(environ), "\x00") {
		name, value, _ := strings.Cut(pair, "=")
		running[name] = value
	}
	switch digest := s.digest(); {
	case !s.hasSettings(running), len(s.formerFacts.Disks) > 0 && !s.hasWorkingDisk():
		return false
	case len(s.once) == 0 && digest == "":
		return true
	case !s.formerFacts.IsFromLeader():
		return false
	case digest != "" && (digest != running[digestVariable] || slices.ContainsFunc(s.formerFacts.Disks, diagnosis.Disk.IsFaulty)):
		return false
	}
	return s.once["token"] == "" || isTokenOf(ctx, s.once["token"], s.formerFacts.Status)
}

// hasReplacedProgram reports whether a process runs a program that an upgrade has replaced.
func hasReplacedProgram(pid string) bool {
	program, _ := os.Readlink("/proc/" + pid + "/exe") // the process may have ended
	return strings.HasSuffix(program, " (deleted)")
}

func (s *roleService) hasWorkingDisk() bool {
	return slices.ContainsFunc(s.formerFacts.Disks, func(d diagnosis.Disk) bool { return !d.IsFaulty() || d.Fault == diagnosis.Full })
}

// hasSettings reports whether the environment of a process has the wanted settings, and no others from the file.
func (s *roleService) hasSettings(running map[string]string) bool {
	wanted, ignored := s.wanted(), s.withoutOneStart(nil)
	for _, one := range s.listRotationSettings() {
		wanted[one.name] = one.value
	}
	for name, value := range wanted {
		if have, isSet := running[name]; !isSet || have != value {
			return false
		}
	}
	for name := range running {
		_, isWanted := wanted[name]
		if strings.HasPrefix(name, config.EnvPrefix) && !isWanted && ignored.find(name) < 0 && !strings.Contains(s.former.environment, name+"=") {
			return false
		}
	}
	return true
}

// isTokenOf reports whether a join token names the CA of this cluster. It does not use the token.
func isTokenOf(ctx context.Context, text string, status *pb.ClusterStatus) bool {
	token, err := join.ParseToken(text)
	return err == nil && slices.ContainsFunc(status.GetMembers(), func(m *pb.MetaMember) bool {
		ctx, cancel := context.WithTimeout(ctx, maxDialWait)
		defer cancel()
		connect := func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", m.GetAdminAddress())
		}
		conn, err := trust.DialPinned(ctx, m.GetAdminAddress(), token.Pin, connect)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

// repeatCheck returns the last error of check, unless that passes in time. The random part of its pause lets one line go
// first, if two have withdrawn their stops.
func repeatCheck(ctx context.Context, check func() error) error {
	for deadline := time.Now().Add(maxCheckWait); ; {
		err := check()
		if err == nil || time.Now().After(deadline) || !sleep.For(ctx, checkEvery+rand.N(checkEvery)) {
			return err
		}
	}
}

// findOmittedDisk returns the folder of a working disk that the server would lose, or "". `ashlar server` may drop a
// drained disk, so only its start shows more than that all are left out.
func (s *roleService) findOmittedDisk() string {
	folders, _ := s.listFolders(s.wanted()) // giveFolders reports the error
	for _, d := range s.formerFacts.Disks {
		if len(folders) == 0 || d.IsFaulty() || d.IsSurplus || slices.Contains(folders, d.Path) {
			continue
		}
		// The disk may have got another path.
		candidates := s.listAddedFolders()
		if s.role == "server" {
			candidates = folders
		}
		if !disks.HasAnyStore(candidates) {
			return d.Path
		}
	}
	return ""
}

// adviseRename helps if the omitted folder has a mistyped name, and the line has the right one.
func (s *roleService) adviseRename(omitted string) string {
	if isPoint, err := mount.IsPoint(omitted); isPoint || err != nil {
		return ""
	}
	for _, dir := range s.listAddedFolders() {
		if _, err := os.Lstat(dir); errors.Is(err, os.ErrNotExist) && filepath.Dir(dir) == filepath.Dir(omitted) {
			return fmt.Sprintf(". If that name is the mistyped one, and the cluster can spare this server for a moment, "+
				"run `systemctl stop %s` and `%s`, and then this line", s.unit, advice.Join("mv", "-T", omitted, dir))
		}
	}
	return ""
}

// checkRestart refuses to stop a server that serves, if that would harm the cluster. Otherwise no other server is allowed
// to stop until ctx is done.
func (s *roleService) checkRestart(ctx context.Context) error {
	if !s.former.isServing() || s.role == "s3" {
		return nil
	}
	override := fmt.Sprintf("To go on anyway, run `systemctl stop %s`, and then this line", s.unit)
	if dir := s.findOmittedDisk(); dir != "" {
		return protocol.Errorf(protocol.PreconditionFailed, "%s has data in %s, which this line leaves out; name the folders of all disks. Nothing was changed%s",
			s.unit, dir, s.adviseRename(dir))
	}
	err := repeatCheck(ctx, func() error { return s.askToStop(ctx) })
	// A cluster without a leader does not serve, and this restart may be what it needs.
	if errors.Is(err, errNoLeader) && ctx.Err() == nil {
		s.app.Screen.Notef("ashlar: warning: %s restarts without a check of the cluster, because %v", s.unit, err)
	}
	if err == nil || errors.Is(err, errNoLeader) {
		return ctx.Err()
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%s may not restart now, so nothing was changed: %w. Run this line again when that has passed. %s", s.unit, err, override)
}

var errNoLeader, errNoAnswer = errors.New("it reaches no leader"), errors.New("it does not say whether it may stop")

// askToStop makes the server announce its stop, and ask the leader. After a yes, the announcement lasts until ctx is done.
func (s *roleService) askToStop(ctx context.Context) error {
	announced, withdraw := context.WithCancel(ctx)
	timeout := time.AfterFunc(maxReportWait, withdraw)
	var answer monitor.StopAnswer
	err := s.ask(announced, control.Hold, monitor.PathStop, struct{}{}, &answer)
	if timeout.Stop() && err == nil && !answer.MustWait() {
		if answer.Why != "" {
			s.app.Screen.Notef("ashlar: warning: %s restarts although the cluster needs it, because waiting cannot help: %s", s.unit, answer.Why)
		}
		return nil
	}
	withdraw()
	if answer.MustWait() {
		return errors.New(answer.Why)
	}
	facts, err := s.readFacts(ctx)
	if err == nil && !facts.IsFromLeader() {
		return errNoLeader
	}
	return errNoAnswer
}

// checkResult fails if the server serves, but not as the line has asked.
func (s *roleService) checkResult(ctx context.Context) error {
	err := repeatCheck(ctx, func() error {
		s.facts, _ = s.readFacts(ctx) // a server also serves if it cannot keep a record
		return s.judgeResult(s.facts)
	})
	if err == nil {
		err = s.checkJoin(ctx)
	}
	for _, d := range s.facts.Disks {
		if err == nil && d.IsFaulty() && d.Fault != diagnosis.Full {
			s.app.Screen.Notef("ashlar: warning: it runs without the disk %s (%s); `ashlar doctor` says what to do", cmp.Or(d.Path, d.ID), d.Fault)
		}
	}
	return err
}

// checkJoin fails if the line names another cluster than the one that the server has stayed in. The server itself must
// start then, because it cannot tell a new --join from a stored one whose address another cluster has taken.
func (s *roleService) checkJoin(ctx context.Context) error {
	cluster, err := protocol.IDFromBytes(s.facts.Status.GetCluster())
	if err != nil || s.get("join") == "" {
		return nil
	}
	base, _ := strconv.Atoi(s.wanted()[s.variable("base-port")]) // 0 is the default
	j := diagnosis.Joining{Cluster: cluster, Join: ports.ExpandJoin(strings.Split(s.get("join"), ","), base)}
	return j.CheckAddresses(ctx)
}

func (s *roleService) judgeResult(now diagnosis.Facts) error {
	_, node := now.FindOwnServer()
	switch {
	case now.IsRefused:
		return protocol.Errorf(protocol.Unauthorized, "the cluster refuses its certificate; add --join, and a --token from `ashlar token create`")
	case now.IsUnlisted():
		return protocol.Errorf(protocol.Removed, "the cluster has removed this blockserver; `ashlar doctor` says how it joins again")
	case node != nil && node.RefusedZone != nil && s.get("zone") != "":
		return protocol.Errorf(protocol.PreconditionFailed, "the cluster keeps it in the zone %s, so that objects survive the loss of a zone; `%s` shows what a change would lose",
			protocol.Quote(node.GetZone()), advice.Join("ashlar", "layout", "plan", "--zone", fmt.Sprintf("%d=%s", node.GetNode(), s.get("zone"))))
	}
	added := s.listAddedFolders()
	for _, d := range now.Disks {
		hasWorked := slices.ContainsFunc(s.formerFacts.Disks, func(was diagnosis.Disk) bool { return was.ID == d.ID && !was.IsFaulty() })
		switch {
		case !d.IsFaulty() || d.Fault == diagnosis.Full:
		case slices.Contains(added, d.Path) && !d.IsUnnamed:
			return protocol.Errorf(protocol.PreconditionFailed, "it does not use %s: %s", d.Path, d.Error)
		case hasWorked && !s.began.IsZero():
			return protocol.Errorf(protocol.PreconditionFailed, "it has lost the disk %s, which worked before; name the folders of all disks", cmp.Or(d.Path, d.ID))
		}
	}
	// Its status in systemd stays "serving" when it loses the cluster.
	if now.IsSelfReported && !now.IsFromLeader() && now.Status.GetNotServing() == "" {
		return fmt.Errorf("%w for a leader (%s); `ashlar doctor` says why", errServiceWaits, cmp.Or(now.ReadError, "the metaservers have none"))
	}
	return nil
}
