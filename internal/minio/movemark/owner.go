package movemark

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// Package moving explains who owns a name. This file has what the leader needs to tell that from the log.

// MarkPrefix begins the names of all marks in protocol.GatewayBucket.
const MarkPrefix = RecordPrefix + "marks/"

// The kinds of marks, as their names spell them.
const (
	Kept        = "kept"
	Overwritten = "overwritten"
	Taken       = "taken"
)

// NameMark returns the name of the object that marks a name of a bucket.
func NameMark(bucket, name, kind string) string {
	return fmt.Sprintf("%s%s/%s/%x", MarkPrefix, bucket, kind, sha256.Sum256([]byte(name)))
}

// Name is what decides who owns a name that MinIO has.
type Name struct {
	// IsTaken and IsKept say which marks the name has, and IsPassed that the cursor has passed it.
	IsTaken, IsKept, IsPassed bool
}

// IsAshlars is the rule of ownership, for the moving server and for the leader.
func (n Name) IsAshlars() bool {
	isAshlarsByCursor := n.IsPassed && !n.IsKept
	return n.IsTaken || isAshlarsByCursor
}

// Passed is the cursor of the move.
type Passed struct{ Bucket, Name string }

// ReadPassed finds the cursor in the move's record. A record that cannot be read has passed nothing.
func ReadPassed(record []byte) Passed {
	var parsed struct {
		Phase  string
		Passed struct {
			Last struct {
				Bucket string
				Name   []byte
			}
		}
	}
	if json.Unmarshal(record, &parsed) != nil || parsed.Phase != "serving-both" { // Before that phase, the cursor can go back.
		return Passed{}
	}
	return Passed{parsed.Passed.Last.Bucket, string(parsed.Passed.Last.Name)}
}

// Includes reports whether the cursor has passed a name.
func (p Passed) Includes(bucket, name string) bool {
	if bucket == p.Bucket {
		return name <= p.Name
	}
	return bucket < p.Bucket
}
