package disks

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"os"
	"slices"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// FindLogin returns the path and content of the newest copy of the machine's client certificate file. The path is "" if
// no disk has one.
func (s *Set) FindLogin() (newest string, saved join.Saved) {
	disks, saved := s.findLoginDisks()
	if len(disks) == 0 {
		return "", saved
	}
	return disks[0].File(LoginFile), saved
}

// findLoginDisks returns the disks that have the newest client certificate, and the content of the first one's file.
func (s *Set) findLoginDisks() (newest []*Disk, saved join.Saved) {
	disks := s.All()
	for i, r := range ReadEach(disks, func(d *Disk) (join.Saved, error) { return join.Load(d.File(LoginFile)) }) {
		switch {
		case r.Err != nil:
		case r.Value.Until.After(saved.Until):
			newest, saved = []*Disk{disks[i]}, r.Value
		case r.Value.ID == saved.ID:
			newest = append(newest, disks[i])
		}
	}
	return newest, saved
}

// LoginFiles returns the file names with which package trust reads the client certificate and key stored at path on one
// of the disks.
func (s *Set) LoginFiles(path string) trust.Files { return join.SealedNames(path, s.KeyFor(path)) }

// readLogin returns the PEM text of a login file (client certificate, key and CA), with the private key decrypted.
func readLogin(path string, key *atrest.Key) ([]byte, error) {
	stored, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return key.OpenPEM(path, stored)
}

// SaveLogin writes a new login to all disks. It fails if no write succeeds.
func (s *Set) SaveLogin(f *join.File) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	return s.WriteEach(func(d *Disk) error { return f.SaveSealed(d.File(LoginFile), d.Key()) })
}

// SpreadLogin copies the newest client certificate file, with the current metaserver addresses, to all disks and to
// Config.ShareLogin.
func (s *Set) SpreadLogin(servers join.Servers) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	disks, _ := s.findLoginDisks()
	if len(disks) == 0 {
		return protocol.Errorf(protocol.Disk, "no disk has the login of this machine")
	}
	// A disk that cannot be written must not keep the login from the others.
	if at := slices.IndexFunc(disks, func(d *Disk) bool { return d.SaveServers(servers) == nil }); at >= 0 {
		disks = disks[at : at+1]
	}
	var text []byte
	var err error
	for _, d := range disks {
		text, err = hung.Call(&d.Reads, Timeout, func() ([]byte, error) { return readLogin(d.File(LoginFile), d.Key()) })
		if err == nil {
			break
		}
	}
	if IsHung(err) {
		return nil // the next round of keepUp tries again
	} else if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if s.cfg.ShareLogin != nil && !bytes.Equal(text, s.shared) {
		s.shared = text
		s.cfg.ShareLogin(text)
	}
	return s.WriteEach(func(d *Disk) error {
		if old, _ := readLogin(d.File(LoginFile), d.Key()); bytes.Equal(old, text) {
			return nil
		}
		return join.WriteSecret(d.File(LoginFile), d.Key().SealPEM(text))
	})
}

// SaveServers updates the addresses in the disk's client certificate file.
func (d *Disk) SaveServers(servers join.Servers) error {
	return d.write(Timeout, func() error {
		saved, err := join.Load(d.File(LoginFile))
		if err != nil || slices.Equal(saved.Servers.Client, servers.Client) && slices.Equal(saved.Servers.Admin, servers.Admin) {
			return err
		}
		return join.SetServers(d.File(LoginFile), servers)
	})
}

// LoadJoinKey loads or creates the private key for joining. The key is saved for reuse after a crash, because each
// distinct key consumes one use of the join token.
func (s *Set) LoadJoinKey() (*ecdsa.PrivateKey, error) {
	path := s.All()[0].File(JoinKeyFile)
	if saved, err := s.All()[0].Key().ReadFile(path); err == nil {
		if key, err := x509.ParseECPrivateKey(saved); err == nil {
			return key, nil
		}
	}
	key, err := join.NewKey()
	if err != nil {
		return nil, err
	}
	saved, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, join.WriteSecret(path, s.All()[0].Key().SealFile(JoinKeyFile, saved))
}
