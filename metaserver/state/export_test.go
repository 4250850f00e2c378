package state

import "github.com/ashlar/ashlar/protocol"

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

// CheckStop applies the rule that decides whether an operator may stop a node.
func CheckStop(r Reader, id uint32) error {
	cluster, err := ClusterRow(r)
	if err != nil {
		return err
	}
	nodes, err := readNodes(r)
	if err != nil {
		return err
	}
	if !IsMember(findNode(nodes, id)) {
		return protocol.Errorf(protocol.NotFound, "no node has number %d", id)
	}
	return guardStop(cluster, nodes, id)
}

// FindDamagedObjects is FindObjectsWith for the blocks that are lost although all nodes work.
func FindDamagedObjects(r Reader, after []byte, limit int) (HolderPage, error) {
	j, err := newDamageJudge(r, Outage{}, nil)
	if err != nil {
		return HolderPage{}, err
	}
	return j.findObjects(after, limit)
}
