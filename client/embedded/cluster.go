package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client/s3/adoption"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// DefaultReadyTimeout bounds how long Start waits for all servers.
const DefaultReadyTimeout = time.Minute

// Config describes a cluster. Dir is required.
type Config struct {
	// Dir is the folder of all servers. It is created if it is missing.
	Dir string
	// BasePort is the first port. Clients' ports begin at BasePort, Raft's at BasePort+10,
	// blockservers' at BasePort+20 and admin ports at BasePort+30. 0 means the ports stored
	// in the folder, or free ones for a new folder.
	BasePort int
	// Metaservers and Blockservers are the numbers of servers, up to 10 each; 0 means 3.
	Metaservers, Blockservers int
	// Logger receives the log lines of all servers, with their names; nil means none.
	Logger *slog.Logger
	// ReadyTimeout bounds Start; 0 means DefaultReadyTimeout.
	ReadyTimeout time.Duration
	// Replica configures the metaservers' replicas; zero fields mean the defaults.
	Replica replica.Config
	// Timing sets the intervals of the leader's background work; zero fields mean the defaults.
	Timing dispatch.Timing
	// Grace is how long a new cluster keeps unreferenced blocks; 0 means the default, a
	// negative value no grace.
	Grace time.Duration
	// BlockSize is the default block size of a new cluster, in bytes; 0 means protocol.DefaultBlockSize.
	BlockSize int
	// MetaTLS names the files of the metaservers' certificate for 127.0.0.1, and BlockTLS those
	// of the blockservers' certificate. Without them, the servers do not use TLS.
	MetaTLS, BlockTLS trust.Files
	// RequireKeys makes the metaservers refuse clients without an access key.
	RequireKeys bool
	// Keys and DisksAreEncrypted go to all servers, for tests of encryption at rest. A root key needs TLS.
	Keys              atrest.Keys
	DisksAreEncrypted bool

	// passNotice is the grace period before blockservers require access tokens (blockserver.Config.PassNotice).
	passNotice time.Duration
}

// Cluster is a running cluster. Its methods are safe for concurrent use, but kill and
// restart servers one at a time.
type Cluster struct {
	cfg  Config
	book book

	mu     sync.Mutex
	meta   []*metaserver.Server
	blocks []*blockserver.Server
	// removedMeta and removedBlocks are the indexes of servers that the cluster has removed.
	removedMeta, removedBlocks []int
}

func (cfg Config) withDefaults() (Config, error) {
	if cfg.Dir == "" {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "an embedded cluster needs a folder; set Config.Dir")
	}
	if cfg.Metaservers == 0 {
		cfg.Metaservers = 3
	}
	if cfg.Blockservers == 0 {
		cfg.Blockservers = 3
	}
	if cfg.Metaservers < 1 || cfg.Metaservers > protocol.MaxMetaservers || cfg.Blockservers < 1 || cfg.Blockservers > maxMembers {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "an embedded cluster must have 1 to %d metaservers and 1 to %d blockservers, not %d and %d",
			protocol.MaxMetaservers, maxMembers, cfg.Metaservers, cfg.Blockservers)
	}
	if cfg.BasePort < 0 || cfg.BasePort > 65535-adminPorts-maxMembers {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "the base port must be 1 to %d, not %d", 65535-adminPorts-maxMembers, cfg.BasePort)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.ReadyTimeout <= 0 {
		cfg.ReadyTimeout = DefaultReadyTimeout
	}
	return cfg, nil
}

