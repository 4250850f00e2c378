package protocol

import "crypto/sha256"

// The list of revoked certificates has the ids of their keys. It also has ids that stand for all certificates of a role
// that name a blockserver, whatever their keys: a disk may hold one that was replaced long ago. These ids are hashes,
// because a blockserver chooses its identity, and could otherwise choose the id of somebody else's key.

// NodeCertificates returns the id that revokes the certificates of the blockserver with this identity.
func NodeCertificates(identity ID) ID { return hashIdentity("block ", identity) }

// NodeLogins returns the id that revokes the logins which name the blockserver with this identity, as that of its
// machine does.
func NodeLogins(identity ID) ID { return hashIdentity("admin ", identity) }

func hashIdentity(role string, identity ID) ID {
	sum := sha256.Sum256(append([]byte(role), identity[:]...))
	return ID(sum[:len(ID{})])
}
