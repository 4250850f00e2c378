package s3

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const policySetting = pb.SettingKind_SETTING_KIND_POLICY

// getPolicy returns the policy byte for byte as it was stored. Programs compare it with theirs.
func (q *request) getPolicy() error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, policySetting)
	if err != nil {
		return err
	}
	s, found := b.Setting(policySetting)
	if !found {
		return refuse("NoSuchBucketPolicy", "the bucket has no policy")
	}
	h := q.response.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(s.Value)))
	q.response.WriteHeader(http.StatusOK)
	_, err = q.response.Write(s.Value)
	return err
}

// putPolicy stores a bucket policy.
func (q *request) putPolicy() error {
	src, err := q.openContent()
	if err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(src, access.MaxPolicySize+1))
	if err != nil {
		return err
	}
	if len(text) > access.MaxPolicySize {
		return refuse("MalformedPolicy", fmt.Sprintf("a bucket policy must be at most %d bytes long", access.MaxPolicySize))
	}
	policy, err := access.ParseBucketPolicy(text, q.bucket)
	if err = cmp.Or(err, policy.Check()); err != nil {
		return refuse("MalformedPolicy", protocol.AsError(err).Detail)
	}
	if policy.IsPublic() && !q.gateway.cfg.AllowPublic {
		return refusePublic()
	}
	if err := q.changeBucket(withSettings(client.Setting{Kind: policySetting, Value: text})); err != nil {
		return err
	}
	if warnings := policy.Warnings(); len(warnings) > 0 {
		q.gateway.cfg.Logger.Warn("a bucket policy may not work as intended; review it", "bucket", q.bucket, "warning", warnings[0], "warnings", len(warnings))
	}
	q.response.WriteHeader(http.StatusNoContent)
	return nil
}

func (q *request) deletePolicy() error {
	if isCreated(q.row) { // No other bucket has one.
		if err := q.changeBucket(withSettings(client.Setting{Kind: policySetting, Remove: true})); err != nil {
			return err
		}
	}
	q.response.WriteHeader(http.StatusNoContent)
	return nil
}

// getPolicyStatus says whether the bucket's policy or its access control list makes it public.
func (q *request) getPolicyStatus() error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, policySetting, pb.SettingKind_SETTING_KIND_ACL)
	if err != nil {
		return err
	}
	acl, err := aclOfBucket(b)
	if err != nil {
		return err
	}
	public := isPublic(acl) && !q.gateway.cfg.MinIOAccess
	if s, found := b.Setting(policySetting); found {
		policy, err := access.ParseBucketPolicy(s.Value, q.bucket)
		if err != nil {
			return protocol.Errorf(protocol.Unsupported, "this gateway cannot read the bucket's policy; upgrade it: %s", protocol.AsError(err).Detail)
		}
		public = public || policy.IsPublic()
	}
	q.writeXML(http.StatusOK, struct {
		XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
		IsPublic bool
	}{IsPublic: public})
	return nil
}
