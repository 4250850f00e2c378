package serve

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/minio/miniomode"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// ServerCommands returns `ashlar server`, which runs all roles of one machine, and `ashlar minio`, which translates to it.
func ServerCommands(a *app.App) (plain, minio *cobra.Command) {
	var f serverFlags
	cmd := &cobra.Command{
		Use:   "server DIR[=CAPACITY]...",
		Short: "Run Ashlar on this machine: storage, S3 endpoint and web console",
		Long: "server runs all that one machine needs: a blockserver for each disk, the S3 gateway, the console,\n" +
			"backups of the metadata, and metaservers where the cluster needs them. Name one empty folder on each disk.\n" +
			"The first start prints the addresses and a key. `ashlar` commands of the same user need no login.\n\n" +
			"Without --listen, only this machine can connect. With --listen, the server uses HTTPS, and prints the command\n" +
			"that adds a machine. To add a disk, start again with one more folder. The replication factor follows\n" +
			"the number of disks, up to three; copies go to different machines where there are enough.\n\n" +
			"With --peers and a shared secret, all machines use the same command line, and need no token. The first\n" +
			"machine in the list creates the cluster once all others have reported that they are empty. They discover each\n" +
			"other on port 7470.\n\n" +
			"Restarting with the same command line is always safe. If a disk's folder is suddenly empty, it is not used: the\n" +
			"disk may only be unmounted. If a disk or machine fails, or the server does not start, `ashlar doctor`\n" +
			"names the cause and prints the steps.",
		Example: "  ashlar server /srv/disk1 /srv/disk2\n" +
			"  ashlar server /srv/disk1 /srv/disk2 --listen host1\n" +
			"  ashlar server /srv/disk{1...4} --code auto\n" +
			"  ashlar server /srv/disk{1...4} --metadata-dir /srv/ssd1,/srv/ssd2\n" +
			"  ashlar server /srv/disk1 /srv/disk2 --root-key-file /etc/ashlar/root.key\n" +
			"  ASHLAR_SERVER_TOKEN=ashlar-join.… ashlar server /srv/disk1 --listen host2 --join host1\n" +
			"  ashlar server /srv/disk1 --listen host2 --peers host1,host2,host3 --cluster-secret-file secret",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.bind(cmd.Flags())
	return cmd, minioCommand(a, cmd, &f)
}

// serverFlags holds the flag values. Those that need no further processing are bound directly to cfg.
type serverFlags struct {
	cfg           machine.Config
	gateway       gatewayFlags
	console       server.ConsoleConfig
	setup         apply.Sources
	rootKey       atrest.Settings
	notify        notify.Config
	s3Listen      string
	metadataDirs  []string
	metadataCache string
	raftLog       string
	stopWait      time.Duration

	clusterSecretFile, recoveryKeyFile string
	// minio is set by `ashlar minio`.
	minio *miniomode.Start
	// choosesPorts is set in that mode if neither the user nor another machine relies on the base port.
	choosesPorts bool
	// hasOrigins is movein.Server.HasOrigins.
	hasOrigins bool
}

func (f *serverFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.cfg.Listen, "listen", "", "`host` to listen on, a name or address of this machine (default: loopback)")
	flags.StringVar(&f.cfg.Advertise, "advertise", "", "`host` at which other machines reach this one (default: that of --listen; for 0.0.0.0, the host name)")
	flags.StringSliceVar(&f.cfg.Join, "join", nil, "`hosts` of a cluster to join, or their admin addresses")
	flags.StringVar(&f.cfg.Token, "token", "", "join `token` with the role admin; needed at the first start with --join")
	flags.StringSliceVar(&f.cfg.Peers, "peers", nil, "`hosts` that form the cluster, the same list on each; replaces --join and --token")
	flags.StringVar(&f.clusterSecretFile, "cluster-secret-file", "",
		"`file` with the secret of --peers, at least 32 random characters (default: $"+clusterSecretVariable+")")
	flags.StringVar(&f.cfg.Zone, "zone", "",
		"`name` of this machine's site or rack; copies and voters go to different zones (default: a zone of its own)")
	flags.BoolVar(&f.cfg.Format, "format", false, "use empty folders as new disks, although other disks were there or are missing")
	flags.StringSliceVar(&f.cfg.Lost, "lost", nil, "`ids` of disks, or names of other machines, that are permanently lost; the cluster continues without them")
	flags.BoolVar(&f.cfg.AcceptLoss, "accept-loss", false, "continue without what --lost names, even if that damages objects or loses acknowledged changes")
	flags.StringVar(&f.cfg.Restore.From, "restore-from", "", "`file` with a backup of the metadata, if all metaservers are lost; on exactly one machine")
	flags.Uint32Var(&f.cfg.Restore.Generation, "restore-generation", 0, "`number` that ashlar rebuild prints; --restore-from needs it")
	flags.BoolVar(&f.cfg.Restore.WithoutSecrets, "without-secrets", false,
		"restore with a new CA if the recovery key opens the file, but not the secrets in it")
	flags.StringVar(&f.recoveryKeyFile, "recovery-key-file", "", "`file` with the recovery key, for --restore-from; - asks for it, or reads standard input")
	cmdutil.BindReplaceRunning(flags, &f.cfg.ReplaceRunningCluster)
	flags.IntVar(&f.cfg.BasePort, "base-port", ports.DefaultBase,
		"lowest `port`; the others are up to 163 above it, S3 is 80 above it and the console 90")
	flags.StringVar(&f.s3Listen, "s3-listen", "", "`address` for S3 clients (default: port 7480 at the host of --listen)")
	flags.DurationVar(&f.stopWait, "stop-wait", 0,
		"after a signal, keep serving for up to this `time` while another machine is down or lacks its copies; all need the same S3 port")
	flags.StringVar(&f.setup.KeyFile, "key-file", "",
		"`file` with the first access key, which is then not printed; or set "+apply.AccessKeyVariable+" and "+apply.SecretKeyVariable)
	flags.StringSliceVar(&f.setup.Buckets, "buckets", nil, "`names` of buckets to create, unless they exist")
	flags.StringVar(&f.setup.Code, "code", "", "erasure `code` of new buckets, which applies as large objects are written: auto, K+M such as 4+2, or off")
	flags.StringVar(&f.setup.File, "setup", "", "`file` with buckets, settings and keys, as for ashlar apply; it is applied at every start")
	flags.DurationVar(&f.cfg.BackupEvery, "backup-every", backup.DefaultEvery, "back up the metadata into the cluster's own blocks this often; 0: never")
	flags.DurationVar(&f.cfg.CertificateLifetime, "certificate-lifetime", 0, "`time` for which certificates are valid; for tests")
	_ = flags.MarkHidden("certificate-lifetime")
	flags.StringSliceVar(&f.metadataDirs, "metadata-dir", nil,
		"`folder` on an SSD for the metadata, or up to three with commas; existing metadata moves there, and the word none moves it back")
	bindMetadataCache(flags, &f.metadataCache)
	bindRaftLog(flags, &f.raftLog, "segments")
	bindEncryption(flags, &f.rootKey, &f.cfg.DisksAreEncrypted)
	f.gateway.bind(flags)
	bindNotify(flags, &f.notify)
	flags.StringVar(&f.console.Listen, "console-listen", "", "`address` of the console for browsers (default: port 7490 at the host of --listen)")
	flags.StringVar(&f.console.URL, "console-url", "", consoleURLUsage)
	flags.BoolVar(&f.console.Off, "no-console", false, "serve no console")
}

