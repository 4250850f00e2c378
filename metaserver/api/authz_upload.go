package api

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The requests that precede a commit name a bucket, but no object. Their responses depend on the bucket's quotas, so
// the caller must be allowed to write some object there. The commit is then authorized for its own name.

// requireWriter refuses a caller that may write no object in the bucket. Operators and gateways that act as themselves
// pass: they can read every quota, and a bucket's policy does not apply to an import.
func (d *decider) requireWriter(bucket string) error {
	if c := &d.caller; c.sender().IsGateway() && (c.via == nil || bucket == protocol.GatewayBucket) {
		return nil
	}
	rules, err := d.rulesOf(bucket)
	if err != nil {
		return err
	}
	return d.withSomeEncryption(func() error {
		return d.requireIn(rules.Bucket, access.Request{Action: access.PutObject, Bucket: bucket, IsAnyName: true})
	})
}

// needsOfQuotaCheck lets every writer of the bucket reserve, because a policy may ask for what only the commit has, such
// as tags. A part is excepted, because it is charged to another bucket than it names.
func needsOfQuotaCheck(d *decider, action access.Action, q *pb.QuotaCheckRequest) error {
	put := requestOn(action, q)
	put.Facts = d.factsOfPrecondition(q.GetPrecondition())
	err := d.withSomeEncryption(func() error { return d.require(put) })
	if d.hidesUsage = isRefusal(err) && q.GetReservation() != nil && q.GetBucket() != protocol.GatewayBucket; d.hidesUsage {
		return d.requireWriter(q.GetBucket())
	}
	return err
}

func needsOfUploadCreate(d *decider, _ access.Action, q *pb.UploadCreateRequest) error {
	return d.requireWriter(q.GetBucket())
}

func needsOfUploadAppend(d *decider, action access.Action, q *pb.UploadAppendRequest) error {
	if found, err := d.requireUploadWriter(q.GetUpload()); found || err != nil {
		return err
	}
	return d.requireSomewhere(action)
}

func needsOfUploadCopy(d *decider, action access.Action, q *pb.UploadCopyRequest) error {
	for _, s := range q.GetSources() {
		if err := d.requireSource(action, s, s.GetAt()); err != nil {
			return err
		}
	}
	_, err := d.requireUploadWriter(q.GetUpload())
	return err
}

// requireUploadWriter authorizes each page, because the caller may have lost its rights since it created the staged
// upload. Apply reports an upload that is not found.
func (d *decider) requireUploadWriter(upload []byte) (found bool, err error) {
	bucket, err := state.FindUploadBucket(d.view, upload)
	if bucket == "" || err != nil {
		return false, err
	}
	return true, d.requireWriter(bucket)
}

// seesQuota reports whether a response may say that writes to the bucket are subject to a quota. Gateways always see
// this, because they cache the response for all their clients.
func (d *decider) seesQuota(r state.Reader, bucket string) (bool, error) {
	if d.caller.sender().IsGateway() {
		return true, nil
	}
	err := d.run(r, func() error { return d.requireWriter(bucket) })
	if isRefusal(err) {
		return false, nil
	}
	return err == nil, err
}