// Start starts a cluster and returns when every server is ready. It continues with the
// data in the folder, without the servers that were removed from the cluster (Removed). If
// it fails, nothing keeps running.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	if err := durablefile.CheckServerSystem(); err != nil {
		return nil, err
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.ReadyTimeout)
	defer cancel()
	b, ports, err := listen(ctx, cfg)
	if err != nil {
		return nil, err
	}
	c := &Cluster{cfg: cfg, book: b, meta: make([]*metaserver.Server, cfg.Metaservers), blocks: make([]*blockserver.Server, cfg.Blockservers)}
	if err = c.startAll(ctx, ports); err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		err = errors.Join(err, c.Close(closing))
		// Servers that have not started do not close their listeners. Closing a listener
		// twice does no harm.
		ports.close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) startAll(ctx context.Context, ports *opened) error {
	used, empty := c.metaFolders()
	for _, i := range append(used, empty...) { // an empty one joins the others
		if err := c.startMeta(ctx, i, ports.meta[i]); err != nil {
			return fmt.Errorf("metaserver %d: %w", i+1, err)
		}
	}
	for i, s := range c.metaservers() {
		err := waitForServer(ctx, s.Ready(), s.Wait)
		if protocol.KindOf(err) == protocol.Removed {
			err = c.leaveOut(c.KillMetaserver(i), &c.removedMeta, i)
		}
		if err != nil {
			return fmt.Errorf("metaserver %d: %w", i+1, err)
		}
	}
	// Start the blockservers one after the other, so that a new cluster numbers them in
	// this order.
	for i := range c.blocks {
		err := c.startBlock(ctx, i, ports.block[i])
		if err == nil {
			s := c.blockservers()[i]
			err = waitForServer(ctx, s.Ready(), s.Wait)
		}
		if protocol.KindOf(err) == protocol.Removed {
			err = c.leaveOut(c.KillBlockserver(i), &c.removedBlocks, i)
		}
		if err != nil {
			return fmt.Errorf("blockserver %d: %w", i+1, err)
		}
	}
	return nil
}

// leaveOut records that server i was removed from the cluster. It returns stopped, the error from stopping that server.
func (c *Cluster) leaveOut(stopped error, removed *[]int, i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	*removed = append(*removed, i)
	return stopped
}

// Removed returns the indexes of the servers that Start has left out, because they were
// removed from the cluster. Their folders are unchanged.
func (c *Cluster) Removed() (metaservers, blockservers []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.removedMeta), slices.Clone(c.removedBlocks)
}

// metaFolders returns the indexes of the metaservers that have been in a cluster, and of those that have an empty
// folder.
func (c *Cluster) metaFolders() (used, empty []int) {
	for i := range c.meta {
		if metaserver.IsEmpty(c.MetaDir(i)) {
			empty = append(empty, i)
		} else {
			used = append(used, i)
		}
	}
	return used, empty
}

func (c *Cluster) startMeta(ctx context.Context, i int, ports [3]net.Listener) error {
	redundancy := uint32(min(protocol.DefaultRedundancy, c.cfg.Blockservers))
	used, _ := c.metaFolders()
	cfg := metaserver.Config{
		Dir:            c.MetaDir(i),
		ClientListener: ports[0], RaftListener: ports[1], AdminListener: ports[2],
		Bootstrap: i == 0 && (len(used) == 0 || used[0] == 0), Redundancy: redundancy, Quorum: redundancy/2 + 1,
		Logger: c.cfg.Logger.With("member", fmt.Sprintf("meta-%d", i+1)), Replica: c.cfg.Replica,
		Timing: c.cfg.Timing, Grace: c.cfg.Grace, BlockSize: c.cfg.BlockSize, TLS: c.cfg.MetaTLS, RequireKeys: c.cfg.RequireKeys,
		NoRequireKeys: !c.cfg.RequireKeys,
		Keys:          c.cfg.Keys, DisksAreEncrypted: c.cfg.DisksAreEncrypted,
	}
	if len(used) > 0 { // The founder of a new cluster has nothing to adopt.
		logger := cfg.Logger
		cfg.Beside = func(ctx context.Context, s *metaserver.Server) { adoption.Run(ctx, s, logger) }
	}
	for _, other := range used {
		if other != i && !cfg.Bootstrap {
			cfg.Join = append(cfg.Join, loopback(c.book.Meta[other].Admin))
		}
	}
	s, err := metaserver.Start(ctx, cfg)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.meta[i] = s
	return nil
}

func (c *Cluster) startBlock(ctx context.Context, i int, port net.Listener) error {
	s, err := blockserver.Start(ctx, blockserver.Config{
		Listener: port, Metaservers: c.Endpoints(), Zone: fmt.Sprintf("zone-%d", i+1),
		Data: []store.Dir{{Path: c.BlockDir(i)}},
		TLS:  c.cfg.BlockTLS, PassNotice: c.cfg.passNotice,
		Keys: c.cfg.Keys, DisksAreEncrypted: c.cfg.DisksAreEncrypted,
		Logger: c.cfg.Logger.With("member", fmt.Sprintf("block-%d", i+1)),
	})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks[i] = s
	return nil
}

