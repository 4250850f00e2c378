package serve

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/recovery"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// MetaserverCommand runs one metaserver.
func MetaserverCommand(a *app.App) *cobra.Command {
	var m metaserverFlags
	cmd := &cobra.Command{
		Use:   "metaserver --dir DIR (--bootstrap | --join ADMIN-ADDRESS | --restore-from FILE --restore-generation N)",
		Short: "Run one metaserver",
		Long: "metaserver runs one member of the Raft group. On an empty folder it either makes a new\n" +
			"cluster (--bootstrap, on exactly one machine, once), joins one (--join), or begins a new group\n" +
			"of the same cluster from a backup (--restore-from, on exactly one machine, once the old group\n" +
			"is permanently gone). Later starts on the same folder need none of these flags.\n\n" +
			"A folder that exists and is empty may be that of a disk that is not mounted. No cluster begins\n" +
			"there, unless --format says that it is new, or a disk is mounted there. --join accepts it: a\n" +
			"metaserver that lost its folder takes its old place again, at the address that it had.\n\n" +
			"--bootstrap first listens for 1.5 seconds. If other metaservers connect, this server was one of them\n" +
			"and has lost its folder. It then begins no second cluster, and says how to join theirs.\n\n" +
			"If a quorum of metaservers is permanently lost, a survivor can start a new group from its own state:\n" +
			"--recover-from-survivor says what that would lose, and does it with --accept-loss as well. One of\n" +
			"two voters has all metadata, and needs no --accept-loss.\n\n" +
			"A restore or recovery is refused while the cluster has a leader. `ashlar cluster drill` tests a backup.\n\n" +
			"A backup may have the secrets of the cluster, encrypted for its recovery key. With --recovery-key-file, a\n" +
			"restored cluster has the same CA, so that nobody has to join again.\n\n" +
			"Addresses may change from start to start. Members find each other by --join; name all of them.",
		Example: "  ashlar metaserver --dir meta0 --bootstrap\n" +
			"  ashlar metaserver --dir meta1 --join 127.0.0.1:7430 --client-listen 127.0.0.1:7401 \\\n" +
			"    --raft-listen 127.0.0.1:7411 --admin-listen 127.0.0.1:7431",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return m.run(cmd, a) },
	}
	m.bind(cmd.Flags())
	cmd.MarkFlagsMutuallyExclusive("bootstrap", "restore-from", "recover-from-survivor")
	cmd.MarkFlagsMutuallyExclusive("join", "restore-from")
	return cmd
}

// metaserverFlags holds the flag values. Those that need no further processing are bound directly to cfg.
type metaserverFlags struct {
	cfg     metaserver.Config
	host    string
	format  bool
	raftLog string
	cache   string
	rootKey atrest.Settings
	notify  notify.Config
	// recoveryKey is the file of the recovery key.
	recoveryKey string
}

