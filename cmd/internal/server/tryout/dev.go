package tryout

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
	"time"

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

// closeTimeout bounds how long dev waits for its servers to end.
const closeTimeout = 20 * time.Second

// The ports of the web console and the S3 endpoint, as offsets from the base port.
const consolePort, s3Port = 8, 9

// devCache is the size of the gateway's block cache, in bytes.
const devCache = 64 << 20

// devKeyFile is the file in the data folder of `ashlar dev` that holds its S3 access key.
const devKeyFile = "s3.key"

// Dev is one run of `ashlar dev`.
type Dev struct {
	Dir      string
	BasePort int
	// Announce is called once, when the cluster is up.
	Announce func(Cluster) error
}

// Cluster is the JSON output of `ashlar dev`, printed once when the cluster is up.
type Cluster struct {
	Dir          string   `json:"dir"`
	Cluster      string   `json:"cluster"`
	Endpoints    []string `json:"endpoints"`
	Blockservers []string `json:"blockservers"`
	Admin        []string `json:"admin"`
	// S3 describes the gateway. It is omitted if the gateway could not start because its port was taken.
	S3 *server.GatewayStarted `json:"s3,omitempty"`
	// Console is the web console's URL, and ConsoleLink a single-use sign-in link. Both are omitted if the console's
	// port was taken.
	Console     string `json:"console,omitempty"`
	ConsoleLink string `json:"console_link,omitempty"`
}

// Run runs the cluster until ctx is done.
func (d *Dev) Run(ctx context.Context, a *app.App) error {
	if _, err := os.Stat(d.Dir); err != nil {
		if err := disks.RefuseRange(d.Dir); err != nil {
			return err
		}
	}
	const last = 1<<16 - 1 - 32
	if d.BasePort < 1 || d.BasePort > last {
		return protocol.Errorf(protocol.InvalidArgument, "--base-port must be 1 to %d, not %d", last, d.BasePort)
	}
	a.DetachOutput()
	logger, err := a.NewLogger(slog.LevelError)
	if err != nil {
		return err
	}
	return server.RunUntilStopped(ctx, logger, closeTimeout+server.StopTimeout, func(ctx context.Context) error {
		return d.serve(ctx, a, logger)
	})
}

func (d *Dev) serve(ctx context.Context, a *app.App, logger *slog.Logger) error {
	cluster, err := embedded.Start(ctx, embedded.Config{
		Dir: d.Dir, BasePort: d.BasePort, Metaservers: 3, Blockservers: 3, BlockSize: protocol.NewClusterBlockSize, Logger: logger,
	})
	if err != nil {
		return err
	}
	a.SetLogLevel(slog.LevelWarn)
	err = d.serveClients(ctx, a, cluster, logger)
	a.SetLogLevel(app.Silent)
	closing, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if closed := cluster.Close(closing); err == nil {
		err = closed
	}
	return err
}

// serveClients says how to use the cluster, and serves S3 clients until ctx is done.
func (d *Dev) serveClients(ctx context.Context, a *app.App, cluster *embedded.Cluster, logger *slog.Logger) error {
	p := d.describe(a, cluster)
	c, err := client.Open(ctx, client.Config{Endpoints: p.Endpoints, CacheSize: devCache})
	if err != nil {
		return err
	}
	defer c.Close()
	p.Cluster = c.Cluster().String()
	key, err := d.keepKey()
	if err != nil {
		return err
	}
	limits, err := gateway.FindResources().Fit(gateway.Limits{Cache: devCache})
	if err != nil {
		return err
	}
	address := fmt.Sprintf("127.0.0.1:%d", d.BasePort+s3Port)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		// The cluster is useful without S3 too.
		a.Screen.Notef("ashlar: warning: S3 clients are not served: %s", server.ExplainPort(err, server.ListenFlag{Name: "base-port", Address: address}))
	} else {
		defer listener.Close()
		p.S3 = &server.GatewayStarted{Endpoint: server.EndpointOf(listener, nil), AccessKey: key.ID, SecretKey: key.Secret}
	}
	traffic := overview.NewTraffic("S3 requests and console transfers", time.Now())
	history := overview.NewHistory(filepath.Join(d.Dir, disks.GrowthFile), traffic)
	inProcess := &gateway.InProcess{}
	pages := web.Config{Client: c, OwnKey: key, Logger: logger, Served: traffic.Count, TrackLoad: inProcess.TrackLoad}
	console, err := d.startConsole(ctx, pages, history, &p)
	if err != nil {
		a.Screen.Notef("ashlar: warning: the console is not served: %s", err)
	}
	defer console.Close()
	if p.S3 == nil {
		if err := d.Announce(p); err != nil {
			return err
		}
		<-ctx.Done()
		noteStop(a)
		return nil
	}
	cfg := gateway.Config{
		S3: s3.Config{Logger: logger, Served: traffic.Count}, Limits: limits, InProcess: inProcess,
		Connect: func(context.Context) (*client.Client, s3.Keys, error) { return c, key, nil },
		Ready:   func() error { return d.Announce(p) },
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
func (d *Dev) startConsole(ctx context.Context, cfg web.Config, history *overview.History, p *Cluster) (*server.ConsolePort, error) {
	address := fmt.Sprintf("127.0.0.1:%d", d.BasePort+consolePort)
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
func (d *Dev) keepKey() (s3.OneKey, error) {
	path := filepath.Join(d.Dir, devKeyFile)
	kept, err := keyfile.Read(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return s3.OneKey(kept), app.WithHint(err, "repair that file, or delete it to get a new key")
	}
	key := gateway.NewKey()
	return key, durablefile.Replace(path, []byte(keyfile.Key(key).Format()))
}

func noteStop(a *app.App) { a.Screen.Notef("stopping; a second ^C stops at once") }

// describe returns the addresses of the running servers. It prints a note for each server that does not run because it
// was removed from the cluster.
func (d *Dev) describe(a *app.App, cluster *embedded.Cluster) Cluster {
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
	return Cluster{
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
