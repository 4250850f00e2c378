package state

// These functions let the tests of package state_test write rows directly.
var (
	KeyBlock    = keyBlock
	KeyObject   = keyObject
	KeyInline   = keyInline
	KeyCluster  = keyCluster
	KeyNode     = keyNode
	KeyIdentity = keyIdentity
	KeyJob      = keyJob
	KeyTrash    = keyTrash
	KeyStripe   = keyStripe
	KeySweep    = keySweep
)

// KeyWork and KeyWorkDue return the two keys of one piece of work in the schedule.
func KeyWork(class, lane uint32, due int64, hash []byte) []byte {
	return keyWork(work{class, lane}, due, hash)
}

func KeyWorkDue(class, lane uint32, hash []byte) []byte {
	return keyWorkDue(work{class, lane}, hash)
}

// RankFallback lets the twin break ties as the state machine does.
var RankFallback = rankFallback

// TableSessions is the first byte of the keys of sessions.
const TableSessions = tableSessions

// The first bytes of the keys of rows that have an object.
const (
	TableObjects = tableObjects
	TableHistory = tableHistory
	TableTrash   = tableTrash
	TableSpans   = tableSpans
)

// TableInline is the first byte of the keys of inline content.
const TableInline = tableInline

// MaxPastNames and MaxDates are limits of the past.
const (
	MaxPastNames = maxPastNames
	MaxDates     = maxDates
)

// MaxFormerScan is maxFormerScan.
const MaxFormerScan = maxFormerScan

// CheckAsLarge is Check as it runs on tables that are too large for memory.
func CheckAsLarge(r Reader) error { return checkWithin(r, 0, func(int) {}) }

// FindImbalance is findImbalance.
var FindImbalance = findImbalance
