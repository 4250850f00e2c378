package apply

import (
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// ParseVersioning reads off, enabled or suspended.
func ParseVersioning(text string) (client.Versioning, error) {
	for v := client.VersioningOff; v <= client.VersioningSuspended; v++ {
		if strings.EqualFold(text, v.String()) {
			return v, nil
		}
	}
	return 0, fmt.Errorf("enabled or suspended, not %s", protocol.Quote(text))
}

func (b bucket) versioning(ctx context.Context) (client.Versioning, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.Versioning, err
}

func (b bucket) setVersioning(ctx context.Context, v client.Versioning) error {
	return b.Change(ctx, client.BucketChange{Versioning: v})
}

// refuseLessVersioning keeps a file from ending the protection of a bucket.
func (b bucket) refuseLessVersioning(_ context.Context, old, next client.Versioning) (string, error) {
	switch {
	case next == client.VersioningOff:
		return "versioning cannot be turned off again, only suspended", nil
	case old == client.VersioningEnabled:
		return fmt.Sprintf("objects that are overwritten or deleted would no longer be kept; to do that on purpose, run `ashlar bucket set %s --versioning suspended`", b.name), nil
	}
	return "", nil
}
