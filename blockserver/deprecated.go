package blockserver

// DefaultMaxConnsPerAddress is the value that Config.MaxConnsPerAddress had in the first release.
//
// Deprecated: leave the field 0.
const DefaultMaxConnsPerAddress = 512
