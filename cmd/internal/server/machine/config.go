package machine

import (
	"cmp"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Config has the settings of a machine.
type Config struct {
	// GatewayMetrics, if not nil, are exported together with a blockserver's metrics.
	GatewayMetrics prometheus.Gatherer
	// Disks lists one data directory per disk.
	Disks []store.Dir
	// MetadataDirs are directories on dedicated disks, which hold all of this machine's metaservers and no blocks.
	// LeaveMetadataDirs moves the metaservers from such directories back to Disks.
	MetadataDirs      []string
	LeaveMetadataDirs bool
	// Keys and DisksAreEncrypted are as in metaserver.Config. With a root key, each new disk is encrypted. Keys has no
	// recovery key: a disk whose root key is lost has to be unlocked first.
	Keys              atrest.Keys
	DisksAreEncrypted bool
	// MinIOAccess and NoMinIOAccess are as in metaserver.Config.
	MinIOAccess, NoMinIOAccess bool
	// Listen is the host to listen on; "" means loopback. Advertise is the host that other
	// machines dial, if that is another one.
	Listen, Advertise string
	// BasePort is the lowest port. 0 chooses free ports, for a machine that runs only once.
	BasePort int
	// Zone is the machine's failure domain, and its name unless another machine has that (name.go).
	Zone string
	// Join has admin addresses of a cluster, or only their hosts. Token is a join token of the
	// role admin. A new machine founds a cluster unless they are set.
	Join  []string
	Token string
	// Peers and ClusterSecret are an alternative to Join and Token that is identical on all machines (package peers).
	Peers         []string
	ClusterSecret string
	// Format says that empty folders are new disks, even where another disk is expected.
	Format bool
	// Lost has ids of disks of this machine, and names of other machines, that are gone for
	// good. AcceptLoss allows a recovery that may lose acknowledged changes.
	Lost       []string
	AcceptLoss bool
	Restore    Restore
	// ReplaceRunningCluster lets Lost and Restore start a new Raft group even though the cluster still has a leader.
	ReplaceRunningCluster bool
	// BackupEvery is the interval between two backups of the metadata; 0 means none.
	BackupEvery time.Duration
	// MetadataCache is the size of each metaserver's cache, in bytes; 0 means the default.
	MetadataCache int64
	// NodeMemory bounds the blocks in flight of each blockserver, in bytes; 0 means the default. BlockMemory bounds those
	// of all together, and may be nil.
	NodeMemory  int64
	BlockMemory *blockserver.SharedMemory
	// NeedsAllSpace and LendsReserve are as in blockserver.Config. The metaservers lend theirs too.
	NeedsAllSpace, LendsReserve func() bool
	// IsStopping is as in blockserver.Config and metaserver.Config.
	IsStopping func() bool
	// LogInSegments chooses the kind of Raft log, as in replica.Config.
	LogInSegments bool
	// CertificateLifetime replaces the default, for tests.
	CertificateLifetime time.Duration

	// Memory is a directory outside the data disks for an extra copy of the machine record, which lists the machine's
	// disks. It may be "".
	Memory string
	// KeyIDs are the ids of the access keys that the start declares together with their secrets.
	KeyIDs []string
	// Command is the command line that starts this machine. Messages append flags to it when they suggest a command.
	Command string
	// Place completes the commands of advice.
	Place advice.Place
	// Client has the settings of the machine's client, apart from the cluster and its certificate.
	Client client.Config
	// ShareLogin, if set, is called with the machine's login file (client certificate, key and CA) whenever it changes.
	ShareLogin func(text []byte)
	Logger     *slog.Logger
}

func (c *Config) check() error {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	switch {
	case len(c.Disks) == 0 || len(c.Disks) > disks.Max:
		return refuse("a machine must have 1 to %d disks, not %d; name one folder on each", disks.Max, len(c.Disks))
	case len(c.MetadataDirs) > ports.MaxMetaservers:
		return refuse("--metadata-dir must name at most %d folders, not %d; each gets a full copy of the metadata", ports.MaxMetaservers, len(c.MetadataDirs))
	case c.BasePort < 0 || c.BasePort > ports.MaxBase:
		return refuse("--base-port must be at most %d, not %d", ports.MaxBase, c.BasePort)
	case c.Zone != "" && c.Zone != cleanName(c.Zone):
		return refuse("--zone must be at most %d printable ASCII characters without spaces, not %s", protocol.MaxZoneLength, protocol.Quote(c.Zone))
	case c.ReplaceRunningCluster && len(c.Lost) == 0 && c.Restore.From == "":
		return refuse("--replace-running-cluster needs --restore-from or --lost")
	case c.AcceptLoss && len(c.Lost) == 0:
		return refuse("--accept-loss needs --lost, which names the disk or machine that is gone")
	case c.Advertise != "" && c.Listen == "":
		return refuse("--advertise needs --listen, because other machines cannot reach loopback")
	}
	if ip := net.ParseIP(c.Listen); ip.IsUnspecified() && c.Advertise == "" {
		name, err := os.Hostname()
		if err != nil {
			return refuse("--listen %s needs --advertise, the host that other machines connect to: %w", c.Listen, err)
		}
		c.Advertise = name
	}
	c.Advertise = cmp.Or(c.Advertise, c.Listen, ports.Loopback)
	if len(c.Peers) > 0 {
		_, err := c.peerConfig()
		return err
	}
	return nil
}

func (c *Config) diskConfig() disks.Config {
	return disks.Config{
		Disks: c.Disks, MetadataDirs: c.MetadataDirs, LeaveMetadataDirs: c.LeaveMetadataDirs,
		Keys: c.Keys, DisksAreEncrypted: c.DisksAreEncrypted,
		Format: c.Format, Lost: c.Lost, IsRestore: c.Restore.From != "",
		Name: c.defaultName(), Memory: c.Memory, Place: c.Place, ShareLogin: c.ShareLogin, Logger: c.Logger,
	}
}

// listenAddress returns the address to bind for a port offset, and address the one that other machines dial. If
// BasePort is 0, the latter is known only once the port is open.
func (c *Config) listenAddress(port int) string {
	if c.BasePort == 0 {
		port = 0
	}
	return net.JoinHostPort(cmp.Or(c.Listen, ports.Loopback), strconv.Itoa(c.BasePort+port))
}

func (c *Config) address(port int) string {
	if c.BasePort == 0 {
		return ""
	}
	return net.JoinHostPort(c.Advertise, strconv.Itoa(c.BasePort+port))
}

// joinAddresses returns the admin addresses that each value of Join stands for.
func (c *Config) joinAddresses() [][]string {
	return ports.ExpandJoin(c.Join, c.BasePort)
}

// defaultName names a new machine. Its address is preferred, because machines from one image
// often have the same host name.
func (c *Config) defaultName() string {
	name := c.Advertise
	if hostport.IsLoopback(name) {
		name, _ = os.Hostname()
	}
	return cmp.Or(cleanName(name), "machine")
}

func cleanName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '-'
		}
		return r
	}, name)
	return name[:min(len(name), protocol.MaxZoneLength)]
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
