package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// checkIssuedEvery is the time between two checks whether the certificate is old, or its CA was replaced.
	checkIssuedEvery = 10 * time.Second
	// retryIssueEvery is the time between two attempts to get the first certificate.
	retryIssueEvery = time.Second
	// issueTimeout bounds one check or attempt.
	issueTimeout = 10 * time.Second
	// warnIssuedEvery is the minimum interval between warnings about failed checks or attempts.
	warnIssuedEvery = time.Minute
)

// IssuedCertificate is a certificate of the cluster's CA. Serve gets and renews it.
//
// During a CA rotation, the gateway keeps the certificate issued by the old CA, because S3 clients do not learn the new
// CA automatically. It switches when the cluster drops the old CA, or when the certificate is about to expire.
type IssuedCertificate struct {
	hosts []string
	file  string
	// saving keeps a disk that hangs from preventing renewals.
	saving hung.Guard
	// folderKey encrypts the private key in file, unless it is nil.
	folderKey *atrest.Key
	log       *slog.Logger
	// every replaces checkIssuedEvery in tests.
	every time.Duration
	used  atomic.Pointer[tls.Certificate]
	// warned is the time of the last warning. Only the renewal goroutine accesses it.
	warned time.Time
}

// NewIssuedCertificate returns a certificate for hosts and loopback. It ignores empty hosts and addresses such as
// 0.0.0.0. Unless file is "", the certificate and its key are saved in that file and reused after a restart.
func NewIssuedCertificate(hosts []string, file string, folderKey *atrest.Key, log *slog.Logger) (*IssuedCertificate, error) {
	c := &IssuedCertificate{file: file, folderKey: folderKey, log: log, every: checkIssuedEvery}
	for _, host := range slices.Concat(hosts, []string{"localhost", "127.0.0.1", "::1"}) {
		host, _, _ = strings.Cut(strings.ToLower(host), "%")
		if ip := net.ParseIP(host); ip != nil {
			host = ip.String()
		}
		if host == "" || net.ParseIP(host).IsUnspecified() || slices.Contains(c.hosts, host) {
			continue
		}
		if !join.IsHost(strings.TrimPrefix(host, "*.")) {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"the HTTPS certificate cannot be for %s; --listen, --domain and --https-hosts take a DNS name without a port", protocol.Quote(host))
		}
		c.hosts = append(c.hosts, host)
	}
	// A file that is missing or damaged is replaced.
	stored, _ := os.ReadFile(file)
	text, _ := folderKey.OpenPEM(file, stored)
	if saved, err := tls.X509KeyPair(text, text); err == nil {
		c.used.Store(&saved)
	}
	return c, nil
}

// Get implements CertificateSource.
func (c *IssuedCertificate) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if used := c.used.Load(); used != nil {
		return used, nil
	}
	return nil, protocol.Errorf(protocol.Unavailable, "the gateway waits for the cluster to issue its certificate")
}

// HostFor implements CertificateSource. It prefers the first host.
func (c *IssuedCertificate) HostFor(string) string { return c.hosts[0] }

// Hosts returns the names and addresses that the certificate is for.
func (c *IssuedCertificate) Hosts() []string { return c.hosts }

// keep waits until there is a certificate, and then renews it until stop is called.
func (c *IssuedCertificate) keep(ctx context.Context, cluster *client.Client) (stop func(), err error) {
	for {
		if err = c.update(ctx, cluster); err == nil || c.used.Load() != nil {
			break
		}
		if kind := protocol.KindOf(err); kind == protocol.Unsupported || kind == protocol.Unauthorized {
			return nil, protocol.Errorf(kind,
				"the cluster issues no HTTPS certificate for the S3 gateway; name one with --https-cert: %w", err)
		}
		if !sleep.For(ctx, retryIssueEvery) {
			return nil, ctx.Err()
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for sleep.For(ctx, c.every) {
			_ = c.update(ctx, cluster) // it logs the error
		}
	})
	return func() { cancel(); renewing.Wait() }, nil
}

// update gets a new certificate if that is due.
func (c *IssuedCertificate) update(ctx context.Context, cluster *client.Client) error {
	asking, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()
	trusted, err := admin.New(cluster).HTTPSCertificate(asking, &pb.CertificateHttpsRequest{})
	// If the cluster did not respond, decide by the certificate's age alone, so that an outage causes no warning about
	// a recent certificate.
	if !c.isDue(trusted.GetAuthorities(), time.Now()) {
		return nil
	}
	if err == nil {
		err = c.renew(asking, cluster)
	}
	if err != nil && ctx.Err() == nil && time.Since(c.warned) >= warnIssuedEvery {
		c.warned = time.Now()
		c.log.Warn("could not get a new HTTPS certificate for S3 clients; the gateway tries again", "err", err)
	}
	return err
}

// isDue reports whether a new certificate is needed. authorities lists the cluster's CA certificates, starting with the
// issuing CA; it is nil if they are unknown.
func (c *IssuedCertificate) isDue(authorities [][]byte, now time.Time) bool {
	used := c.used.Load()
	if used == nil {
		return true
	}
	leaf := used.Leaf
	lacks := func(host string) bool { return !Covers(leaf, host) }
	issuer := slices.IndexFunc(authorities, func(der []byte) bool {
		ca, err := x509.ParseCertificate(der)
		return err == nil && leaf.CheckSignatureFrom(ca) == nil
	})
	switch {
	case slices.ContainsFunc(c.hosts, lacks), issuer < 0 && len(authorities) > 0, now.Before(leaf.NotBefore):
		return true
	case issuer > 0:
		return leaf.NotAfter.Sub(now) < leaf.NotAfter.Sub(leaf.NotBefore)/10
	}
	return join.Saved{From: leaf.NotBefore, Until: leaf.NotAfter}.ShouldRenew(now)
}

// Covers reports whether a certificate names host, which may be a wildcard.
func Covers(leaf *x509.Certificate, host string) bool {
	isHost := func(ip net.IP) bool { return ip.Equal(net.ParseIP(host)) }
	return slices.Contains(leaf.DNSNames, host) || slices.ContainsFunc(leaf.IPAddresses, isHost)
}

// renew gets a certificate for a new key.
func (c *IssuedCertificate) renew(ctx context.Context, cluster *client.Client) error {
	key, err := join.NewKey()
	if err != nil {
		return err
	}
	public, err1 := x509.MarshalPKIXPublicKey(key.Public())
	private, err2 := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	resp, err := admin.New(cluster).HTTPSCertificate(ctx, &pb.CertificateHttpsRequest{Key: public, Hosts: c.hosts})
	if err != nil {
		return err
	}
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: resp.GetCertificate()}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	next, err := tls.X509KeyPair(text, text)
	if err != nil {
		return err
	}
	isRenewal := c.used.Swap(&next) != nil
	c.log.Info("has a new HTTPS certificate for S3 clients", "hosts", c.hosts, "valid_until", next.Leaf.NotAfter)
	if c.file != "" {
		err := c.saving.Do(issueTimeout, func() error {
			if _, err := os.Stat(c.file); isRenewal && errors.Is(err, os.ErrNotExist) {
				return nil // its disk has left the cluster, and must get no new key
			}
			return join.WriteSecret(c.file, c.folderKey.SealPEM(text))
		})
		if err != nil {
			c.log.Warn("could not save the HTTPS certificate; the next start gets a new one", "err", err)
		}
	}
	return nil
}