func (m *metaserverFlags) bind(f *pflag.FlagSet) {
	f.StringVar(&m.cfg.Dir, "dir", "", "data `folder`")
	f.StringVar(&m.host, "listen", "", "`host` to listen on with all three ports, an address or name of this machine")
	f.StringVar(&m.cfg.ClientListen, "client-listen", "127.0.0.1:7400", "`address` of the client port")
	f.StringVar(&m.cfg.RaftListen, "raft-listen", "127.0.0.1:7410", "`address` of the Raft port")
	f.StringVar(&m.cfg.AdminListen, "admin-listen", "127.0.0.1:7430", "`address` of the admin port")
	f.StringVar(&m.cfg.ClientAdvertise, "client-advertise", "", "`address` to advertise for the client port (default: the listen address)")
	f.StringVar(&m.cfg.RaftAdvertise, "raft-advertise", "", "`address` to advertise for the Raft port (default: the listen address)")
	f.StringVar(&m.cfg.AdminAdvertise, "admin-advertise", "", "`address` to advertise for the admin port (default: the listen address)")
	f.StringVar(&m.cfg.Zone, "zone", "", "`name` of this server's site or rack (default: that of the blockservers on its machine)")
	f.BoolVar(&m.cfg.Bootstrap, "bootstrap", false, "make a new cluster if the folder is empty")
	f.BoolVar(&m.format, "format", false, "use an empty folder: it is new, and neither mistyped nor that of a missing disk")
	f.StringSliceVar(&m.cfg.Join, "join", nil,
		"admin `addresses` of other members: to join through if the folder is empty, and to find them if they have moved")
	f.StringVar(&m.cfg.Token, "token", "", "join `token` with the role meta, for a cluster that makes its own certificates")
	f.StringVar(&m.cfg.RestoreFrom, "restore-from", "", "`file` that cluster backup wrote, to begin from if the folder is empty")
	f.Uint32Var(&m.cfg.RestoreGeneration, "restore-generation", 0,
		"`number` of the generation that a restored group starts, above every one that the cluster has been in; --restore-from needs it")
	f.BoolVar(&m.cfg.WithoutSecrets, "without-secrets", false, "restore with a new CA if the recovery key opens the file, but not the secrets in it")
	f.StringVar(&m.recoveryKey, "recovery-key-file", "",
		"`file` with the recovery key, which opens the backup of --restore-from, or the encrypted folder of --recover-from-survivor; - asks for the key, or reads it from standard input")
	f.BoolVar(&m.cfg.RecoverFromSurvivor, "recover-from-survivor", false,
		"start a new group from this folder, after a quorum of metaservers is permanently lost; says first what may be lost")
	f.BoolVar(&m.cfg.AcceptLoss, "accept-loss", false, "recover even if that loses changes which only the lost metaservers had")
	cmdutil.BindReplaceRunning(f, &m.cfg.ReplaceRunningCluster)
	m.cfg.BlockSize = protocol.NewClusterBlockSize
	f.Uint32Var(&m.cfg.Redundancy, "redundancy", protocol.DefaultRedundancy, "replication factor of a new cluster: copies of each block")
	f.Uint32Var(&m.cfg.Quorum, "quorum", protocol.DefaultQuorum, "write quorum of a new cluster: copies that a write waits for")
	bindRaftLog(f, &m.raftLog, "database")
	f.DurationVar(&m.cfg.BackupEvery, "backup-every", backup.DefaultEvery,
		"back up the metadata into the cluster's own blocks this often, while this server leads; 0: never")
	bindMetadataCache(f, &m.cache)
	bindNotify(f, &m.notify)
	bindEncryption(f, &m.rootKey, &m.cfg.DisksAreEncrypted)
	bindServerTLS(f, &m.cfg.TLS, trust.Meta)
	f.BoolVar(&m.cfg.Insecure, "insecure", false, "listen beyond loopback without TLS; with TLS, accept others without it too")
	f.BoolVar(&m.cfg.RequireKeys, "require-keys", false,
		"refuse logins of the role client that present no access key, as a new cluster with TLS does; the cluster keeps this until all metaservers have =false")
	f.BoolVar(&m.cfg.MinIOAccess, "minio-access", false, "apply MinIO's rules of access at all gateways; the cluster keeps this until all metaservers have =false")
	f.DurationVar(&m.cfg.ClockOffset, "clock-offset", 0, "`time` to add to this machine's clock wherever it is read; for tests")
	_ = f.MarkHidden("clock-offset")
	f.DurationVar(&m.cfg.CertificateLifetime, "certificate-lifetime", 0, "`time` for which certificates are valid; for tests")
	_ = f.MarkHidden("certificate-lifetime")
	f.DurationVar(&m.cfg.ListenFirst, "listen-first", metaserver.DefaultListenFirst,
		"`time` for which --bootstrap waits for calls of an older cluster; for tests")
	_ = f.MarkHidden("listen-first")
	bindRaftFlags(f, &m.cfg)
}

