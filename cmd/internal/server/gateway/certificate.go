package gateway

import (
	"crypto/tls"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// reloadEvery is the shortest time between two reads of a certificate's files.
const reloadEvery = time.Second

// Certificate is the TLS certificate that a gateway presents to S3 clients. It reloads its files when they change, so a
// renewal needs no restart. It is safe for concurrent use.
type Certificate struct {
	certFile, keyFile string
	log               *slog.Logger

	mu     sync.Mutex
	looked time.Time
	// text is the content of the certificate and key files when they were last read, even if it was invalid.
	text string
	used *tls.Certificate
}

// OpenCertificate reads a certificate and its key in PEM. Both may be in the same file. The error names what is wrong.
func OpenCertificate(certFile, keyFile string, log *slog.Logger) (*Certificate, error) {
	c := &Certificate{certFile: certFile, keyFile: keyFile, log: log}
	if err := c.read(); err != nil {
		return nil, err
	}
	return c, nil
}

// Get returns the certificate, for tls.Config.GetCertificate. If the files are not valid, for example because they
// are being replaced, it returns the one that they had before.
func (c *Certificate) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if since := time.Since(c.looked); since >= reloadEvery {
		if err := c.read(); err != nil {
			c.log.Warn("the certificate for S3 clients is not valid now; the one that was read before stays in use until the file is corrected", "err", err)
		}
	}
	return c.used, nil
}

// read reads the files, and parses them if they have changed.
func (c *Certificate) read() error {
	c.looked = time.Now()
	cert, err := textfile.Read(c.certFile)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	key, err := textfile.Read(c.keyFile)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	text := string(cert) + "\n" + string(key)
	if text == c.text {
		return nil
	}
	c.text = text
	next, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s with the key in %s: %w", c.certFile, c.keyFile, err)
	}
	if c.used != nil {
		c.log.Info("the certificate for S3 clients was read again", "valid_until", next.Leaf.NotAfter)
	}
	c.used = &next
	return nil
}

// HostFor returns the host under which clients should connect: host if the certificate is for it, or else the first
// name in the certificate.
func (c *Certificate) HostFor(host string) string {
	c.mu.Lock()
	leaf := c.used.Leaf
	c.mu.Unlock()
	isPlain := func(name string) bool { return !strings.HasPrefix(name, "*") }
	if at := slices.IndexFunc(leaf.DNSNames, isPlain); at >= 0 && leaf.VerifyHostname(host) != nil {
		return leaf.DNSNames[at]
	}
	return host
}

// ListOwnHosts returns the names in the certificate that are those of the gateway. A certificate for NAME and *.NAME is
// usually that of a whole domain, in which the gateway is some other host. So such a name counts only if it begins with s3.
func (c *Certificate) ListOwnHosts() []string {
	c.mu.Lock()
	names := c.used.Leaf.DNSNames
	c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		isDomain := slices.Contains(names, "*."+name) && !strings.HasPrefix(name, "s3.")
		return isDomain || strings.HasPrefix(name, "*")
	})
}
