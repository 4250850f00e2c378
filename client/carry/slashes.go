package carry

import (
	"context"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CopySlashRule makes names with a leading slash mean the same to the S3 clients of a bucket as in its source. It needs an
// operator's rights.
func CopySlashRule(ctx context.Context, target *client.Client, bucket string, source *pb.BucketInfo) error {
	rule, name := source.GetSlashRule(), slashes.RecordPrefix+bucket
	if rule == "" {
		return nil
	}
	record, err := target.Stat(ctx, protocol.GatewayBucket, name)
	if err != nil && !errors.Is(err, client.ErrNotFound) || record.UserMetadata[slashes.RecordKey] == rule {
		return err
	}
	_, err = target.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(""), client.WithUserMetadata(map[string]string{slashes.RecordKey: rule}))
	return err
}
