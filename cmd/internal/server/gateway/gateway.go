// Package gateway runs an S3 gateway as a server, for `ashlar server`, `ashlar s3` and `ashlar dev`. The gateway itself
// is in package client/s3. This package listens, with TLS if there is a certificate, fits the limits to the process, and
// deletes abandoned uploads.
//
// Invariants: plain HTTP from another machine gets only health checks and a refusal, unless the user has allowed it
// (CheckAddress, Config.AllowHTTP). No client can use up the connections or keep them from others (Limits).
package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// defaultDrain is how long running requests may take after the context is done.
	defaultDrain = 10 * time.Second
	// cleanEvery is the shortest pause between scans for abandoned multipart uploads. A scan also checks the part table
	// of every object that has one, so the pause is at least cleanShare times as long as the scan took.
	cleanEvery        = time.Hour
	cleanShare        = 100
	longestCleanPause = 24 * time.Hour
	// maxHeader bounds the headers of a request, in bytes.
	maxHeader = 64 << 10
	// maxHeaderLines leaves room for user metadata in the shortest possible lines. net/http's default does not.
	maxHeaderLines = protocol.MaxUserMetadata + http.DefaultMaxHeaderValueCount
)

// CheckAddress refuses a non-loopback address for a port without TLS. The argument instead is the alternative that the
// error suggests.
func CheckAddress(address, instead string) error {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%w; write it like 127.0.0.1:7480", err)
	}
	if !at.IP.IsLoopback() {
		return protocol.Errorf(protocol.InvalidArgument, "%s is not on loopback, and this port has no encryption; listen on 127.0.0.1%s", address, instead)
	}
	return nil
}

// NewKey returns a random key that may do everything.
func NewKey() s3.OneKey {
	return s3.OneKey{ID: "ASHLAR" + rand.Text()[:14], Secret: rand.Text() + rand.Text()}
}

