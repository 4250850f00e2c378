package serve

import (
	"cmp"
	"context"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// gatewayPort is the usual port of a gateway.
const gatewayPort = "7480"

type s3Flags struct {
	gatewayFlags
	listen, keyFile string
	login           server.GatewayLogin
	notify          notify.Config
	// hasConnectTimeout is set if the command line has --connect-timeout.
	hasConnectTimeout bool
}

// S3Command serves S3 clients.
func S3Command(a *app.App) *cobra.Command {
	var f s3Flags
	cmd := &cobra.Command{
		Use:   "s3",
		Short: "Run a separate S3-compatible gateway",
		Long: "s3 is a gateway: S3 clients reach the buckets and objects of the cluster through it. It stores\n" +
			"nothing itself, so you can run several, and stop them at any time. It waits for the cluster, unless\n" +
			"the command line has --connect-timeout.\n\n" +
			"In a cluster with TLS, clients sign with the keys of `ashlar key`, and can do what their key and the\n" +
			"bucket's policy allow. With --join and --token, the gateway gets a certificate and a key with only the\n" +
			"grant gateway, with which it acts for clients whose signature it has seen. Later starts need no token.\n" +
			"Without --join, it uses your login, which needs such a key or the rights of an operator.\n\n" +
			"In a cluster without TLS, s3 makes a key that is valid until it stops, and prints it. With\n" +
			"--key-file, clients sign with the key in a file instead. It may do all that the gateway may do. The\n" +
			"file has the form that AWS clients use for their own keys, or that of a .env file:\n\n" +
			"  aws_access_key_id = NAME\n" +
			"  aws_secret_access_key = SECRET\n\n" +
			"With --https-cert, the gateway serves HTTPS, and may listen on every address. It reads the file again\n" +
			"when it changes. A gateway that joins gets a certificate from the cluster's CA instead, for the hosts\n" +
			"that it had when it used its token. Any other listens on loopback only, unless you add --allow-http: use\n" +
			"that in a container, or behind a reverse proxy that terminates TLS. Name the proxy with --trusted-proxies.",
		Example: "  ashlar s3 --listen 10.0.0.7 --join 10.0.0.1:7430 --token ashlar-join.…\n" +
			"  ashlar s3\n  ashlar s3 --listen 127.0.0.1:9000 --key-file ~/.aws/credentials\n" +
			"  ashlar s3 --listen :443 --https-cert fullchain.pem --https-key privkey.pem\n" +
			"  ashlar s3 --listen :7480 --allow-http --trusted-proxies 10.0.0.0/24",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger, service, err := cmdutil.StartService(cmd.Context(), a)
			if err != nil {
				return err
			}
			defer service.Close()
			if f.login.IsWanted() && config.IsGiven(cmd, "tls-cert") {
				return protocol.Errorf(protocol.InvalidArgument, "a gateway that joins gets its certificate from the cluster; remove --tls-cert, or --join, --token and --dir")
			}
			addAdminPort(f.login.Addresses)
			f.hasConnectTimeout = cmd.Flags().Changed("connect-timeout")
			return f.describeRole(a, logger).run(cmd, a, func(ctx context.Context, p *role.Process) error {
				if err := f.check(cmd, logger, gateway.FindResources()); err != nil {
					return err
				}
				f.login.Process = p
				return f.serve(ctx, a, logger, func(c *client.Client) {
					p.WatchGateway(c)
					service.Ready()
				})
			})
		},
	}
	cmd.Flags().StringVar(&f.listen, "listen", "127.0.0.1:"+gatewayPort, "`address` to listen on; a host without a port means port "+gatewayPort)
	cmd.Flags().StringSliceVar(&f.login.Addresses, "join", nil, "admin `addresses` of metaservers, to get a certificate from a cluster that makes its own")
	cmd.Flags().StringVar(&f.login.Token, "token", "", "join `token` with the role gateway; needed for the first certificate")
	cmd.Flags().StringVar(&f.login.Dir, "dir", "",
		"`folder` for the certificates of a gateway that joins (default: ashlar/gateway in the user's configuration folder)")
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "`file` with the only key that clients can sign with")
	f.bind(cmd.Flags())
	bindNotify(cmd.Flags(), &f.notify)
	cmd.AddCommand(s3ForgetCommand(a))
	return cmd
}

