package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// closeTimeout bounds how long dev and demo wait for their servers to end.
const closeTimeout = 20 * time.Second

// The ports of the web console and the S3 endpoint, as offsets from the base port.
const devConsolePort, s3Port = 8, 9

// devCache is the size of the gateway's block cache, in bytes.
const devCache = 64 << 20

// defaultDevDir is where `ashlar dev` keeps its data. It is in the working directory, not hidden under the home
// directory, so that it is easy to find and remove.
const defaultDevDir = "ashlar-dev"

// devKeyFile is the file in the data folder of `ashlar dev` that holds its S3 access key.
const devKeyFile = "s3.key"

type devFlags struct {
	dir      string
	basePort int
}

// DevCommand runs a whole cluster in this process.
func DevCommand(a *app.App) *cobra.Command {
	var f devFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a test cluster of six servers in one process, without TLS",
		Long: "dev runs 3 metaservers and 3 blockservers in one process on this machine, with all data in one\n" +
			"folder. ^C stops them. The next start with the same folder continues with the same data.\n\n" +
			"It also serves S3 clients and the console, and prints a key for both. The key is kept in the folder, in s3.key.\n\n" +
			"With base port N it listens on N to N+2 (clients), N+8 (console), N+9 (S3), N+10 to N+12 (Raft),\n" +
			"N+20 to N+22 (blockservers) and N+30 to N+32 (admin).",
		Example: "  ashlar dev\n  ashlar dev --dir /tmp/try --base-port 9400",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	cmd.Flags().StringVar(&f.dir, "dir", defaultDevDir, "data `folder`")
	cmd.Flags().IntVar(&f.basePort, "base-port", 7400, "first `port`")
	return cmd
}

func (f *devFlags) run(ctx context.Context, a *app.App) error {
	if _, err := os.Stat(f.dir); err != nil {
		if err := disks.RefuseRange(f.dir); err != nil {
			return err
		}
	}
	const last = 1<<16 - 1 - 32
	if f.basePort < 1 || f.basePort > last {
		return protocol.Errorf(protocol.InvalidArgument, "--base-port must be 1 to %d, not %d", last, f.basePort)
	}
	a.DetachOutput()
	logger, err := a.NewLogger(slog.LevelError)
	if err != nil {
		return err
	}
	return server.RunUntilStopped(ctx, logger, closeTimeout+server.StopTimeout, func(ctx context.Context) error {
		return f.serve(ctx, a, logger)
	})
}

func (f *devFlags) serve(ctx context.Context, a *app.App, logger *slog.Logger) error {
	cluster, err := embedded.Start(ctx, embedded.Config{
		Dir: f.dir, BasePort: f.basePort, Metaservers: 3, Blockservers: 3, BlockSize: protocol.NewClusterBlockSize, Logger: logger,
	})
	if err != nil {
		return err
	}
	a.SetLogLevel(slog.LevelWarn)
	err = f.serveClients(ctx, a, cluster, logger)
	a.SetLogLevel(app.Silent)
	closing, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if closed := cluster.Close(closing); err == nil {
		err = closed
	}
	return err
}

// serveClients says how to use the cluster, and serves S3 clients until ctx is done.
func (f *devFlags) serveClients(ctx context.Context, a *app.App, cluster *embedded.Cluster, logger *slog.Logger) error {
	p := f.describe(a, cluster)
	c, err := client.Open(ctx, client.Config{Endpoints: p.Endpoints, CacheSize: devCache})
	if err != nil {
		return err
	}
	defer c.Close()
	p.Cluster = c.Cluster().String()
	key, err := f.keepKey()
	if err != nil {
		return err
	}
	limits, err := gateway.FindResources().Fit(gateway.Limits{Cache: devCache})
	if err != nil {
		return err
	}
	address := fmt.Sprintf("127.0.0.1:%d", f.basePort+s3Port)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		// The cluster is useful without S3 too.
		a.Screen.Notef("ashlar: warning: S3 clients are not served: %s", server.ExplainPort(err, server.ListenFlag{Name: "base-port", Address: address}))
	} else {
		defer listener.Close()
		p.S3 = &s3Gateway{Endpoint: server.EndpointOf(listener, nil), AccessKey: key.ID, SecretKey: key.Secret}
	}
	traffic := overview.NewTraffic("S3 requests and console transfers", time.Now())
	history := overview.NewHistory(filepath.Join(f.dir, disks.GrowthFile), traffic)
	inProcess := &gateway.InProcess{}
	pages := web.Config{Client: c, OwnKey: key, Logger: logger, Served: traffic.Count, TrackLoad: inProcess.TrackLoad}
	console, err := f.startConsole(ctx, pages, history, &p)
	if err != nil {
		a.Screen.Notef("ashlar: warning: the console is not served: %s", err)
	}
	defer console.Close()
	if p.S3 == nil {
		if err := f.announce(a, p); err != nil {
			return err
		}
		<-ctx.Done()
		noteStop(a)
		return nil
	}
	cfg := gateway.Config{
		S3: s3.Config{Logger: logger, Served: traffic.Count}, Limits: limits, InProcess: inProcess,
		Connect: func(context.Context) (*client.Client, s3.Keys, error) { return c, key, nil },
		Ready:   func() error { return f.announce(a, p) },
	}
	ended := make(chan error, 1)
	go func() { ended <- gateway.Serve(ctx, listener, cfg) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		noteStop(a)
		return <-ended
	}
}

