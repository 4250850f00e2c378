// Package server assembles and runs `ashlar server`: the roles of one machine, the S3 gateway and the console.
//
// [Run] is the whole server. `ashlar s3`, `ashlar console` and `ashlar dev` use its parts: [OpenGateway] and
// [OpenConsolePort]. Flags and printing are in package cli; errors name the flag that the user must change.
//
// This layer may import the layers from console down. Its packages:
//
//   - machine runs the roles of one machine.
//   - disks keeps its disks, and ports lays out its ports.
//   - repair examines and repairs the disks while no role runs.
//   - recovery gathers the facts for internal/health/verdict, which decides what can be given up.
//   - monitor describes a server, running or stopped.
//   - peers agrees on which machine bootstraps a cluster.
//   - control carries commands from the same machine.
//   - diagnosis finds the causes of trouble on one machine.
//   - role gives the same diagnosis to a process with a single role; see [RunRole].
//   - notify tells the operator of findings.
//   - gateway is the listener around the S3 gateway.
//   - fleet drains, removes and gives up nodes and disks.
//   - tryout runs `ashlar dev` and `ashlar demo`.
//   - systemd sends readiness messages.
//   - lostlines counts log lines that could not be written.
package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Config describes one run of `ashlar server`.
type Config struct {
	// Machine configures the storage servers. Its Logger is used by the whole process.
	Machine machine.Config
	// RootKey says where Machine.Keys come from, unless they are set.
	RootKey atrest.Settings
	Gateway GatewayConfig
	// S3Listen is the gateway's address, or "" for the default.
	S3Listen string
	Console  ConsoleConfig
	// StopWait is how long the server may keep serving after a signal, for the sake of the other machines (stop.go).
	StopWait time.Duration
	// Setup is the declarative configuration that is applied to the cluster at every startup.
	Setup *apply.Setup
	// Provisioner may be nil. If set, it provides the initial access key.
	Provisioner Provisioner
	Logins      Logins
	Notifier    *notify.Notifier
	// ShowsKeys lets Announce get the secrets of new access keys. ShowsOperatorSecrets lets it get the recovery key, a
	// join token and a sign-in link.
	ShowsKeys, ShowsOperatorSecrets bool
	// Announce is called once, when the server accepts S3 requests.
	Announce func(Started) error
	// Ready is called when the start is complete.
	Ready func()
}

// Provisioner creates keys and buckets that a Setup cannot describe.
type Provisioner interface {
	Mover
	// Check runs before any disk is written, if NeedsCheck is true.
	NeedsCheck() bool
	Check(context.Context) error
	// Obstacle says why clients must wait for Check or Provision, or is nil.
	Obstacle() *protocol.Obstacle
	// Provision runs before S3 requests are served, and is retried while the cluster is unavailable.
	Provision(context.Context, *client.Client, *slog.Logger) error
	// Watch runs after Provision, and must return when the server stops.
	Watch(context.Context, *client.Client, *slog.Logger)
}

// Logins stores the client certificate with which this OS user's CLI commands connect to the server.
type Logins interface {
	SaveServerLogin(basePort int, login []byte, encrypted []string) (path string, isExposed bool, err error)
	RemoveServerLogin(basePort int)
}

// Started is what the user needs to know after a start. Its secrets are shown only once.
type Started struct {
	machine.Welcome
	Machine string
	// Endpoint is the URL for S3 clients. With UsesClusterCA, they need the certificate of the cluster's CA.
	Endpoint      string
	UsesClusterCA bool
	// Console is the console's URL and ConsoleLink a sign-in link. Both may be "".
	Console, ConsoleLink string
	// Websites is the URL pattern of bucket websites, or "" if none are served.
	Websites string
	// CreatedKeys are the keys whose secrets Setup has generated. Without Config.ShowsKeys, they lack their secrets.
	CreatedKeys []apply.Secret
	// LacksKey means that a new store has no access key.
	LacksKey bool
}

// Run runs the server until ctx is done.
func Run(ctx context.Context, cfg Config) error {
	s := &runningServer{cfg: cfg, logger: cfg.Machine.Logger, record: cfg.Machine.Recall()}
	s.cfg.Machine.ShareLogin, s.cfg.Machine.IsStopping = s.shareLogin, s.isStopping
	ctx, stop := s.delayStop(ctx)
	defer stop()
	cfg.Notifier.RecordStart(ctx)
	err := RunUntilStopped(ctx, s.logger, StopTimeout, s.serve)
	cfg.Notifier.RecordStop()
	return s.explainFailure(ctx, err)
}

