package repair

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// fileRepair replaces a small file whose content follows from other files, so nothing is lost. Its name is relative to disk.
type fileRepair struct {
	disk string
	store.Repair
}

func (r fileRepair) path() string { return filepath.Join(r.disk, r.Name) }

func (r fileRepair) String() string {
	if errors.Is(r.Cause, fs.ErrNotExist) {
		return r.path() + " is missing"
	}
	return r.path() + " is damaged"
}

// apply keeps the damaged file. A crash leaves the file damaged, missing or repaired.
func (r fileRepair) apply() (err error) {
	if disks.Exists(r.path()) {
		_, err = metadamage.MoveAside(r.path())
	}
	if err == nil && !errors.Is(r.Cause, errBadCertificate) {
		err = disks.ReplaceAsOwner(r.disk, r.path(), r.Content)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%s, and cannot be replaced: %w", r, err)
	}
	return nil
}

// examineBlocks reads the small files of a disk's blockserver. seen is the highest version that it has seen.
func (rp *repairer) examineBlocks(d *disks.Disk, cluster protocol.ID) (seen protocol.Version, repairs []fileRepair, err error) {
	keys := rp.keys
	if !d.IsEncrypted() {
		keys = atrest.Keys{}
	}
	c, err := store.Examine(d.File(disks.BlocksFolder), keys, cluster, certifiedNode(d))
	isOfOtherCluster := !c.Cluster.IsZero() && c.Cluster != cluster
	if err != nil || isOfOtherCluster {
		return seen, nil, err
	}
	d.IsLiveCopy.Store(!c.IsClean && d.IsCopy())
	for _, r := range c.Repairs {
		r.Name = filepath.Join(disks.BlocksFolder, r.Name)
		repairs = append(repairs, fileRepair{d.Path, r})
	}
	return c.HighestSeen, repairs, nil
}

// errBadCertificate is repaired by moving the file aside. The machine then gets a new certificate.
var errBadCertificate = errors.New("the certificate does not match its key or its CA")

// examineCertificates checks the disk's login and the certificate of its blockserver.
func (rp *repairer) examineCertificates(d *disks.Disk) (repairs []fileRepair) {
	check := func(name string, key *atrest.Key) {
		if isCertificateDamaged(d, name, key) {
			repairs = append(repairs, fileRepair{d.Path, store.Repair{Name: name, Cause: errBadCertificate}})
		}
	}
	check(disks.LoginFile, d.Key())
	blocks, err := atrest.OpenFolder(atrest.Dir(filepath.Join(d.File(disks.BlocksFolder), disks.BlockKeysFolder)), rp.keys)
	if err == nil {
		check(filepath.Join(disks.BlocksFolder, join.FileName), blocks.Key())
	}
	return repairs
}

// isCertificateDamaged reports whether a file lacks a certificate, its private key, or the CA that has signed it. A
// file that cannot be read, or needs another key, does not count as damaged.
func isCertificateDamaged(d *disks.Disk, name string, key *atrest.Key) bool {
	stored, err := os.ReadFile(d.File(name))
	if err != nil {
		return false
	}
	text, err := key.OpenPEM(name, stored)
	if err != nil {
		return !errors.Is(err, atrest.ErrLocked)
	}
	_, err = tls.X509KeyPair(text, text)
	chain := readChain(d.File(name))
	if err != nil || len(chain) < 2 {
		return true
	}
	own, ca := chain[0], chain[1]
	return own.CheckSignatureFrom(ca) != nil || ca.CheckSignatureFrom(ca) != nil
}

// certifiedNode returns the identity in the certificate of a disk's blockserver; zero unless the CA of the disk's login
// has signed it.
func certifiedNode(d *disks.Disk) (id protocol.ID) {
	chain := readChain(filepath.Join(d.File(disks.BlocksFolder), join.FileName))
	login := readChain(d.File(disks.LoginFile))
	if len(chain) == 0 || len(login) < 2 {
		return id
	}
	own, ca := chain[0], login[1]
	if len(own.URIs) > 0 && own.CheckSignatureFrom(ca) == nil {
		id, _ = protocol.ParseID(path.Base(own.URIs[0].Path))
	}
	return id
}

// readChain returns the certificates in a file that can be parsed.
func readChain(file string) (chain []*x509.Certificate) {
	text, _ := os.ReadFile(file)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err == nil {
			chain = append(chain, cert)
		}
	}
	return chain
}

func (rp *repairer) applyRepair(r fileRepair) error {
	err := r.apply()
	if err != nil {
		rp.log.Error("a file was not repaired", "error", err)
		return err
	}
	rp.repaired = append(rp.repaired, r.String())
	rp.log.Warn("a file was rebuilt from the other files, and nothing is lost; check the disk", "fault", r.String())
	return nil
}
