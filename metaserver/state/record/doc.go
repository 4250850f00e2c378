// Package record has the generated types of log entries and of the rows of the metadata
// state. They are described in record.proto. Run `make generate` after changing it.
// [Entry.UnmarshalLevel1] decodes an entry with only the fields of the first release.
package record
