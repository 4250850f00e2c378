package blockserver

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver/internal/folders"
	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// These limits belong to the blockserver. Limits of the protocol are in protocol/limits.go.
const (
	// DefaultMaxMemory bounds the bytes of all blocks in memory. MinMaxMemory is the lowest possible setting: enough
	// for one block of the largest size, uncompressed and compressed.
	DefaultMaxMemory = 256 << 20
	MinMaxMemory     = 40 << 20
	// DefaultMaxRequests bounds the requests in progress.
	DefaultMaxRequests = 1024
	// maxTouches bounds the touch requests in progress; a touch asks the node to acknowledge blocks that it already
	// stores. touchSlots bounds the blocks that all these requests verify at the same time. So they use memory for at
	// most touchSlots blocks, uncompressed and compressed, in addition to MaxMemory.
	maxTouches = 16
	touchSlots = 8
	// registerTimeout bounds one request to register the node.
	registerTimeout = 10 * time.Second
	// quietRounds is how many registration rounds may fail before the node logs the failure, which takes about five
	// seconds. It must be a power of two.
	quietRounds = 8
	// maxLeaderHops is how many times one round follows a not-leader response to another
	// metaserver.
	maxLeaderHops = 3
	// reportTimeout bounds one report of a bad copy to the metaservers.
	reportTimeout = 2 * time.Second
	// askTimeout bounds one request to a metaserver.
	askTimeout = 3 * time.Second
	// defaultProbeEvery is how often the node checks whether a disk still works (store.Probe).
	defaultProbeEvery = 10 * time.Second
	// drainTimeout is how long Run waits for requests in progress.
	drainTimeout = 10 * time.Second
)

// Config has the settings of a Server. Start checks it once.
type Config struct {
	// Listen is the host:port to listen on; Listener, if set, replaces it.
	Listen   string
	Listener net.Listener
	// Advertise is the host:port at which others reach this node. By default it is the
	// address of the listener.
	Advertise string
	// Metaservers has the client API address (host:port) of one or more metaservers. It may be empty if Join is set and
	// TLS is not.
	Metaservers []string
	// Join has the admin addresses of metaservers whose cluster runs its own CA. The node gets its certificate from
	// them. Token is a join token for the role "block", which the node needs to get its first certificate.
	Join  []string
	Token string
	// Zone is the node's failure zone, which placement considers. It may be empty.
	Zone string
	// Machine is the name of the machine, if it also runs metaservers with that label. It may be empty.
	Machine string
	// Data are the node's disks.
	Data []store.Dir
	// Format: every empty folder in Data becomes a new disk, even while a disk of the node
	// is missing. Without Format, empty folders are ignored while a disk is missing.
	Format bool
	// RefuseEmpty refuses an existing empty folder unless Format is set, because it may be
	// the mount point of a disk that is not mounted. Run then also refuses to begin a new node at the address of one that
	// has blocks, so its first start waits for a leader.
	RefuseEmpty bool
	// Keys unlock encrypted disks. If they include a root key, new disks are encrypted. Only the ashlar command sets
	// this field.
	Keys atrest.Keys
	// OuterFolder is the encrypted folder that contains Data, if there is one. The node reports a recovery key only if
	// that key unlocks both this folder and the disk.
	OuterFolder *atrest.Folder
	// NoMetaserver says that OuterFolder does not host a metaserver, so `ashlar cluster encrypt` does not wait for a
	// metaserver in that folder.
	NoMetaserver bool
	// ReadOnly serves the blocks of disks on a read-only file system. The node does not register.
	ReadOnly bool
	// MayLackBlocks makes the leader take an inventory, because the folders are a copy of a running server.
	MayLackBlocks bool
	// DisksAreEncrypted declares that the disks that Ashlar does not encrypt are encrypted below the file system, as
	// with LUKS.
	DisksAreEncrypted bool
	// Marks are the watermarks that bound how full the disks may become. A zero field means the value in
	// store.DefaultMarks.
	Marks store.Marks
	// NeedsAllSpace and LendsReserve are as in store.Config.
	NeedsAllSpace, LendsReserve func() bool
	// ScrubWithin is the time in which every block file is verified once; 0 means
	// scrub.DefaultWithin.
	ScrubWithin time.Duration
	// Logger may be nil.
	Logger *slog.Logger
	// OtherMetrics, if it is set, returns metrics to serve with those of the node, or nil. Their names must differ from
	// the node's.
	OtherMetrics func() prometheus.Gatherer
	// Direct lets clients in this process reach the node without a socket. Only `ashlar server` sets it.
	Direct *inprocess.Table
	// IsStopping, if it is set, reports whether the process has announced that it is about to stop. The leader then allows
	// no other node to stop. It must not block.
	IsStopping func() bool
	// OnReady, if it is set, is called by [Run] when [Server.Ready] is closed.
	OnReady func()
	// Beside, if it is set, runs while the server does. It must return when ctx is done.
	Beside func(ctx context.Context, s *Server)
	// TLS names the files of a certificate issued for the role "block". Without them, the node does not use TLS.
	TLS trust.Files
	// Insecure allows listening without TLS on an address that is not loopback. With TLS, it also accepts peers without
	// TLS, while a cluster migrates to TLS.
	Insecure bool
	// PassNotice is the grace period in which a running node still accepts clients without passes (block access
	// tokens), after all metaservers have begun to issue them. 0 means a minute.
	PassNotice time.Duration
	// MaxMemory bounds the bytes of all blocks in memory; 0 means DefaultMaxMemory.
	MaxMemory int64
	// SharedMemory, unless it is nil, bounds them together with the blocks of other nodes in this process.
	SharedMemory *SharedMemory
	// MaxRequests bounds the requests in progress; 0 means DefaultMaxRequests. MaxConnsPerAddress
	// bounds the connections of one IP address; 0 means the default of protocol/rpc.
	MaxRequests, MaxConnsPerAddress int
	// ReadTimeout bounds the time to receive a request, WriteTimeout the time to send a
	// response, and IdleTimeout the time between two requests. 0 means the default of
	// protocol/rpc.
	ReadTimeout, WriteTimeout, IdleTimeout time.Duration

	// probeEvery is defaultProbeEvery, except in tests.
	probeEvery time.Duration
	// keysEvery replaces defaultKeysEvery in tests.
	keysEvery time.Duration
	// confirmEvery and electionWait replace their defaults in tests.
	confirmEvery, electionWait time.Duration
	// confirmTimeout replaces the timeouts of a confirmation and of a search for the leader in tests.
	confirmTimeout time.Duration
	// trust holds the certificate loaded from the files in Config.TLS; nil means no TLS.
	trust *trust.Source
	// folders is set by Run.
	folders *folders.Set
}

