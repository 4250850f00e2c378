// Package importrecord has the record in which `ashlar import` reports to `ashlar doctor` that a bucket differs from
// its source. The record is the value of the cursor protocol.UnfinishedImportCursor, which stays until a run leaves
// nothing out.
package importrecord

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
)

// maxExample bounds Record.Example, in bytes, so that an encoded record fits the size limit of a cursor's value.
const maxExample = 300

// Record is the outcome of an import, stored as JSON. The zero value is an unfinished import of the whole bucket.
type Record struct {
	Ended bool `json:"ended,omitempty"`
	// Prefix is the common prefix of the object names that the import covered.
	Prefix []byte `json:"prefix,omitempty"`
	// Problems counts what is missing, and Warnings what is left out without loss of data or of its protection.
	Problems int64 `json:"problems,omitempty"`
	Warnings int64 `json:"warnings,omitempty"`
	// OfVersions means that some problems concern object versions, so an import that compares only listings may not
	// detect them.
	OfVersions bool `json:"of_versions,omitempty"`
	// OfVerify means that some of the problems can be detected only by an import with verification.
	OfVerify bool `json:"of_verify,omitempty"`
	// Example is the first problem, or else the first warning.
	Example string `json:"example,omitempty"`
}

// Decode treats an unreadable value as an unfinished run. Older releases store no value.
func Decode(value []byte) (r Record) {
	if json.Unmarshal(value, &r) != nil {
		return Record{}
	}
	return r
}

// Encode returns the record as JSON, with Example truncated to maxExample bytes.
func (r Record) Encode() []byte {
	if len(r.Example) > maxExample {
		r.Example = strings.ToValidUTF8(r.Example[:maxExample], "") + "..."
	}
	value, _ := json.Marshal(r) // It has only numbers and text.
	return value
}

// IsClean reports whether the run has finished without problems or warnings.
func (r Record) IsClean() bool { return r.Ended && r.Problems+r.Warnings == 0 }

// Covers reports whether the import recorded in r examined all object names that the earlier record covers.
func (r Record) Covers(earlier Record) bool { return bytes.HasPrefix(earlier.Prefix, r.Prefix) }

// Join merges two records. They may count the same problems, so the resulting numbers are lower bounds.
func (r Record) Join(other Record) Record {
	switch {
	case other.IsClean():
		return r
	case r.IsClean():
		return other
	case r.Problems == 0 && other.Problems > 0:
		r.Example = other.Example
	}
	for !r.Covers(other) {
		r.Prefix = r.Prefix[:len(r.Prefix)-1]
	}
	r.Ended, r.OfVersions, r.Example = r.Ended && other.Ended, r.OfVersions || other.OfVersions, cmp.Or(r.Example, other.Example)
	r.OfVerify = r.OfVerify || other.OfVerify
	r.Problems, r.Warnings = max(r.Problems, other.Problems), max(r.Warnings, other.Warnings)
	return r
}