// CertificateSource has the certificate that S3 clients see: a *Certificate or an *IssuedCertificate.
type CertificateSource interface {
	// Get is for tls.Config.GetCertificate.
	Get(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// HostFor returns the host under which clients should connect: host, if the certificate is for it.
	HostFor(host string) string
}

// Config describes what Serve needs.
type Config struct {
	// S3 describes the gateway. It needs a Logger. Its MaxMemory comes from Limits, and its Client and Keys from Connect.
	S3     s3.Config
	Limits Limits
	// Connect may wait for the cluster until its context is done. The client must stay open until Serve has returned.
	Connect func(context.Context) (*client.Client, s3.Keys, error)
	// Complete may be nil. Otherwise it is called after Connect, and adds to S3 what is known only then.
	Complete func(*s3.Config)
	// Ready is called when requests are served, unless it is nil.
	Ready func() error
	// AllDisksHang, unless it is nil, fails the readiness checks while it returns true. They read only metadata, which
	// may be cached.
	AllDisksHang func() bool
	// StopPhase may be nil, or return "". Otherwise it gives the responses of readiness checks their StoppingHeader.
	StopPhase func() string
	// Obstacle may be nil, or return nil. Otherwise it tells clients why Connect has not returned.
	Obstacle func() *protocol.Obstacle
	// Certificate is nil if clients connect without TLS.
	Certificate CertificateSource
	// Loopback is a second listener, or nil. Serve closes it too.
	Loopback net.Listener
	// Website is the listener for the websites of buckets, or nil. Serve closes it too.
	Website net.Listener
	// InProcess, if not nil, lets this process send requests to the gateway without using the network.
	InProcess *InProcess
	// AllowHTTP accepts plain HTTP although there is a certificate. AllowLocalHTTP does so on loopback.
	AllowHTTP, AllowLocalHTTP bool
	// Metrics, if not nil, exports the gateway's connection counts and memory use.
	Metrics *Metrics
	// drain replaces defaultDrain in tests.
	drain time.Duration
}

// Serve serves S3 clients on listener until ctx is done, and closes the listener. It responds to health checks from the start,
// also while it waits for the cluster.
func Serve(ctx context.Context, listener net.Listener, cfg Config) error {
	cfg.S3.MaxMemory, cfg.S3.Connections = cfg.Limits.Memory, min(cfg.Limits.Conns, cfg.Limits.ConnsPerAddress)
	handler := &front{
		refuse: s3.Refuser(cfg.S3), allDisksHang: cfg.AllDisksHang, stopPhase: cfg.StopPhase, obstacle: cfg.Obstacle,
		settled: make(chan struct{}),
	}
	cfg.InProcess.attach(handler, listener)
	requests, endRequests := context.WithCancelCause(context.WithoutCancel(ctx))
	defer endRequests(nil)
	server := newServer(handler, cfg)
	server.BaseContext = func(l net.Listener) context.Context { return contextOf(requests, l) }
	// The serving context is also canceled if a listener fails.
	group, serving := errgroup.WithContext(ctx)
	for _, l := range []net.Listener{listener, cfg.Loopback} {
		if l == nil {
			continue
		}
		group.Go(func() error { return serveOn(server, withTLS(slowListener{l}, cfg)) })
	}
	if cfg.Website != nil {
		group.Go(func() error { return serveOn(server, websiteListener{withTLS(slowListener{cfg.Website}, cfg)}) })
	}
	group.Go(func() error { return runGateway(serving, handler, cfg) })
	// The reports continue while requests drain.
	reporting, endReports := context.WithCancel(context.WithoutCancel(ctx))
	group.Go(func() error {
		if <-handler.settled; handler.gateway != nil {
			host, _ := os.Hostname()
			handler.gateway.ReportLoad(reporting, host+"/"+listener.Addr().String())
		}
		return nil
	})
	<-serving.Done()
	closing, cancel := context.WithTimeout(requests, cmp.Or(cfg.drain, defaultDrain))
	defer cancel()
	if server.Shutdown(closing) != nil {
		endRequests(http.ErrServerClosed)
		_ = server.Close()
		handler.awaitRequests()
	}
	endReports()
	return group.Wait()
}

func newServer(handler *front, cfg Config) *http.Server {
	server := newHTTPServer(handler, cfg.S3.Logger)
	server.MaxHeaderValueCount = maxHeaderLines
	conns := connlimit.New(cfg.Limits.Conns, cfg.Limits.ConnsPerAddress)
	if proxies := cfg.S3.TrustedProxies; len(proxies) > 0 {
		conns.IsProxy = proxies.Contains
		server.Handler = &proxiedLimit{next: handler, proxies: proxies, most: cfg.Limits.ConnsPerAddress, running: map[netip.Addr]int{}}
	}
	conns.Apply(server, handler.Refuse)
	if cfg.Metrics != nil {
		cfg.Metrics.watchConns(conns)
	}
	if cfg.Certificate != nil {
		checkScheme(server, cfg, redirectVisitors(handler.Refuse))
	}
	return server
}

// runGateway connects to the cluster, installs the S3 gateway in handler, and then cleans up abandoned multipart
// uploads until ctx is done.
func runGateway(ctx context.Context, handler *front, cfg Config) (err error) {
	cfg.S3.Client, cfg.S3.Keys, err = cfg.Connect(ctx)
	if issued, ok := cfg.Certificate.(*IssuedCertificate); ok && err == nil {
		var stop func()
		if stop, err = issued.keep(ctx, cfg.S3.Client); err == nil {
			defer stop()
		}
	}
	if err == nil && cfg.Complete != nil {
		cfg.Complete(&cfg.S3)
	}
	if err == nil {
		handler.gateway, err = s3.New(cfg.S3)
	}
	if err == nil {
		context.AfterFunc(ctx, handler.gateway.EndWatches)
	}
	if err == nil && cfg.Metrics != nil {
		cfg.Metrics.watchCache(cfg.S3.Client)
		cfg.Metrics.watchCoding(cfg.S3.Client)
		cfg.Metrics.watchMemory(handler.gateway, cfg.Limits.Memory)
		if cfg.Certificate != nil {
			cfg.Metrics.watchCertificate(cfg.Certificate)
		}
	}
	close(handler.settled)
	if err == nil && cfg.Ready != nil {
		err = cfg.Ready()
	}
	if err == nil {
		endAbandonedUploads(ctx, handler.gateway.EndAbandonedUploads, cfg.S3.Logger)
	}
	return err
}

// endAbandonedUploads deletes old multipart uploads at once, and then periodically.
func endAbandonedUploads(ctx context.Context, scan func(context.Context) (int, error), logger *slog.Logger) {
	for {
		begun := time.Now()
		ended, err := scan(ctx)
		pause := min(max(cleanEvery, cleanShare*time.Since(begun)), longestCleanPause)
		if ended > 0 {
			logger.Info("deleted abandoned multipart uploads", "uploads", ended)
		}
		if err != nil && ctx.Err() == nil {
			logger.Warn("could not look for abandoned multipart uploads; will try again", "in", pause.Round(time.Minute), "err", err)
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}
