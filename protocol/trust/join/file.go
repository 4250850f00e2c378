package join

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// FileName is the usual name of a File.
const FileName = "ashlar-tls.pem"

// blockServers is the PEM block with the addresses of the metaservers, as JSON. Readers of certificates
// ignore it.
const blockServers = "ASHLAR METASERVERS"

const blockCertificate = "CERTIFICATE"

// File is a certificate with its key, the CA and the addresses of the metaservers.
type File struct {
	Answer
	key crypto.Signer
}

// NewFile returns a File for a certificate that this process has issued to itself.
func NewFile(certificate []byte, key *ecdsa.PrivateKey) *File {
	return &File{Answer: Answer{Certificate: string(certificate)}, key: key}
}

// Names returns a trust.Files that reads the certificate, the key and the CA from the one file at path.
func Names(path string) trust.Files { return SealedNames(path, nil) }

// SealedNames is like Names, for a file whose private key SaveSealed has encrypted with folderKey.
func SealedNames(path string, folderKey *atrest.Key) trust.Files {
	return trust.Files{Cert: path, Key: path, CA: path, FolderKey: folderKey}
}

// IsOneFile reports whether source reads its certificate, key and CA from a single file, as Save writes it.
func IsOneFile(source *trust.Source) bool {
	files := source.Files()
	return files == SealedNames(files.Cert, files.FolderKey)
}

// InUse returns the validity period of the certificate that source uses.
func InUse(source *trust.Source) (s Saved) {
	s.From, s.Until = source.Validity()
	return s
}

// Save replaces the file at path atomically and durably. Only this user can read it.
func (f *File) Save(path string) error { return f.SaveSealed(path, nil) }

// SaveSealed is Save for a server's folder. It encrypts the private key, unless folderKey is nil. Load and SetServers
// need no key.
func (f *File) SaveSealed(path string, folderKey *atrest.Key) error {
	text, err := f.PEM()
	if err != nil {
		return err
	}
	return WriteSecret(path, folderKey.SealPEM(text))
}

// PEM returns what Save writes, including the private key.
func (f *File) PEM() ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(f.key)
	if err != nil {
		return nil, protocol.Errorf(protocol.Internal, "save the key: %w", err)
	}
	text := append([]byte(f.Certificate), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if _, err := tls.X509KeyPair(text, text); err != nil { // the process has got another key since it asked
		return nil, protocol.Errorf(protocol.Internal, "the certificate is not for this key: %w", err)
	}
	return withServers(text, f.Servers)
}

// SetServers changes only the addresses in the saved file at path.
func SetServers(path string, servers Servers) error {
	old, kept, err := readWithout(path, blockServers)
	if err != nil {
		return err
	}
	text, err := withServers(kept, servers)
	if err != nil {
		return err
	}
	return rewrite(path, old, text)
}

// Adopt switches source to a new certificate for the same private key (trust.Source.Adopt). If source reads from a
// single file, Adopt also saves the certificate in it for the next start. If that file now has a different key,
// somebody has logged in again, and the file is left alone. If only saving fails, the error is Disk.
func Adopt(source *trust.Source, certificate string) error {
	if err := source.Adopt(certificate); err != nil {
		return err
	}
	if !IsOneFile(source) {
		return nil
	}
	files := source.Files()
	err := new(hung.Guard).Do(saveTimeout, func() error { return saveCertificate(files, certificate) })
	if errors.Is(err, hung.ErrNoResponse) {
		return protocol.Errorf(protocol.Disk, "%s: %w", files.Cert, err)
	}
	return err
}

// saveTimeout bounds how long Adopt waits for the disk, so that one that hangs does not prevent the next renewal.
const saveTimeout = 30 * time.Second

func saveCertificate(files trust.Files, certificate string) error {
	old, kept, err := readWithout(files.Cert, blockCertificate)
	if err != nil {
		return err
	}
	text := append([]byte(certificate), kept...)
	opened, err := files.FolderKey.OpenPEM(files.Cert, text)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if _, err := tls.X509KeyPair(opened, opened); err != nil {
		return nil
	}
	if err = rewrite(files.Cert, old, text); errors.Is(err, errChanged) {
		return nil // another process has renewed it, or somebody has logged in again
	}
	return err
}

