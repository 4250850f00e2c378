package s3

import (
	"encoding/xml"
	"net/http"
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's default encryption changes nothing, because a cluster encrypts all buckets or none. It is kept for the programs
// that set it and read it back, and shown only while it is true.

type encryptionConfiguration struct {
	XMLName xml.Name `xml:"ServerSideEncryptionConfiguration"`
	Rule    []encryptionRule
}

type encryptionRule struct {
	Default struct {
		SSEAlgorithm   string
		KMSMasterKeyID string `xml:",omitempty"`
	} `xml:"ApplyServerSideEncryptionByDefault"`
	BucketKeyEnabled bool
	Blocked          *struct{ EncryptionType []string } `xml:"BlockedEncryptionTypes"`
}

// blocksSome reports whether the rule forbids a kind of encryption, which is SSE-C.
func (r encryptionRule) blocksSome() bool {
	return r.Blocked != nil && slices.ContainsFunc(r.Blocked.EncryptionType, func(kind string) bool { return kind != "NONE" })
}

const blockWithPolicy = "deny s3:x-amz-server-side-encryption-customer-algorithm in a bucket policy"

func describeEncryption(bucketKey bool) encryptionConfiguration {
	rule := encryptionRule{BucketKeyEnabled: bucketKey}
	rule.Default.SSEAlgorithm = aes256
	return encryptionConfiguration{Rule: []encryptionRule{rule}}
}

var bucketEncryption = bucketSetting[encryptionConfiguration]{
	kind: pb.SettingKind_SETTING_KIND_ENCRYPTION, element: "ServerSideEncryptionConfiguration", missing: "ServerSideEncryptionConfigurationNotFoundError",
	check: func(q *request, _ encryptionConfiguration) error { return q.requireEncryptedCluster() },
	encode: func(c encryptionConfiguration) ([]byte, error) {
		if len(c.Rule) != 1 {
			return nil, refuse("MalformedXML", "an encryption configuration has one rule")
		}
		rule := c.Rule[0]
		if rule.blocksSome() {
			return nil, notImplemented("BlockedEncryptionTypes; " + blockWithPolicy)
		}
		if err := checkAlgorithm(rule.Default.SSEAlgorithm, rule.Default.KMSMasterKeyID != ""); err != nil {
			return nil, err
		}
		return (&pb.BucketEncryption{Algorithm: aes256, BucketKeyEnabled: rule.BucketKeyEnabled}).MarshalVT()
	},
	decode: func(value []byte) (encryptionConfiguration, error) {
		var stored pb.BucketEncryption
		err := stored.UnmarshalVT(value)
		return describeEncryption(stored.GetBucketKeyEnabled()), err
	},
}

// getBucketEncryption responds with AES256 for a bucket without the setting, as S3 does.
func (q *request) getBucketEncryption() error {
	if !q.row.EncryptionRequired {
		return refuse(bucketEncryption.missing, "the cluster does not require encryption at rest")
	}
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, bucketEncryption.kind)
	if err != nil {
		return err
	}
	c, found, err := bucketEncryption.of(b)
	if err != nil {
		return err
	}
	if !found {
		c = describeEncryption(false)
	}
	q.writeXML(http.StatusOK, inNamespace{bucketEncryption.element, c})
	return nil
}

func (q *request) deleteBucketEncryption() error {
	if !q.row.EncryptionRequired { // Below feature level 4, the metaservers do not know the setting.
		return q.deleteNothing()
	}
	return bucketEncryption.delete(q)
}
