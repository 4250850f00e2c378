package partial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/sleep"
)

// checkPause is the time between two checks of Await, which may each start a command.
const checkPause = time.Second

// Layout is the shape of a site: machines with equally many disks, and the erasure code of the bucket, if any.
type Layout struct {
	Machines, Disks int
	Code            string
	// HasSSD gives each machine one more disk, for the metadata.
	HasSSD bool
}

// The layouts of the tests.
var (
	OneDisk       = Layout{Machines: 1, Disks: 1}
	TwoDisks      = Layout{Machines: 1, Disks: 2}
	FourDisks     = Layout{Machines: 1, Disks: 4}
	TwoMachines   = Layout{Machines: 2, Disks: 2}
	ThreeMachines = Layout{Machines: 3, Disks: 1}
	FourMachines  = Layout{Machines: 4, Disks: 2, Code: "4+2"}
)

// String returns, for example, 4x2 for four machines with two disks each.
func (l Layout) String() string {
	shape := fmt.Sprintf("%dx%d", l.Machines, l.Disks)
	if l.HasSSD {
		return shape + "-ssd"
	}
	return shape
}

// Config describes a site.
type Config struct {
	Layout Layout
	// Binary is the path of `ashlar`. If Previous is set, the site begins with that release instead.
	Binary, Previous string
	// Limit bounds each wait; zero means wait.Limit.
	Limit time.Duration
	// WithoutClients leaves the requests to the caller.
	WithoutClients bool
	// WithoutHangs saves CPU, with drives that cannot hang.
	WithoutHangs bool
}

// Site is a cluster with its clients. Its methods return errors, so that the subtests of one test can use it in turn.
// It is not safe for concurrent use.
type Site struct {
	Network *machines.Network
	Hosts   []*Host
	Ledger  *Ledger

	t   *testing.T
	cfg Config
	// ctx ends with Close.
	ctx    context.Context
	cancel context.CancelFunc
	// informant is the index of the host that runs the next command.
	informant int
	isClosed  bool

	// These are shared with the clients. expendable has the names of objects to delete.
	clients     sync.WaitGroup
	writersRest atomic.Bool
	objects     atomic.Int64
	expendable  chan string
}

// NewSite returns a site without machines. The caller must call Close before t ends.
func NewSite(t *testing.T, cfg Config) *Site {
	seed := rand.Uint64()
	t.Logf("the seed of the objects is %d", seed)
	s := &Site{t: t, cfg: cfg, Ledger: NewLedger(seed), expendable: make(chan string, mostExpendable)}
	s.ctx, s.cancel = context.WithCancel(t.Context())
	return s
}

// Start starts the machines and the clients, and waits for full protection.
func (s *Site) Start() (err error) {
	if s.Network, err = machines.New(); err != nil {
		return err
	}
	for range s.cfg.Layout.Machines {
		if _, err := s.startHost(cmp.Or(s.cfg.Previous, s.cfg.Binary)); err != nil {
			return err
		}
	}
	if _, err := s.AwaitProtection(); err != nil {
		return err
	}
	// The first machine has made the bucket when no code fitted its nodes.
	if code := s.cfg.Layout.Code; code != "" {
		if _, err := s.Command("bucket", "set", Bucket, "--code", code, "--code-writes", "on"); err != nil {
			return err
		}
		for _, h := range s.Hosts {
			if err := s.Await("a coded write", func() error { return s.Ledger.Put(s.ctx, h.S3, s.newName(), largeSize) }); err != nil {
				return err
			}
		}
	}
	if err := s.WriteObjects(mostExpendable / 2); err != nil || s.cfg.WithoutClients {
		return err
	}
	for _, h := range s.Hosts {
		s.startClients(h)
	}
	return nil
}

func (s *Site) startHost(binary string) (*Host, error) {
	var join []string
	if len(s.Hosts) > 0 {
		line, err := s.Command("token", "create", "--machine")
		if err != nil {
			return nil, err
		}
		words := strings.Fields(line)
		join = words[len(words)-4:]
	}
	h, err := s.addHost()
	if err != nil {
		return nil, err
	}
	h.Binary = binary
	h.Args = append(h.Args, join...)
	h.SwitchOn()
	return h, s.Await("the first start", h.checkStarted)
}

// Await waits until check succeeds. Meanwhile it restarts the servers that end.
func (s *Site) Await(what string, check func() error) error {
	limit := cmp.Or(s.cfg.Limit, wait.Limit)
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	for {
		for _, h := range s.Hosts {
			h.restartIfEnded()
		}
		err := check()
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, checkPause) {
			return fmt.Errorf("waited %v for %s: %w", limit, what, err)
		}
	}
}

// Command runs an `ashlar` command on one machine after the other, until it succeeds.
func (s *Site) Command(args ...string) (out string, err error) {
	err = s.Await("a command", func() error {
		if out, err = s.Hosts[s.informant].Ask(args...); err != nil {
			s.changeInformant()
		}
		return err
	})
	return out, err
}

func (s *Site) changeInformant() { s.informant = (s.informant + 1) % len(s.Hosts) }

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
	return errors.Join(err, s.Network.Close())
}