// usesJoin reports whether the node has its certificate from the cluster's CA, until that certificate is open.
func (c *Config) usesJoin() bool { return c.trust == nil && len(c.Join) > 0 }

// check calls checkValues, and loads the certificate.
func (c *Config) check() error {
	err := c.checkValues()
	if err != nil {
		return err
	}
	c.trust, err = trust.OpenFiles(c.TLS, c.Logger)
	if c.Insecure {
		c.trust.Mix()
	}
	return err
}

// checkValues sets the defaults. It returns InvalidArgument for settings that cannot work.
func (c *Config) checkValues() error {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.MaxMemory == 0 {
		c.MaxMemory = DefaultMaxMemory
	}
	if c.SharedMemory == nil {
		c.SharedMemory = NewSharedMemory(c.MaxMemory)
	}
	c.MaxMemory = min(c.MaxMemory, c.SharedMemory.bytes.Limit())
	c.PassNotice = cmp.Or(c.PassNotice, defaultPassNotice)
	c.probeEvery = cmp.Or(c.probeEvery, defaultProbeEvery)
	c.Marks.High = cmp.Or(c.Marks.High, store.DefaultMarks.High)
	c.Marks.Low = cmp.Or(c.Marks.Low, store.DefaultMarks.Low)
	c.Marks.Reserve = cmp.Or(c.Marks.Reserve, store.DefaultMarks.Reserve)
	switch {
	case len(c.Metaservers) == 0 && len(c.Join) == 0:
		return protocol.Errorf(protocol.InvalidArgument, "a blockserver needs the address of at least one metaserver; set --metaservers or --join")
	case len(c.Metaservers) == 0 && c.TLS.IsSet():
		return protocol.Errorf(protocol.InvalidArgument,
			"--join is for certificates that the cluster issues; with --tls-cert, name the metaservers with --metaservers")
	case len(c.Data) == 0 || len(c.Data) > protocol.MaxDisks:
		return protocol.Errorf(protocol.InvalidArgument, "a blockserver must have 1 to %d data folders, not %d", protocol.MaxDisks, len(c.Data))
	case len(c.Zone) > protocol.MaxZoneLength:
		return protocol.Errorf(protocol.InvalidArgument, "a zone name must be at most %d bytes long, not %d", protocol.MaxZoneLength, len(c.Zone))
	case c.Keys.Root != nil && c.Insecure:
		return protocol.Errorf(protocol.InvalidArgument, "encryption at rest needs TLS, or anybody could read the blocks over the network; remove --insecure")
	case c.MaxMemory < MinMaxMemory:
		return protocol.Errorf(protocol.InvalidArgument, "the memory limit for blocks in flight must be at least %d bytes, not %d", MinMaxMemory, c.MaxMemory)
	}
	if c.ScrubWithin != 0 {
		if err := scrub.CheckWithin(c.ScrubWithin); err != nil {
			return err
		}
	}
	return c.Marks.Check()
}

// listen opens the port and sets the advertised address. Without TLS it listens only on
// loopback, unless Insecure is set.
func (c *Config) listen() (net.Listener, error) {
	ln := c.Listener
	if ln == nil {
		var err error
		if ln, err = net.Listen("tcp", c.Listen); err != nil {
			return nil, protocol.Errorf(protocol.Unavailable, "listen on %s: %w", protocol.Quote(c.Listen), err)
		}
	}
	if err := c.checkAddress(ln.Addr()); err != nil {
		_ = ln.Close()
		return nil, err
	}
	return ln, nil
}

func (c *Config) checkAddress(at net.Addr) error {
	tcp, ok := at.(*net.TCPAddr)
	if ok && !tcp.IP.IsLoopback() && !c.Insecure && c.trust == nil && len(c.Join) == 0 {
		return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument,
			"%s is not loopback and there is no TLS; get a certificate with --join and --token, name one with --tls-cert, --tls-key and --tls-ca, or set --insecure to listen without TLS", at))
	}
	if c.Advertise == "" {
		if ok && tcp.IP.IsUnspecified() {
			return protocol.Errorf(protocol.InvalidArgument, "the node listens on every address (%s); set --advertise to the one that others reach", at)
		}
		c.Advertise = at.String()
	}
	if _, _, err := net.SplitHostPort(c.Advertise); err != nil || len(c.Advertise) > protocol.MaxAddressLength {
		return protocol.Errorf(protocol.InvalidArgument, "the advertised address must be host:port of at most %d bytes, not %s",
			protocol.MaxAddressLength, protocol.Quote(c.Advertise))
	}
	return c.trust.CheckServer(trust.Block, c.Advertise)
}