// runningServer is one run of `ashlar server`.
type runningServer struct {
	cfg         Config
	logger      *slog.Logger
	machine     *machine.Machine
	gateway     *Gateway
	control     control.Server
	createdKeys []apply.Secret
	// wasNew means that the machine belonged to no cluster at this start.
	wasNew bool
	// setupChanges are the changes made by applying Config.Setup through client, and setupSkipped the refused ones.
	setupChanges []apply.Change
	setupSkipped []apply.Change
	client       *client.Client
	// setupAwaitsFinalization is set if the cluster could not remember Config.Setup at the start.
	setupAwaitsFinalization bool
	// console and traffic are nil if no console is served. consoleLink is "" unless it may be printed.
	console     *ConsolePort
	traffic     *overview.Traffic
	consoleLink string
	// Findings come from record and folders until opened is set, which is machine for other goroutines.
	record  monitor.Record
	folders hung.Guards
	opened  atomic.Pointer[machine.Machine]
	// stopPhase is a string once the server has got a signal (stop.go).
	stopPhase atomic.Value
	// announcement is made by `ashlar service`.
	announcement monitor.Announcement
}

func (s *runningServer) s3Address() string {
	return cmp.Or(s.cfg.S3Listen, net.JoinHostPort(cmp.Or(s.cfg.Machine.Listen, "127.0.0.1"), strconv.Itoa(s.cfg.Machine.BasePort+ports.S3)))
}

// serve runs the storage servers and the gateway. On shutdown it stops the gateway first, because its requests need the
// storage servers.
func (s *runningServer) serve(ctx context.Context) (err error) {
	stopNotifier := s.startNotifier(ctx)
	defer stopNotifier()
	if err := s.checkListen(ctx); err != nil {
		return err
	}
	address := s.s3Address()
	if err := s.awaitClock(ctx, address); err != nil || ctx.Err() != nil {
		return err
	}
	if err := s.loadRootKey(ctx, address); err != nil {
		return err
	}
	if p := s.cfg.Provisioner; p != nil && p.NeedsCheck() {
		err := s.waitBehindPlaceholder(ctx, address, p.Check)
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
	metrics := gateway.NewMetrics()
	s.cfg.Machine.GatewayMetrics = metrics.Gatherer()
	if p := s.cfg.Provisioner; p != nil {
		s.cfg.Machine.NeedsAllSpace = p.NeedsAllSpace
		s.cfg.Machine.LendsReserve = p.LendsReserve
	}
	if err := s.openMachine(ctx, address); err != nil {
		return err
	}
	defer s.machine.Close()
	defer func() {
		// A provisioner may keep files of its own on the disks.
		if err != nil && ctx.Err() == nil && s.cfg.Provisioner == nil {
			s.machine.UndoFirstStart()
		}
	}()
	defer stopNotifier() // It uses the machine.
	s.wasNew = s.machine.IsNew()
	s.opened.Store(s.machine)
	metrics.Add(s.machine.Monitor().NewCollector(s.completeFacts))
	s.handleCheckups()
	control.Handle(&s.control, giveup.Path, s.machine.GiveUp)
	control.Handle(&s.control, giveup.PathSwap, s.machine.Swap)
	certificateFile := s.machine.Disks().FileOnFirst(disks.HTTPSFile)
	place := gatewayPlace{
		address: address, flag: "s3-listen",
		machine: &gatewayMachine{host: s.machine.Host(), certificateFile: certificateFile, folderKey: s.machine.Disks().KeyFor(certificateFile), metrics: metrics},
	}
	if s.gateway, err = openGatewayAt(place, s.cfg.Gateway); err != nil {
		return err
	}
	defer s.gateway.Close()
	s.gateway.cfg.AllDisksHang = s.machine.Disks().AllHang
	s.gateway.cfg.S3.CheckRedundancy, s.gateway.cfg.S3.CheckMaintenance = s.machine.CheckRedundancy, s.machine.CheckMaintenance
	s.gateway.cfg.Obstacle = s.obstacle
	s.gateway.cfg.StopPhase = s.readStopPhase
	s.attachMover()
	if err := s.openConsole(); err != nil {
		return err
	}
	defer s.withdrawLogin()
	defer s.control.Close()
	storing, stopStoring := context.WithCancel(context.WithoutCancel(ctx))
	group, serving := errgroup.WithContext(ctx)
	var errMachine error
	group.Go(func() error {
		errMachine = explainMachinePort(s.machine.Run(storing))
		return errMachine
	})
	group.Go(func() error {
		defer stopStoring()
		defer s.console.Close()
		return s.gateway.Serve(serving, s.connect, func() error {
			if p := s.cfg.Provisioner; p != nil {
				group.Go(func() error { p.Watch(serving, s.client, s.logger); return nil })
			}
			group.Go(s.recordSetup(serving))
			group.Go(func() error { s.rememberSetup(serving); return nil })
			return s.announce(serving)
		})
	})
	err = group.Wait()
	// A gateway that is still starting fails with the machine, and may be quicker.
	return cmp.Or(errMachine, err)
}

func (s *runningServer) obstacle() *protocol.Obstacle {
	if s.cfg.Provisioner == nil {
		return nil
	}
	return s.cfg.Provisioner.Obstacle()
}

func (s *runningServer) checkListen(ctx context.Context) error {
	host := s.cfg.Machine.Listen
	if host == "" {
		return nil
	}
	if len(s.cfg.Machine.Peers) > 0 && !strings.Contains(host, ":") {
		if err := awaitOwnName(ctx, host, s.logger); err != nil {
			return err
		}
	}
	return CheckHost(host)
}

// explainMachinePort is ExplainPort for the ports that follow from --listen and --base-port.
func explainMachinePort(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Addr != nil && !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return ExplainPort(err, ListenFlag{"base-port", op.Addr.String()})
	}
	return ExplainPort(err)
}

