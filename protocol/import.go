package protocol

// Limits on the progress checkpoints (cursors) that imports store with a bucket.
const (
	// MaxCursors bounds the number of import checkpoints per bucket.
	MaxCursors = 64
	// MaxCursorName and MaxCursorValue are in bytes.
	MaxCursorName  = 255
	MaxCursorValue = 4 << 10
	// MaxCursorPage bounds the number of import checkpoints in one response.
	MaxCursorPage = 128
)

// A checkpoint of `ashlar import` is named with one of these prefixes, followed by the source. The unfinished one
// exists only until an import run has scanned the whole bucket.
const (
	ImportCursor           = "import "
	UnfinishedImportCursor = "unfinished import "
)

// FirstCopyLevel is the feature level from which a bucket records that its first copy is not finished.
const FirstCopyLevel = 11

// That record begins with one of these commands.
const (
	FirstCopyByImport    = "import"
	FirstCopyByReplicate = "replicate"
)