func (f *s3Flags) describeRole(a *app.App, logger *slog.Logger) singleRole {
	start := monitor.Start{Role: diagnosis.Gateway, Listen: hostport.Host(f.listen), Address: f.address(), Join: f.login.Addresses}
	if !f.login.IsWanted() {
		start.Endpoints = a.Endpoints
	}
	return singleRole{Start: start, notify: f.notify, ledger: "s3 " + f.address(), logger: logger}
}

func (f *s3Flags) lacksPort() bool { return f.listen != "" && hostport.Host(f.listen) == f.listen }

func (f *s3Flags) address() string {
	if f.lacksPort() {
		return net.JoinHostPort(f.listen, gatewayPort)
	}
	return f.listen
}

// readKey reads the key file.
func (f *s3Flags) readKey() (s3.OneKey, error) {
	key, err := keyfile.Read(f.keyFile)
	if err != nil {
		return s3.OneKey{}, server.BlameFlag("key-file", err)
	}
	return s3.OneKey(key), nil
}

// ownKey returns the only access key that clients sign with, or nil if they use the keys of the cluster. shown is set
// if the key was generated and must be printed.
func (f *s3Flags) ownKey(a *app.App) (keys s3.Keys, shown s3.OneKey, err error) {
	switch {
	case f.keyFile != "":
		keys, err = f.readKey()
	case !a.TLS.IsSet() && !f.login.IsWanted():
		shown = gateway.NewKey()
		keys = shown
	}
	return keys, shown, err
}

// openGateway opens the ports.
func (f *s3Flags) openGateway(a *app.App, logger *slog.Logger) (*server.Gateway, error) {
	address := f.address()
	if f.lacksPort() {
		if err := server.CheckHost(f.listen); err != nil {
			return nil, err
		}
	}
	return f.login.OpenGateway(address, a.ConfigFile, f.config(logger))
}

func (f *s3Flags) serve(ctx context.Context, a *app.App, logger *slog.Logger, ready func(*client.Client)) error {
	a.ClientLogger, a.CacheSize, a.MaxMemoryBudget = logger, f.limits.Cache, f.maxBudget
	keys, shown, err := f.ownKey(a)
	if err != nil {
		return err
	}
	g, err := f.openGateway(a, logger)
	if err != nil {
		return err
	}
	defer g.Close()
	g.Metrics().Add(f.login.Process.NewMetrics())
	var c *client.Client
	defer func() {
		if c != nil {
			c.Close()
		}
	}()
	try := func(ctx context.Context) (err error) {
		if c == nil {
			c, err = f.login.OpenClient(ctx, a)
			app.LimitMemory(f.heapTarget) // replaces the memory limit of short-lived commands
		}
		if err == nil && keys == nil {
			keys, err = server.OpenClusterKeys(ctx, c)
		}
		return err
	}
	connect := func(ctx context.Context) (_ *client.Client, _ s3.Keys, err error) {
		if f.hasConnectTimeout {
			err = try(ctx)
		} else {
			err = server.AwaitCluster(ctx, logger, server.WaitingForCluster, try)
		}
		return c, keys, err
	}
	return g.Serve(ctx, connect, func() error {
		ready(c)
		return f.announce(a, server.GatewayStarted{Endpoint: g.URL(), Websites: g.WebsiteURL(), UsesClusterCA: g.UsesClusterCA()}, keys, shown)
	})
}

func (f *s3Flags) announce(a *app.App, at server.GatewayStarted, keys s3.Keys, shown s3.OneKey) error {
	endpoint := at.Endpoint
	if a.Screen.JSON {
		at.AccessKey, at.SecretKey = shown.ID, shown.Secret
		return a.Screen.PrintJSONLine(at)
	}
	a.Screen.Printf("S3 clients can use the cluster at %s.\n\n", endpoint)
	if at.Websites != "" {
		a.Screen.Printf("Websites are at %s.\n\n", at.Websites)
	}
	id, secret := "ID", cmp.Or(shown.Secret, "SECRET")
	if one, ok := keys.(s3.OneKey); ok {
		id = one.ID
	} else {
		a.Screen.Printf("They sign with keys of the cluster. This makes one for the bucket docs, and prints its ID and SECRET:\n\n  ashlar key create --allow all:docs\n\n")
	}
	if f.keyFile != "" {
		a.Screen.Printf("They sign with the key in %s, which has its SECRET.\n\n", text.SafeName(f.keyFile))
	}
	if at.UsesClusterCA {
		a.Screen.Printf("%s", caLines)
	}
	a.Screen.Printf("In another terminal:\n\n%s  aws s3 cp FILE s3://docs/first\n\n^C stops the gateway.\n", formatClientLines(endpoint, f.region, id, secret))
	return nil
}
