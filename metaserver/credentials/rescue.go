package credentials

import (
	"bytes"
	"crypto/x509"
	"os"
	"slices"

	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// AuthorityCopy duplicates AuthorityFile, because one bad sector must not void all access keys.
const AuthorityCopy = "ashlar-authority-copy.pem"

// CheckAuthority fails unless the file has a usable CA.
func (f Folder) CheckAuthority(name string) error {
	text, err := f.read(name)
	if err == nil {
		_, err = parseVerified(text)
	}
	return err
}

func parseVerified(text []byte) (*authority.Authority, error) {
	a, err := authority.Parse(text)
	if err != nil {
		return nil, err
	}
	own := a.Certificates()[0]
	if err := own.CheckSignatureFrom(own); err != nil {
		return nil, protocol.Errorf(protocol.Corrupt, "the CA's certificate: %w", err)
	}
	return a, nil
}

// copyAuthority updates AuthorityCopy. If that fails, the next start tries again.
func (f Folder) copyAuthority() {
	text, _ := f.read(AuthorityFile)
	copied, _ := f.read(AuthorityCopy)
	if _, err := parseVerified(text); err == nil && !bytes.Equal(text, copied) {
		_ = f.write(AuthorityCopy, text)
	}
}

// RepairAuthority replaces a damaged AuthorityFile with its copy, and returns the damage; nil if it has replaced nothing.
// A missing file, or a symbolic link, is the choice of an operator.
func (f Folder) RepairAuthority() (damage error) {
	info, err := os.Lstat(f.path(AuthorityFile))
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	damage = f.CheckAuthority(AuthorityFile)
	if protocol.KindOf(damage) != protocol.Corrupt || f.CheckAuthority(AuthorityCopy) != nil {
		return nil
	}
	text, err := f.read(AuthorityCopy)
	if err != nil || f.write(AuthorityFile, text) != nil {
		return nil
	}
	return damage
}

// Rescue gives f the CA that row names, from other folders or from the secrets of a backup, which may be nil. If they
// have only another CA of the cluster, it takes that, because access keys outlive a rotation. If they have none, it
// makes a new one.
func (f Folder) Rescue(from []Folder, backup *record.Secrets, row *record.Authorities) (isCurrent, isNew bool, err error) {
	var found []*authority.Authority
	add := func(text []byte) {
		if a, err := parseVerified(text); err == nil {
			found = append(found, a)
		}
	}
	secretsKey := backup.GetSecretsKey()
	for _, name := range []string{AuthorityFile, AuthorityCopy, SuccessorFile, SecretsFile} {
		for _, other := range from {
			if text, err := other.read(name); err == nil && name != SecretsFile {
				add(text)
			} else if err == nil && len(secretsKey) == 0 {
				secretsKey = text
			}
		}
	}
	add(backup.GetAuthority())
	if err := SaveSecretsKey(f, &record.Secrets{SecretsKey: secretsKey}, true); err != nil {
		return false, false, err
	}
	if len(found) == 0 {
		return false, true, SaveNew(f)
	}
	at := slices.IndexFunc(found, func(a *authority.Authority) bool { return IsCurrent(a, row) })
	return at >= 0, false, f.save(found[max(at, 0)], AuthorityFile)
}

// IsCurrent reports whether row names a as the cluster's CA, or names none.
func IsCurrent(a *authority.Authority, row *record.Authorities) bool {
	if len(row.GetCertificates()) == 0 {
		return true
	}
	current, err := x509.ParseCertificate(row.GetCertificates()[0])
	return err == nil && bytes.Equal(current.RawSubjectPublicKeyInfo, a.Certificates()[0].RawSubjectPublicKeyInfo)
}
