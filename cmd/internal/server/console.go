package server

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// diskListTimeout bounds the console's requests to blockservers. Its pages stop waiting earlier.
const diskListTimeout = 10 * time.Second

// ConsoleConfig describes the console of `ashlar server`.
type ConsoleConfig struct {
	// Listen is the console's listen address, and URL its address for browsers. Either may be "" for the default.
	Listen, URL string
	Off         bool
}

// openConsole opens the web console's port, with the gateway's certificate. In an installation that predates the
// console, another program may be using the default port; the server then runs without a console.
func (s *runningServer) openConsole() (err error) {
	f := s.cfg.Console
	s.gateway.reserveHostOf(f.URL)
	if f.Off {
		return nil
	}
	host := s.cfg.Machine.Listen
	if host == "" || s.gateway.listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		host = "127.0.0.1" // who keeps S3 behind a proxy expects no other port that takes keys
	}
	address := cmp.Or(f.Listen, net.JoinHostPort(host, strconv.Itoa(s.cfg.Machine.BasePort+ports.Console)))
	if scheme := s.gateway.cfg; scheme.Certificate == nil && !scheme.AllowHTTP && gateway.CheckAddress(address, "") != nil {
		err = protocol.Errorf(protocol.InvalidArgument,
			"the console uses the S3 gateway's certificate, but the gateway has none; put --console-listen on loopback, or add --https-cert or --allow-http")
	} else {
		s.console, err = OpenConsolePort(address, f.URL, scheme)
	}
	if err = ExplainPort(err, ListenFlag{"console-listen", address}); err != nil && f.Listen == "" {
		s.logger.Warn("the console is not served", "error", err)
		return nil
	}
	if err == nil {
		// Keep bucket websites off the console's host name, unless the S3 port already serves public content under that
		// name.
		if !s.gateway.hasOwnCertificate() || !s.gateway.isBeyondLoopback() {
			s.gateway.reserveHostOf(s.console.URL())
		}
		s.gateway.consoleURL = strings.TrimSuffix(f.URL, "/")
		if f.URL == "" {
			s.gateway.consoleListener = s.console.URL()
		}
		s.traffic = overview.NewTraffic("S3 requests and console transfers on this machine, "+s.machine.Name(), time.Now())
		others := s.gateway.cfg.S3.Served
		s.gateway.cfg.S3.Served = func(r s3.Served) {
			others(r)
			s.traffic.Count(r)
		}
	}
	return err
}

// startConsole serves the console, if its port is open.
func (s *runningServer) startConsole(ctx context.Context, c *client.Client) error {
	if s.console == nil {
		return nil
	}
	cfg := web.Config{
		Client: c, OpenWithKey: s.openConsoleClient, Invite: s.invite, Place: s.cfg.Machine.Place, Diagnose: s.findings, Move: s.findMove,
		Served: s.traffic.Count, TrackLoad: s.gateway.cfg.InProcess.TrackLoad,
		IsWebsite: func(host string) bool {
			return s.gateway.isWebsite(host) && !strings.EqualFold(host, hostOf(s.console.URL()))
		},
		S3: web.Gateway{
			Endpoint: s.gateway.URL(), LacksPublicURL: s.gateway.publicURL == "", Region: s.cfg.Gateway.S3.Region,
			HTTP: &http.Client{Transport: s.gateway.cfg.InProcess},
		},
	}
	cfg.Blockservers = s.openBlockservers(ctx, c)
	history := overview.NewHistory(s.machine.Disks().FileOnFirst(disks.GrowthFile), s.traffic)
	started, err := s.console.Start(ctx, cfg, history)
	if err == nil && s.cfg.ShowsOperatorSecrets {
		s.consoleLink = started.NewLink()
	}
	return err
}

// openBlockservers returns a client with the machine's login, which is closed when ctx ends.
func (s *runningServer) openBlockservers(ctx context.Context, c *client.Client) *rpc.Client {
	nodes := rpc.NewClient(rpc.ClientConfig{Cluster: c.Cluster(), Timeout: diskListTimeout, Trust: s.machine.Trust(), Servers: trust.Block})
	context.AfterFunc(ctx, nodes.Close)
	return nodes
}

// openConsoleClient lets nobody sign in while S3 clients must wait, because the console also reads and changes objects.
func (s *runningServer) openConsoleClient(ctx context.Context, key access.Key) (*client.Client, error) {
	if s.obstacle() != nil {
		return nil, web.ErrNotReady
	}
	return s.machine.OpenClientWithKey(ctx, key)
}

func (s *runningServer) invite(ctx context.Context, key access.Key) (string, error) {
	if s.machine.Host() == "" {
		return "", protocol.Errorf(protocol.PreconditionFailed,
			"this machine listens on loopback, so no other can reach it; start it again with `--listen HOST`")
	}
	address, token, err := s.machine.Invite(ctx, key, metaserver.InvitationTime)
	return JoinLine(address, token, s.machine.IsClusterEncrypted(ctx)), err
}

// JoinLine returns the command that adds a machine. The token is in a variable, because all users of a machine can see
// the arguments of its processes.
func JoinLine(address, token string, isEncrypted bool) string {
	line := "ASHLAR_SERVER_TOKEN=" + token + " ashlar server DIR... --listen HOST"
	if isEncrypted {
		line += " --root-key-file FILE"
	}
	return line + " --join " + address
}
