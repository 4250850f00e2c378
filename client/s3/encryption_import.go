package s3

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

const (
	encryptedWarning = "the source encrypts objects at rest, and this cluster does not; encrypt its disks"
	kmsWarning       = "SSE-KMS is replaced by SSE-S3: all objects have the keys of this cluster's disks, and no KMS key limits who reads them"
)

// admitEncrypted checks whether data that the source encrypts with this algorithm may be imported, and warns if it
// loses protection.
func (b *bucketImport) admitEncrypted(algorithm string) error {
	switch {
	case b.clusterEncrypts && isKMS(algorithm):
		b.leave("%s", kmsWarning)
	case b.clusterEncrypts:
	case b.AllowUnencrypted || b.Verify:
		b.leave("%s", encryptedWarning)
	default:
		return protocol.Errorf(protocol.PreconditionFailed, "the source encrypts this data at rest, and this cluster does not; "+
			"encrypt this cluster (`ashlar cluster set --encryption required`), or import with --allow-unencrypted")
	}
	return nil
}

// readEncryption returns the source bucket's default encryption as a setting, or none if it is not to be compared. It
// fails if the bucket must not be imported. If the source does not report the setting, the headers of each object are
// checked instead.
func (b *bucketImport) readEncryption(ctx context.Context) ([]importedSetting, error) {
	var c encryptionConfiguration
	switch err := b.readAndReport(ctx, remote.Version{Bucket: b.place.Bucket}, "encryption", &c); {
	case isInterrupted(ctx, err):
		return nil, err
	case err != nil:
		b.leave("cannot read the bucket's ?encryption setting: %s", explainImport(err))
		return nil, nil
	}
	s := importedSetting{BucketProperty: carry.Encryption}
	for _, rule := range c.Rule {
		var err error
		if rule.Default != nil {
			err = b.admitEncrypted(rule.Default.SSEAlgorithm)
		}
		if err == nil {
			s.value, err = bucketEncryption.encode(describeEncryption(rule.BucketKeyEnabled))
		}
		if err != nil {
			return nil, err
		}
		if rule.blocksSome() {
			b.leave("the bucket blocks SSE-C at the source, and not here; %s", blockWithPolicy)
		}
	}
	if !b.clusterEncrypts {
		return nil, nil
	}
	return []importedSetting{s}, nil
}

// explainCustomerKey names SSE-C if that is why the source has refused a read. S3 has no error code for it.
func explainCustomerKey(err error) error {
	r, refused := errors.AsType[*remote.Refusal](err)
	if !refused || r.Status != http.StatusBadRequest {
		return err
	}
	if text := strings.ToLower(r.Message); !strings.Contains(text, "server side encryption") && !strings.Contains(text, "sse-c") {
		return err
	}
	return errors.New("the object is encrypted with a customer-provided key (SSE-C), so it cannot be read; copy it with an S3 client that has the key")
}
