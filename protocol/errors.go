package protocol

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// Kind is the permanent number of an error's kind. It is sent over the wire and stored
// with results in the log, so kinds are only ever appended.
type Kind uint16

// The kinds. Callers branch on the kind; the text is for people.
const (
	// Internal: something unexpected failed inside a server; see its log.
	Internal Kind = 1
	// InvalidArgument: the request is invalid; repeating it cannot help.
	InvalidArgument Kind = 2
	// NotFound: no such object, block, upload or path.
	NotFound Kind = 3
	// PreconditionFailed: the condition of if-absent or if-version was not met.
	PreconditionFailed Kind = 4
	// HashMismatch: the bytes do not match their hash.
	HashMismatch Kind = 5
	// TooLarge: over a named limit.
	TooLarge Kind = 6
	// ShortBody: the body ended before its declared length.
	ShortBody Kind = 7
	// SizeExceeded: compressed bytes decode to more than was declared or allowed.
	SizeExceeded Kind = 8
	// NotLeader: ask the leader. Error.Leader has its address if it is known.
	NotLeader Kind = 9
	// Unavailable: the server could not do it now. Nothing was changed; try again.
	Unavailable Kind = 10
	// UnknownOutcome: the request may have taken effect or may still do so. A retry is
	// safe only with the same session and sequence number.
	UnknownOutcome Kind = 11
	// WrongCluster: the other side belongs to another cluster.
	WrongCluster Kind = 12
	// SessionExpired: the client session was closed or has expired; none of its requests runs any more.
	SessionExpired Kind = 13
	// StaleRequest: the sequence number is below the session's window.
	StaleRequest Kind = 14
	// ClaimsRefused: the hashes in Error.Refused have too few valid write acknowledgements. Ask a metaserver for the
	// current version, store or touch these blocks with it, and commit again.
	ClaimsRefused Kind = 15
	// Busy: a queue or pool is at its limit. Nothing was changed; try again later.
	Busy Kind = 16
	// Full: the disk or node has no space left.
	Full Kind = 17
	// Quarantined: this copy was found corrupt and moved to quarantine.
	Quarantined Kind = 18
	// Corrupt: stored bytes fail their checksum.
	Corrupt Kind = 19
	// Unsupported: an unknown command, format or media type.
	Unsupported Kind = 20
	// LimitExceeded: a count (sessions, pages) is at its named limit.
	LimitExceeded Kind = 21
	// NotRegistered: the node has not been registered since its start.
	NotRegistered Kind = 22
	// Removed: this node was removed from the cluster for good.
	Removed Kind = 23
	// Changed: the object or row changed since the request was prepared.
	Changed Kind = 24
	// DataLost: no copy with good bytes could be read.
	DataLost Kind = 25
	// OrderRefused: the order has an old generation or term, or comes from another
	// cluster.
	OrderRefused Kind = 26
	// RangeInvalid: the requested range lies outside the content.
	RangeInvalid Kind = 27
	// MethodNotAllowed: the path exists, but not for this HTTP method.
	MethodNotAllowed Kind = 28
	// Canceled: the caller canceled the request.
	Canceled Kind = 29
	// Unauthorized: the identity is missing or wrong.
	Unauthorized Kind = 30
	// LayoutUnready: fewer blockservers are known than a write needs.
	LayoutUnready Kind = 31
	// Disk: the disk failed a read, write or sync; nothing was acknowledged.
	Disk Kind = 32
	// NoSuchBucket: the bucket does not exist, or it was deleted and created again.
	NoSuchBucket Kind = 33
	// BucketExists: a bucket with this name exists already.
	BucketExists Kind = 34
	// BucketNotEmpty: the bucket still has objects.
	BucketNotEmpty Kind = 35
	// NotAdopted: a gateway keeps the bucket's settings outside the log. Migrate them first (adopt the bucket).
	NotAdopted Kind = 36
	// MalformedPolicy: a policy is invalid, or uses something that is not supported.
	MalformedPolicy Kind = 37
	// ACLsDisabled: the object ownership of the bucket turns access control lists off.
	ACLsDisabled Kind = 38
	// Locked: object lock forbids it. The detail says for how long.
	Locked Kind = 39
	// NoObjectLock: the bucket does not have object lock.
	NoObjectLock Kind = 40
	// NeedsVersioning: object lock, and imports of version ids, need a bucket with versioning.
	NeedsVersioning Kind = 41
	// TicketRefused: a gateway's delegation ticket has expired, or its key has. The gateway requests a new ticket.
	TicketRefused Kind = 42
	// QuotaExceeded: the write would take a bucket or its owner above a quota. The detail names the quota.
	QuotaExceeded Kind = 43
	// Conflict: an import would replace or hide an object that was written in this cluster.
	Conflict Kind = 44
	// VersionExists: the bucket already has the version that is being imported.
	VersionExists Kind = 45
	// CursorExpired: the change feed lacks events after this cursor. Take a new cursor, then list the bucket again.
	CursorExpired Kind = 46
	// NoFeed: the bucket has no change feed.
	NoFeed Kind = 47
	// ReadOnly: the bucket is a published snapshot, which cannot change.
	ReadOnly Kind = 48
	// BeyondHorizon: the bucket cannot be read at this version. No snapshot has it, and no trash goes back so far.
	BeyondHorizon Kind = 49
	// Incomplete: a fork or a restore has not brought all objects into the bucket, so what is absent there may exist.
	Incomplete Kind = 50

	kindEnd Kind = 51
)

