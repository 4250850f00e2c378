package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Objects can fall below their bucket's replication factor although the bucket does not change: when the cluster's
// factor changes, and the object or its bucket follows it but the other does not. A factor that was raised below feature
// level 10 has left such objects too. A cluster may have more buckets than one log entry can touch, so a search visits
// them in steps, and begins a conversion (stripe_convert.go) of each that may have such objects. From feature level 11
// on, the object or its bucket may also have an erasure code, because a conversion without consent leaves such objects.
//
// The search is stored as the conversion of the bucket with the empty name. Its cursor is the last bucket that it has
// visited.

// allBuckets is the bucket name of the search.
const allBuckets = ""

// raisesCopiesLevel is the feature level from which conversions give existing objects a higher replication factor.
const raisesCopiesLevel = 10

func levelOfConvertStep(q *record.ConvertStep) uint32 {
	if q.Bucket == allBuckets {
		return raisesCopiesLevel
	}
	return 3
}

// searchAfterChange begins the search, or begins it again, if the cluster's new settings call for it.
func (a *applier) searchAfterChange(before *record.Settings) {
	if a.level() >= raisesCopiesLevel && a.mayLeaveObjectsBehind(before) {
		a.store(keyConversion(allBuckets), &record.Conversion{})
	}
}

func (a *applier) mayLeaveObjectsBehind(before *record.Settings) bool {
	if before.FeatureLevel < raisesCopiesLevel {
		return a.cluster.AskedRedundancies != 0
	}
	was, is := before.Redundancy, a.cluster.Settings.Redundancy
	// A rise passes objects with a factor or a code of their own, whose bucket may follow the cluster's.
	for copies := was; copies < is; copies++ {
		passesCode := a.level() >= LowersCopiesLevel && slices.ContainsFunc(a.cluster.Codes, func(use *pb.CodeUse) bool { return WorthOf(use.Code) == copies })
		if passesCode || a.cluster.Counters.ReferencesByRedundancy[copies] > 0 {
			return true
		}
	}
	// A fall passes buckets with a factor or a code of their own, whose objects may follow the cluster's.
	for copies := was; copies > is; copies-- {
		if a.cluster.AskedRedundancies>>copies&1 == 1 {
			return true
		}
	}
	return false
}

// searchBuckets takes a step of the search that reads about count rows.
func (a *applier) searchBuckets(search *record.Conversion, count int) *record.Result {
	var done effect
	for ; count > 0 && a.hasRoom(fewRows); count -= len(convertedTables) {
		done.applied++
		bucket := a.findBucketAfter(string(search.Cursor))
		if bucket == "" {
			a.delete(keyConversion(allBuckets))
			return a.finishBatch(done, true)
		}
		// A conversion of the gateways' bucket would take the erasure code from the parts of multipart uploads.
		if bucket != protocol.GatewayBucket && a.hasReferencesBelow(a.bucketRedundancy(bucket)) {
			a.askForPass(bucket)
		}
		search.Cursor = []byte(bucket)
	}
	a.store(keyConversion(allBuckets), search)
	return a.finishBatch(done, true)
}

// findBucketAfter returns the next bucket that has rows in convertedTables, or "". The table of buckets would not do,
// because an implicit bucket has no row there.
func (a *applier) findBucketAfter(last string) (next string) {
	for _, table := range []byte(convertedTables) {
		a.noteError(a.Scan(prefixEnd(keyOfName(table, last, "")), prefixEnd([]byte{table}), func(key, _ []byte) bool {
			if bucket, _ := splitObjectKey(key); next == "" || bucket < next {
				next = bucket
			}
			return false
		}))
	}
	return next
}

// hasReferencesBelow reports whether any reference in the cluster may ask for less than this redundancy.
func (a *applier) hasReferencesBelow(redundancy uint32) bool {
	for copies, count := range a.cluster.Counters.ReferencesByRedundancy {
		if count > 0 && a.strengthens(uint32(copies), redundancy) {
			return true
		}
	}
	return slices.ContainsFunc(a.cluster.Codes, func(use *pb.CodeUse) bool { return a.strengthens(use.Code, redundancy) })
}

// strengthens reports whether the redundancy to survives more failures than from at present. Below LowersCopiesLevel, it
// compares only replication factors.
func (a *applier) strengthens(from, to uint32) bool {
	if a.level() < LowersCopiesLevel {
		return a.addsCopies(from, to)
	}
	clusters := a.cluster.Settings.Redundancy
	return WorthOf(cmp.Or(to, clusters)) > WorthOf(cmp.Or(from, clusters))
}
