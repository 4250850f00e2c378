// Package setupkey derives the id of an access key that a setup file declares by name only. The CLI generates such ids,
// and metaservers recognize them. It also has the name of a server's first key.
package setupkey

import (
	"crypto/sha256"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// FirstName is the name of the key that a server is started with.
const FirstName = "first key"

// DeriveID returns the id of the access key with this name. All machines derive the same id, so only one of them
// creates the key, and after a revocation the key's tombstone prevents them from creating it again.
func DeriveID(cluster protocol.ID, name string) string {
	sum := sha256.Sum256([]byte("ashlar setup key 1\x00" + cluster.String() + name))
	return access.MakeID([10]byte(sum[:]))
}