// readWithout returns the text of a PEM file, and what is left of it without the blocks of one type.
func readWithout(path, without string) (text, kept []byte, err error) {
	text, err = os.ReadFile(path)
	if err != nil {
		return nil, nil, protocol.Errorf(protocol.Disk, "%w", err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != without {
			kept = append(kept, pem.EncodeToMemory(block)...)
		}
	}
	return text, kept, nil
}

// withServers returns text with the addresses after it.
func withServers(text []byte, servers Servers) ([]byte, error) {
	addresses, err := json.Marshal(servers)
	if err != nil {
		return nil, protocol.Errorf(protocol.Internal, "save the addresses: %w", err)
	}
	return append(text, pem.EncodeToMemory(&pem.Block{Type: blockServers, Bytes: addresses})...), nil
}

// WriteSecret replaces a file atomically and durably. Only this user can read it.
func WriteSecret(path string, text []byte) error {
	return replace(path, text, func(*os.File) error { return nil }, func() error { return nil })
}

// rewrite atomically replaces an existing file, preserving its ownership and permissions because other users may need
// to read it. A symbolic link stays a link. If the file's content is no longer old, it is left unchanged and the error
// wraps errChanged.
func rewrite(path string, old, text []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	prepare := func(f *os.File) error { return errors.Join(keepOwner(f, info), f.Chmod(info.Mode().Perm())) }
	return replace(path, text, prepare, func() error {
		now, err := os.ReadFile(path)
		if err == nil && !bytes.Equal(now, old) {
			err = errChanged
		}
		return err
	})
}

var errChanged = errors.New("another process has changed the file meanwhile")

// replace writes a temporary file and renames it to path. It calls prepare before the fsync, and check just before the
// rename. A lock on the folder keeps other writers out between the check and the rename.
func replace(path string, text []byte, prepare func(*os.File) error, check func() error) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	_, err = tmp.Write(text)
	if err == nil {
		err = prepare(tmp)
	}
	var dir *os.File
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err == nil {
		dir, err = os.Open(filepath.Dir(path))
	}
	if err == nil {
		defer func() { _ = dir.Close() }() // this also unlocks it
		lock(dir)
		err = check()
	}
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", errors.Join(err, os.Remove(tmp.Name())))
	}
	if err = durablefile.SyncDir(dir.Name()); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}

// Saved is the public information in a File, without the private key.
type Saved struct {
	Servers Servers
	// ID is that of the certificate (trust.IDOf). From and Until are when it is valid.
	ID          protocol.ID
	From, Until time.Time
	// Authority is the fingerprint of the CA certificate. Chain is the hash of all CA certificates in the chain
	// (trust.ChainOf).
	Authority, Chain trust.Pin
}

// Load reads a saved file. The error is fs.ErrNotExist if there is none.
func Load(path string) (s Saved, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return s, err
	}
	var chain []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil && err == nil; block, rest = pem.Decode(rest) {
		switch block.Type {
		case blockCertificate:
			var cert *x509.Certificate
			cert, err = x509.ParseCertificate(block.Bytes)
			chain = append(chain, cert)
		case blockServers:
			err = json.Unmarshal(block.Bytes, &s.Servers)
		}
	}
	if err != nil || len(chain) < 2 {
		return s, protocol.Errorf(protocol.Corrupt, "%s is damaged; delete it, and join with a new token: %w", path, errors.Join(err, errNoChain))
	}
	s.ID, s.From, s.Until = trust.IDOf(chain[0]), chain[0].NotBefore, chain[0].NotAfter
	s.Authority, s.Chain = trust.PinOf(chain[1]), trust.ChainOf(chain[1:])
	return s, nil
}

var errNoChain = errors.New("the file must contain the certificate and its CA")

const (
	// longestPause and shortestPause bound the interval between two checks of a certificate's age. The longest is
	// short, because a clock may jump.
	longestPause  = time.Minute
	shortestPause = time.Second
	// looks is the number of checks during the lifetime of a short-lived certificate.
	looks = 16
)

// LookEvery returns the interval at which to poll ShouldRenew.
func (s Saved) LookEvery() time.Duration {
	if s.Until.IsZero() { // there is no file
		return longestPause
	}
	return min(max(s.Until.Sub(s.From)/looks, shortestPause), longestPause)
}

// IsValid reports whether now is within the certificate's validity period.
func (s Saved) IsValid(now time.Time) bool { return !now.Before(s.From) && !now.After(s.Until) }

// ShouldRenew reports whether a third of the certificate's lifetime has passed. Two thirds are left to reach a
// metaserver. A certificate that is not valid yet is renewed too: a clock was wrong.
func (s Saved) ShouldRenew(now time.Time) bool {
	return now.Before(s.From) || now.Sub(s.From) > s.Until.Sub(s.From)/3
}
