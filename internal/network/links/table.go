package links

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Entry is the row of one metaserver about another, as they exchange it.
type Entry struct {
	Row
	// Peer is the id of the other metaserver, and Address its port at which a call has last failed or been late.
	Peer, Address string
	// Age is the time since the first of those calls.
	Age time.Duration
}

// PortError is the failure of a call to one of a peer's ports.
type PortError struct {
	Address string
	Err     error
}

// Error names the port and the cause.
func (e *PortError) Error() string { return e.Address + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *PortError) Unwrap() error { return e.Err }

// IsBroken reports whether either of two metaservers says that it cannot reach the other. Neither an election nor a client
// needs the admin port.
func IsBroken(a, b *pb.MetaMember) bool {
	misses := func(from, to *pb.MetaMember) bool {
		return slices.ContainsFunc(from.GetBadLinks(), func(l *pb.Link) bool {
			return l.GetMember() == to.GetId() && l.GetState() == pb.Link_BROKEN && l.GetAddress() != to.GetAdminAddress()
		})
	}
	return misses(a, b) || misses(b, a)
}

// CountElectors returns the most votes that one of the voters can get: its own, and those of the voters that it reaches.
// Raft needs no links between the followers.
func CountElectors[V any](voters []V, isBroken func(a, b V) bool) (most int) {
	for i, candidate := range voters {
		votes := 0
		for j, voter := range voters {
			if i == j || !isBroken(candidate, voter) {
				votes++
			}
		}
		most = max(most, votes)
	}
	return most
}
