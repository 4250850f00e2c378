package protocol

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"
)

// An object from a multipart upload has a table of its parts in the metadata key PartTableKey. If the table is long,
// the value is StoredPartTable and an id, and the table is an object of GatewayBucket. That object has the name of
// the object that it describes in its metadata key GatewayNameKey.
const (
	PartTableKey    = S3KeyPrefix + "part-table"
	StoredPartTable = "@"
	GatewayNameKey  = S3KeyPrefix + "name"
	// EncodedNameSuffix follows a metadata key whose value is a name in Base64.
	EncodedNameSuffix = "-base64"
)

// PartTableName returns the name in GatewayBucket of the table of an object that has this value for PartTableKey.
// It returns "" unless the table is stored there.
func PartTableName(bucket, name, value string) string {
	id, stored := strings.CutPrefix(value, StoredPartTable)
	if !stored {
		return ""
	}
	sum := sha256.Sum256([]byte(name))
	return PartTablePrefix + bucket + "/" + hex.EncodeToString(sum[:]) + "/" + id
}

// NameAsMetadata returns the pair that stores the name of an object under key. Metadata cannot have control characters.
func NameAsMetadata(key, name string) (storedKey, value string) {
	if HasControl(name) {
		return key + EncodedNameSuffix, base64.StdEncoding.EncodeToString([]byte(name))
	}
	return key, name
}
