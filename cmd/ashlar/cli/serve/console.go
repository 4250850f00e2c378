package serve

import (
	"bufio"
	"cmp"
	"context"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/s3client"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

const consoleURLUsage = "`URL` at which browsers reach the console, if a proxy or another DNS name leads to it"

// defaultConsoleAddress is where a console on this machine listens.
var defaultConsoleAddress = net.JoinHostPort("127.0.0.1", strconv.Itoa(ports.DefaultBase+ports.Console))

type consoleFlags struct {
	listen, url, gateway string
	httpsCert, httpsKey  string
	allowHTTP            bool
}

// consoleStarted is the JSON output of `ashlar console` and `ashlar console link`.
type consoleStarted struct {
	Console string `json:"console"`
	Link    string `json:"link,omitempty"`
}

// ConsoleCommand returns `ashlar console`.
func ConsoleCommand(a *app.App) *cobra.Command {
	var f consoleFlags
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Serve the web console, and print a link that signs you in",
		Long: "console serves the web console for the cluster that your commands use, until you stop it. In a terminal, it\n" +
			"prints a one-time link, which signs a browser in with your rights. Press Enter for another. If the cluster has TLS,\n" +
			"others can sign in with their keys, and by single sign-on if you are an operator.\n\n" +
			"`ashlar server` and `ashlar dev` have a console already; `ashlar console link` signs you in to a server's console.",
		Example: "  ashlar console\n  ashlar console --listen :7490 --https-cert console.pem --gateway https://s3.example.com",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	cmd.Flags().StringVar(&f.listen, "listen", "",
		"`address` for browsers; beyond loopback it needs --https-cert or --allow-http (default: "+defaultConsoleAddress+", or a free port)")
	cmd.Flags().StringVar(&f.url, "console-url", "", consoleURLUsage)
	cmd.Flags().StringVar(&f.gateway, "gateway", "",
		"`URL` of an S3 gateway, for presigned URLs and the settings of clients (default: that in AWS_ENDPOINT_URL, or the one that the cluster knows)")
	cmd.Flags().StringVar(&f.httpsCert, "https-cert", "", "`file` with the certificate that browsers see, and those of its CAs")
	cmd.Flags().StringVar(&f.httpsKey, "https-key", "", "`file` with the private key of that certificate (default: the file in --https-cert)")
	cmd.Flags().BoolVar(&f.allowHTTP, "allow-http", false, "accept plain HTTP from other machines, as in a container or behind a proxy that terminates TLS")
	cmd.AddCommand(consoleLinkCommand(a))
	return cmd
}

func checkConsoleURL(text string) error {
	if _, err := web.ParseURL(text); err != nil && text != "" {
		return server.BlameFlag("console-url", err)
	}
	return nil
}

func (f *consoleFlags) run(ctx context.Context, a *app.App) error {
	logger, err := a.NewLogger(slog.LevelWarn)
	if err != nil {
		return err
	}
	port, err := f.openPort(logger)
	if err != nil {
		return err
	}
	cfg, err := f.connect(ctx, a)
	if err != nil {
		port.Close()
		return err
	}
	defer cfg.Client.Close()
	defer port.Close()
	certificate, err := a.Trust()
	if err != nil {
		return err
	}
	nodes := rpc.NewClient(rpc.ClientConfig{
		Cluster: cfg.Client.Cluster(), Timeout: app.BlockserverTimeout, Trust: certificate, Servers: trust.Block,
	})
	defer nodes.Close()
	cfg.Blockservers = nodes
	cfg.Place = a.Place()
	scraper := overview.NewScraper(cfg.Client, nodes)
	c, err := port.Start(ctx, cfg, overview.NewHistory(a.GrowthFile(cfg.Client.Cluster()), scraper.Traffic))
	if err != nil {
		return err
	}
	// Without TLS, a link opens nothing that is closed, and no other command can make one.
	switch showsLink := !a.TLS.IsSet() || mayPrintSecret(a, a.Out, a.Screen.JSON); {
	case !showsLink && a.Screen.JSON:
		err = a.Screen.PrintJSONLine(consoleStarted{Console: port.URL()})
	case !showsLink:
		a.Screen.Printf("The console is at %s\n\n%s", port.URL(), describeLinkCommand(port.URL()))
	case a.Screen.JSON:
		err = a.Screen.PrintJSONLine(consoleStarted{port.URL(), c.NewLink()})
	default:
		a.Screen.Printf("The console is at %s\n\n%s\nEnter prints another link. ^C stops the console.\n", port.URL(), describeLink(c.NewLink()))
		go func() {
			for lines := bufio.NewScanner(a.In); lines.Scan() && ctx.Err() == nil; {
				a.Screen.Printf("  %s\n", c.NewLink())
			}
		}()
	}
	if err == nil {
		scraper.Run(ctx)
	}
	return err
}

func describeLinkCommand(url string) string {
	return "`ashlar console link " + url + "` signs you in to the console.\n\n"
}

func describeLink(link string) string {
	return "This link signs you in to the console once, within " + strconv.Itoa(int(web.LinkLifetime/time.Minute)) + " minutes:\n\n  " + link + "\n"
}

func (f *consoleFlags) openPort(logger *slog.Logger) (port *server.ConsolePort, err error) {
	if err := checkConsoleURL(f.url); err != nil {
		return nil, err
	}
	scheme := gateway.Config{AllowHTTP: f.allowHTTP}
	scheme.S3.Logger = logger
	address := cmp.Or(f.listen, defaultConsoleAddress)
	if f.httpsCert != "" {
		if scheme.Certificate, err = gateway.OpenCertificate(f.httpsCert, cmp.Or(f.httpsKey, f.httpsCert), logger); err != nil {
			return nil, server.BlameFlag("https-cert", err)
		}
	} else if err := gateway.CheckAddress(address, ", name a certificate with --https-cert, or accept plain HTTP with --allow-http"); err != nil && !f.allowHTTP {
		return nil, server.BlameFlag("listen", err)
	}
	if port, err = server.OpenConsolePort(address, f.url, scheme); err != nil && f.listen == "" && f.url == "" {
		port, err = server.OpenConsolePort("127.0.0.1:0", "", scheme) // `ashlar server` may run here
	}
	return port, server.ExplainPort(err)
}

func (f *consoleFlags) connect(ctx context.Context, a *app.App) (cfg web.Config, err error) {
	process := gateway.FindResources()
	process.Memory = min(process.Memory, consoleMemory)
	server.LimitProcess(process)
	if cfg.Key, err = a.Key(); err != nil {
		return cfg, err
	}
	if cfg.Client, err = a.OpenClient(ctx); err != nil {
		return cfg, err
	}
	if cfg.S3.Endpoint, cfg.S3.HTTP, err = s3client.FindGateway(ctx, a, f.gateway); err != nil {
		cfg.Client.Close()
		return cfg, err
	}
	app.LimitMemory(process.MaxHeap()) // replaces the memory limit of short-lived commands
	if own := cfg.Client; a.TLS.IsSet() {
		cfg.OpenWithKey = func(ctx context.Context, key access.Key) (*client.Client, error) {
			return client.Open(ctx, client.Config{Endpoints: own.Metaservers(), Cluster: own.Cluster(), TLS: a.TLS, Key: key})
		}
	}
	return cfg, nil
}

// consoleMemory is the most memory that `ashlar console` aims for, in bytes. Several browsers may upload at once.
const consoleMemory = 512 << 20

func consoleLinkCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "link [URL]",
		Short: "Print a one-time link that signs you in to a running console",
		Long: "link prints a link that signs a browser in as an operator, once. URL is that of a console of this cluster;\n" +
			"the default is the server's --console-url, or the address at which its console listens. The cluster needs\nTLS, as with `ashlar server`.\n\n" +
			"The sign-in gets a key of its own, which `ashlar key list` and the audit log show. Signing out revokes it.",
		Example: "  ashlar console link\n  ashlar console link https://host1:7490",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if !a.TLS.IsSet() {
					return protocol.Errorf(protocol.InvalidArgument,
						"sign-in links need a cluster with TLS, and this command has no certificate; run `ashlar console` instead")
				}
				address := append(args, "")[0]
				if len(args) == 0 {
					address = chooseConsole(report.ListGateways(cmd.Context(), c), a.IsBesideServers())
				}
				link, err := web.CreateLink(cmd.Context(), c, address)
				switch {
				case err != nil:
					return err
				case a.Screen.JSON:
					return a.Screen.PrintJSON(consoleStarted{address, link})
				}
				a.Screen.Printf("%s", describeLink(link))
				return nil
			})
		},
	}
}

// chooseConsole returns the URL for a sign-in link. Beside the server, a console on the usual port also listens on
// loopback, where a browser needs no certificate, and where SSH tunnels and the ports of containers lead.
func chooseConsole(gateways report.Gateways, isLocal bool) string {
	found := gateways.FindConsoleURL(isLocal)
	hasUsualPort := strings.HasSuffix(found, ":"+strconv.Itoa(ports.DefaultBase+ports.Console))
	prefersLoopback := isLocal && hasUsualPort && gateways.ConsoleURL() == ""
	if found == "" || prefersLoopback {
		return "http://" + defaultConsoleAddress
	}
	return found
}
