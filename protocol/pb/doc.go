// Package pb holds the messages that servers and clients exchange. They are generated from the
// .proto files, which describe every message and field: wire_FEATURE.proto for each feature, and
// wire.proto for what the features share. After a change, run `make generate`; the rules test
// fails while the generated code is out of date.
package pb
