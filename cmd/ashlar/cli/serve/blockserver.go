package serve

import (
	"cmp"
	"context"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol/trust"
)

// blockPort is the usual port of a blockserver.
const blockPort = 7420

// BlockserverCommand runs one blockserver.
func BlockserverCommand(a *app.App) *cobra.Command {
	var (
		cfg       blockserver.Config
		data      []string
		maxMemory string
		rootKey   atrest.Settings
		receivers notify.Config
	)
	cmd := &cobra.Command{
		Use:   "blockserver --data DIR --metaservers ADDRESSES",
		Short: "Run one blockserver",
		Long: "blockserver stores blocks on one or more disks and runs the background tasks ordered by the metaservers'\n" +
			"leader.\n\n" +
			"Each --data names a folder on a disk of its own. FOLDER=CAPACITY limits how much of that disk is\n" +
			"used. A folder that does not exist is created. An empty folder may be a disk that is not mounted,\n" +
			"so it is refused unless --format says that the disk is new. A folder of another node is refused.\n" +
			"So are new folders at the address of a node that has blocks, unless --format says that its disks\n" +
			"are lost.\n\n" +
			"The server runs with the disks that work. The blocks of a missing or broken disk are copied again\n" +
			"elsewhere (`ashlar disk list`). A disk that is mounted later is used by itself, and so is a new\n" +
			"one after `ashlar disk forget`.\n\n" +
			"From its high watermark on, a disk takes no new blocks until it is below its low watermark. Reads\n" +
			"and deletes continue, and clients write to other nodes meanwhile.",
		Example: "  ashlar blockserver --data disk0 --metaservers 127.0.0.1:7400,127.0.0.1:7401\n" +
			"  ashlar blockserver --data /srv/a=4TB --data /srv/b=4TB --zone rack1 --listen 127.0.0.1:7421",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if cfg.Data, err = disks.ParseDataDirs(data); err != nil {
				return err
			}
			if err := disks.RefuseVanishedStore(data, cfg.Data, cfg.Format, disks.MayBeMountPoint); err != nil {
				return err
			}
			cfg.RefuseEmpty = !cfg.Format
			process := gateway.FindResources()
			server.LimitProcess(process)
			cfg.MaxMemory = min(max(process.Memory/2, blockserver.MinMaxMemory), blockserver.DefaultMaxMemory)
			if maxMemory != "" {
				n, err := parseMemory("max-memory", maxMemory)
				if err != nil {
					return err
				}
				cfg.MaxMemory = n
			}
			var badHost error
			if cfg.Listen != "" && (!strings.Contains(cfg.Listen, ":") || net.ParseIP(cfg.Listen) != nil) {
				badHost = listenAt(cmd, cfg.Listen, []serverPort{{"", blockPort, &cfg.Listen, &cfg.Advertise}})
			}
			addAdminPort(cfg.Join)
			if len(cfg.Join) > 0 && !config.IsGiven(cmd, "metaservers") {
				cfg.Metaservers = nil
			}
			logger, service, err := cmdutil.StartService(cmd.Context(), a)
			if err != nil {
				return err
			}
			defer service.Close()
			disks.WarnOfLiteralRanges(logger, cfg.Data)
			cfg.Logger, cfg.OnReady = logger, service.Ready
			start := monitor.Start{
				Role: diagnosis.Blockserver, Folders: disks.PathsOf(cfg.Data), Endpoints: cfg.Metaservers, Join: cfg.Join,
				Listen: hostport.Host(cfg.Listen), Address: cmp.Or(cfg.Advertise, cfg.Listen),
			}
			single := singleRole{Start: start, rootKey: rootKey, notify: receivers, ledger: "blockserver " + cfg.Listen, logger: logger, badHost: badHost}
			return single.run(cmd, a, func(ctx context.Context, p *role.Process) error {
				return server.ServeBlockserver(ctx, p, cfg, rootKey.WithCredential(a.Env))
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Listen, "listen", "127.0.0.1:7420", "`address` to listen on; a host without a port means port 7420")
	f.StringVar(&cfg.Advertise, "advertise", "", "`address` at which others reach this node (default: the one of --listen)")
	f.StringSliceVar(&cfg.Metaservers, "metaservers", []string{app.DefaultEndpoint}, "client `addresses` of metaservers")
	f.StringSliceVar(&cfg.Join, "join", nil, "admin `addresses` of metaservers, to get a certificate from a cluster that makes its own")
	f.StringVar(&cfg.Token, "token", "", "join `token` with the role block; needed for the first certificate")
	f.StringVar(&cfg.Zone, "zone", "", "`name` of this node's failure domain, such as its rack; the copies of a block go to different zones")
	f.StringArrayVar(&data, "data", nil, "data `folder` on a disk of its own, or FOLDER=CAPACITY; may be repeated")
	f.BoolVar(&cfg.Format, "format", false, "use empty data folders: their disks are new, and neither mistyped nor missing")
	f.Uint32Var(&cfg.Marks.High, "high-watermark", store.DefaultMarks.High, "`percent` of its capacity at which a disk stops taking new blocks")
	f.Uint32Var(&cfg.Marks.Low, "low-watermark", store.DefaultMarks.Low, "`percent` below which it takes new blocks again")
	f.Uint32Var(&cfg.Marks.Reserve, "repair-reserve", store.DefaultMarks.Reserve, "`percent` below the high watermark that is kept free for blocks on their last copy")
	f.DurationVar(&cfg.ScrubWithin, "scrub-within", scrub.DefaultWithin, "`time` within which every block file is verified, see ashlar scrub")
	f.StringVar(&maxMemory, "max-memory", "", "`size` of the memory for blocks in flight (default: 256MiB, or half of what the process may use)")
	bindNotify(f, &receivers)
	bindEncryption(f, &rootKey, &cfg.DisksAreEncrypted)
	bindServerTLS(f, &cfg.TLS, trust.Block)
	f.BoolVar(&cfg.Insecure, "insecure", false, "listen beyond loopback without TLS; with TLS, accept others without it too")
	return cmd
}
