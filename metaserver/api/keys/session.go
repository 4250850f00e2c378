package keys

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// Session is the content of an STS session token. Sessions are not stored: each request reads the permissions from the
// rows that the token names.
type Session struct {
	// ID is the access key id of the session's credentials. Name is the name that the client chose. Subject is the
	// "sub" claim of the JWT that started the session, which ends with that person's user.
	ID, Name, Subject string
	// The session has the rights of Role if that is set, else of User, else of Key. These are ids, and belong to Owner.
	// Key is also set if the key only created the session.
	Owner, Role, User, Key string
	// Provider is the id of the OIDC provider that asserted Claims.
	Provider string
	Claims   map[string][]string
	// Parents has the ids of all users, roles and providers whose revocation also revokes the session.
	Parents []string
	// Limits are the session policies. Every entry must allow a request, in addition to the underlying permissions.
	Limits []Limit
	// Console is set for a web console sign-in. Chained is set if this STS session was created from another one.
	Console, Chained bool
	// Issued is the metadata version at which the STS session was authorized.
	Issued protocol.Version

	// keyMark identifies the secret of Key that created the session (markSecret).
	keyMark string
	// ends is the expiry, both as wall-clock time and as the elapsed time counted in the Raft log; whichever is reached
	// first applies. lastsMs is the STS session's duration in milliseconds.
	ends    state.KeyTimes
	lastsMs int64
}

// Limit is a set of session policies. It allows a request if one of them does.
type Limit struct {
	// Policy is the JSON text of an inline session policy, or empty.
	Policy string
	// Attached has the ids of named policies. That of a built-in one is its name.
	Attached []string
}
