package api

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Every response that is read from the state goes through redact. A listing includes an object's metadata only if the
// route's entry in endpoints.go allows that, and the caller may read the object.

// isListedKey reports whether this metadata key is exempt from redaction in listings. S3 listings and `ls -l` show
// these keys, and `ashlar sync` compares them. Gateways need them too: they delete a multipart object's part table if
// no listed object version references it.
func isListedKey(key string) bool {
	switch key {
	case "s3:storage-class", "s3:owner", "ashlar-type", "ashlar-mode", "ashlar-mtime", "ashlar-sparse":
		return true
	}
	return protocol.IsContentKey(key)
}

// isRedacted reports whether redact knows responses of this type.
func isRedacted(ans any) bool {
	switch ans.(type) {
	case *pb.ListAnswer, *pb.VersionListAnswer, *pb.TrashListAnswer, *pb.FeedAnswer:
		return true
	}
	return false
}

// hasMetadata reports whether a message can contain object metadata. outer lists the enclosing messages.
func hasMetadata(m protoreflect.MessageDescriptor, outer ...protoreflect.FullName) bool {
	if slices.Contains(outer, m.FullName()) {
		return false
	}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if f.Name() == "user_metadata" || f.Name() == "content_type" || f.Message() != nil && hasMetadata(f.Message(), append(outer, m.FullName())...) {
			return true
		}
	}
	return false
}

// redact removes from the response to q, which was read from r, the metadata that the caller may not see.
func (d *decider) redact(r state.Reader, q namesPrefix, ans any) error {
	// A gateway's listings of its internal bucket are not redacted: it keeps the state of multipart uploads in object
	// metadata there, and does not pass that to clients.
	if d == nil || d.effects.Reveals&(access.Metadata|access.Cluster) != 0 || d.caller.via != nil && q.GetBucket() == protocol.GatewayBucket {
		return nil
	}
	return d.run(r, func() error {
		switch ans := ans.(type) {
		case *pb.ListAnswer:
			if at := ans.GetAt(); at != nil {
				return d.redactPast(q, at, ans.GetObjects())
			}
			return d.redactObjects(q, ans.GetObjects(), d.mayReadStored)
		case *pb.VersionListAnswer:
			return d.redactObjects(q, ans.GetVersions(), d.mayReadStored)
		case *pb.TrashListAnswer:
			objects := make([]*pb.ObjectInfo, len(ans.GetObjects()))
			for i, t := range ans.GetObjects() {
				objects[i] = t.GetObject()
			}
			return d.inPast(q.GetBucket(), nil, func() error { return d.redactObjects(q, objects, d.mayReadGone) })
		case *pb.FeedAnswer:
			return d.redactEvents(q, ans.GetEvents())
		}
		return nil
	})
}

func hasUnlisted(o *pb.ObjectInfo) bool {
	return o.GetContentType() != "" || o.GetMayHaveTags() || slices.ContainsFunc(o.GetUserMetadata(), isUnlisted)
}

func isUnlisted(m *pb.Meta) bool { return !isListedKey(m.GetKey()) }

func removeUnlisted(o *pb.ObjectInfo) {
	o.ContentType, o.UserMetadata = "", slices.DeleteFunc(slices.Clone(o.GetUserMetadata()), isUnlisted)
	o.MayHaveTags = false
}

// revealsMetadata reports whether the route shows metadata to those who may read it.
func (d *decider) revealsMetadata() bool { return d.effects.MayReveal&access.Metadata != 0 }

func (d *decider) redactObjects(q namesPrefix, objects []*pb.ObjectInfo, mayRead func(*pb.ObjectInfo, *access.Bucket) (bool, error)) error {
	for _, o := range objects {
		if d.guardRecords(access.Request{Action: access.GetObject, Bucket: q.GetBucket(), Name: o.GetName()}) != nil {
			removeUnlisted(o)
		}
	}
	if !slices.ContainsFunc(objects, hasUnlisted) {
		return nil
	}
	rules, err := d.rulesOf(q.GetBucket())
	if err != nil || d.revealsMetadata() && d.mayReadPrefix(q.GetBucket(), q.GetPrefix(), rules.Bucket) {
		return err
	}
	for _, o := range objects {
		may := false
		if d.revealsMetadata() && hasUnlisted(o) {
			if may, err = mayRead(o, rules.Bucket); err != nil {
				return err
			}
		}
		if !may {
			removeUnlisted(o)
		}
	}
	return nil
}

// mayReadPrefix reports whether the caller may read the whole prefix. Most listings then need no decision per object.
func (d *decider) mayReadPrefix(bucket, prefix string, rules *access.Bucket) bool {
	current := access.Request{Action: access.GetObject, Bucket: bucket, Name: prefix, IsPrefix: true}
	versions := current
	versions.Action = access.GetObjectVersion
	return d.evaluate(current, rules, nil).Allowed && (!rules.IsVersioned || d.evaluate(versions, rules, nil).Allowed)
}

// mayReadStored reports whether the caller would be allowed a lookup of the object.
func (d *decider) mayReadStored(o *pb.ObjectInfo, rules *access.Bucket) (bool, error) {
	q := requestOn(access.GetObject, o)
	if !o.GetNoncurrent() {
		q.VersionID = ""
	}
	decision, err := d.decide(q, rules)
	return decision.Allowed, err
}

// mayReadGone authorizes a read of an object whose tags and ACL are not available. If they matter, the read must be
// allowed for every possible object of that name.
func (d *decider) mayReadGone(o *pb.ObjectInfo, rules *access.Bucket) (bool, error) {
	q := requestOn(access.GetObject, o)
	q.IsPrefix = access.NeedsObject(&d.caller.Principal, q, rules)
	return d.evaluate(q, rules, nil).Allowed, nil
}

func (d *decider) redactPast(q namesPrefix, at *pb.Version, objects []*pb.ObjectInfo) error {
	refusal := d.inPast(q.GetBucket(), at, func() error { return d.require(requestsOfWholePast(q.GetBucket(), q.GetPrefix())...) })
	if d.revealsMetadata() && !isRefusal(refusal) {
		return refusal
	}
	for _, o := range objects {
		if !hasUnlisted(o) {
			continue
		}
		if err := d.requirePastObject(o, at); err != nil && !isRefusal(err) {
			return err
		} else if err != nil || !d.revealsMetadata() {
			removeUnlisted(o)
		}
	}
	return nil
}

func (d *decider) redactEvents(q namesPrefix, events []*pb.FeedEvent) error {
	var changed []*pb.FeedEvent
	var objects []*pb.ObjectInfo
	for _, event := range events {
		for e := event; e != nil; e = e.GetPromoted() {
			changed = append(changed, e)
			objects = append(objects, &pb.ObjectInfo{
				Bucket: q.GetBucket(), Name: event.GetName(), VersionId: e.GetVersionId(), ContentType: e.GetContentType(),
			})
		}
	}
	err := d.redactObjects(q, objects, d.mayReadGone)
	for i, e := range changed {
		e.ContentType = objects[i].GetContentType()
	}
	return err
}
