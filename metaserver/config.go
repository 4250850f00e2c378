package metaserver

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/network/connpair"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Defaults of Config.
const (
	// DefaultGrace is a new cluster's default delay before an unreferenced block is garbage collected.
	DefaultGrace = gc.DefaultGrace
	// DefaultShutdownTimeout bounds a graceful shutdown.
	DefaultShutdownTimeout = 15 * time.Second
)

// Config has the settings of one metaserver. Dir is required. Each port needs an address to
// listen on or an open listener, which the server will close.
type Config struct {
	// Dir is the data folder.
	Dir string
	// Keys open an encrypted folder. With a root key, a new folder is encrypted, and a new cluster requires encryption. That
	// needs TLS, so such a cluster makes its own certificate authority unless TLS names files. An unencrypted folder is refused.
	Keys atrest.Keys
	// DisksAreEncrypted declares that the system encrypts the disk of an unencrypted folder, as LUKS or ZFS do.
	DisksAreEncrypted bool

	// ClientListen, RaftListen and AdminListen are host:port; port 0 picks a free one.
	ClientListen, RaftListen, AdminListen string
	// ClientListener, RaftListener and AdminListener are open listeners to use instead.
	ClientListener, RaftListener, AdminListener net.Listener
	// ClientAdvertise, RaftAdvertise and AdminAdvertise are the addresses that others use.
	// If one is empty, it is the listener's address.
	ClientAdvertise, RaftAdvertise, AdminAdvertise string

	// Bootstrap starts a new cluster in an empty folder, with this server as its first
	// member. If one of Join belongs to a running cluster, the start is refused.
	Bootstrap bool
	// ListenFirst is how long Bootstrap listens on the Raft port before it creates a cluster. If another metaserver
	// connects, a cluster already exists, and the start is refused. 0 skips the check; see DefaultListenFirst.
	ListenFirst time.Duration
	// Join has admin addresses of other metaservers. A server with an empty folder joins
	// the cluster of any of them. A server that belongs to a cluster already also looks
	// there for the other members.
	Join []string
	// Machine is the label of this server's machine. With it, the server joins as a non-voter, and
	// the leader decides whether it votes or retires (see Wanted). Without it, the server always
	// votes, and counts as a machine of its own.
	Machine string
	// Zone is the failure domain of this server, named as the blockservers name theirs. It tells whether the cluster
	// survives the loss of a zone. If it is empty, the server is in the zone of the blockservers on its machine.
	Zone string
	// OwnAuthority makes a new cluster create its certificate authority even if all ports are on
	// loopback. So the cluster can move to other addresses later.
	OwnAuthority bool
	// Token is a join token with the role "meta". A server with an empty data folder uses it to fetch the cluster's own
	// CA from the metaservers in Join.
	Token string
	// CertificateLifetime is the validity period of the certificates that this server issues; 0 selects the default.
	CertificateLifetime time.Duration
	// RefuseEmpty refuses to start a new cluster, by Bootstrap or RestoreFrom, in an existing empty folder, which might
	// be the mount point of an unmounted disk. The folder is accepted if a disk is mounted on it.
	RefuseEmpty bool
	// RestoreFrom is the path of a metadata backup. A server with an empty folder restores it and becomes the first
	// member of a new Raft group. RestoreGeneration is required too: it is the new group's recovery generation (epoch),
	// and must exceed every generation that any node has seen. It cannot be derived from the backup, which may have
	// been restored before.
	RestoreFrom       string
	RestoreGeneration uint32
	// RecoveryKey, if it is set, returns the recovery key that opens the secrets in the backup. It is called only if
	// the folder begins from the backup. With the key, the new group has the same CA as the old one, and
	// the keys of clients have the same secrets. Without it, the group makes a new CA.
	// An encrypted backup needs it. With RecoverFromSurvivor, it is called if Keys do not open the folder.
	RecoveryKey func(ctx context.Context) (string, error)
	// WithoutSecrets restores an encrypted backup even if the secrets inside it are encrypted to a different recovery
	// key than the file itself.
	WithoutSecrets bool
	// SpareSecrets are results of credentials.ShareSpare. A restore without RecoveryKey takes the secrets from them.
	SpareSecrets [][]byte
	// RecoverFromSurvivor is for a server whose group has lost its majority for ever. The
	// server starts a new group with the metadata in its folder. Changes that only the
	// other members knew are lost. Without AcceptLoss, the start only reports what may be
	// lost, and changes nothing, unless nothing is lost: the server was one of two voters. The recovery is done once. To do it again, the server must
	// first be started without this setting.
	RecoverFromSurvivor, AcceptLoss bool
	// FindReadableBackup returns a backup after a version that these blockservers can read in full. RecoverFromSurvivor is
	// then refused. If it is nil, a newer backup only needs AcceptLoss.
	FindReadableBackup func(
		ctx context.Context, cluster protocol.ID, addresses []string, certificate *trust.Source, after protocol.Version,
	) (protocol.Manifest, bool)
	// RecoverAgain repeats RecoverFromSurvivor even if the previous start already recovered, because the majority has
	// been lost again.
	RecoverAgain bool
	// ReplaceRunningCluster restores or recovers even if the cluster still has a leader. The blockservers then follow
	// this server, and any metadata that only the old metaservers have is lost.
	ReplaceRunningCluster bool
	// Redundancy and Quorum are settings of a new cluster; zero means the defaults.
	Redundancy, Quorum uint32
	// AutoRedundancy and AutoQuorum make a new cluster derive its replication factor and write quorum from its nodes.
	// AutoRedundancy requires AutoQuorum. Such a cluster keeps a block's copies in different zones even when fallback
	// nodes are used.
	AutoRedundancy, AutoQuorum bool
	// Grace is also a setting of a new cluster: how long an unreferenced block stays, so
	// that nothing has to be sent if the same content is stored again. Zero means the
	// default, and a negative value no grace time.
	Grace time.Duration
	// BlockSize is the default block size of a new cluster, in bytes; 0 means protocol.DefaultBlockSize. The ashlar
	// command passes protocol.NewClusterBlockSize.
	BlockSize int

	// TLS names the files of a certificate with the role meta. Without them, a new cluster
	// makes a CA of its own if a port can be reached from other machines. A cluster
	// with only loopback ports does not use TLS. Insecure allows ports that other machines can reach without TLS. With TLS,
	// it also accepts others without TLS, for the time in which a cluster moves to TLS.
	TLS      trust.Files
	Insecure bool
	// RequireKeys rejects clients without an access key (package access). It requires that all connections use TLS.
	// A server that bootstraps such a cluster sets it, unless NoRequireKeys is set.
	RequireKeys bool
	// MinIOAccess applies MinIO's rules of access to all requests. Above all, ACLs then allow nothing.
	MinIOAccess bool
	// The cluster keeps each of the two rules above as soon as one metaserver has it. NoRequireKeys and NoMinIOAccess end
	// a rule, once every metaserver has them.
	NoRequireKeys, NoMinIOAccess bool
	Logger                       *slog.Logger

	// Concurrency bounds the requests of clients in progress, and ConnsPerAddress the connections of one
	// IP address. 0 means the default of protocol/rpc.
	Concurrency, ConnsPerAddress int
	// ShutdownTimeout bounds how long Run takes to end.
	ShutdownTimeout time.Duration
	// ClockOffset is added to the wall clock of this server. With it, tests show that
	// safety does not depend on clocks.
	ClockOffset time.Duration
	// BackupEvery is the interval between metadata backups while this server leads; 0 disables them. The Beside
	// callback must make the backups, and garbage collection waits for them. The server itself reports when the last
	// backup is too old.
	BackupEvery time.Duration
	// Invite, if it is set, gets join tokens when this server has started a cluster with a
	// CA of its own, and a recovery key for a new CA. They are not stored anywhere.
	Invite func(Invitation)
	// NoRecoveryKey skips generating a recovery key for the Invite callback, for setups where others could read its
	// output.
	NoRecoveryKey bool
	// Beside, if it is set, is called when the server has started, and runs as long as the
	// server. It must return soon after ctx is done.
	Beside func(ctx context.Context, s *Server)
	// OtherMetrics, if it is set, has metrics to serve with those of the server. Their names must differ from its own.
	OtherMetrics prometheus.Gatherer
	// IsStopping, if it is set, reports whether the process has announced that it is about to stop. The leader then allows
	// no other voter to stop. It must not block.
	IsStopping func() bool
	// SharedDisk, if it is set, describes the disk that this server shares with a node. It must not block.
	SharedDisk func() *pb.SharedDisk
	// Pairs lets clients in this process reach the client port without a socket. Only `ashlar server` sets it.
	Pairs *connpair.Table
	// OnReady, if it is set, is called by [Run] when [Server.Ready] is closed.
	OnReady func()
	// Timing holds the intervals and timeouts of the leader's background work.
	Timing dispatch.Timing
	// Replica has the timeouts and sizes of the replica. Start sets its folder, listener,
	// identity, logger and callbacks.
	Replica replica.Config

	// trust provides the certificate loaded from the files in the TLS field; nil means no TLS.
	trust *trust.Source
	// folder holds the data folder's encryption keys, and is nil if the folder is unencrypted or not yet created.
	// encryption is the folder's current or planned encryption state.
	folder        *atrest.Folder
	encryption    pb.EncryptionState
	rootKeyOnDisk bool
	// joined is the id of the cluster for which Token was accepted.
	joined protocol.ID
	backup *backupFile
	// checkBackup reads and verifies the backup file RestoreFrom, once. restored holds the backup's secrets, or nil if
	// they were not decrypted.
	checkBackup func() (replica.CheckedBackup, error)
	restored    *record.Secrets
}