// run validates as much as possible before touching a disk, and then runs all servers of this machine.
func (f *serverFlags) run(cmd *cobra.Command, a *app.App, args []string) (err error) {
	if f.cfg.Disks, err = disks.ParseDataDirs(args); err != nil {
		return err
	}
	if err := cmp.Or(refuseVerb(args[0]), refuseAddresses(args), refuseServerPort(f.cfg.Listen)); err != nil {
		return err
	}
	wasDisk := func(dir string) bool { return disks.WasDisk(a.ServerMemory(), dir) }
	if err := disks.RefuseVanishedStore(args, f.cfg.Disks, f.cfg.Format, wasDisk); err != nil {
		return err
	}
	if f.cfg.BasePort <= 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--base-port must be a port number, not %d", f.cfg.BasePort)
	}
	if f.cfg.MetadataDirs, f.cfg.LeaveMetadataDirs, err = parseMetadataDirs(f.metadataDirs); err != nil {
		return err
	}
	if f.cfg.MetadataCache, err = parseMetadataCache(f.metadataCache); err != nil {
		return err
	}
	if f.cfg.LogInSegments, err = parseRaftLog(f.raftLog); err != nil {
		return err
	}
	if err := checkConsoleURL(f.console.URL); err != nil {
		return err
	}
	if f.recoveryKeyFile != "" {
		f.cfg.Restore.RecoveryKey = func(ctx context.Context) (string, error) { return cmdutil.ReadRecoveryKey(ctx, a, f.recoveryKeyFile) }
	}
	// The log may drop lines, so secrets that are shown only once must bypass it.
	out := a.Out
	logger, service, err := cmdutil.StartService(cmd.Context(), a)
	if err != nil {
		return err
	}
	defer service.Close()
	f.notify.Dir, f.notify.Server, f.notify.Logger = a.ServerMemory(), f.cfg.Listen+":"+strconv.Itoa(f.cfg.BasePort), logger
	notifier, err := notify.New(f.notify)
	if err != nil {
		return err
	}
	refuse := func(err error) error {
		server.ReportRefusedStart(cmd.Context(), notifier, disks.PathsOf(f.cfg.Disks), err)
		return err
	}
	if f.cfg.ClusterSecret, err = f.readClusterSecret(a); err != nil {
		return refuse(err)
	}
	f.setup.Env = a.Env
	f.setup.AccessKey, _ = a.Env(apply.AccessKeyVariable)
	f.setup.SecretKey, _ = a.Env(apply.SecretKeyVariable)
	setup, err := apply.Load(f.setup)
	if err != nil {
		return refuse(err)
	}
	if err := f.gateway.check(cmd, logger, server.DivideMemory(gateway.FindResources(), &f.cfg)); err != nil {
		return refuse(err)
	}
	disks.WarnOfLiteralRanges(logger, f.cfg.Disks)
	if !f.cfg.LogInSegments && len(f.cfg.Disks) > 1 {
		logger.Warn("with --raft-log database, one disk that hangs can stop this whole server; leave that setting out")
	}
	f.cfg.Logger, f.cfg.Place, f.cfg.Memory = logger, f.place(cmd, a, args), a.ServerMemory()
	f.cfg.Command = "ashlar " + advice.Join(slices.Concat(repeatArguments(cmd, args), f.cfg.Place.KeyFlags)...)
	f.cfg.Client = client.Config{CacheSize: f.gateway.limits.Cache, MaxMemoryBudget: f.gateway.maxBudget, Logger: logger}
	app.LimitMemory(f.gateway.heapTarget)
	f.cfg.MinIOAccess, f.cfg.NoMinIOAccess = f.gateway.minioAccess, config.IsTurnedOff(cmd, "minio-access")
	f.gateway.minioRequests = f.minio != nil
	f.cfg.KeyIDs = setup.ListKeyIDs()
	f.logMinIO(a, logger)
	cfg := server.Config{
		Machine: f.cfg, RootKey: server.DropDestroyedKey(f.rootKey.WithCredential(a.Env), logger), Gateway: f.gateway.config(logger),
		S3Listen: f.s3Listen, Console: f.console, StopWait: f.stopWait, Setup: setup, Logins: a, Notifier: notifier,
		// With -o json, a program has asked for the result of the start.
		ShowsKeys: mayPrintSecret(a, out, a.Screen.JSON), ShowsOperatorSecrets: mayPrintSecret(a, out, false), Ready: service.Ready,
		Announce: func(s server.Started) error {
			if f.minio != nil {
				announceAsMinIO(cmd, a, logger, s)
			}
			return printWelcome(a, out, s, f.gateway.region)
		},
	}
	if f.minio == nil {
		return addSteps(server.Run(cmd.Context(), cfg))
	}
	f.minio.SetServer(f.describeForMove())
	cfg.Machine.KeyIDs = append(cfg.Machine.KeyIDs, f.minio.ListKeyIDs()...)
	cfg.Provisioner, cfg.Gateway.NoIssuedCertificate = f.minio, f.gateway.allowHTTP
	return addSteps(f.minio.Serve(cmd.Context(), cfg))
}

