package partial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// checkPause is the time between two checks of Await, which may each start a command.
const checkPause = time.Second

// Config describes a site.
type Config struct {
	Layout Layout
	// Binary is the path of `ashlar`. If Previous is set, the site begins with that release instead.
	Binary, Previous string
	// Limit bounds each wait; zero means wait.Limit.
	Limit time.Duration
	// WithoutClients leaves the requests to the caller.
	WithoutClients bool
	// WritersNeverRest keeps the clients writing also while the site waits for its protection.
	WritersNeverRest bool
	// Env is added to the environment of each machine.
	Env []string
	// NewDrive mounts an empty drive; nil means machines.NewDrive.
	NewDrive func(dir string, size int64) (*machines.Drive, error)
}

// Site is a cluster with its clients. Its methods return errors, so that the subtests of one test can use it in turn.
// It is not safe for concurrent use.
type Site struct {
	Network *machines.Network
	Hosts   []*Host
	Ledger  *Ledger
	Checker *Checker

	t          *testing.T
	cfg        Config
	deployment deployment
	keyless    *keylessClient
	// ctx ends with Close.
	ctx    context.Context
	cancel context.CancelFunc
	// informant chooses the host that runs the next command.
	informant int
	isClosed  bool
	// hasNoDoctors suspends the checker during a fault that no machine can know of.
	hasNoDoctors bool

	// These are shared with the clients. expendable has the names of objects to delete.
	clients         sync.WaitGroup
	writersRest     atomic.Bool
	hasLargeEntries atomic.Bool
	objects         atomic.Int64
	expendable      chan string
}

// NewSite returns a site without machines. The caller must call Close before t ends.
func NewSite(t *testing.T, cfg Config) *Site {
	seed := chance.Seed(t)
	t.Logf("the seed of the objects is %d", seed)
	s := &Site{t: t, cfg: cfg, deployment: cfg.Layout.newDeployment(), Ledger: NewLedger(seed), expendable: make(chan string, mostExpendable)}
	s.keyless, s.Checker = newKeylessClient(), NewChecker()
	s.ctx, s.cancel = context.WithCancel(t.Context())
	return s
}

// Start starts the machines and the clients, and waits for full protection.
func (s *Site) Start() (err error) {
	if s.Network, err = machines.New(); err != nil {
		return err
	}
	if err := s.deployment.start(s); err != nil {
		return err
	}
	if err := s.logInKeylessClient(); err != nil {
		return err
	}
	if _, err := s.AwaitProtection(); err != nil {
		return err
	}
	// The bucket was made when no code may have fitted the nodes.
	if code := s.cfg.Layout.Code; code != "" {
		if _, err := s.Command("bucket", "set", Bucket, "--code", code, "--code-writes", "on"); err != nil {
			return err
		}
		for _, h := range s.Gateways() {
			if err := s.Await("a coded write", func() error { return s.Ledger.Put(s.ctx, h.S3, s.newName(), largeSize) }); err != nil {
				return err
			}
		}
	}
	if err := s.WriteObjects(mostExpendable / 2); err != nil {
		return err
	}
	s.Ledger.Checker = s.Checker
	if !s.cfg.WithoutClients {
		for _, h := range s.Gateways() {
			s.startClients(h)
		}
	}
	return nil
}

// addDoctor lets the checker compare doctor on h with the client of a gateway.
func (s *Site) addDoctor(h, gateway *Host) {
	command := func(args ...string) *exec.Cmd {
		hasOldFaults := h.Binary == s.cfg.Previous
		hasNoContainer := h.isContainer() && !h.IsRunning()
		if s.hasNoDoctors || hasOldFaults || hasNoContainer {
			return nil
		}
		return h.Command(args...)
	}
	s.Checker.Add(Doctor{Machine: h.Name, Gateway: gateway.S3.Endpoint, IsRemote: h != gateway, Command: command})
}

func (s *Site) firstBinary() string { return cmp.Or(s.cfg.Previous, s.cfg.Binary) }

// Await waits until check succeeds. Meanwhile it restarts the servers that end, and runs the doctors of the checker.
func (s *Site) Await(what string, check func() error) error {
	limit := cmp.Or(s.cfg.Limit, wait.Limit)
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	for {
		for _, h := range s.Hosts {
			h.restartIfEnded()
		}
		s.Checker.Poll()
		err := check()
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, checkPause) {
			return fmt.Errorf("waited %v for %s: %w", limit, what, err)
		}
	}
}

// Command runs an `ashlar` command on one machine with a login after the other, until it succeeds.
func (s *Site) Command(args ...string) (out string, err error) {
	err = s.Await("a command", func() error {
		if out, err = s.findInformant().Ask(args...); err != nil {
			s.informant++
		}
		return err
	})
	return out, err
}

func (s *Site) findInformant() *Host {
	hosts := s.listLoggedIn()
	return hosts[s.informant%len(hosts)]
}

// Close ends the clients and the servers, whatever fault is in effect, and discards the disks.
func (s *Site) Close() (err error) {
	s.cancel()
	if s.isClosed || s.Network == nil {
		return nil
	}
	s.isClosed = true
	s.clients.Wait()
	for _, h := range s.Hosts {
		err = errors.Join(err, h.close())
	}
	s.Checker.Close() // A doctor may have waited for a drive.
	return errors.Join(err, s.Network.Close())
}

// findHost returns the machine with this name or address, or nil.
func (s *Site) findHost(name string) *Host {
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	name = strings.TrimPrefix(strings.TrimSuffix(name, machines.Domain), renamedPrefix)
	for _, h := range s.Hosts {
		if name == h.Name || name == h.Address {
			return h
		}
	}
	return nil
}
