package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func withStorage(c *record.Command, storage *pb.BucketSetRequest) *record.Command {
	if q := c.GetCreateBucket(); q != nil {
		q.Storage = storage
	} else {
		c.GetUpdateBucket().Storage = storage
	}
	return c
}

func TestABucketChangesWithItsStorageOrNotAtAll(t *testing.T) {
	const twoOne, sixThree = uint32(2<<8 | 1), uint32(6<<8 | 3)
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(11, 3)
	lock := &pb.BucketChange{ObjectLock: true, Versioning: pb.Versioning_VERSIONING_ENABLED}
	unfit, trash := &pb.BucketSetRequest{Code: new(sixThree)}, &pb.BucketSetRequest{TrashKeepMs: new(uint64(5))}
	b.mustApply(&record.Command{Body: &record.Command_SetNewBuckets{SetNewBuckets: &pb.NewBuckets{Code: twoOne}}})

	b.refuses(protocol.PreconditionFailed, withStorage(createBucketCommand("docs", lock), unfit))
	got := b.mustApply(withStorage(createBucketCommand("docs", nil), trash)).GetBucket().GetBucket()
	if got.GetTrashKeepMs() != 5 || got.GetCode() != twoOne || !got.GetCodeWrites() {
		t.Errorf("want a trash and the default code: %v", got)
	}

	copies := &pb.BucketSetRequest{Redundancy: new(uint32(2))}
	b.refuses(protocol.PreconditionFailed, withStorage(updateBucketCommand("docs", lock), unfit))
	b.refuses(protocol.InvalidArgument, withStorage(updateBucketCommand("docs", lock), &pb.BucketSetRequest{Redundancy: new(uint32(99))}))
	got = b.mustApply(withStorage(updateBucketCommand("docs", lock), copies)).GetBucket().GetBucket()
	if !got.GetObjectLock() || got.GetRedundancy() != 2 || got.GetCode() != 0 || got.GetTrashKeepMs() != 5 {
		t.Errorf("want object lock, two copies and the trash: %v", got)
	}
}

func TestStorageInABucketCommandWaitsForLevel11(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(10, 3)
	create := withStorage(createBucketCommand("docs", nil), &pb.BucketSetRequest{TrashKeepMs: new(uint64(5))})
	if got := b.mustApply(create).GetBucket().GetBucket(); got.GetTrashKeepMs() != 0 {
		t.Errorf("release 0.10 ignores the field: %v", got)
	}
}
