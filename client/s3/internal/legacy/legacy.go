// Package legacy stores buckets as the gateways of feature level 2 do, so that old and new gateways can serve a bucket
// until it is migrated (adopted). Nothing else in the gateway knows this format. It consists of objects in
// protocol.GatewayBucket:
//
//	bucket/BUCKET                                   the marker: the bucket exists, even without objects
//	setting/BUCKET/bucket/KIND                      a setting of the bucket
//	setting/BUCKET/object/SHA-256 OF THE NAME/KIND  tags or an ACL of an object
//
// A setting is tied to one version of its object, or of the bucket's marker object. So a new object or bucket never
// inherits a setting such as a public ACL. An object recommitted by Client.Renew is matched by its original version.
// Tags and an ACL sent with an upload are stored in the object itself, as labels. A setting overrides those, so it must
// be kept as long as the object.
//
// Callers see the SDK's types, as if the bucket were already migrated. After the migration, the metaservers refuse all
// access to the legacy marker and settings, and [IsAdopted] recognizes that error. adopt.go has the migration.
package legacy

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/recent"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	home         = protocol.GatewayBucket
	markerPrefix = "bucket/"
	// keyOwner is the metadata key that names an owner. A bucket's marker object has it unless the bucket has the
	// default owner. An ordinary object has it if someone other than the bucket's owner stored it.
	keyOwner = protocol.S3KeyPrefix + "owner"
)

// Store reads and changes buckets whose settings are still in the legacy format.
type Store struct {
	client *client.Client
	// hasSettings caches which buckets have objects with settings. It is never used for authorization.
	hasSettings *recent.Map[bool]
}

// New returns a Store for the legacy bucket settings in c's cluster.
func New(c *client.Client, now func() time.Time) *Store {
	return &Store{c, recent.New[bool](now)}
}

// IsAdopted reports whether a call failed because its bucket has meanwhile been migrated from the legacy format.
func IsAdopted(err error) bool { return protocol.KindOf(err) == protocol.Unsupported }

// Complete adds to the result of Client.Bucket: the state, if the metaserver has not reported it, and the settings of
// these kinds.
func (s *Store) Complete(ctx context.Context, b client.Bucket, kinds []pb.SettingKind) (_ client.Bucket, err error) {
	if b.State == client.BucketUnknown {
		if b, err = s.findState(ctx, b); err != nil {
			return b, err
		}
	}
	var settings client.Settings
	for _, kind := range kinds {
		f := findForm(kind)
		if f == nil || b.Created.IsZero() {
			continue
		}
		old, _, err := s.readValue(ctx, subjectOfBucket(b), f.name)
		if err != nil {
			return b, err
		}
		if old != nil {
			value, err := f.toRow(old)
			if err != nil {
				return b, err
			}
			settings = append(settings, client.Setting{Kind: kind, Value: value})
		}
	}
	b.Settings = &settings
	return b, nil
}

func (s *Store) findState(ctx context.Context, b client.Bucket) (client.Bucket, error) {
	marker, err := s.client.Stat(ctx, home, markerPrefix+b.Name)
	if !errors.Is(err, client.ErrNotFound) {
		return withMarker(b, marker), err
	}
	b.State = client.BucketAbsent
	_, some, err := s.findFirst(ctx, b.Name, "")
	if some {
		b.State = client.BucketImplicit
	}
	return b, err
}

func withMarker(b client.Bucket, marker client.Object) client.Bucket {
	b.State, b.Owner, b.Created, b.CreatedAt = client.BucketMarked, marker.UserMetadata[keyOwner], marker.Version, marker.Modified
	return b
}

// findFirst returns the first object with a prefix.
func (s *Store) findFirst(ctx context.Context, bucket, prefix string) (o client.Object, found bool, err error) {
	for e, err := range s.client.List(ctx, bucket, client.WithPrefix(prefix), client.WithPageSize(1)) {
		return e.Object, err == nil, err
	}
	return o, false, nil
}

// Keeps reports whether the legacy format can store this change. Only a new bucket can get an owner.
func Keeps(change client.BucketChange, isNew bool) bool {
	if change.Settings != nil {
		for _, s := range *change.Settings {
			if !s.Remove && (findForm(s.Kind) == nil || s.Kind == pb.SettingKind_SETTING_KIND_OWNERSHIP && string(s.Value) == protocol.BucketOwnerPreferred) {
				return false
			}
		}
	}
	if change.Settings = nil; isNew {
		change.Owner = nil
	}
	return change == client.BucketChange{}
}

