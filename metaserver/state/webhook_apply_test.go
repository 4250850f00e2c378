package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWebhookDoesNotPassToANamesake(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(state.FeatureLevel, 0)
	replace := func(owner string) {
		b.mustApply(deleteBucketCommand("photos"))
		b.mustApply(createBucketCommand("photos", &pb.BucketChange{Owner: &owner}))
	}
	b.mustApply(putWebhookCommand("thumbs", "photos"))
	b.mustApply(createBucketCommand("photos", &pb.BucketChange{Owner: new("shop")}))
	replace("clinic")
	b.refuses(protocol.InvalidArgument, notifyCommand("photos", "thumbs:"))
	b.mustApply(putWebhookCommand("thumbs", "photos", "videos"))
	b.refuses(protocol.InvalidArgument, notifyCommand("photos", "thumbs:"))
	replace("shop")
	b.mustApply(notifyCommand("photos", "thumbs:"))
	replace("clinic")
	b.mustApply(putWebhookCommand("thumbs", "videos"))
	b.mustApply(putWebhookCommand("thumbs", "photos"))
	b.mustApply(notifyCommand("photos", "thumbs:"))
}

func TestBucketOutlastsItsUndeliveredEvents(t *testing.T) {
	for _, level := range []uint32{10, 11} {
		b := bucketTest{newMachine(t)}
		b.bootstrapAt(level, 3)
		b.mustApply(putWebhookCommand("thumbs", "photos"))
		b.mustApply(createBucketCommand("photos", &pb.BucketChange{}))
		b.mustApply(notifyCommand("photos", "thumbs:"))
		put := b.mustApply(sizedCommit("photos", "a", 100)).Version
		removed := b.mustApply(removeObjectCommand("photos", "a")).Version
		if level >= 11 {
			b.mustApply(advanceDeliveryCommand("photos", "thumbs", put, false))
			b.refuses(protocol.Busy, deleteBucketCommand("photos"))
			b.mustApply(advanceDeliveryCommand("photos", "thumbs", removed, false))
		}
		b.mustApply(deleteBucketCommand("photos"))
	}
}
