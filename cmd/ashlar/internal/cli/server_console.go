package cli

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/web"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// serverConsoleFlags are the flags of `ashlar server` for its console.
type serverConsoleFlags struct {
	listen, url string
	off         bool
}

func (f *serverConsoleFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.listen, "console-listen", "", "`address` of the console for browsers (default: port 7490 at the host of --listen)")
	flags.StringVar(&f.url, "console-url", "", consoleURLUsage)
	flags.BoolVar(&f.off, "no-console", false, "serve no console")
}

// openConsole opens the console's port, with the gateway's certificate. The default port may belong to another program,
// in a set-up that is older than the console. Then the store runs without a console.
func (s *runningServer) openConsole() (err error) {
	f := s.flags.console
	if f.off {
		return nil
	}
	host := s.flags.cfg.Listen
	if host == "" || s.gateway.listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		host = "127.0.0.1" // who keeps S3 behind a proxy expects no other port that takes keys
	}
	address := cmp.Or(f.listen, net.JoinHostPort(host, strconv.Itoa(s.flags.cfg.BasePort+machine.ConsolePort)))
	if scheme := s.gateway.cfg; scheme.Certificate == nil && !scheme.AllowHTTP && gateway.CheckAddress(address, "") != nil {
		err = protocol.Errorf(protocol.InvalidArgument, "the console uses the S3 gateway's certificate, and that has none; put --console-listen on loopback, or add --https-cert or --allow-http")
	} else {
		s.console, err = openConsolePort(address, f.url, scheme)
	}
	if err = explainPort(err, listenFlag{"console-listen", address}); err != nil && f.listen == "" {
		s.logger.Warn("the console is not served", "error", err)
		return nil
	}
	if err == nil {
		s.traffic = overview.NewTraffic("S3 requests to this machine, "+s.machine.Name(), time.Now())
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
		Client: c, OpenWithKey: s.machine.OpenClientWithKey, Invite: s.invite,
		S3: web.Gateway{Endpoint: s.gateway.endpoint(), Region: s.flags.gateway.region},
	}
	if certificate := s.gateway.cfg.Certificate; certificate != nil {
		cfg.S3.HTTP = gateway.NewOwnClient(certificate)
	}
	history := overview.NewHistory(s.machine.GrowthFile(), s.traffic)
	history.FileSystems = s.machine.FileSystems
	started, err := s.console.start(ctx, cfg, history)
	if err == nil && terminal.IsTerminal(s.out) { // everything else may be a log
		s.consoleLink = started.NewLink()
	}
	return err
}

func (s *runningServer) invite(ctx context.Context, key access.Key) (string, error) {
	if s.machine.Host() == "" {
		return "", protocol.Errorf(protocol.PreconditionFailed, "this machine listens on loopback, so no other can reach it; start it again with `--listen HOST`")
	}
	address, token, err := s.machine.Invite(ctx, key, 1, metaserver.InvitationTime)
	return joinLine(address, token), err
}
