package carry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const kindFirstCopy = pb.SettingKind_SETTING_KIND_FIRST_COPY

// FirstCopy identifies a copy into a new or empty bucket. From its beginning to its end, listings and reads of missing objects
// fail with client.ErrIncomplete. Its words go from the command to the details, and its first words stand for all copies that
// begin with them.
type FirstCopy string

const (
	// AnyReplication is the first copy of a replica, from whichever source.
	AnyReplication FirstCopy = protocol.FirstCopyByReplicate
	// AnyImport stands for every FirstImport.
	AnyImport FirstCopy = protocol.FirstCopyByImport
)

// FirstImport identifies an import of these prefixes of a source's bucket. The end of an import of the whole bucket also ends
// that of some prefixes. The names are hashed, because the clients of the copy can read the result.
func FirstImport(bucket string, prefixes []string) FirstCopy {
	whole := fmt.Sprintf("%s %.16s", AnyImport, protocol.HashOf([]byte(bucket)).String())
	if slices.Contains(prefixes, "") {
		return FirstCopy(whole)
	}
	sorted := fmt.Appendf(nil, "%q", slices.Sorted(slices.Values(prefixes)))
	return FirstCopy(fmt.Sprintf("%s %.16s", whole, protocol.HashOf(sorted).String()))
}

// Begin adds the beginning of the copy to a change, so that a new bucket is never seen as empty. It adds nothing until the
// upgrade of the cluster is finalized.
func (f FirstCopy) Begin(ctx context.Context, c *client.Client, change *client.BucketChange) error {
	status, err := c.Status(ctx)
	if err != nil || status.GetFeatureLevel() < protocol.FirstCopyLevel {
		return err
	}
	change.Settings = cmp.Or(change.Settings, &client.Settings{})
	*change.Settings = append(*change.Settings, client.Setting{Kind: kindFirstCopy, Value: []byte(f)})
	return nil
}

// BeginIn begins the copy in a bucket that exists.
func (f FirstCopy) BeginIn(ctx context.Context, c *client.Client, bucket string) error {
	var change client.BucketChange
	if err := f.Begin(ctx, c, &change); err != nil || change.Settings == nil {
		return err
	}
	return setBucket(ctx, c, bucket, change)
}

// IsUnfinished reports whether the copy has begun in the bucket, and has not ended.
func (f FirstCopy) IsUnfinished(ctx context.Context, c *client.Client, bucket string) (bool, error) {
	b, err := c.Bucket(ctx, bucket, client.WithSettings(kindFirstCopy))
	begun, _ := b.Setting(kindFirstCopy)
	return err == nil && strings.HasPrefix(string(begun.Value), string(f)), err
}

// End lets clients take the bucket for complete, and reports whether it has changed that. It leaves another copy unfinished.
func (f FirstCopy) End(ctx context.Context, c *client.Client, bucket string) (hasEnded bool, err error) {
	if isUnfinished, err := f.IsUnfinished(ctx, c, bucket); !isUnfinished {
		return false, err
	}
	err = setBucket(ctx, c, bucket, client.BucketChange{Settings: &client.Settings{{Kind: kindFirstCopy, Remove: true}}})
	return err == nil, err
}

// EndUnless is End for a run that has been through all names. If it lacks objects, the copy stays unfinished, and that is reported.
func (f FirstCopy) EndUnless(ctx context.Context, c *client.Client, bucket string, lacksObjects bool) (isUnfinished bool, err error) {
	if lacksObjects {
		return f.IsUnfinished(ctx, c, bucket)
	}
	_, err = f.End(ctx, c, bucket)
	return false, err
}

func setBucket(ctx context.Context, c *client.Client, bucket string, change client.BucketChange) error {
	_, err := outage.Idempotent(ctx, c, func() (client.Bucket, error) { return c.SetBucket(ctx, bucket, change) })
	return err
}
