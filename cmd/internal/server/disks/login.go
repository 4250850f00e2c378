package disks

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"os"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// The login is the machine's client certificate, with its key, the CA and the addresses of the metaservers. Each disk
// has a copy, so that the machine can reach its cluster with any one of them. A disk that leaves takes its copy along, so
// the machine then gets a login with a new key, and revokes the former ones. These include the logins that every disk has
// replaced, because their keys stay in its free space.

// maxFormerLogins is how many former logins the record lists. Older ones are revoked, although no disk has left.
const maxFormerLogins = 64

// abandonLogin makes the machine replace its login, and then revoke it.
func (r *Record) abandonLogin() { r.LoginDisk, r.OwesRevocation = "", true }

// ReplaceLogin calls save, which writes a login with a new key. It is bound to the blockserver of d, unless d is nil.
func (s *Set) ReplaceLogin(d *Disk, save func() error) error {
	_, former := s.FindLogin()
	before := s.Record()
	isAdded := !former.ID.IsZero() && !slices.Contains(before.FormerLogins, former.ID)
	// This comes first. Otherwise, after a crash, the former login would be unknown, and the record could name a
	// blockserver that the certificate is not bound to, so that it could not be renewed once it expires.
	err := s.Update(func(r *Record) {
		r.LoginDisk = ""
		if isAdded {
			r.FormerLogins = append(r.FormerLogins, former.ID)
		}
	})
	if err == nil {
		err = save()
	}
	if err != nil {
		return err
	}
	return s.Update(func(r *Record) {
		hasLostDisk := len(r.Disks) < len(before.Disks) // it may have the new login
		if d != nil && !hasLostDisk {
			r.LoginDisk = d.ID
		}
	})
}

// RevokeFormerLogins calls revoke for each former login, if a disk has left and the login was replaced since. Otherwise
// it does so only for those beyond maxFormerLogins.
func (s *Set) RevokeFormerLogins(revoke func(protocol.ID) error) (err error) {
	before := s.Record()
	due := before.FormerLogins
	if !before.OwesRevocation {
		due = due[:max(len(due)-maxFormerLogins, 0)]
	}
	hasNothingDue := len(due) == 0 && !before.OwesRevocation
	if hasNothingDue || before.LoginDisk == "" {
		return nil
	}
	_, current := s.FindLogin()
	if slices.Contains(due, current.ID) {
		// A former login can look newer than its successor, if the leader's clock was set back.
		return s.Update((*Record).abandonLogin)
	}
	var revoked []protocol.ID
	// A disk that has left most likely holds the newest one.
	for _, id := range slices.Backward(due) {
		if err = revoke(id); err != nil {
			break
		}
		revoked = append(revoked, id)
	}
	return errors.Join(err, s.Update(func(r *Record) {
		r.FormerLogins = slices.DeleteFunc(r.FormerLogins, func(id protocol.ID) bool { return slices.Contains(revoked, id) })
		if before.OwesRevocation && err == nil {
			r.OwesRevocation = r.LoginDisk == ""
		}
	}))
}

// FindLogin returns the path and content of the newest copy of the machine's client certificate file. The path is "" if
// no disk has one.
func (s *Set) FindLogin() (newest string, saved join.Saved) {
	disks, saved := s.findLoginDisks()
	if len(disks) == 0 {
		return "", saved
	}
	return disks[0].File(LoginFile), saved
}

// findLoginDisks returns the disks that have the newest login, and the content of the first one's file.
func (s *Set) findLoginDisks() (newest []*Disk, saved join.Saved) {
	all := s.All()
	logins := ReadEach(all, func(d *Disk) (join.Saved, error) { return join.Load(d.File(LoginFile)) })
	for i, login := range logins {
		switch {
		case login.Err != nil:
			continue
		case login.Value.Until.After(saved.Until):
			newest, saved = []*Disk{all[i]}, login.Value
		case login.Value.ID == saved.ID:
			newest = append(newest, all[i])
		}
	}
	return newest, saved
}

// LoginFiles returns the file names with which package trust reads the client certificate and key stored at path on one
// of the disks.
func (s *Set) LoginFiles(path string) trust.Files { return join.SealedNames(path, s.KeyFor(path)) }

// readLogin returns the PEM text of the disk's login, with the private key decrypted.
func (d *Disk) readLogin() ([]byte, error) {
	path := d.File(LoginFile)
	stored, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return d.Key().OpenPEM(path, stored)
}

// SaveLogin writes a new login to all disks. It fails if no write succeeds.
func (s *Set) SaveLogin(f *join.File) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	return s.WriteEach(func(d *Disk) error { return f.SaveSealed(d.File(LoginFile), d.Key()) })
}

// SpreadLogin copies the newest login, with these addresses of the metaservers, to all disks and to Config.ShareLogin.
func (s *Set) SpreadLogin(servers join.Servers) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	sources, _ := s.findLoginDisks()
	if len(sources) == 0 {
		return protocol.Errorf(protocol.Disk, "no disk has the login of this machine")
	}
	text, err := refreshLogin(sources, servers)
	if IsHung(err) {
		return nil // the next call tries again
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if s.cfg.ShareLogin != nil && !bytes.Equal(text, s.shared) {
		s.shared = text
		s.cfg.ShareLogin(text)
	}
	return s.WriteEach(func(d *Disk) error {
		old, _ := d.readLogin()
		if bytes.Equal(old, text) {
			return nil
		}
		return join.WriteSecret(d.File(LoginFile), d.Key().SealPEM(text))
	})
}

// refreshLogin saves the addresses on the first of sources that takes them, and returns the text of its login. If none
// does, it returns the text with the old addresses: a read-only disk must not keep the login from the others.
func refreshLogin(sources []*Disk, servers join.Servers) (text []byte, err error) {
	for _, d := range sources {
		err = d.SaveServers(servers)
		if err == nil {
			return hung.Call(&d.Reads, Timeout, d.readLogin)
		}
	}
	for _, d := range sources {
		text, err = hung.Call(&d.Reads, Timeout, d.readLogin)
		if err == nil {
			break
		}
	}
	return text, err
}

// SaveServers updates the addresses in the disk's client certificate file.
func (d *Disk) SaveServers(servers join.Servers) error {
	return d.write(Timeout, func() error {
		saved, err := join.Load(d.File(LoginFile))
		if err != nil {
			return err
		}
		if slices.Equal(saved.Servers.Client, servers.Client) && slices.Equal(saved.Servers.Admin, servers.Admin) {
			return nil
		}
		return join.SetServers(d.File(LoginFile), servers)
	})
}

// LoadJoinKey loads or creates the private key for joining. The key is saved for reuse after a crash, because each
// distinct key consumes one use of the join token.
func (s *Set) LoadJoinKey() (*ecdsa.PrivateKey, error) {
	d := s.All()[0]
	path := d.File(JoinKeyFile)
	saved, err := d.Key().ReadFile(path)
	if err == nil {
		key, err := x509.ParseECPrivateKey(saved)
		if err == nil {
			return key, nil
		}
	}
	key, err := join.NewKey()
	if err != nil {
		return nil, err
	}
	saved, err = x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, join.WriteSecret(path, d.Key().SealFile(JoinKeyFile, saved))
}