// Create stores the marker object that represents a legacy bucket, or fails with ErrBucketExists. The settings are
// written afterwards; until then the bucket is private.
func (s *Store) Create(ctx context.Context, name string, change client.BucketChange, opts ...client.Option) (client.Bucket, error) {
	metadata := map[string]string{}
	if change.Owner != nil && *change.Owner != "" {
		metadata[keyOwner] = *change.Owner
	}
	marker, err := s.client.Put(ctx, home, markerPrefix+name, strings.NewReader(""), append(opts, client.IfAbsent(), client.WithUserMetadata(metadata))...)
	if errors.Is(err, client.ErrPreconditionFailed) || IsAdopted(err) {
		err = protocol.Errorf(protocol.BucketExists, "bucket %s exists already", name)
	}
	b := withMarker(client.Bucket{Name: name}, marker)
	if err == nil {
		err = s.Change(ctx, b, change)
	}
	return b, err
}

// Change stores the changed settings in the legacy format, one at a time. Keeps must have accepted the change, and the
// bucket's marker object must exist.
func (s *Store) Change(ctx context.Context, b client.Bucket, change client.BucketChange) error {
	if change.Settings == nil {
		return nil
	}
	for _, setting := range *change.Settings {
		f := findForm(setting.Kind)
		if f == nil {
			continue // It is to be removed, and the bucket cannot have it.
		}
		var old any
		var err error
		if !setting.Remove {
			old, err = f.fromRow(setting.Value)
		}
		if err == nil {
			err = s.setValue(ctx, subjectOfBucket(b), f.name, old)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Delete deletes an empty bucket below feature level 3, where the metaservers have no such command. If an object is
// stored concurrently, both it and the bucket remain. Delete returns the log version up to which everything under this
// bucket name is deleted.
func (s *Store) Delete(ctx context.Context, b client.Bucket) (upTo client.Version, err error) {
	status, err := s.client.Status(ctx)
	if err != nil {
		return upTo, err
	}
	upTo = pbversion.From(status.GetVersion())
	// Others may delete the bucket and make it again meanwhile. Nothing of the new one may be deleted.
	now, err := s.findState(ctx, client.Bucket{Name: b.Name})
	if err == nil && now.Created != b.Created {
		err = protocol.Errorf(protocol.NoSuchBucket, "bucket %s was deleted at the same time", b.Name)
	}
	if err != nil {
		return upTo, err
	}
	if _, some, err := s.findFirst(ctx, b.Name, ""); err != nil {
		return upTo, err
	} else if some {
		return upTo, protocol.Errorf(protocol.BucketNotEmpty, "bucket %s still has objects; delete them first", b.Name)
	}
	for e, err := range s.client.List(ctx, home, client.WithPrefix(bucketSettings(b.Name))) {
		if err == nil && !upTo.Less(e.Version) {
			err = statebucket.DeleteFound(ctx, s.client, e.Object)
		}
		if err != nil {
			return upTo, err
		}
	}
	if b.Created.IsZero() {
		return upTo, nil
	}
	return upTo, statebucket.DeleteFound(ctx, s.client, client.Object{Bucket: home, Name: markerPrefix + b.Name, Version: b.Created})
}

// List does what Client.ListBuckets does, below feature level 3.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[client.Bucket, error] {
	return func(yield func(client.Bucket, error) bool) {
		nextMarker, stop := iter.Pull2(s.client.List(ctx, home, client.WithPrefix(markerPrefix+prefix), client.StartAfter(markerPrefix+after)))
		defer stop()
		nextFilled, stop := iter.Pull2(s.client.List(ctx, "", client.WithPrefix(prefix), client.StartAfter(after)))
		defer stop()
		marker, markerErr, hasMarker := nextMarker()
		filled, filledErr, hasFilled := nextFilled()
		for hasMarker || hasFilled {
			if err := cmp.Or(markerErr, filledErr); err != nil {
				yield(client.Bucket{}, err)
				return
			}
			b := client.Bucket{Name: filled.Key(), State: client.BucketImplicit}
			if name := strings.TrimPrefix(marker.Name, markerPrefix); hasMarker && (!hasFilled || name <= b.Name) {
				b = withMarker(client.Bucket{Name: name}, marker.Object)
				marker, markerErr, hasMarker = nextMarker()
			}
			if hasFilled && filled.Key() == b.Name {
				filled, filledErr, hasFilled = nextFilled()
			}
			if b.Name != home && b.Name != protocol.BackupBucket && !yield(b, nil) {
				return
			}
		}
	}
}
