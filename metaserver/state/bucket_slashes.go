package state

import (
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Gateways record what a leading slash means in a bucket (package slashes). Every copy of the bucket gets that rule in the
// log entry that makes it a copy, so its clients find the same objects.

// SlashRule returns the recorded rule of a bucket.
func SlashRule(r Reader, bucket string) (slashes.Rule, error) {
	var o record.Object
	_, err := load(r, keyObject(protocol.GatewayBucket, slashes.RecordPrefix+bucket), &o)
	for _, m := range o.UserMetadata {
		if m.Key == slashes.RecordKey {
			return slashes.Rule(m.Value), err
		}
	}
	return slashes.Undecided, err
}

// followSlashRule runs after a change that may publish a snapshot, or follow a bucket of another cluster.
func (a *applier) followSlashRule(bucket string, c *pb.BucketChange) {
	if c.GetShows() != nil {
		a.copySlashRule(c.Shows.Bucket, bucket)
	}
	standby := standbyOf(c.GetSettings()...)
	if rule := slashes.Rule(standby.GetSource().GetSlashRule()); rule.IsDecided() && !standby.Promoted {
		a.storeSlashRule(bucket, rule)
	}
}

func (a *applier) copySlashRule(from, to string) {
	rule, err := SlashRule(a, from)
	a.noteError(err)
	a.storeSlashRule(to, rule)
}

func (a *applier) storeSlashRule(bucket string, rule slashes.Rule) {
	present, err := SlashRule(a, bucket)
	a.noteError(err)
	if a.level() < OwnersLevel || present == rule {
		return
	}
	name := slashes.RecordPrefix + bucket
	object := &record.Object{UserMetadata: []*pb.Meta{{Key: slashes.RecordKey, Value: string(rule)}}, ModifiedUnixMs: a.nowUnixMs}
	a.placeObject(protocol.GatewayBucket, name, object, a.findObject(keyObject(protocol.GatewayBucket, name)), nil)
}
