package outage

import (
	"errors"

	"github.com/ashlar/ashlar/protocol"
)

// Class says what may follow an error.
type Class int

const (
	// Permanent: another attempt would fail too, or an operator must act first.
	Permanent Class = iota
	// Transient: nothing has changed, and another attempt may succeed. The fault may lie with the item or with its side.
	Transient
	// Outage is like Transient, but the error itself shows that the fault lies with the side.
	Outage
	// OutcomeUnknown: the change may have taken effect.
	OutcomeUnknown
)

var classes = map[protocol.Kind]Class{
	protocol.UnknownOutcome: OutcomeUnknown,

	protocol.Unavailable:    Transient,
	protocol.NotLeader:      Transient,
	protocol.Busy:           Transient,
	protocol.SessionExpired: Transient,
	protocol.ClaimsRefused:  Transient,
	protocol.StaleRequest:   Transient,
	protocol.LayoutUnready:  Transient,
	protocol.NotRegistered:  Transient,
	protocol.ShortBody:      Transient,

	protocol.Internal:           Permanent,
	protocol.InvalidArgument:    Permanent,
	protocol.NotFound:           Permanent,
	protocol.PreconditionFailed: Permanent,
	protocol.HashMismatch:       Permanent,
	protocol.TooLarge:           Permanent,
	protocol.SizeExceeded:       Permanent,
	protocol.WrongCluster:       Permanent,
	protocol.Full:               Permanent,
	protocol.Quarantined:        Permanent,
	protocol.Corrupt:            Permanent,
	protocol.Unsupported:        Permanent,
	protocol.LimitExceeded:      Permanent,
	protocol.Removed:            Permanent,
	protocol.Changed:            Permanent,
	protocol.DataLost:           Permanent,
	protocol.OrderRefused:       Permanent,
	protocol.RangeInvalid:       Permanent,
	protocol.MethodNotAllowed:   Permanent,
	protocol.Canceled:           Permanent,
	protocol.Unauthorized:       Permanent,
	protocol.Disk:               Permanent,
	protocol.NoSuchBucket:       Permanent,
	protocol.BucketExists:       Permanent,
	protocol.BucketNotEmpty:     Permanent,
	protocol.NotAdopted:         Permanent,
	protocol.MalformedPolicy:    Permanent,
	protocol.ACLsDisabled:       Permanent,
	protocol.Locked:             Permanent,
	protocol.NoObjectLock:       Permanent,
	protocol.NeedsVersioning:    Permanent,
	protocol.TicketRefused:      Permanent,
	protocol.QuotaExceeded:      Permanent,
	protocol.Conflict:           Permanent,
	protocol.VersionExists:      Permanent,
	protocol.CursorExpired:      Permanent,
	protocol.NoFeed:             Permanent,
	protocol.ReadOnly:           Permanent,
	protocol.BeyondHorizon:      Permanent,
	protocol.Incomplete:         Permanent,
}

type marked struct {
	error
	class Class
}

func (m marked) Unwrap() error { return m.error }

// Mark gives err a class, whatever its kind and its earlier marks are. It returns nil for nil.
func Mark(err error, class Class) error {
	if err == nil {
		return nil
	}
	return marked{err, class}
}

// Classify returns the class of an error. One without a kind or a mark, such as that of a local file, is Permanent.
func Classify(err error) Class {
	if m, found := errors.AsType[marked](err); found {
		return m.class
	}
	class := classes[protocol.KindOf(err)]
	switch obstacle, found := errors.AsType[*protocol.Obstacle](err); {
	case found && obstacle.Lasting:
		return Permanent
	case found && class == Transient:
		return Outage
	}
	return class
}

// IsTemporary reports whether a later run may succeed where err has occurred, even if this run has stopped trying.
func IsTemporary(err error) bool { return classes[protocol.KindOf(err)] != Permanent }