// now returns the time of this server's wall clock.
func (cfg Config) now() time.Time { return time.Now().Add(cfg.ClockOffset) }

func (cfg Config) withDefaults() (Config, error) {
	if cfg.Dir == "" {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "a metaserver needs a data folder")
	}
	if cfg.ReplaceRunningCluster && cfg.RestoreFrom == "" && !cfg.RecoverFromSurvivor {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "--replace-running-cluster needs --restore-from or --recover-from-survivor")
	}
	if err := state.ValidateMachine(cfg.Machine); err != nil {
		return cfg, err
	}
	if len(cfg.Zone) > protocol.MaxZoneLength || !utf8.ValidString(cfg.Zone) {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "--zone must be at most %d bytes of UTF-8, not %s", protocol.MaxZoneLength, protocol.Quote(cfg.Zone))
	}
	cfg.Redundancy = cmp.Or(cfg.Redundancy, protocol.DefaultRedundancy)
	cfg.Quorum = cmp.Or(cfg.Quorum, min(protocol.DefaultQuorum, cfg.Redundancy))
	if cfg.Redundancy > protocol.MaxRedundancy || cfg.Quorum > cfg.Redundancy {
		return cfg, protocol.Errorf(protocol.InvalidArgument,
			"the write quorum must be at least 1 and at most the replication factor, which is at most %d; they are %d and %d",
			protocol.MaxRedundancy, cfg.Quorum, cfg.Redundancy)
	}
	if cfg.AutoRedundancy && !cfg.AutoQuorum {
		return cfg, protocol.Errorf(protocol.InvalidArgument, "a new cluster with an automatic replication factor needs an automatic write quorum too")
	}
	if err := protocol.CheckBucketBlockSize(int64(cfg.BlockSize)); err != nil {
		return cfg, err
	}
	cfg.Grace = max(cmp.Or(cfg.Grace, DefaultGrace), 0)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.ShutdownTimeout = cmp.Or(cfg.ShutdownTimeout, DefaultShutdownTimeout)
	cfg.backup = &backupFile{path: cfg.RestoreFrom}
	cfg.checkBackup = sync.OnceValues(cfg.backup.check)
	var err error
	cfg.trust, err = trust.OpenFiles(cfg.TLS, cfg.Logger)
	if cfg.Insecure {
		cfg.trust.Mix()
	}
	cfg.Replica.Trust = cfg.trust
	return cfg, err
}
