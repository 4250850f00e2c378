package api

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// notingGap makes a listing of the present say if its bucket is absent or incomplete. That is no error here, because the
// target of a copy and a bucket that is to be deleted are listed too.
func notingGap[Q namesPrefix, A any](list func(state.Reader, Q) (A, error)) func(state.Reader, Q) (A, error) {
	return func(r state.Reader, q Q) (A, error) {
		page, err := list(r, q)
		past, mayBePast := any(q).(namesPast)
		isPast := mayBePast && past.GetAt() != nil
		if err != nil || isPast {
			return page, err
		}
		gap, err := state.FindBucketGap(r, q.GetBucket(), q.GetPrefix())
		switch page := any(page).(type) {
		case *pb.ListAnswer:
			page.Gap = gap
		case *pb.VersionListAnswer:
			page.Gap = gap
		}
		return page, err
	}
}

type lookupFunc = func(state.Reader, *pb.LookupRequest) (*pb.LookupAnswer, error)

// explainingMiss makes a lookup that finds no object say if its bucket is absent or incomplete.
func explainingMiss(lookUp lookupFunc) lookupFunc {
	return func(r state.Reader, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
		found, missed := lookUp(r, q)
		// Versions arrive oldest first, so a newer one may still follow a delete marker that a copy has placed.
		isAwaited := q.GetVersionId() == "" && found.GetObject().GetDeleteMarker() && found.GetObject().GetImported()
		isMiss := protocol.KindOf(missed) == protocol.NotFound || isAwaited
		if !isMiss || q.GetAt() != nil {
			return found, missed
		}
		switch gap, err := state.FindBucketGap(r, q.GetBucket(), q.GetName()); {
		case err != nil:
			return nil, err
		case gap == nil:
			return found, missed
		case gap.GetIsAbsent():
			// The kind stays, because programs look for an object before the put that creates its bucket.
			return nil, &protocol.Error{Kind: protocol.NotFound, Detail: protocol.AsError(missed).Detail + ", which does not exist", LacksBucket: true}
		default:
			return nil, protocol.Errorf(protocol.Incomplete, "%s", gap.GetDetail())
		}
	}
}

// guardSource refuses a copy, a snapshot or a fork of an incomplete bucket, because the result would look whole.
func (d *decider) guardSource(request any) error {
	var bucket, prefix string
	switch q := request.(type) {
	case *pb.CopyPrefixRequest:
		bucket, prefix = q.GetBucket(), q.GetPrefix()
	case *pb.SnapshotCreateRequest, *pb.BucketForkRequest:
		if source := q.(namesPast); source.GetAt() == nil {
			bucket = source.GetBucket()
		}
	}
	if bucket == "" {
		return nil
	}
	gap, err := state.FindBucketGap(d.view, bucket, prefix)
	if gap == nil || gap.GetIsAbsent() {
		return err
	}
	return protocol.Errorf(protocol.Incomplete, "%s", gap.GetDetail())
}
