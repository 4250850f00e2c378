// Package securerandom makes ids and secrets from the system's secure random source. It returns no
// errors: crypto/rand ends the process if that source fails.
package securerandom

import (
	"crypto/rand"

	"github.com/ashlar/ashlar/protocol"
)

// Bytes returns n random bytes.
func Bytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// ID returns a random id, which is unique in practice.
func ID() protocol.ID { return protocol.ID(IDBytes()) }

// IDBytes returns a new random id as a byte slice, for protobuf messages.
func IDBytes() []byte { return Bytes(len(protocol.ID{})) }