func (s *runningServer) connect(ctx context.Context) (c *client.Client, keys s3.Keys, err error) {
	if c, err = s.machine.AwaitClient(ctx); err != nil {
		return nil, nil, err
	}
	if err := s.startConsole(ctx, c); err != nil {
		return nil, nil, err
	}
	s.awaitFirstNodes(ctx, c)
	err = AwaitCluster(ctx, s.logger, WaitingForCluster, func(ctx context.Context) (err error) {
		if err = s.setUp(ctx, c); err == nil {
			keys, err = OpenClusterKeys(ctx, c)
		}
		return err
	})
	return c, keys, err
}

func (s *runningServer) setUp(ctx context.Context, c *client.Client) error {
	if p := s.cfg.Provisioner; p != nil {
		if err := p.Provision(ctx, c, s.logger); err != nil {
			return err
		}
	}
	canRemember, err := apply.CanRemember(ctx, c)
	if err != nil {
		return err
	}
	s.setupAwaitsFinalization = !canRemember
	done, err := s.setup().Ensure(ctx, c)
	s.createdKeys = append(s.createdKeys, done.Secrets...)
	s.setupSkipped = done.Skipped
	s.client, s.setupChanges = c, append(s.setupChanges, done.Changes...)
	for _, change := range done.Changes {
		s.logger.Info("the set-up has changed the cluster", "change", change.String())
	}
	for _, warning := range done.Warnings {
		s.logger.Warn(warning)
	}
	return err
}

func (s *runningServer) announce(ctx context.Context) error {
	for _, warning := range apply.WarnOfEffects(ctx, s.client, s.setupChanges) { // The gateway has reported by now.
		s.logger.Warn(warning)
	}
	hasKey := s.cfg.Setup.HasKey() || s.cfg.Provisioner != nil
	wishes := machine.Wishes{
		Key:         s.cfg.ShowsKeys && !hasKey,
		RecoveryKey: s.cfg.ShowsOperatorSecrets,
		Invitation:  s.cfg.ShowsOperatorSecrets && len(s.cfg.Machine.Peers) == 0,
	}
	if !s.cfg.ShowsKeys {
		for i := range s.createdKeys {
			s.createdKeys[i].Secret = ""
		}
	}
	err := s.machine.Welcome(ctx, wishes, func(w machine.Welcome) error {
		started := Started{
			Welcome: w, Machine: s.machine.Name(), Endpoint: s.gateway.URL(), UsesClusterCA: s.gateway.UsesClusterCA(),
			ConsoleLink: s.consoleLink, CreatedKeys: s.createdKeys, Websites: s.gateway.WebsiteURL(),
			LacksKey: w.First && !hasKey && w.AccessKey == "",
		}
		if s.console != nil {
			started.Console = s.console.URL()
		}
		return s.cfg.Announce(started)
	})
	if err == nil {
		s.cfg.Ready()
	}
	return err
}

// shareLogin saves the machine's client certificate for this OS user, so that CLI commands work without `ashlar login`.
func (s *runningServer) shareLogin(text []byte) {
	var encrypted []string
	if s.cfg.Machine.Keys.Root != nil {
		encrypted = s.machine.Disks().ListResponding()
	}
	path, isExposed, err := s.cfg.Logins.SaveServerLogin(s.cfg.Machine.BasePort, text, encrypted)
	if err == nil {
		if err := s.control.Listen(path); err != nil {
			s.logger.Warn("`ashlar disk forget` cannot reach this server; set XDG_CONFIG_HOME to a short path on a local file system", "error", err)
		}
	}
	switch {
	case isExposed:
		s.logger.Warn("the login for commands is not encrypted, and is on a data disk: whoever gets that disk can use the cluster; move the home folder of this user to another disk", "file", path)
	case err != nil && encrypted != nil: // commands cannot read the login on an encrypted disk
		s.logger.Warn("`ashlar` commands on this machine need a login; make the home folder of this user writable, or use `ashlar login --dir`", "error", err)
	case err != nil:
		login := filepath.Join(s.cfg.Machine.Disks[0].Path, "login.pem")
		s.logger.Warn("`ashlar` commands on this machine need --endpoints, and this file in --tls-cert, --tls-key and --tls-ca", "file", login, "error", err)
	}
}

// withdrawLogin deletes the saved client certificate of a loopback-only cluster, which stops with this process.
// Otherwise CLI commands would keep trying that cluster instead of finding `ashlar dev`.
func (s *runningServer) withdrawLogin() {
	if s.machine.Host() == "" {
		s.cfg.Logins.RemoveServerLogin(s.cfg.Machine.BasePort)
	}
}