// run completes the configuration and runs the metaserver until it ends.
func (m *metaserverFlags) run(cmd *cobra.Command, a *app.App) (err error) {
	if m.cfg.Dir == "" {
		return protocol.Errorf(protocol.InvalidArgument, "--dir is required; name the folder that holds this metaserver's state")
	}
	if err := disks.RefuseRange(m.cfg.Dir); err != nil {
		return err
	}
	ports := []serverPort{
		{"client", 7400, &m.cfg.ClientListen, &m.cfg.ClientAdvertise},
		{"raft", 7410, &m.cfg.RaftListen, &m.cfg.RaftAdvertise},
		{"admin", 7430, &m.cfg.AdminListen, &m.cfg.AdminAdvertise},
	}
	server.LimitProcess(gateway.FindResources())
	addAdminPort(m.cfg.Join)
	badHost := listenAt(cmd, m.host, ports)
	if m.cfg.Replica.LogInSegments, err = parseRaftLog(m.raftLog); err != nil {
		return err
	}
	if m.cfg.Replica.CacheBytes, err = parseMetadataCache(m.cache); err != nil {
		return err
	}
	m.cfg.NoRequireKeys, m.cfg.NoMinIOAccess = config.IsTurnedOff(cmd, "require-keys"), config.IsTurnedOff(cmd, "minio-access")
	m.cfg.NoRecoveryKey = !mayPrintSecret(a, a.Out, false)
	// Only --bootstrap and --restore-from make tokens, and ask for them. StartService replaces a.Out.
	showsTokens := mayPrintSecret(a, a.Out, true)
	var invited atomic.Pointer[invitation]
	m.cfg.Invite = func(offer metaserver.Invitation) {
		i := invitation{Invitation: offer, IsEncrypted: m.cfg.Keys.Root != nil}
		lines := i.describeForJournal(m.cfg.Dir)
		if showsTokens {
			err := i.saveRecoveryKey(cmd.Context(), findRecoveryKeyFolder(a, m.cfg.Dir))
			if err != nil {
				m.cfg.Logger.Warn("the recovery key could not be saved", "error", err)
			}
			lines = i.describe(byHand)
		}
		_, _ = fmt.Fprint(a.Out, lines)
		if i.IsEncrypted && i.LacksRecoveryKey {
			m.cfg.Logger.Warn("no recovery key opens the folders, so their data is lost with the root key; log in and run `ashlar cluster recovery-key` now")
		}
		i.RecoveryKey = "" // It is shown only once.
		invited.Store(&i)
	}
	m.cfg.FindReadableBackup = recovery.FindReadableBackup
	if m.recoveryKey != "" {
		m.cfg.RecoveryKey = func(ctx context.Context) (string, error) { return cmdutil.ReadRecoveryKey(ctx, a, m.recoveryKey) }
	}
	logger, service, err := cmdutil.StartService(cmd.Context(), a)
	if err != nil {
		return err
	}
	defer service.Close()
	m.cfg.Logger, m.cfg.OnReady, m.cfg.RefuseEmpty = logger, service.Ready, !m.format
	start := monitor.Start{
		Role: diagnosis.Metaserver, Folders: []string{m.cfg.Dir}, Join: m.cfg.Join,
		Listen: hostport.Host(cmp.Or(m.host, m.cfg.ClientListen)), Address: cmp.Or(m.cfg.ClientAdvertise, m.cfg.ClientListen),
	}
	single := singleRole{Start: start, rootKey: m.rootKey, notify: m.notify, ledger: m.cfg.AdminListen, logger: logger, badHost: badHost}
	return single.run(cmd, a, func(ctx context.Context, p *role.Process) error {
		control.Handle(p.Control(), role.PathInvitation, func(context.Context, struct{}) (*invitation, error) { return invited.Load(), nil })
		control.Handle(p.Control(), role.PathRecoveryKey, func(ctx context.Context, public []byte) (none struct{}, _ error) {
			i := invited.Load()
			if i == nil || !i.LacksRecoveryKey {
				return none, protocol.Errorf(protocol.PreconditionFailed, "this start has made no new CA that lacks a recovery key")
			}
			return none, i.PutRecoveryKey(ctx, public)
		})
		return server.ServeMetaserver(ctx, p, &m.cfg, m.rootKey.WithCredential(a.Env))
	})
}

// bindRaftFlags adds hidden flags for tests. With them, tests can cause what is rare with the defaults: a follower
// that has to install a snapshot, a network that is as slow as the timeouts, or the expiry of a client session
// whose client was killed.
func bindRaftFlags(f *pflag.FlagSet, cfg *metaserver.Config) {
	f.Uint64Var(&cfg.Replica.TrailingLogs, "trailing-logs", 0, "entries that stay in the log after a snapshot")
	f.DurationVar(&cfg.Replica.HeartbeatTimeout, "heartbeat-timeout", 0, "how long a follower waits for its leader")
	f.DurationVar(&cfg.Timing.SessionIdle, "session-idle", 0, "how long the session of a client that has exited stays open")
	for _, name := range []string{"trailing-logs", "heartbeat-timeout", "session-idle"} {
		_ = f.MarkHidden(name)
	}
}
