package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's storage settings are its trash, its replication factor and its erasure code. From feature level 11 on, the
// command that creates or updates a bucket can have them too, so that a change is refused as a whole. Apply then runs
// DraftPutBucket, so a change of that function needs a new feature level.

// NamesRedundancy reports whether a request sets a replication factor or an erasure code.
func NamesRedundancy(q *pb.BucketSetRequest) bool {
	return q.Redundancy != nil || q.Code != nil || q.AutoCode
}

// DraftPutBucket returns the command that changes the settings which q names, and keeps the others of present.
func (p *Placing) DraftPutBucket(present *pb.BucketInfo, q *pb.BucketSetRequest) (*record.PutBucket, error) {
	put := &record.PutBucket{
		Bucket: present.Bucket, TrashKeepMs: present.TrashKeepMs, Redundancy: present.Redundancy, Code: present.Code,
		AcceptZoneLoss: q.AcceptZoneLoss, MayWeaken: q.AcceptLessRedundancy && NamesRedundancy(q),
		IfVersion: cmp.Or(q.IfVersion, present.Version),
	}
	code, err := p.ChooseCode(present, q)
	if err != nil {
		return nil, err
	}
	if q.TrashKeepMs != nil {
		put.TrashKeepMs = *q.TrashKeepMs
	}
	switch {
	case code != 0 || q.Redundancy != nil:
		put.Redundancy, put.Code = q.GetRedundancy(), code
	case q.Code != nil:
		put.Code = 0
	}
	put.CodeWrites = present.CodeWrites && put.Code != 0
	if q.CodeWrites != nil {
		put.CodeWrites = *q.CodeWrites
	}
	// An earlier conversion to replication may have left locked object versions erasure coded, so convert again in a
	// bucket with object lock.
	mayHaveCodedLocks := q.Redundancy != nil && present.ObjectLock
	endsCode := put.Code == 0 && (present.Code != 0 || mayHaveCodedLocks)
	put.Convert = q.Code != nil || q.AutoCode || endsCode
	return put, nil
}

// ChooseCode returns the erasure code that a request names or leaves to the cluster, or 0.
func (p *Placing) ChooseCode(present *pb.BucketInfo, q *pb.BucketSetRequest) (uint32, error) {
	if !q.GetAutoCode() {
		return q.GetCode(), nil
	}
	if q.GetCode() != 0 || q.GetRedundancy() != 0 {
		return 0, protocol.Errorf(protocol.InvalidArgument, "ask for only one of these: the cheapest erasure code, a certain one, or a replication factor")
	}
	copies := cmp.Or(present.GetRedundancy(), p.Redundancy)
	if present.GetCode() != 0 {
		copies = CopiesLike(protocol.Code(present.GetCode()))
	}
	keepsCodeWrites := q.CodeWrites == nil && present.GetCodeWrites()
	cheapest := p.CheapestCode
	if keepsCodeWrites || q.GetCodeWrites() {
		cheapest = p.CheapestWriteCode
	}
	code, err := cheapest(copies)
	return uint32(code), err
}

// draftStorage checks the storage settings of a command that is about to store row, and changes nothing. It returns nil
// if q is nil.
func (a *applier) draftStorage(bucket string, row *record.Bucket, q *pb.BucketSetRequest) (*record.PutBucket, error) {
	if q == nil {
		return nil, nil
	}
	put, err := a.placing().DraftPutBucket(a.describeBucket(bucket, row), q)
	if err != nil {
		return nil, err
	}
	if err := validatePutBucket(put); err != nil {
		return nil, err
	}
	return put, a.guardCode(row, put)
}

// rowsOfBucketChange is the estimate for a command that creates or updates a bucket.
func rowsOfBucketChange[Q interface{ GetStorage() *pb.BucketSetRequest }](q Q) int {
	if q.GetStorage() != nil {
		return rowsOfBucket + 2*fewRows
	}
	return rowsOfBucket
}