// parseMetadataDirs parses the values of --metadata-dir strictly, because a misread value would move the metadata to an
// unintended folder.
func parseMetadataDirs(values []string) (paths []string, isNone bool, err error) {
	if slices.Equal(values, []string{"none"}) {
		return nil, true, nil
	}
	for _, value := range values {
		if value == "" || strings.EqualFold(value, "none") || strings.TrimSpace(value) != value ||
			strings.Contains(value, " /") || strings.ContainsAny(value, "*\n") || value[0] == '~' {
			return nil, false, protocol.Errorf(protocol.InvalidArgument,
				"--metadata-dir must be a comma-separated list of folders, or the single word none; not %s", protocol.Quote(value))
		}
		dirs, err := disks.ParseDataDirs([]string{value})
		if err != nil {
			return nil, false, err
		}
		if dirs[0].Capacity != 0 {
			return nil, false, protocol.Errorf(protocol.InvalidArgument,
				"--metadata-dir %s must not have a capacity, which only data folders take; leave it out", protocol.Quote(value))
		}
		paths = append(paths, disks.PathsOf(dirs)...)
	}
	return paths, false, nil
}

// refuseVerb rejects `ashlar server start`, which would create a store in a folder of that name. A folder that exists
// is accepted.
func refuseVerb(first string) error {
	if slices.Contains([]string{"start", "stop", "restart", "status"}, first) && !disks.MayBeMountPoint(first) {
		return protocol.Errorf(protocol.InvalidArgument,
			"`ashlar server` takes data folders, and has no command %[1]s; run `ashlar server DIR` to start, Ctrl-C to stop, and `ashlar status` for the state. For a folder of that name, write ./%[1]s", first)
	}
	return nil
}

// refuseAddresses rejects `ashlar server data :9000`, which would take the address for a second disk. A folder that exists
// is accepted.
func refuseAddresses(args []string) error {
	for _, arg := range args {
		_, port, _ := net.SplitHostPort(arg)
		if isNumber(port) && !strings.ContainsAny(arg, `/\`) && !disks.MayBeMountPoint(arg) {
			return protocol.Errorf(protocol.InvalidArgument,
				"`ashlar server` takes data folders, and %[1]s looks like an address; write --s3-listen %[1]s. For a folder of that name, write ./%[1]s", arg)
		}
	}
	return nil
}
