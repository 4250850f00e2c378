package api

import (
	"strings"
	"unicode/utf8"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Multipart uploads are stored in protocol.GatewayBucket, which a key can reach by a grant that names it. This file keeps
// such a key from bypassing the access rules of an upload's target bucket. The key may still list all uploads, because a
// gateway that runs under it deletes the parts whose upload record it does not see.

// maxSearchedUploads bounds the upload records that are read to authorize a request on a part. Beyond the limit, the
// request needs access to the whole bucket.
const maxSearchedUploads = 2000

// guardUploads authorizes a request to protocol.GatewayBucket against the object that the multipart upload will create.
func (d *decider) guardUploads(q access.Request) error {
	if d.caller.IsGateway() || d.cluster.GetGuardsChanged() == nil || !q.Action.IsOnObject() {
		return nil
	}
	overlaps := func(prefix string) bool {
		return strings.HasPrefix(q.Name, prefix) || strings.HasPrefix(prefix, q.Name)
	}
	reads := q.Action.Verbs()&access.Read != 0
	id, _ := state.SplitMultipart(q.Name)
	switch isRecord := strings.HasPrefix(q.Name, protocol.MultipartPrefix); {
	case q.IsPrefix && (overlaps(protocol.MultipartPrefix) || overlaps(protocol.PartPrefix)):
		return protocol.RefusedGrant.Errorf("only operators and gateways may copy or delete multipart uploads by a prefix")
	case isRecord && !reads:
		return d.guardRecord(q, id)
	case !isRecord && id != "":
		return d.guardPart(id, reads)
	}
	return nil
}

// guardRecord authorizes access to a multipart upload's record. It also rejects a second record with the same upload
// id, which would redirect the parts to another object.
func (d *decider) guardRecord(q access.Request, id string) error {
	if err := d.requireForUpload(q.Name, false); err != nil || id == "" || q.Action != access.PutObject {
		return err
	}
	buckets, hasParts, err := state.FindMultipart(d.view, id)
	if err != nil || len(buckets) == 0 && !hasParts {
		return err
	}
	if found, err := state.FindVersion(d.view, q.Bucket, q.Name, ""); err != nil || found != nil {
		return err
	}
	return protocol.RefusedGrant.Errorf("the id %s belongs to another multipart upload", protocol.Quote(id))
}

func (d *decider) guardPart(id string, reads bool) error {
	buckets, hasParts, err := state.FindMultipart(d.view, id)
	if err == nil && len(buckets) == 0 && hasParts && reads {
		return protocol.RefusedGrant.Errorf("the multipart upload %s has ended, so only operators and gateways may read its parts", protocol.Quote(id))
	}
	for i := 0; i < len(buckets) && err == nil; i++ {
		// First try to authorize the action for the whole bucket. That usually succeeds, and avoids searching for the
		// multipart upload's record to learn the object name.
		if err = d.requireForUpload(protocol.MultipartPrefix+buckets[i]+"/", reads); !isRefusal(err) {
			continue
		}
		name, failed := state.FindMultipartRecord(d.view, id, buckets[i], maxSearchedUploads)
		if failed != nil {
			return failed
		}
		if name != "" {
			err = d.requireForUpload(name, reads)
		}
	}
	return err
}

// requireForUpload authorizes reading or writing the target object of the multipart upload whose record has this name.
// If the name ends after the bucket, access to all objects is required.
func (d *decider) requireForUpload(recordName string, reads bool) error {
	bucket, name, _ := strings.Cut(strings.TrimPrefix(recordName, protocol.MultipartPrefix), "/")
	rules, err := d.rulesOf(bucket)
	if err != nil || !rules.isCreated {
		return err
	}
	if end := strings.LastIndex(name, "  "); end >= 0 { // the id follows
		name = name[:end]
	}
	mayBeCut := len(recordName) > protocol.MaxNameLength-utf8.UTFMax
	q := access.Request{Action: access.PutObject, Bucket: bucket, Name: name, IsPrefix: name == "" || mayBeCut}
	if !reads {
		return d.withSomeEncryption(func() error { return d.requireIn(rules.Bucket, q) })
	}
	// The multipart upload's record carries the tags of the future object, which policy conditions may test.
	object, err := state.ObjectAccess(d.view, &record.CheckedObject{Bucket: protocol.GatewayBucket, Name: recordName})
	if err != nil {
		return err
	}
	q.Action = access.GetObject
	if decision := d.evaluate(q, rules.Bucket, object); !decision.Allowed {
		return d.refuse(q, decision, rules.Bucket)
	}
	return nil
}
