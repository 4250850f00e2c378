package history

import (
	"fmt"

	"github.com/ashlar/ashlar/protocol"
)

// register is the state of one key. The zero register never had an object.
type register struct {
	present bool
	tag     string
	digest  protocol.Hash
	// version is the version of the present object. It is zero if unknown: after a write
	// whose version nobody has read.
	version protocol.Version
	// last is the highest version that the key is known to have had.
	last protocol.Version
}

// step returns the register after an operation that takes effect now. It returns false if
// the operation could not get its answer now.
func (s register) step(o *Operation) (register, bool) {
	switch o.Verb {
	case Put:
		return s.put(o)
	case Delete:
		return s.delete(o)
	}
	switch o.Outcome {
	case Absent:
		return s, !s.present
	case Refused:
		return s, s.present && s.version != o.If
	}
	if o.Condition == IfVersion && o.Seen.Version != o.If {
		return s, false
	}
	return s.matches(o.Seen)
}

func (s register) put(o *Operation) (register, bool) {
	holds := s.conditionHolds(o)
	after := register{present: true, tag: o.Tag, digest: o.Digest, last: s.last}
	switch {
	case o.Outcome == Refused:
		return s, !holds
	case o.Seen == nil && !holds: // The outcome is unknown, so it may have been refused.
		return s, true
	case o.Seen == nil || o.Seen.Version.IsZero():
		return after, holds
	}
	after.version, after.last = o.Seen.Version, o.Seen.Version
	return after, holds && s.last.Less(o.Seen.Version)
}

func (s register) delete(o *Operation) (register, bool) {
	holds := s.present && s.conditionHolds(o)
	gone := register{last: s.last}
	switch o.Outcome {
	case Absent:
		return s, !s.present
	case Gone:
		return gone, true
	case Refused:
		return s, s.present && !s.conditionHolds(o)
	case Unknown:
		if !holds {
			return s, true
		}
	}
	return gone, holds
}

// conditionHolds checks the precondition. An unknown version fails every IfVersion: a
// client that names a version has read it, and then it is known.
func (s register) conditionHolds(o *Operation) bool {
	switch o.Condition {
	case IfAbsent:
		return !s.present
	case IfVersion:
		return s.present && s.version == o.If
	case IfTag:
		return s.present && s.tag == o.IfTag
	}
	return true
}

// matches checks that an answer describes the register's object, and learns its version
// if it was unknown.
func (s register) matches(seen *Seen) (register, bool) {
	same := s.tag == seen.Tag || seen.Tag == "" && s.digest == seen.Digest
	if !s.present || !same || seen.Version.IsZero() {
		return s, s.present && same
	}
	if s.version.IsZero() {
		known := s.last.Less(seen.Version)
		s.version, s.last = seen.Version, seen.Version
		return s, known
	}
	return s, s.version == seen.Version
}

func (s register) String() string {
	if !s.present {
		return "absent"
	}
	return fmt.Sprintf("%s at %s", s.tag, s.version)
}
