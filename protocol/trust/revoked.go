package trust

import (
	"crypto/sha256"
	"crypto/x509"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// IDOf returns the id by which a certificate is revoked: the first half of the SHA-256 hash of its public
// key.
func IDOf(cert *x509.Certificate) protocol.ID {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return protocol.ID(sum[:len(protocol.ID{})])
}

// Revoke makes s refuse these certificates too from now on, also on connections that are open.
func (s *Source) Revoke(ids []protocol.ID) {
	for len(ids) > 0 {
		old, revoked := s.revoked.Load(), map[protocol.ID]bool{}
		if old != nil {
			maps.Copy(revoked, *old)
		}
		for _, id := range ids {
			revoked[id] = true
		}
		if old != nil && len(revoked) == len(*old) || s.revoked.CompareAndSwap(old, &revoked) {
			return
		}
	}
}

// RevokeList is like Revoke for concatenated ids, as metaservers send them.
func (s *Source) RevokeList(packed []byte) {
	var ids []protocol.ID
	for id := range slices.Chunk(packed, len(protocol.ID{})) {
		if len(id) == len(protocol.ID{}) {
			ids = append(ids, protocol.ID(id))
		}
	}
	s.Revoke(ids)
}

// CountRevoked returns how many certificates are revoked.
func (s *Source) CountRevoked() int {
	if revoked := s.revoked.Load(); revoked != nil {
		return len(*revoked)
	}
	return 0
}

// HasRevoked reports whether s refuses the certificate with this id.
func (s *Source) HasRevoked(id protocol.ID) bool {
	revoked := s.revoked.Load()
	return revoked != nil && (*revoked)[id]
}

// checkRevoked returns an error that says how the holder gets another certificate, which depends on the role.
func (s *Source) checkRevoked(id protocol.ID, name Name) error {
	if err := s.checkRemoved(name); err != nil || !s.HasRevoked(id) {
		return err
	}
	next := "`ashlar login` gets a new one"
	switch name.Role {
	case Block:
		next = "to use this blockserver again, start it with --join and a new --token of the role block, which `ashlar token create --role block` makes; it keeps its blocks"
	case Meta:
		next = "this metaserver makes itself a new one if its cluster has a CA of its own"
	}
	return protocol.RefusedRevoked.Errorf("the certificate %s was revoked; %s. With a CA that you manage, issue one for a new key", id, next)
}

// checkRemoved refuses a certificate that names a removed blockserver. That server gets Removed, which ends its retries.
func (s *Source) checkRemoved(name Name) error {
	if name.ID == "" || name.Role&(Block|Admin) == 0 || s.CountRevoked() == 0 {
		return nil
	}
	identity, err := protocol.ParseID(name.ID)
	switch {
	case err != nil: // the name of a person
	case name.Role == Block && s.HasRevoked(protocol.NodeCertificates(identity)):
		return protocol.Errorf(protocol.Removed, "the node of this blockserver was removed; its machine may join as a new node, with a new identity")
	case name.Role == Admin && s.HasRevoked(protocol.NodeLogins(identity)):
		return protocol.RefusedRevoked.Errorf("this login was revoked, because its machine was removed from the cluster; `ashlar login` gets a new one")
	}
	return nil
}