// waitReady waits until every running server is ready.
func (c *Cluster) waitReady(ctx context.Context) error {
	for i, s := range c.metaservers() {
		if s != nil {
			if err := waitForServer(ctx, s.Ready(), s.Wait); err != nil {
				return fmt.Errorf("metaserver %d: %w", i+1, err)
			}
		}
	}
	for i, s := range c.blockservers() {
		if s != nil {
			if err := waitForServer(ctx, s.Ready(), s.Wait); err != nil {
				return fmt.Errorf("blockserver %d: %w", i+1, err)
			}
		}
	}
	return nil
}

// waitForServer waits until a server is ready or fails, or ctx is done.
func waitForServer(ctx context.Context, is <-chan struct{}, wait func() error) error {
	failed := make(chan error, 1)
	// This goroutine ends when the server ends, which is at Close at the latest.
	go func() { failed <- wait() }()
	select {
	case <-is:
		return nil
	case err := <-failed:
		if err == nil {
			err = protocol.Errorf(protocol.Canceled, "the server was closed")
		}
		return err
	case <-ctx.Done():
		return protocol.Errorf(protocol.Unavailable, "the server is not ready: %w", context.Cause(ctx))
	}
}

// Endpoints returns the metaservers' client addresses, for client.Config.
func (c *Cluster) Endpoints() []string {
	var out []string
	for _, m := range c.book.Meta {
		out = append(out, loopback(m.Client))
	}
	return out
}

// AdminEndpoints returns the metaservers' admin addresses.
func (c *Cluster) AdminEndpoints() []string {
	var out []string
	for _, m := range c.book.Meta {
		out = append(out, loopback(m.Admin))
	}
	return out
}

// BlockEndpoints returns the blockservers' addresses.
func (c *Cluster) BlockEndpoints() []string {
	var out []string
	for _, p := range c.book.Block {
		out = append(out, loopback(p))
	}
	return out
}

// BlockDir returns the data folder of blockserver i, from 0.
func (c *Cluster) BlockDir(i int) string {
	return filepath.Join(c.cfg.Dir, fmt.Sprintf("block-%d", i+1))
}

// MetaDir returns the data folder of metaserver i, from 0.
func (c *Cluster) MetaDir(i int) string {
	return filepath.Join(c.cfg.Dir, fmt.Sprintf("meta-%d", i+1))
}

func (c *Cluster) metaservers() []*metaserver.Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*metaserver.Server(nil), c.meta...)
}

func (c *Cluster) blockservers() []*blockserver.Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*blockserver.Server(nil), c.blocks...)
}

// Close stops the blockservers and then the metaservers. Running requests may finish
// until ctx is done. The folder can be started again.
func (c *Cluster) Close(ctx context.Context) error {
	c.mu.Lock()
	blocks, meta := c.blocks, c.meta
	c.blocks, c.meta = make([]*blockserver.Server, len(blocks)), make([]*metaserver.Server, len(meta))
	c.mu.Unlock()
	var all ends
	// The blockservers get half of the time, because a slow download could use up all of
	// it. The other half is for the metaservers.
	first := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		first, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	for i, s := range blocks {
		if s != nil {
			all.run(func() error { return wrapServerError("blockserver", i, s.Close(first)) })
		}
	}
	err := all.wait()
	for i, s := range meta {
		if s != nil {
			all.run(func() error { return wrapServerError("metaserver", i, s.Close(ctx)) })
		}
	}
	return errors.Join(err, all.wait())
}

func wrapServerError(role string, i int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %d: %w", role, i+1, err)
}

// ends collects the errors of goroutines.
type ends struct {
	wg   sync.WaitGroup
	mu   sync.Mutex
	errs []error
}

func (e *ends) run(fn func() error) {
	e.wg.Go(func() {
		err := fn()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.errs = append(e.errs, err)
	})
}

func (e *ends) wait() error {
	e.wg.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	err := errors.Join(e.errs...)
	e.errs = nil
	return err
}
