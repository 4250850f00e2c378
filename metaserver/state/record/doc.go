// Package record has the generated types of log entries and of the rows of the metadata
// state. record_FEATURE.proto describes those of one feature, and record.proto the entry and the
// list of all commands. Run `make generate` after a change.
// [Entry.UnmarshalAtLevel] decodes an entry with only the fields that a feature level has.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
package record
