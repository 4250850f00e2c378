package trust

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// maxFile bounds each of the files, in bytes.
const maxFile = 1 << 20

// Files names the files of one process, in PEM. All three may be the same file. If all names are
// empty, the process uses no TLS.
type Files struct {
	// Cert has the certificate, followed by those of the CAs between it and CA, if any.
	Cert string
	// Key has the private key of the certificate.
	Key string
	// CA has the certificates of the CAs that are trusted, one or more.
	CA string
	// FolderKey decrypts the private key in a file of a server's encrypted folder; nil for other files.
	FolderKey *atrest.Key
}

// IsSet reports whether any file is named.
func (f Files) IsSet() bool { return f.Cert != "" || f.Key != "" || f.CA != "" }

// check returns InvalidArgument if only some of the three files are named.
func (f Files) check() error {
	var missing []string
	for _, one := range []struct{ flag, file string }{{"--tls-cert", f.Cert}, {"--tls-key", f.Key}, {"--tls-ca", f.CA}} {
		if one.file == "" {
			missing = append(missing, one.flag)
		}
	}
	if len(missing) > 0 {
		return protocol.Errorf(protocol.InvalidArgument, "TLS needs --tls-cert, --tls-key and --tls-ca; missing: %s", strings.Join(missing, ", "))
	}
	return nil
}

// contents has the text of the three files.
type contents struct{ cert, key, ca string }

func (f Files) read() (c contents, err error) {
	for _, one := range []struct {
		file string
		into *string
	}{{f.Cert, &c.cert}, {f.Key, &c.key}, {f.CA, &c.ca}} {
		if *one.into, err = readFile(one.file); err != nil {
			return c, protocol.Errorf(protocol.InvalidArgument, "TLS: %w", err)
		}
	}
	key, err := f.FolderKey.OpenPEM(f.Key, []byte(c.key))
	if err != nil {
		return c, protocol.Errorf(protocol.InvalidArgument, "TLS: %w", err)
	}
	c.key = string(key)
	return c, nil
}

func readFile(path string) (string, error) {
	// Without O_NONBLOCK, a pipe that nobody writes to would hang here.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(b) > maxFile {
		err = protocol.Errorf(protocol.TooLarge, "%s must not be larger than %d bytes", path, maxFile)
	}
	return textfile.Decode(b), errors.Join(err, f.Close())
}

// identity has a process's own certificate, and the CAs that it trusts.
type identity struct {
	name        Name
	cert        tls.Certificate
	authorities authorities
	// chain is the hash of the CA certificates in this certificate's chain (ChainOf).
	chain Pin
}

// parse returns the identity in c. It returns InvalidArgument, and names the file, if other
// processes would refuse the certificate.
func (f Files) parse(c contents, now time.Time) (*identity, error) {
	id := &identity{}
	var err error
	if id.cert, err = tls.X509KeyPair([]byte(c.cert), []byte(c.key)); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the certificate %s and the key %s do not match: %w", f.Cert, f.Key, err)
	}
	chain := make([]*x509.Certificate, len(id.cert.Certificate))
	for i, raw := range id.cert.Certificate {
		if chain[i], err = x509.ParseCertificate(raw); err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s: certificate %d: %w", f.Cert, i+1, err)
		}
	}
	id.cert.Leaf, id.chain = chain[0], ChainOf(chain[1:])
	own := chain[0]
	if f.CA != f.Cert {
		own = nil
	}
	if id.authorities = readAuthorities(c.ca, own); len(id.authorities) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s contains no CA certificate in PEM format", f.CA)
	}
	// This also finds a file that was only partly written and lacks the end of the chain.
	if err := verify(chain, id.authorities, x509.ExtKeyUsageAny, now); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s: verification against the CAs in %s failed: %s", f.Cert, f.CA, protocol.AsError(err).Detail)
	}
	if id.name, err = nameOf(id.cert.Leaf); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s: %s", f.Cert, protocol.AsError(err).Detail)
	}
	return id, nil
}

// readAuthorities returns the certificates in text. own is the certificate to leave out if one file has
// the certificate, the key and the CAs.
func readAuthorities(text string, own *x509.Certificate) (found authorities) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && (own == nil || !cert.Equal(own)) {
			found = append(found, cert)
		}
	}
	return found
}

// verify checks a chain of certificates, in the order in which they were sent. It returns
// Unauthorized with a reason for people.
func verify(chain []*x509.Certificate, trusted authorities, usage x509.ExtKeyUsage, now time.Time) error {
	err := trusted.verifyChain(chain, x509.VerifyOptions{CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if err == nil {
		return nil
	}
	return explain(err, now)
}

// explain returns an error that says what is wrong with a certificate, and what to do.
func explain(err error, now time.Time) error {
	var (
		invalid  x509.CertificateInvalidError
		unknown  x509.UnknownAuthorityError
		hostname x509.HostnameError
	)
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		c := invalid.Cert
		return protocol.RefusedExpired.Errorf("the certificate is valid from %s to %s, and the clock of the machine that checks it says %s; set the clock if it is wrong. Otherwise renew the certificate: a blockserver of a cluster that makes its own certificates does so by itself, and people and programs with `ashlar login`",
			stamp(c.NotBefore), stamp(c.NotAfter), stamp(now))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return protocol.RefusedCertificate.Errorf("the certificate is not for this use; servers need the extended key usages serverAuth and clientAuth, all others clientAuth")
	case errors.As(err, &unknown):
		return protocol.RefusedForeign.Errorf("the certificate comes from a CA that is not trusted, or its chain lacks an intermediate CA; if the cluster has replaced its CA, `ashlar login` gets a new certificate, and a blockserver gets one with a new --token")
	case errors.As(err, &hostname):
		return protocol.RefusedCertificate.Errorf("the certificate is for other hosts: %w", hostname)
	}
	return protocol.RefusedCertificate.Errorf("%w", err)
}

// CheckNotEnded returns Unauthorized if a certificate has expired, and so cannot be renewed.
func CheckNotEnded(cert *x509.Certificate, now time.Time) error {
	if !now.After(cert.NotAfter) {
		return nil
	}
	return protocol.RefusedExpired.Errorf("the certificate was valid until %s, and the clock of this server says %s, so it is not renewed; get a new one with `ashlar login`",
		stamp(cert.NotAfter), stamp(now))
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