// startConsole serves the console, and adds its address to p.
func (f *devFlags) startConsole(ctx context.Context, cfg web.Config, history *overview.History, p *devCluster) (*server.ConsolePort, error) {
	address := fmt.Sprintf("127.0.0.1:%d", f.basePort+devConsolePort)
	port, err := server.OpenConsolePort(address, "", gateway.Config{S3: s3.Config{Logger: cfg.Logger}})
	if err != nil {
		return nil, server.ExplainPort(err, server.ListenFlag{Name: "base-port", Address: address})
	}
	if p.S3 != nil {
		cfg.S3.Endpoint = p.S3.Endpoint
	}
	started, err := port.Start(ctx, cfg, history)
	if err == nil {
		p.Console, p.ConsoleLink = port.URL(), started.NewLink()
	}
	return port, err
}

// keepKey returns the S3 key in the folder, and makes it at the first start. The running cluster has locked the
// folder, so nobody else writes the file.
func (f *devFlags) keepKey() (s3.OneKey, error) {
	path := filepath.Join(f.dir, devKeyFile)
	kept, err := keyfile.Read(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return s3.OneKey(kept), app.WithHint(err, "repair that file, or delete it to get a new key")
	}
	key := gateway.NewKey()
	return key, durablefile.Replace(path, []byte(keyfile.Key(key).Format()))
}

func noteStop(a *app.App) { a.Screen.Notef("stopping; a second ^C stops at once") }

// devCluster is the JSON output of `ashlar dev`, printed once when the cluster is up.
type devCluster struct {
	Dir          string   `json:"dir"`
	Cluster      string   `json:"cluster"`
	Endpoints    []string `json:"endpoints"`
	Blockservers []string `json:"blockservers"`
	Admin        []string `json:"admin"`
	// S3 describes the gateway. It is omitted if the gateway could not start because its port was taken.
	S3 *s3Gateway `json:"s3,omitempty"`
	// Console is the web console's URL, and ConsoleLink a single-use sign-in link. Both are omitted if the console's
	// port was taken.
	Console     string `json:"console,omitempty"`
	ConsoleLink string `json:"console_link,omitempty"`
}

// describe returns the addresses of the running servers. It prints a note for each server that does not run because it
// was removed from the cluster.
func (f *devFlags) describe(a *app.App, cluster *embedded.Cluster) devCluster {
	metaservers, blockservers := cluster.Removed()
	note := func(server string, i int, dir string) {
		a.Screen.Notef("%s %d was removed from the cluster, and does not start; to start a new one in its place, stop dev, move the folder %s away, and start dev again",
			server, i+1, dir)
	}
	for _, i := range metaservers {
		note("metaserver", i, cluster.MetaDir(i))
	}
	for _, i := range blockservers {
		note("blockserver", i, cluster.BlockDir(i))
	}
	return devCluster{
		Endpoints: without(cluster.Endpoints(), metaservers), Admin: without(cluster.AdminEndpoints(), metaservers),
		Blockservers: without(cluster.BlockEndpoints(), blockservers),
	}
}

// without returns the addresses whose indexes are not in removed.
func without(addresses []string, removed []int) (kept []string) {
	for i, addr := range addresses {
		if !slices.Contains(removed, i) {
			kept = append(kept, addr)
		}
	}
	return kept
}

func (f *devFlags) announce(a *app.App, p devCluster) (err error) {
	if p.Dir, err = filepath.Abs(f.dir); err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(p)
	}
	a.Screen.Printf("A cluster of %d metaservers and %d blockservers is up.\n\n", len(p.Endpoints), len(p.Blockservers))
	if err := a.Screen.PrintTable([][]string{
		{"  data", p.Dir},
		{"  cluster", p.Cluster},
		{"  metaservers", strings.Join(p.Endpoints, " ")},
		{"  blockservers", strings.Join(p.Blockservers, " ")},
		{"  admin", strings.Join(p.Admin, " ")},
	}); err != nil {
		return err
	}
	a.Screen.Printf("\nIn another terminal:\n\n")
	if !slices.Contains(p.Endpoints, "127.0.0.1:7400") { // the default of --endpoints
		a.Screen.Printf("  export ASHLAR_ENDPOINTS=%s\n", strings.Join(p.Endpoints, ","))
	}
	a.Screen.Printf("  ashlar put FILE docs/first\n  ashlar ls docs/\n  ashlar get docs/first -\n" +
		"  ashlar cp -r FOLDER docs/folder\n  ashlar status\n\n")
	if p.S3 != nil {
		a.Screen.Printf("S3 clients, such as aws, rclone and restic, see the same objects. For aws:\n\n"+
			"  export AWS_ENDPOINT_URL=%s AWS_REGION=%s AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n  aws s3 ls s3://docs\n\n",
			p.S3.Endpoint, s3.DefaultRegion, p.S3.AccessKey, p.S3.SecretKey)
	}
	if p.Console != "" {
		a.Screen.Printf("%s\n", describeLink(p.ConsoleLink))
	}
	a.Screen.Printf("^C stops the cluster; `ashlar dev` with the same folder starts it again.\n")
	return nil
}
