// Package authority issues the certificates of a cluster that has a CA of its own.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The CA is a key and a certificate. All metaservers have both, in a file of their folder, and
// nobody else has the key. While the CA is being replaced, the file also has the certificates of the
// old one. docs/internals/authority.md says why, and what happens when the file is lost.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"math/big"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// DefaultLifetime is how long a certificate is valid.
	DefaultLifetime = 30 * 24 * time.Hour
	// metricsLifetime is the validity period of a certificate with the role "metrics". It is long because Prometheus
	// cannot renew certificates.
	metricsLifetime = 10 * 365 * 24 * time.Hour
	// tolerance is the clock skew that a certificate's validity period allows for. It is reduced for certificates that
	// are valid for less than four hours.
	tolerance = time.Hour
)

// Authority issues certificates. Its methods do not change it, so they are safe for concurrent use.
type Authority struct {
	// Lifetime is how long the certificates are valid.
	Lifetime time.Duration

	// certs is the chain that follows each issued certificate. The first is this CA's own. The others are the
	// certificates of the CAs that are being replaced, and the cross-certificates that they signed for their
	// successors.
	certs []*x509.Certificate
	key   *ecdsa.PrivateKey
	// secret is the key material that protects access key secrets, inherited from the previous CA; see Secret.
	secret []byte
}

// New makes a CA with a random name. The CA itself never expires, so that a cluster
// that was off for years still starts.
func New() (*Authority, error) {
	return newNamed(hex.EncodeToString(securerandom.Bytes(8)))
}

func newNamed(name string) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := templateOf(name)
	cert, err := sign(template, template, key.Public(), key)
	return &Authority{Lifetime: DefaultLifetime, certs: []*x509.Certificate{cert}, key: key}, err
}

func templateOf(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: newSerial(), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
}

func sign(template, parent *x509.Certificate, key crypto.PublicKey, signer *ecdsa.PrivateKey) (*x509.Certificate, error) {
	raw, err := x509.CreateCertificate(rand.Reader, template, parent, key, signer)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(raw)
}

// NewSuccessor creates the next CA of the same cluster. It is cross-signed, so peers that trust a also trust the
// successor, until Alone drops the chain.
func (a *Authority) NewSuccessor() (*Authority, error) {
	name := a.certs[0].Subject.CommonName
	next, err := newNamed(name)
	if err != nil {
		return nil, err
	}
	template := templateOf(name)
	template.URIs = []*url.URL{trust.SuccessorURI(name)}
	signed, err := sign(template, a.certs[0], next.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	next.certs = slices.Concat(next.certs, []*x509.Certificate{signed}, a.certs)
	next.Lifetime = a.Lifetime
	next.secret, err = a.Secret()
	return next, err
}

// Alone returns this CA without the certificates of its predecessors.
func (a *Authority) Alone() *Authority {
	alone := *a
	alone.certs = a.certs[:1]
	return &alone
}

// Certificates returns the chain that follows each issued certificate, starting with this CA's own.
func (a *Authority) Certificates() []*x509.Certificate { return a.certs }

// Secret returns the key material that protects the secrets of access keys (package keys). A successor CA has the same
// one.
func (a *Authority) Secret() ([]byte, error) {
	if a.secret != nil {
		return a.secret, nil
	}
	return a.PEM()
}

// newSerial returns 128 random bits.
func newSerial() *big.Int { return new(big.Int).SetBytes(securerandom.IDBytes()) }

// PEM block types of a CA file, which holds the certificates and then the private key. After a CA rotation, it also
// holds the inherited key material that protects access key secrets.
const (
	blockCert   = "CERTIFICATE"
	blockKey    = "PRIVATE KEY"
	blockSecret = "ASHLAR SECRET"
)

// Parse reads what PEM has returned.
func Parse(text []byte) (*Authority, error) {
	a := &Authority{Lifetime: DefaultLifetime}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch block.Type {
		case blockCert:
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, protocol.Errorf(protocol.Corrupt, "the CA's certificate: %w", err)
			}
			a.certs = append(a.certs, cert)
		case blockKey:
			key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
			if err != nil {
				return nil, protocol.Errorf(protocol.Corrupt, "the CA's key: %w", err)
			}
			a.key, _ = key.(*ecdsa.PrivateKey)
		case blockSecret:
			a.secret = block.Bytes
		}
	}
	if len(a.certs) == 0 || a.key == nil || !a.key.PublicKey.Equal(a.certs[0].PublicKey) {
		return nil, protocol.Errorf(protocol.Corrupt, "the CA's file must have a certificate and its key")
	}
	return a, nil
}

// PEM returns the certificates, the key and the secret.
func (a *Authority) PEM() ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(a.key)
	text := append(a.CertPEM(), pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: key})...)
	if a.secret != nil {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: blockSecret, Bytes: a.secret})...)
	}
	return text, err
}

// CertPEM returns the certificates only.
func (a *Authority) CertPEM() (text []byte) {
	for _, cert := range a.certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: blockCert, Bytes: cert.Raw})...)
	}
	return text
}

// Pin returns the hash by which a new server recognizes the cluster.
func (a *Authority) Pin() trust.Pin { return trust.PinOf(a.certs[0]) }

// Issue returns a certificate in PEM, followed by the CA's chain. id may be empty. hosts are the names and addresses of
// a server; other certificates have none.
func (a *Authority) Issue(key crypto.PublicKey, role trust.Roles, id string, hosts []string, now time.Time) ([]byte, error) {
	name := trust.Name{Cluster: a.certs[0].Subject.CommonName, Role: role, ID: id}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: role.String()}, URIs: []*url.URL{name.URI()},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if role&(trust.Meta|trust.Block) != 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	addHosts(template, hosts)
	if role == trust.Metrics {
		template.NotAfter = now.Add(metricsLifetime)
	}
	return a.issue(template, key, now)
}

func addHosts(template *x509.Certificate, hosts []string) {
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			template.IPAddresses = append(template.IPAddresses, ip.Unmap().WithZone("").AsSlice())
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
}

func (a *Authority) issue(template *x509.Certificate, key crypto.PublicKey, now time.Time) ([]byte, error) {
	template.SerialNumber, template.BasicConstraintsValid = newSerial(), true
	template.NotBefore = now.Add(-min(tolerance, a.Lifetime/4))
	if template.NotAfter.IsZero() {
		template.NotAfter = now.Add(a.Lifetime)
	}
	cert, err := sign(template, a.certs[0], key, a.key)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "certificate: %w", err)
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: blockCert, Bytes: cert.Raw}), a.CertPEM()...), nil
}

// IssueLike renews old: the new certificate has the same key and name, and is valid from now. Revoking either revokes
// both, because their id is the hash of the key. It returns Unauthorized if old has expired, which can happen on a
// connection that was opened earlier.
func (a *Authority) IssueLike(old *x509.Certificate, now time.Time) ([]byte, error) {
	if err := trust.CheckNotEnded(old, now); err != nil {
		return nil, err
	}
	return a.Revive(old, now)
}

// Revive is like IssueLike, but ignores old's validity period. The caller must have checked that the key's holder may
// rejoin.
func (a *Authority) Revive(old *x509.Certificate, now time.Time) ([]byte, error) {
	return a.issue(&x509.Certificate{
		Subject: old.Subject, URIs: old.URIs, IPAddresses: old.IPAddresses, DNSNames: old.DNSNames,
		KeyUsage: old.KeyUsage, ExtKeyUsage: old.ExtKeyUsage,
	}, old.PublicKey, now)
}
