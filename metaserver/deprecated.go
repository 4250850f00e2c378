package metaserver

import "github.com/ashlar/ashlar/metaserver/state"

// FeatureLevel is the highest feature level that this build supports.
//
// Deprecated: use [state.FeatureLevel].
const FeatureLevel = state.FeatureLevel

// These are the values that Config.Concurrency and Config.ConnsPerAddress had in the first release.
//
// Deprecated: leave the fields 0.
const (
	DefaultConcurrency     = 8192
	DefaultConnsPerAddress = 4096
)
