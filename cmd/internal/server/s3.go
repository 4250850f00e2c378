package server

import (
	"cmp"
	"context"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// GatewayConfig is what the gateways of `ashlar s3` and `ashlar server` share.
type GatewayConfig struct {
	// S3 configures the S3 API. Its Logger must be set.
	S3     s3.Config
	Limits gateway.Limits
	// Certificate is the TLS certificate supplied by the operator, or nil.
	Certificate *gateway.Certificate
	// HTTPSHosts are further names for the certificate from the cluster's CA.
	HTTPSHosts []string
	// AllowHTTP accepts plain HTTP from other machines.
	AllowHTTP bool
	// NoIssuedCertificate serves only plain HTTP if Certificate is nil. It needs AllowHTTP.
	NoIssuedCertificate bool
	// AccessLog is a file, and MetricsListen an address on loopback. Both may be "".
	AccessLog, MetricsListen string
	// WebsiteListen is the address for websites, or "".
	WebsiteListen string
	// URL is the public URL of S3, and WebsiteURL that of the domain of websites. Both may be "".
	URL, WebsiteURL string
}

func (p gatewayPlace) machineName() string {
	name := hostport.Host(p.address)
	if p.machine != nil {
		name = cmp.Or(p.machine.host, name)
	}
	return strings.ToLower(name)
}

// listOwnHosts returns the host names that the operator has given to the gateway. It leaves out those with which the
// names of machines may end: a single label, as in Kubernetes, and the domain of this machine.
func (c GatewayConfig) listOwnHosts(place gatewayPlace) (hosts []string) {
	names := append([]string{hostOf(c.URL)}, c.HTTPSHosts...)
	if c.Certificate != nil {
		names = append(names, c.Certificate.ListOwnHosts()...)
	}
	for _, name := range names {
		name = strings.ToLower(name)
		isDomain := !strings.Contains(name, ".") || strings.HasSuffix(place.machineName(), "."+name)
		if !isDomain && net.ParseIP(name) == nil {
			hosts = append(hosts, name)
		}
	}
	return hosts
}

// gatewayPlace says where a gateway listens.
type gatewayPlace struct {
	// address is the listen address, and flag the name of the command-line flag that sets it.
	address, flag string
	// machine is nil unless the gateway runs as part of `ashlar server`, or joins with a token.
	machine *gatewayMachine
	// isSeparate means `ashlar s3`.
	isSeparate bool
}

// gatewayMachine describes the machine of a gateway that may ask the cluster's CA for a certificate. Such a gateway always
// accepts plain HTTP on loopback. Beyond loopback it has a certificate of that CA, unless the user names one.
type gatewayMachine struct {
	// host is the name under which others reach the machine, or "".
	host string
	// namedHostsOnly leaves the address that a name resolves to out of the certificate.
	namedHostsOnly bool
	// certificateFile, unless "", stores the gateway's certificate, issued by the cluster's CA, for reuse after a
	// restart.
	certificateFile string
	// folderKey encrypts the private key in certificateFile if the disk is encrypted.
	folderKey *atrest.Key
	// metrics, unless nil, count the requests.
	metrics *gateway.Metrics
}

// Gateway is a gateway whose ports and files are open.
type Gateway struct {
	cfg                 gateway.Config
	listener            net.Listener
	isSeparate          bool
	noIssuedCertificate bool
	httpsHosts          []string
	// host is that of the gatewayMachine, or "".
	host string
	// url is the URL derived from the listener's address.
	url string
	// publicURL, websiteURL and consoleURL are what the operator has named, or "".
	publicURL, websiteURL, consoleURL string
	// consoleListener is the URL of the console's listener, or "" if it has a consoleURL or is not served.
	consoleListener string
	closers         []io.Closer
}

// OpenGateway opens the ports and the access log of a gateway that runs by itself. address is that of --listen.
func OpenGateway(address string, cfg GatewayConfig) (*Gateway, error) {
	return openGatewayAt(gatewayPlace{address: address, flag: "listen", isSeparate: true}, cfg)
}

// OpenJoiningGateway is OpenGateway for a gateway that joins with a token. It keeps its HTTPS certificate in dir.
func OpenJoiningGateway(address, dir string, cfg GatewayConfig) (*Gateway, error) {
	// Another host needs another token, and the address of a name may change at each start.
	machine := &gatewayMachine{namedHostsOnly: true, certificateFile: filepath.Join(dir, "https.pem")}
	g, err := openGatewayAt(gatewayPlace{address: address, flag: "listen", machine: machine, isSeparate: true}, cfg)
	if err != nil {
		return nil, err
	}
	if g.UsesClusterCA() && !cfg.AllowHTTP && g.IssuedHosts()[0] == "localhost" {
		g.Close()
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the HTTPS certificate needs the host at which clients reach this gateway; name it in --listen or --https-hosts")
	}
	return g, nil
}

// IssuedHosts returns the hosts for which the gateway asks the cluster's CA for a certificate; at least localhost.
func (g *Gateway) IssuedHosts() []string {
	if issued, ok := g.cfg.Certificate.(*gateway.IssuedCertificate); ok {
		return issued.Hosts()
	}
	return []string{"localhost"}
}

func openGatewayAt(place gatewayPlace, cfg GatewayConfig) (*Gateway, error) {
	g := &Gateway{cfg: gateway.Config{S3: cfg.S3, Limits: cfg.Limits, AllowHTTP: cfg.AllowHTTP, AllowLocalHTTP: place.machine != nil}}
	g.isSeparate = place.isSeparate
	g.noIssuedCertificate, g.httpsHosts = cfg.NoIssuedCertificate, cfg.HTTPSHosts
	g.publicURL, g.websiteURL, g.cfg.InProcess = cfg.URL, cfg.WebsiteURL, &gateway.InProcess{}
	g.cfg.S3.Hosts, g.cfg.S3.MachineName = cfg.listOwnHosts(place), place.machineName()
	// With AllowHTTP, or with a gatewayMachine, accept forwarding headers only from trusted proxies. In other
	// cases, plain HTTP can only come from a proxy on this machine.
	g.cfg.S3.OnlyTrustedProxies = cfg.AllowHTTP || place.machine != nil
	if cfg.Certificate != nil {
		g.cfg.Certificate = cfg.Certificate
	}
	if place.machine != nil {
		g.cfg.Metrics, g.host = place.machine.metrics, place.machine.host
	}
	if g.cfg.Metrics == nil {
		g.cfg.Metrics = gateway.NewMetrics()
	}
	err := g.listen(place)
	if err == nil {
		err = g.listenForWebsites(place, cfg.WebsiteListen)
	}
	if err == nil {
		err = g.startObserving(cfg.AccessLog, cfg.MetricsListen)
	}
	if err != nil {
		g.Close()
		return nil, ExplainPort(err, ListenFlag{place.flag, place.address},
			ListenFlag{"metrics-listen", cfg.MetricsListen}, ListenFlag{"website-listen", cfg.WebsiteListen})
	}
	return g, nil
}

func (g *Gateway) listen(place gatewayPlace) (err error) {
	if g.cfg.Certificate == nil && !g.cfg.AllowHTTP && place.machine == nil {
		if err := gateway.CheckAddress(place.address, ", name a certificate with --https-cert, or accept plain HTTP with --allow-http"); err != nil {
			return BlameFlag(place.flag, err)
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
	if len(g.httpsHosts) > 0 && g.cfg.Certificate == nil {
		g.cfg.S3.Logger.Warn("--https-hosts gives no certificate, because this gateway serves only plain HTTP; " +
			"for HTTPS, give --listen an address that other machines reach, or give --https-cert")
	}
	g.url = EndpointOf(g.listener, g.cfg.Certificate)
	return nil
}

// reachBeyondLoopback sets up the gateway of a gatewayMachine on a non-loopback address: it provides a certificate, and
// keeps listening on loopback too, for existing local clients.
func (g *Gateway) reachBeyondLoopback(place gatewayPlace, at *net.TCPAddr) error {
	logger := g.cfg.S3.Logger
	named, _, _ := net.SplitHostPort(place.address)
	hosts := []string{place.machine.host, named}
	if !place.machine.namedHostsOnly {
		hosts = append(hosts, at.IP.String())
	}
	hosts = append(hosts, g.httpsHosts...)
	if !at.IP.IsUnspecified() {
		local, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(at.Port)))
		if err != nil {
			logger.Warn("S3 clients are not served on loopback", "error", err)
		} else {
			g.cfg.Loopback, g.closers = local, append(g.closers, local)
		}
	}
	if g.cfg.Certificate != nil || g.noIssuedCertificate {
		return nil
	}
	if domain := g.cfg.S3.Domain; domain != "" {
		hosts = append(hosts, domain, "*."+domain)
	}
	if domain := g.cfg.S3.Websites.Domain; domain != "" && domain != g.cfg.S3.Domain {
		hosts = append(hosts, "*."+domain)
	}
	if host := hostOf(g.publicURL); strings.HasPrefix(g.publicURL, "https:") && join.IsHost(host) {
		hosts = append(hosts, host)
	}
	issued, err := gateway.NewIssuedCertificate(hosts, place.machine.certificateFile, place.machine.folderKey, logger)
	if err == nil {
		g.cfg.Certificate = issued
	}
	return err
}

// startObserving opens the access log and the port for metrics, as far as they are wanted.
func (g *Gateway) startObserving(accessLog, metricsListen string) error {
	observers := []func(s3.Served){g.cfg.Metrics.Count}
	if accessLog != "" {
		log, err := gateway.OpenAccessLog(accessLog, g.cfg.S3.Logger)
		if err != nil {
			return BlameFlag("access-log", err)
		}
		observers, g.closers = append(observers, log.Write), append(g.closers, log)
	}
	if metricsListen != "" {
		if err := gateway.CheckAddress(metricsListen, ""); err != nil {
			return BlameFlag("metrics-listen", err)
		}
		listener, err := net.Listen("tcp", metricsListen)
		if err != nil {
			return err
		}
		go g.cfg.Metrics.Serve(listener)
		g.closers = append(g.closers, listener)
	}
	g.cfg.S3.Served = func(r s3.Served) {
		for _, observe := range observers {
			observe(r)
		}
	}
	return nil
}

// Metrics returns the metrics of the gateway.
func (g *Gateway) Metrics() *gateway.Metrics { return g.cfg.Metrics }

// URL returns the URL for S3 clients.
func (g *Gateway) URL() string { return cmp.Or(g.publicURL, g.url) }

// UsesClusterCA reports whether clients of URL need the certificate of the cluster's CA. A proxy has its own.
func (g *Gateway) UsesClusterCA() bool {
	_, issued := g.cfg.Certificate.(*gateway.IssuedCertificate)
	isProxied := g.publicURL != "" && (g.cfg.AllowHTTP || len(g.cfg.S3.TrustedProxies) > 0)
	return issued && !isProxied
}

// Serve serves S3 clients until ctx is done. It responds to health checks while connect waits for the cluster, and then calls
// ready. The client must stay open until Serve has returned.
func (g *Gateway) Serve(ctx context.Context, connect func(context.Context) (*client.Client, s3.Keys, error), ready func() error) error {
	cfg := g.cfg
	stopReporting := func() {}
	defer func() { stopReporting() }()
	cfg.Connect = func(connecting context.Context) (*client.Client, s3.Keys, error) {
		c, keys, err := connect(connecting)
		if err == nil {
			stopReporting = g.startReporting(ctx, c)
		}
		return c, keys, err
	}
	cfg.Ready = func() error {
		cfg.S3.Logger.Info("serves S3 clients", "listen", g.listener.Addr().String(), "max_memory",
			text.Size(uint64(cfg.Limits.Memory)), "cache", text.Size(uint64(cfg.Limits.Cache)), "max_connections", cfg.Limits.Conns)
		g.logWebsites()
		return ready()
	}
	return gateway.Serve(ctx, g.listener, cfg)
}

// Close closes the ports and the access log.
func (g *Gateway) Close() {
	for _, c := range g.closers {
		_ = c.Close()
	}
}

// OpenClusterKeys returns the cluster's access keys, with which a gateway checks signatures.
func OpenClusterKeys(ctx context.Context, c *client.Client) (s3.Keys, error) {
	keys, err := s3.NewClusterKeys(ctx, c)
	if protocol.KindOf(err) == protocol.Unauthorized {
		err = protocol.Errorf(protocol.Unauthorized,
			"the gateway may not check the keys of clients: give it a key from `ashlar key create --allow gateway`, or the rights of an operator, or name one key with --key-file: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return keys, nil
}

// EndpointOf returns the URL of a gateway. If it listens on all addresses, that is the one on loopback, or the name in
// the certificate.
func EndpointOf(listener net.Listener, certificate gateway.CertificateSource) string {
	host, port, _ := net.SplitHostPort(listener.Addr().String())
	if net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	if certificate == nil {
		return "http://" + net.JoinHostPort(host, port)
	}
	return "https://" + net.JoinHostPort(certificate.HostFor(host), port)
}

// GatewayStarted is the JSON output of `ashlar s3`, printed once when the gateway is up. It includes credentials only if the
// command generated them.
type GatewayStarted struct {
	Endpoint  string `json:"endpoint"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
	Websites  string `json:"websites,omitempty"`

	UsesClusterCA bool `json:"-"`
}
