package api

import (
	"context"
	"strings"

	"github.com/ashlar/ashlar/internal/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxFacts bounds the facts of one request.
const maxFacts = 64

// sourceNames has the names of pb.KeyCanAnswer.by.
var sourceNames = map[access.Source]string{
	access.ByNothing: "nothing", access.ByOtherOwner: "other-owner", access.ByPublicAccessBlock: "public-access-block", access.ByDefault: "default",
	access.ByGrant: "grant", access.ByKeyPolicy: "key-policy", access.ByBucketPolicy: "bucket-policy",
	access.ByBucketACL: "bucket-acl", access.ByObjectACL: "object-acl", access.ByObjectOwner: "object-owner",
	access.ByPolicy: "policy", access.ByLimit: "limit", access.ByOwnRights: "own-rights", access.ByTrustPolicy: "trust-policy",
}

// keyCan says whether a key may do something, and why. It takes the way of a real request.
func (a *API) keyCan(ctx context.Context, q *pb.KeyCanRequest) (*pb.KeyCanAnswer, error) {
	request, facts, err := parseKeyCan(q)
	if err != nil {
		return nil, err
	}
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.KeyCanRequest) (ans *pb.KeyCanAnswer, err error) {
		d := &decider{Context: ctx, api: a}
		err = d.run(r, func() error {
			ans, err = d.decideRequest(q.GetId(), request, facts)
			return err
		})
		return ans, err
	})
}

func (d *decider) decideRequest(id string, q access.Request, facts access.Facts) (*pb.KeyCanAnswer, error) {
	present := state.PresentVersion(d.cluster)
	ans := &pb.KeyCanAnswer{Version: pbversion.To(present)}
	if id != "" {
		k, err := state.FindKey(d.view, id)
		if err != nil {
			return nil, err
		}
		if k.HasEnded(state.KeyTimes{UnixMs: d.api.cfg.Now().UnixMilli(), ElapsedMs: int64(d.cluster.GetElapsedMs())}) {
			ans.By, ans.Reason = "expired", "the key has expired"
			return ans, nil
		}
		d.caller.Principal = d.api.keys.HolderOf(k, present).Principal()
	}
	d.caller.Facts = facts
	rules, err := d.rulesOf(q.Bucket)
	if err != nil {
		return nil, err
	}
	if q.Action == access.CreateBucket {
		rules.Bucket = &access.Bucket{Owner: d.caller.Owner}
	}
	decision, err := d.decide(q, rules.Bucket)
	ans.Allowed, ans.By, ans.Reason = decision.Allowed, sourceNames[decision.By], decision.String()
	if s := decision.Statement; s != nil {
		ans.Statement, ans.Sid = uint32(s.Number), s.Sid
	}
	if !decision.Allowed && rules.Owner == nobody && q.Bucket != protocol.GatewayBucket {
		ans.Reason = "there is no such bucket"
	}
	return ans, err
}

// parseKeyCan returns facts that are never nil, so those of the operator's own connection do not take their place.
func parseKeyCan(q *pb.KeyCanRequest) (r access.Request, facts access.Facts, err error) {
	r = access.Request{Action: access.FindAction(q.GetAction()), Bucket: q.GetBucket(), Name: q.GetName(), VersionID: q.GetVersionId(), IsPrefix: q.GetIsPrefix()}
	switch {
	case r.Action == 0:
		err = invalidArgument("there is no action %s; actions have names such as s3:GetObject", protocol.Quote(q.GetAction()))
	case len(q.GetFacts()) > maxFacts:
		err = invalidArgument("a request has at most %d condition keys, not %d", maxFacts, len(q.GetFacts()))
	case r.Action == access.ListAllMyBuckets:
		r.Bucket, r.Name = "", ""
	case !r.Action.IsOnObject() && !r.Action.IsListing() && r.Name != "":
		err = invalidArgument("%s is about a bucket, not about an object", r.Action)
	case r.Action.IsOnObject() && !r.IsPrefix && r.Name == "":
		err = invalidArgument("%s is about an object, not about a bucket", r.Action)
	default:
		if err = protocol.CheckBucket(r.Bucket); err == nil {
			err = protocol.CheckPrefix(r.Name)
		}
	}
	facts = access.Facts{}
	for _, f := range q.GetFacts() {
		key := access.FindConditionKey(f.GetKey())
		if tag, isTag := strings.CutPrefix(key, access.KeyRequestTag); isTag {
			facts = append(facts, access.TagFacts([]*pb.Meta{{Key: tag, Value: f.GetValue()}})...)
			continue
		}
		if facts = append(facts, access.Fact{Key: key, Value: f.GetValue()}); err == nil && !access.IsFact(key) {
			err = invalidArgument("%s is not a condition key that a request can set", protocol.Quote(f.GetKey()))
		}
	}
	return r, facts, err
}
