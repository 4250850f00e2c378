package api

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Only operators, and a bucket's owner with the permission configure, learn who has changed its objects. The preview and
// the job of an undo tell that too, so they need the same right.

// requireSenders authorizes the caller to learn the senders of a bucket.
func (d *decider) requireSenders(bucket string) error {
	if d.seesAllSenders() {
		return nil
	}
	rules, err := d.rulesOf(bucket)
	if err != nil {
		return err
	}
	isOwner := rules.Owner == d.caller.Owner && !d.caller.IsAnonymous()
	if isOwner && d.evaluate(access.Request{Action: access.CreateSnapshot, Bucket: bucket}, rules.Bucket, nil).Allowed {
		return nil
	}
	return d.refuseByGrants("see or undo the changes of a sender, which requires an operator, or the bucket's owner with the permission configure")
}

// seesAllSenders is false for a gateway's local key, whose grants are only what that gateway claims.
func (d *decider) seesAllSenders() bool { return d.caller.IsOperator() && d.caller.limit == nil }

// hideForeignNames leaves only the ids of other owners' keys, users and roles, unless the caller is an operator.
func (d *decider) hideForeignNames(names []*pb.SenderName) {
	if d.seesAllSenders() {
		return
	}
	for i, n := range names {
		if n.GetOwner() != "" && n.GetOwner() != d.caller.Owner {
			names[i] = &pb.SenderName{Id: n.GetId()}
		}
	}
}

// asksForSenders is a request for objects whose response can name their senders.
type asksForSenders interface {
	GetBucket() string
	GetWithSenders() bool
}

// addSenders adds the senders to the objects of a response that was read from r, if the caller may see them.
func (d *decider) addSenders(r state.Reader, q asksForSenders, ans any) error {
	if d == nil || protocol.CheckBucket(q.GetBucket()) != nil {
		return nil
	}
	var objects []*pb.ObjectInfo
	var at *pb.Version
	switch ans := ans.(type) {
	case *pb.LookupAnswer:
		objects, at = append(objects, ans.GetObject()), ans.GetAt()
	case *pb.VersionListAnswer:
		objects = ans.GetVersions()
	case *pb.TrashListAnswer:
		for _, t := range ans.GetObjects() {
			objects = append(objects, t.GetObject())
		}
	}
	err := d.run(r, func() error {
		return d.inPast(q.GetBucket(), at, func() error { return d.requireSenders(q.GetBucket()) })
	})
	if isRefusal(err) {
		return nil
	}
	if err == nil {
		err = state.AddSenders(r, objects...)
	}
	for _, o := range objects {
		d.hideForeignNames(o.GetBy().GetNames())
		d.hideForeignNames(o.GetEndedBy().GetNames())
	}
	return err
}