// kinds maps each kind to its stable name and HTTP status.
var kinds = [kindEnd]struct {
	name   string
	status int
}{
	0:                  {"none", 500},
	Internal:           {"internal", 500},
	InvalidArgument:    {"invalid-argument", 400},
	NotFound:           {"not-found", 404},
	PreconditionFailed: {"precondition-failed", 412},
	HashMismatch:       {"hash-mismatch", 422},
	TooLarge:           {"too-large", 413},
	ShortBody:          {"short-body", 400},
	SizeExceeded:       {"size-exceeded", 413},
	NotLeader:          {"not-leader", 421},
	Unavailable:        {"unavailable", 503},
	UnknownOutcome:     {"unknown-outcome", 504},
	WrongCluster:       {"wrong-cluster", 409},
	SessionExpired:     {"session-expired", 410},
	StaleRequest:       {"stale-request", 409},
	ClaimsRefused:      {"claims-refused", 409},
	Busy:               {"busy", 429},
	Full:               {"full", 507},
	Quarantined:        {"quarantined", 410},
	Corrupt:            {"corrupt", 500},
	Unsupported:        {"unsupported", 415},
	LimitExceeded:      {"limit-exceeded", 429},
	NotRegistered:      {"not-registered", 503},
	Removed:            {"removed", 403},
	Changed:            {"changed", 409},
	DataLost:           {"data-lost", 502},
	OrderRefused:       {"order-refused", 409},
	RangeInvalid:       {"range-invalid", 416},
	MethodNotAllowed:   {"method-not-allowed", 405},
	Canceled:           {"canceled", 499},
	Unauthorized:       {"unauthorized", 401},
	LayoutUnready:      {"layout-unready", 503},
	Disk:               {"disk", 500},
	NoSuchBucket:       {"no-such-bucket", 404},
	BucketExists:       {"bucket-exists", 409},
	BucketNotEmpty:     {"bucket-not-empty", 409},
	NotAdopted:         {"not-adopted", 409},
	MalformedPolicy:    {"malformed-policy", 400},
	ACLsDisabled:       {"acls-disabled", 400},
	Locked:             {"locked", 403},
	NoObjectLock:       {"no-object-lock", 409},
	NeedsVersioning:    {"needs-versioning", 409},
	TicketRefused:      {"ticket-refused", 401},
	ReadOnly:           {"read-only", 403},
	QuotaExceeded:      {"quota-exceeded", 403},
	CursorExpired:      {"cursor-expired", 410},
	NoFeed:             {"no-feed", 409},
	Conflict:           {"conflict", 409},
	VersionExists:      {"version-exists", 409},
	BeyondHorizon:      {"beyond-horizon", 410},
	Incomplete:         {"incomplete", 409},
}

// String returns the stable name, as in the `kind` of a problem+json body.
func (k Kind) String() string {
	if k < kindEnd {
		return kinds[k].name
	}
	return fmt.Sprintf("kind-%d", uint16(k))
}

// HTTPStatus returns the HTTP status for k.
func (k Kind) HTTPStatus() int {
	if k < kindEnd {
		return kinds[k].status
	}
	return 500
}

// ParseKind returns the kind with this stable name. An unknown name, for example from a
// newer server, is Internal.
func ParseKind(name string) Kind {
	for k := Internal; k < kindEnd; k++ {
		if kinds[k].name == name {
			return k
		}
	}
	return Internal
}

// Error is the type of every error that one role returns to another. errors.Is treats two
// Errors of the same kind as equal.
type Error struct {
	Kind Kind
	// Detail says what failed and what to do next.
	Detail string
	// Leader is the client address of the leader, if known; only with NotLeader.
	Leader string
	// Refused lists the refused hashes; only with ClaimsRefused.
	Refused []Hash
	// LacksBucket means that the object's bucket does not exist either; only with NotFound. The error then also matches
	// NoSuchBucket.
	LacksBucket bool
	// Cluster is the cluster of the other side, if known; only with WrongCluster. It is
	// not part of the body, because every response has it in a header.
	Cluster ID
	// RequestID is the id of the failed request in the server's log, if known.
	RequestID string
	// Err is the cause inside this process; it is not sent.
	Err error
}

// Errorf returns an Error; a %w operand becomes its cause.
func Errorf(kind Kind, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Kind: kind, Detail: err.Error(), Err: errors.Unwrap(err)}
}

// Error prints the kind, the detail and the request id.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Kind.String())
	if e.Detail != "" {
		b.WriteString(": ")
		b.WriteString(e.Detail)
	}
	if e.RequestID != "" {
		b.WriteString(" (request ")
		b.WriteString(e.RequestID)
		b.WriteString(")")
	}
	return b.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target has the same kind, or is the error of package fs for this kind.
func (e *Error) Is(target error) bool {
	switch target {
	case fs.ErrNotExist:
		return e.Kind == NotFound || e.Kind == NoSuchBucket
	case fs.ErrExist:
		return e.Kind == BucketExists || e.Kind == VersionExists
	case fs.ErrPermission:
		return e.Kind == Unauthorized || e.Kind == Locked || e.Kind == ReadOnly
	case fs.ErrInvalid:
		return e.Kind == InvalidArgument
	}
	var t *Error
	if !errors.As(target, &t) {
		return false
	}
	if e.LacksBucket && t.Kind == NoSuchBucket {
		return true
	}
	return t.Kind == e.Kind
}

// KindOf returns the kind of the first Error in err's chain: 0 for nil, Internal if there
// is none.
func KindOf(err error) Kind {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return Internal
}

// AsError returns the first Error in err's chain. It wraps any other error as Internal
// and returns nil for nil.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Kind: Internal, Detail: err.Error(), Err: err}
}
