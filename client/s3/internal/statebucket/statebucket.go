// Package statebucket has helpers for the objects in the gateways' internal bucket: multipart upload records, part
// tables and legacy bucket settings. Many of these name the user object that they belong to, and another process may
// delete them at any time.
package statebucket

import (
	"context"
	"encoding/base64"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// KeyName is the metadata key that names the user object to which a legacy setting or a part table belongs.
	KeyName = protocol.GatewayNameKey
	// EncodedName is a suffix for metadata keys whose value is an object name in Base64. Some names need encoding
	// because metadata cannot contain control characters.
	EncodedName = protocol.EncodedNameSuffix
	// MaxSweeping bounds the objects that a cleanup scan checks at once. The SDK sends their lookups in batches.
	MaxSweeping = 32
)

// StoreName puts the name of an object, or a part of it, into metadata.
func StoreName(metadata map[string]string, key, name string) {
	key, value := protocol.NameAsMetadata(key, name)
	metadata[key] = value
}

// StoredName is the reverse of StoreName. It returns an empty string if there is no such name.
func StoredName(o client.Object, key string) string {
	if name, err := base64.StdEncoding.DecodeString(o.UserMetadata[key+EncodedName]); err == nil && len(name) > 0 {
		return string(name)
	}
	return o.UserMetadata[key]
}

// WithName returns a put option whose only metadata is name, under KeyName.
func WithName(name string) client.Option {
	metadata := map[string]string{}
	StoreName(metadata, KeyName, name)
	return client.WithUserMetadata(metadata)
}

// IsGone reports whether a change failed because somebody has replaced or deleted its object.
func IsGone(err error) bool {
	return errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrPreconditionFailed)
}

// DeleteFound deletes an object, unless somebody has replaced or deleted it meanwhile.
func DeleteFound(ctx context.Context, c *client.Client, o client.Object) error {
	if err := c.Delete(ctx, o.Bucket, o.Name, client.IfVersion(o.Version)); !IsGone(err) {
		return err
	}
	return nil
}
