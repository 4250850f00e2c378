package server

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/console"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
)

// ConsolePort is the open port of a console.
type ConsolePort struct {
	listeners []net.Listener
	// scheme has the certificate, the rules for plain HTTP, the proxies and the logger.
	scheme gateway.Config
	url    string

	stop    context.CancelFunc
	running sync.WaitGroup
}

// OpenConsolePort listens on address. publicURL replaces the port's own URL, unless it is "".
func OpenConsolePort(address, publicURL string, scheme gateway.Config) (*ConsolePort, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &ConsolePort{listeners: []net.Listener{listener}, scheme: scheme, stop: func() {}}
	at := listener.Addr().(*net.TCPAddr)
	own, isOwn := scheme.Certificate.(*gateway.Certificate)
	isForHere := isOwn && own.HostFor(at.IP.String()) == at.IP.String()
	if at.IP.IsLoopback() && scheme.AllowLocalHTTP && !isForHere {
		p.scheme.Certificate = nil // or the browser would warn of the certificate for nothing
	}
	// Also listen on loopback, so that a browser can use plain HTTP through an SSH tunnel without trusting the
	// cluster's CA.
	if !at.IP.IsLoopback() && !at.IP.IsUnspecified() && scheme.AllowLocalHTTP {
		if local, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(at.Port))); err == nil {
			p.listeners = append(p.listeners, local)
		}
	}
	p.url = cmp.Or(publicURL, EndpointOf(listener, p.scheme.Certificate))
	return p, nil
}

// URL returns where browsers connect.
func (p *ConsolePort) URL() string { return p.url }

// Start serves the web console until Close. It fills in the fields of cfg that depend on the port, such as URL and
// Logger.
func (p *ConsolePort) Start(ctx context.Context, cfg web.Config, history *overview.History) (*console.Console, error) {
	cfg.URL, cfg.Logger = p.url, p.scheme.S3.Logger
	cfg.TrustedProxies = p.scheme.S3.TrustedProxies
	c, err := console.New(cfg, history)
	if err != nil {
		return nil, err
	}
	ctx, p.stop = context.WithCancel(ctx)
	p.running.Go(func() { c.Run(ctx) })
	p.running.Go(func() {
		defer c.Close()
		if err := gateway.ServePages(ctx, p.listeners, c, p.scheme); err != nil {
			cfg.Logger.Error("the console has stopped", "err", err)
		}
	})
	return c, nil
}

// Close stops the console, and waits until it no longer uses its cluster client. p may be nil.
func (p *ConsolePort) Close() {
	if p == nil {
		return
	}
	p.stop()
	p.running.Wait()
	for _, l := range p.listeners {
		_ = l.Close()
	}
}
