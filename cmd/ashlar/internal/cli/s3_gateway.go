package cli

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/gateway"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// gatewayPlace says where a gateway listens.
type gatewayPlace struct {
	// flag is the one that sets address.
	address, flag string
	// machine is set by `ashlar server`.
	machine *gatewayMachine
}

// gatewayMachine describes the machine of `ashlar server`. Its gateway always accepts plain HTTP on loopback. Beyond
// loopback it has a certificate of the cluster's CA, unless the user names one.
type gatewayMachine struct {
	// host is the name under which others reach the machine, or "".
	host string
	// certificateFile keeps the certificate of the cluster's CA for the next start, unless it is "".
	certificateFile string
	// metrics count the requests, also without --metrics-listen.
	metrics *gateway.Metrics
}

// openGateway is a gateway whose ports and files are open.
type openGateway struct {
	cfg      gateway.Config
	listener net.Listener
	// url is where clients connect.
	url     string
	closers []io.Closer
}

// open opens the ports and the access log. check must have been called.
func (f *gatewayFlags) open(place gatewayPlace, logger *slog.Logger) (*openGateway, error) {
	g := &openGateway{cfg: gateway.Config{
		S3: s3.Config{
			Domain: f.domain, Region: f.region, KeepUploads: f.keepUploads, AllowPublic: f.allowPublic, Logger: logger,
			StallTimeout: f.stallTimeout, NoSignatureV2: f.noSignatureV2, TrustedProxies: f.proxies,
			// Without these two, plain HTTP can only come from a proxy on this machine.
			OnlyTrustedProxies: f.allowHTTP || place.machine != nil,
		},
		Limits: f.limits, AllowHTTP: f.allowHTTP, AllowLocalHTTP: place.machine != nil,
	}}
	if f.certificate != nil {
		g.cfg.Certificate = f.certificate
	}
	if place.machine != nil {
		g.cfg.Metrics = place.machine.metrics
	}
	err := g.listen(place)
	if err == nil {
		err = g.startObserving(f.accessLog, f.metricsListen)
	}
	if err != nil {
		g.close()
		return nil, explainPort(err, listenFlag{place.flag, place.address}, listenFlag{"metrics-listen", f.metricsListen})
	}
	return g, nil
}

func (g *openGateway) listen(place gatewayPlace) (err error) {
	if g.cfg.Certificate == nil && !g.cfg.AllowHTTP && place.machine == nil {
		if err := gateway.CheckAddress(place.address, ", name a certificate with --https-cert, or accept plain HTTP with --allow-http"); err != nil {
			return blameFlag(place.flag, err)
		}
	}
	if g.listener, err = net.Listen("tcp", place.address); err != nil {
		return err
	}
	g.closers = append(g.closers, g.listener)
	if at := g.listener.Addr().(*net.TCPAddr); place.machine != nil && !at.IP.IsLoopback() {
		if err := g.reachBeyondLoopback(place, at); err != nil {
			return err
		}
	}
	g.url = endpointOf(g.listener, g.cfg.Certificate)
	return nil
}

// reachBeyondLoopback gives the gateway of a machine a certificate, and keeps the address on loopback that its clients
// have used so far.
func (g *openGateway) reachBeyondLoopback(place gatewayPlace, at *net.TCPAddr) error {
	logger := g.cfg.S3.Logger
	named, _, _ := net.SplitHostPort(place.address)
	hosts := []string{place.machine.host, named, at.IP.String()}
	if !at.IP.IsUnspecified() {
		local, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(at.Port)))
		if err != nil {
			logger.Warn("S3 clients are not served on loopback", "error", err)
		} else {
			g.cfg.Loopback, g.closers = local, append(g.closers, local)
		}
	}
	if g.cfg.Certificate != nil {
		return nil
	}
	if domain := g.cfg.S3.Domain; domain != "" {
		hosts = append(hosts, domain, "*."+domain)
	}
	issued, err := gateway.NewIssuedCertificate(hosts, place.machine.certificateFile, logger)
	if err == nil {
		g.cfg.Certificate = issued
	}
	return err
}

// startObserving opens the access log and the port for metrics, as far as they are wanted.
func (g *openGateway) startObserving(accessLog, metricsListen string) error {
	var observers []func(s3.Served)
	if accessLog != "" {
		log, err := gateway.OpenAccessLog(accessLog, g.cfg.S3.Logger)
		if err != nil {
			return blameFlag("access-log", err)
		}
		observers, g.closers = append(observers, log.Write), append(g.closers, log)
	}
	if metricsListen != "" {
		if err := gateway.CheckAddress(metricsListen, ""); err != nil {
			return blameFlag("metrics-listen", err)
		}
		listener, err := net.Listen("tcp", metricsListen)
		if err != nil {
			return err
		}
		if g.cfg.Metrics == nil {
			g.cfg.Metrics = gateway.NewMetrics()
		}
		go g.cfg.Metrics.Serve(listener)
		g.closers = append(g.closers, listener)
	}
	if g.cfg.Metrics != nil {
		observers = append(observers, g.cfg.Metrics.Count)
	}
	g.cfg.S3.Served = func(r s3.Served) {
		for _, observe := range observers {
			observe(r)
		}
	}
	return nil
}

// endpoint returns the URL for S3 clients.
func (g *openGateway) endpoint() string { return g.url }

// usesClusterCA reports whether clients of endpoint need the certificate of the cluster's CA.
func (g *openGateway) usesClusterCA() bool {
	_, issued := g.cfg.Certificate.(*gateway.IssuedCertificate)
	return issued
}

// serve serves S3 clients until ctx is done. It responds to health checks while connect waits for the cluster, and then calls
// ready. The client must stay open until serve has returned.
func (g *openGateway) serve(ctx context.Context, connect func(context.Context) (*client.Client, s3.Keys, error), ready func() error) error {
	cfg := g.cfg
	cfg.Connect = connect
	cfg.Ready = func() error {
		cfg.S3.Logger.Info("serves S3 clients", "max_memory", text.Size(uint64(cfg.Limits.Memory)), "cache", text.Size(uint64(cfg.Limits.Cache)), "max_connections", cfg.Limits.Conns)
		return ready()
	}
	return gateway.Serve(ctx, g.listener, cfg)
}

func (g *openGateway) close() {
	for _, c := range g.closers {
		_ = c.Close()
	}
}

func openClusterKeys(ctx context.Context, c *client.Client) (s3.Keys, error) {
	keys, err := s3.NewClusterKeys(ctx, c)
	if protocol.KindOf(err) == protocol.Unauthorized {
		err = protocol.Errorf(protocol.Unauthorized, "the gateway may not check the keys of clients: give it a key from `ashlar key create --allow gateway`, or the rights of an operator, or name one key with --key-file: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return keys, nil
}

// endpointOf returns the URL of a gateway. If it listens on all addresses, that is the one on loopback, or the name in
// the certificate.
func endpointOf(listener net.Listener, certificate gateway.CertificateSource) string {
	host, port, _ := net.SplitHostPort(listener.Addr().String())
	if net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	if certificate == nil {
		return "http://" + net.JoinHostPort(host, port)
	}
	return "https://" + net.JoinHostPort(certificate.HostFor(host), port)
}
