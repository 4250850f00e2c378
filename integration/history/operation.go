package history

import (
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Verb is the kind of an operation.
type Verb string

// The verbs.
const (
	Put    Verb = "put"
	Delete Verb = "delete"
	Get    Verb = "get"
	Stat   Verb = "stat"
	List   Verb = "list"
)

// Outcome is the answer that a client got.
type Outcome string

const (
	// Done: the operation succeeded.
	Done Outcome = "done"
	// Absent: there is no such object.
	Absent Outcome = "absent"
	// Gone: there is no such object any more. S3 does not say whether there was one.
	Gone Outcome = "gone"
	// Refused: the precondition was not met.
	Refused Outcome = "refused"
	// Unknown: the write may have happened, or may still happen.
	Unknown Outcome = "unknown"
	// Nothing: the write certainly did not happen, or the read got no answer.
	Nothing Outcome = "nothing"
)

// Level is the consistency level of a read.
type Level string

// The levels; writes are linearizable.
const (
	Linearizable Level = "linearizable"
	Session      Level = "session"
	Stale        Level = "stale"
)

// Condition is a precondition.
type Condition string

// The preconditions; the version is named in Operation.If, and the tag in Operation.IfTag.
const (
	Always    Condition = ""
	IfAbsent  Condition = "if-absent"
	IfVersion Condition = "if-version"
	IfTag     Condition = "if-tag"
)

// Open is the return time of an operation that has not ended.
const Open int64 = -1

// Operation is one call and its result. A history file has one per line.
type Operation struct {
	// ID numbers the operations of a history from 1, in the order of their calls.
	ID     int  `json:"id"`
	Client int  `json:"client"`
	Verb   Verb `json:"verb"`
	// Level is set for reads.
	Level Level `json:"level,omitempty"`
	// Key is the object's key, or the prefix of a listing.
	Key string `json:"key"`
	// Condition, If and IfTag are the precondition.
	Condition Condition        `json:"condition,omitempty"`
	If        protocol.Version `json:"if,omitzero"`
	IfTag     string           `json:"if_tag,omitempty"`
	// Tag, Size and Digest describe what a put writes.
	Tag    string        `json:"tag,omitempty"`
	Size   int64         `json:"size,omitempty"`
	Digest protocol.Hash `json:"digest,omitzero"`
	// Call and Return are nanoseconds since the history began; Return is Open for an
	// operation that has not ended.
	Call   int64 `json:"call"`
	Return int64 `json:"return"`

	Outcome Outcome `json:"outcome"`
	// Error is the kind and text of an error, for people.
	Error string `json:"error,omitempty"`
	// Seen is the object that a get or stat returned, or a put's acknowledgement.
	Seen *Seen `json:"seen,omitempty"`
	// Listed is the result of a listing, in its order.
	Listed []Seen `json:"listed,omitempty"`
}

// Seen is an object as a response described it. Fields that the response lacks are zero: S3 has no log versions, and
// its listings no tags. Only the metadata of an object that was composed of several others can lack the digest.
type Seen struct {
	// Key is set in listings.
	Key     string           `json:"key,omitempty"`
	Version protocol.Version `json:"version"`
	Tag     string           `json:"tag"`
	Size    int64            `json:"size"`
	// Digest is the hash of the bytes of a get, otherwise the hash in the object's metadata.
	Digest protocol.Hash `json:"digest"`
}

// IsRead reports whether the operation is a read.
func (o *Operation) IsRead() bool { return o.Verb == Get || o.Verb == Stat || o.Verb == List }

// IsAnswered reports whether the store answered; a refusal is an answer too.
func (o *Operation) IsAnswered() bool { return o.Outcome != Unknown && o.Outcome != Nothing }

// observations returns the objects that the answer showed.
func (o *Operation) observations() []Seen {
	switch {
	case !o.IsAnswered():
		return nil
	case o.Verb == List:
		return o.Listed
	case o.Seen != nil:
		return []Seen{{Key: o.Key, Version: o.Seen.Version, Tag: o.Seen.Tag, Size: o.Seen.Size, Digest: o.Seen.Digest}}
	}
	return nil
}

// PrefixOf returns the part of a key up to and including its last slash.
func PrefixOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }
