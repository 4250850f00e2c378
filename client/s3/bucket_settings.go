package s3

import (
	"encoding/xml"
	"fmt"
	"net/http"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	ownershipHeader = "X-Amz-Object-Ownership"

	// maxSettingXML bounds the size of a bucket setting's XML, because many requests read the setting. 50 tags of
	// maximum length fit.
	maxSettingXML = 256 << 10
)

// decodeSetting decodes the body of a request. sent is false if there is none.
func (q *request) decodeSetting(v any) (sent bool, err error) {
	body, err := q.openBody()
	switch {
	case err != nil || body.Size == 0:
		return false, err
	case body.Size < 0:
		return false, refuse("MissingContentLength", "the request needs the header Content-Length")
	case body.Size > maxSettingXML:
		return false, refuse("MalformedXML", fmt.Sprintf("the XML must not be larger than %d bytes", maxSettingXML))
	}
	if err := q.takeXMLMemory(maxSettingXML); err != nil {
		return false, err
	}
	src, err := q.newContent(body, q.http.Header)
	if err == nil {
		err = decodeXML(src, v)
	}
	return true, err
}

// requireSetting decodes the body of a request that needs one.
func (q *request) requireSetting(v any) error {
	sent, err := q.decodeSetting(v)
	if err == nil && !sent {
		err = refuse("MalformedXML", "the request must have a body")
	}
	return err
}

// bucketSetting converts a bucket setting between its XML form, of type T, and its stored value (see pb.SettingKind).
// Its methods implement the S3 operations on that setting.
type bucketSetting[T any] struct {
	kind pb.SettingKind
	// element is the root of the XML. missing is the error code for a bucket without the setting.
	element, missing string
	// check validates the setting against the bucket. It may be nil.
	check func(*request, T) error
	// encode returns the stored value. It fails for a setting that S3 would refuse.
	encode func(T) ([]byte, error)
	decode func([]byte) (T, error)
}

// of decodes the setting from b, which must have been read with this kind of setting.
func (s bucketSetting[T]) of(b client.Bucket) (v T, found bool, err error) {
	setting, found := b.Setting(s.kind)
	if found {
		v, err = s.decode(setting.Value)
	}
	return v, found, err
}

func (s bucketSetting[T]) get(q *request) error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, s.kind)
	if err != nil {
		return err
	}
	v, found, err := s.of(b)
	if err == nil && !found {
		err = refuse(s.missing, "the bucket has no such setting")
	}
	if err != nil {
		return err
	}
	q.writeXML(http.StatusOK, inNamespace{s.element, v})
	return nil
}

func (s bucketSetting[T]) put(q *request) error {
	var v T
	if err := q.requireSetting(&v); err != nil {
		return err
	}
	value, err := s.encode(v)
	if err == nil && s.check != nil {
		err = s.check(q, v)
	}
	if err == nil {
		err = q.changeBucket(withSettings(client.Setting{Kind: s.kind, Value: value}))
	}
	if err != nil {
		return err
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

func (s bucketSetting[T]) delete(q *request) error {
	if q.row.State != client.BucketImplicit { // An implicit bucket has no settings.
		if err := q.changeBucket(withSettings(client.Setting{Kind: s.kind, Remove: true})); err != nil {
			return err
		}
	}
	q.response.WriteHeader(http.StatusNoContent)
	return nil
}

var bucketTags = bucketSetting[tagging]{
	kind: pb.SettingKind_SETTING_KIND_TAGS, element: "Tagging", missing: "NoSuchTagSet",
	encode: func(t tagging) ([]byte, error) {
		tags, err := t.toTags(protocol.MaxBucketTags)
		return tagsSetting(tags).Value, err
	},
	decode: func(value []byte) (tagging, error) {
		var tags pb.Tags
		err := tags.UnmarshalVT(value)
		return toTagging(client.TagsFromWire(&tags)), err
	},
}

func tagsSetting(tags client.Tags) client.Setting {
	value, _ := tags.ToWire().MarshalVT() // It cannot fail.
	return client.Setting{Kind: pb.SettingKind_SETTING_KIND_TAGS, Value: value}
}

// publicAccessBlock limits what access control lists and the bucket's policy can do.
type publicAccessBlock struct {
	XMLName xml.Name `xml:"PublicAccessBlockConfiguration"`
	PublicAccessBlock
}

var bucketBlock = bucketSetting[publicAccessBlock]{
	kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, element: "PublicAccessBlockConfiguration", missing: "NoSuchPublicAccessBlockConfiguration",
	encode: func(b publicAccessBlock) ([]byte, error) {
		return (&pb.PublicAccessBlock{
			BlockPublicAcls: b.BlockPublicAcls, IgnorePublicAcls: b.IgnorePublicAcls,
			BlockPublicPolicy: b.BlockPublicPolicy, RestrictPublicBuckets: b.RestrictPublicBuckets,
		}).MarshalVT()
	},
	decode: func(value []byte) (publicAccessBlock, error) {
		var b pb.PublicAccessBlock
		err := b.UnmarshalVT(value)
		return publicAccessBlock{PublicAccessBlock: PublicAccessBlock{
			b.GetBlockPublicAcls(), b.GetIgnorePublicAcls(), b.GetBlockPublicPolicy(), b.GetRestrictPublicBuckets(),
		}}, err
	},
}

type ownershipControls struct {
	XMLName xml.Name `xml:"OwnershipControls"`
	Rule    []struct{ ObjectOwnership string }
}

var bucketOwnership = bucketSetting[ownershipControls]{
	kind: pb.SettingKind_SETTING_KIND_OWNERSHIP, element: "OwnershipControls", missing: "OwnershipControlsNotFoundError",
	check: func(q *request, c ownershipControls) error { return q.checkObjectOwnership(c.Rule[0].ObjectOwnership) },
	encode: func(c ownershipControls) ([]byte, error) {
		if len(c.Rule) != 1 {
			return nil, refuse("MalformedXML", "ownership controls must have exactly one rule")
		}
		return []byte(c.Rule[0].ObjectOwnership), nil
	},
	decode: func(value []byte) (ownershipControls, error) {
		return ownershipControls{Rule: []struct{ ObjectOwnership string }{{string(value)}}}, nil
	},
}

func (q *request) checkObjectOwnership(ownership string) error {
	switch ownership {
	case protocol.ObjectWriter, protocol.BucketOwnerPreferred:
		return nil
	case protocol.BucketOwnerEnforced:
	default:
		return refuse("MalformedXML", "the object ownership must be BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter, not "+protocol.Quote(ownership))
	}
	acl, ownerID, err := q.findACL()
	if err != nil {
		return err
	}
	for _, g := range acl {
		if g.Grantee != ownerID {
			return refuse("InvalidBucketAclWithObjectOwnership", "the bucket's access control list grants access to others; make it private first")
		}
	}
	return nil
}
