package api

import (
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// During a move from MinIO, a gateway serves objects that the state does not have yet. It describes such an object in its
// delegation, and the usual rules decide with that description. A false description gains nothing: it counts only for a
// lookup, which then returns nothing that is stored, and for the bucket's settings, which a gateway may read anyway.

// acceptUnmoved lets the decision about r use the gateway's description of the object, if there is one.
func (d *decider) acceptUnmoved(r access.Request) {
	if d.caller.mark == movemark.Gateway {
		d.unmoved = miniopolicy.FindUnmoved(d.caller.Facts, r.Bucket, r.Name)
	}
}

// findObjectAccess returns nil if the object does not exist.
func (d *decider) findObjectAccess(checked *record.CheckedObject) (*access.Object, error) {
	switch {
	case d.unmoved == nil:
		return state.ObjectAccess(d.view, checked)
	case d.unmoved.State == miniopolicy.Missing:
		return nil, nil
	}
	return &access.Object{Tags: d.unmoved.Tags}, nil
}

func (d *decider) findVersionState(r access.Request) (miniopolicy.VersionState, error) {
	if d.unmoved != nil {
		return d.unmoved.State, nil
	}
	switch found, err := state.FindReadable(d.view, d.cluster, r.Bucket, r.Name, r.VersionID); {
	case found == nil:
		return miniopolicy.Missing, err
	case found.Area == state.AreaCurrent:
		return miniopolicy.Current, err
	}
	return miniopolicy.Noncurrent, nil
}

// lookUpObject responds to the lookup of an unmoved object with its tags and a full lock. The gateway learns what its client
// may see from what hideAttributes and hideLock leave of them.
func (d *decider) lookUpObject(r state.Reader, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	if d == nil {
		return state.LookupObject(r, q)
	}
	if d.unmoved == nil {
		now, err := d.api.readInstant(r)
		if err != nil {
			return nil, err
		}
		return state.LookupWithAge(r, q, now)
	}
	o := &pb.ObjectInfo{
		Bucket: q.GetBucket(), Name: q.GetName(), VersionId: q.GetVersionId(),
		Lock: &pb.ObjectLock{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, LegalHold: true},
	}
	if len(d.unmoved.Tags) > 0 {
		o.Attributes = &pb.Attributes{Tags: &pb.Tags{}}
	}
	for _, tag := range d.unmoved.Tags {
		o.Attributes.Tags.Tags = append(o.Attributes.Tags.Tags, &pb.Meta{Key: tag.Key, Value: tag.Value})
	}
	return &pb.LookupAnswer{Object: o}, nil
}
