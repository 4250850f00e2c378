package link

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/protocol"
)

// HelloSize is the fixed length of a Hello in bytes.
const HelloSize = 88

// maxID bounds a member's id inside a Hello.
const maxID = 63

// helloFormat is the version of the handshake's wire format, and of the protocol that follows it.
const helloFormat = 1

// magic is the beginning of every Hello.
const magic = "ASHR"

// Role says what a connection is for. The numbers are sent to other members, so they never
// change.
type Role uint8

// The connection types that the Raft port serves.
const (
	// RoleRaft carries hashicorp/raft's calls.
	RoleRaft Role = 1
	// RoleTerm carries TermRequests.
	RoleTerm Role = 2
	// RoleMark carries one state checksum (Mark) from the responding member.
	RoleMark Role = 3
	// roleRetired is not served any more.
	roleRetired Role = 4
	// RoleProcess carries the random id of the responding process (Process).
	RoleProcess Role = 5
	// roleKept carries what the responding member has kept of a snapshot whose transfer broke (Kept).
	roleKept Role = 6
	// roleReport carries a Report from the responding end, and one more for each request.
	roleReport Role = 7
	// roleLeader is RoleTerm, with what a leader has committed after each response (TermAnswer.Commit).
	roleLeader Role = 8
)

// Status is the response to a caller's Hello. The numbers are sent to other members, so they
// never change.
type Status uint8

// The caller's own Hello has StatusOK or statusDescribes.
const (
	StatusOK Status = 0
	// StatusWrongCluster means that the caller belongs to another cluster, or to none.
	StatusWrongCluster Status = 1
	// StatusNotReady means that this member does not know its cluster yet.
	StatusNotReady Status = 2
	// StatusBusy means that this member has as many connections as it may have, or is muted.
	StatusBusy Status = 3
	// StatusUnsupported means that the role or format is unknown.
	StatusUnsupported Status = 4
	// StatusRemoved means that this member leads the group, and the caller is not a member.
	StatusRemoved Status = 5
	// StatusUnauthorized means that the caller's certificate is not for this metaserver.
	StatusUnauthorized Status = 6
	// statusDescribes in the dialer's Hello means that the dialer wants a process description (Peer).
	// In the response to such a dialer, it means that a Peer follows.
	statusDescribes Status = 7
)

// Hello opens a connection, in both directions:
//
//	offset size
//	     0    4  "ASHR"
//	     4    1  format, 1
//	     5    1  role
//	     6    1  status
//	     7    1  length of the member id, 1 to 63
//	     8   16  cluster id
//	    24   64  member id, padded with zeros
type Hello struct {
	Role    Role
	Status  Status
	Cluster protocol.ID
	// ID is the sender's member id.
	ID string
}

// Append appends the hello in the layout above. The id must have 1 to 63 bytes.
func (h Hello) Append(b []byte) []byte {
	var out [HelloSize]byte
	copy(out[:], magic)
	out[4], out[5], out[6], out[7] = helloFormat, byte(h.Role), byte(h.Status), byte(min(len(h.ID), maxID))
	copy(out[8:24], h.Cluster[:])
	copy(out[24:24+maxID], h.ID)
	return append(b, out[:]...)
}

// ParseHello parses exactly what Append writes. It returns Unsupported for another format,
// and InvalidArgument for any other difference.
func ParseHello(b []byte) (Hello, error) {
	if len(b) != HelloSize || string(b[:4]) != magic {
		return Hello{}, protocol.Errorf(protocol.InvalidArgument, "raft port: invalid handshake")
	}
	if b[4] != helloFormat {
		return Hello{}, protocol.Errorf(protocol.Unsupported, "raft port: the handshake has format %d, and this build needs %d", b[4], helloFormat)
	}
	n := int(b[7])
	if n == 0 || n > maxID || !isZero(b[24+n:]) {
		return Hello{}, protocol.Errorf(protocol.InvalidArgument, "raft port: the handshake has an invalid member id")
	}
	return Hello{Role: Role(b[5]), Status: Status(b[6]), Cluster: protocol.ID(b[8:24]), ID: string(b[24 : 24+n])}, nil
}

func isZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// termRequestSize and termAnswerSize are the lengths in bytes of a query for a member's Raft term, and of its response.
const (
	termRequestSize = 8
	termAnswerSize  = 32
	// leaderAnswerSize is the length of a response for roleLeader.
	leaderAnswerSize = termAnswerSize + 16
)

// TermAnswer is what a member reports about itself, at one moment after the request has
// arrived. Encoded, big endian:
//
//	sequence uint64 │ term uint64 │ last log index uint64 │ applied index uint64
//
// A request has only the sequence number. On a connection of [Layer.DialLeader], this follows:
//
//	commit index uint64 │ voters uint64
type TermAnswer struct {
	// Term is the member's current term. It has voted in no higher one.
	Term uint64
	// LastLog is the index of its last log entry. Applied is the index of the last entry
	// that it has given to its state.
	LastLog, Applied uint64
	// Commit is the member's commit index if it leads in Term and has applied an entry of that term, and otherwise 0.
	// Voters is then a hash of the voters in its latest configuration.
	Commit, Voters uint64
}

func appendTermAnswer(b []byte, seq uint64, a TermAnswer) []byte {
	b = binary.BigEndian.AppendUint64(b, seq)
	b = binary.BigEndian.AppendUint64(b, a.Term)
	b = binary.BigEndian.AppendUint64(b, a.LastLog)
	return binary.BigEndian.AppendUint64(b, a.Applied)
}

func parseTermAnswer(b []byte) (seq uint64, a TermAnswer) {
	a = TermAnswer{
		Term:    binary.BigEndian.Uint64(b[8:]),
		LastLog: binary.BigEndian.Uint64(b[16:]),
		Applied: binary.BigEndian.Uint64(b[24:]),
	}
	if len(b) == leaderAnswerSize {
		a.Commit, a.Voters = binary.BigEndian.Uint64(b[32:]), binary.BigEndian.Uint64(b[40:])
	}
	return binary.BigEndian.Uint64(b), a
}
