package s3

import (
	"encoding/xml"
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's default encryption has no effect, because a cluster encrypts all buckets or none. The setting is stored
// for the programs that set it and read it back, and is reported only while the cluster requires encryption.

type encryptionConfiguration struct {
	XMLName xml.Name `xml:"ServerSideEncryptionConfiguration"`
	Rule    []encryptionRule
}

// encryptionRule is one rule of a bucket's encryption configuration. All its elements are optional.
type encryptionRule struct {
	Default          *defaultEncryption `xml:"ApplyServerSideEncryptionByDefault"`
	BucketKeyEnabled bool
	Blocked          *struct{ EncryptionType []string } `xml:"BlockedEncryptionTypes"`
}

type defaultEncryption struct {
	SSEAlgorithm   string
	KMSMasterKeyID string `xml:",omitempty"`
}

func (d defaultEncryption) check() error {
	if d.KMSMasterKeyID != "" {
		return checkAlgorithm(d.SSEAlgorithm, "KMSMasterKeyID")
	}
	return checkAlgorithm(d.SSEAlgorithm, "")
}

// blocksSome reports whether the rule blocks an encryption type. SSE-C is the only type that can be blocked.
func (r encryptionRule) blocksSome() bool {
	return r.Blocked != nil && slices.ContainsFunc(r.Blocked.EncryptionType, func(kind string) bool { return kind != "NONE" })
}

const blockWithPolicy = "deny s3:x-amz-server-side-encryption-customer-algorithm in a bucket policy"

func describeEncryption(bucketKey bool) encryptionConfiguration {
	rule := encryptionRule{Default: &defaultEncryption{SSEAlgorithm: aes256}, BucketKeyEnabled: bucketKey}
	rule.Blocked = &struct{ EncryptionType []string }{[]string{"NONE"}}
	return encryptionConfiguration{Rule: []encryptionRule{rule}}
}

var bucketEncryption = bucketSetting[encryptionConfiguration]{
	kind: pb.SettingKind_SETTING_KIND_ENCRYPTION, element: "ServerSideEncryptionConfiguration", missing: "ServerSideEncryptionConfigurationNotFoundError",
	check: func(q *request, c encryptionConfiguration) error {
		if c.Rule[0].Default == nil { // It promises no encryption.
			return nil
		}
		return q.requireEncryptedCluster()
	},
	encode: func(c encryptionConfiguration) ([]byte, error) {
		if len(c.Rule) != 1 {
			return nil, refuse("MalformedXML", "an encryption configuration must have exactly one rule")
		}
		rule := c.Rule[0]
		if rule.blocksSome() {
			return nil, notImplemented("BlockedEncryptionTypes; " + blockWithPolicy)
		}
		if d := rule.Default; d != nil {
			if err := d.check(); err != nil {
				return nil, err
			}
		}
		return (&pb.BucketEncryption{Algorithm: aes256, BucketKeyEnabled: rule.BucketKeyEnabled}).MarshalVT()
	},
	decode: func(value []byte) (encryptionConfiguration, error) {
		var stored pb.BucketEncryption
		err := stored.UnmarshalVT(value)
		return describeEncryption(stored.GetBucketKeyEnabled()), err
	},
}

// getBucketEncryption responds with AES256 while the cluster requires encryption, even for a bucket without the
// setting, as S3 does. Otherwise, a stored rule is reported only as blocking no encryption type.
func (q *request) getBucketEncryption() error {
	c, found, err := q.findBucketEncryption()
	if err != nil {
		return err
	}
	switch {
	case !found && !q.row.EncryptionRequired:
		return refuse(bucketEncryption.missing, "the cluster does not require encryption at rest")
	case !found:
		c = describeEncryption(false)
	case !q.row.EncryptionRequired:
		c.Rule[0].Default = nil
	}
	if q.isFromMinIOJava() && !c.Rule[0].BucketKeyEnabled {
		return q.writeSetting(inNamespace{bucketEncryption.element, struct {
			Default *defaultEncryption `xml:"Rule>ApplyServerSideEncryptionByDefault"`
		}{c.Rule[0].Default}})
	}
	return q.writeSetting(inNamespace{bucketEncryption.element, c})
}

func (q *request) findBucketEncryption() (c encryptionConfiguration, found bool, err error) {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, bucketEncryption.kind)
	if err != nil {
		return c, false, err
	}
	return bucketEncryption.of(b)
}

func (q *request) deleteBucketEncryption() error {
	if !q.row.EncryptionRequired {
		if _, found, err := q.findBucketEncryption(); err != nil {
			return err
		} else if !found {
			return q.deleteNothing()
		}
	}
	return bucketEncryption.delete(q)
}
