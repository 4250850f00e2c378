package legacy

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/tagset"
)

// Label returns the options that store tags and an ACL with a new object, in the legacy format. It also records owner
// in metadata, or removes the recorded owner if owner is empty.
func Label(tags client.Tags, acl client.ACL, owner string, metadata map[string]string) []client.Option {
	if RemoveOwner(metadata); owner != "" {
		metadata[keyOwner] = owner
	}
	if len(tags) == 0 && acl == nil {
		return nil
	}
	kinds := map[string]any{}
	if len(tags) > 0 {
		kinds[kindTags] = tagging{tagset.FromWire(tags.ToWire())}
	}
	if acl != nil {
		kinds[kindACL] = toGrants(acl)
	}
	text, _ := json.Marshal(kinds) // Strings always have a JSON form.
	return []client.Option{client.WithLabels(string(text))}
}

// RemoveOwner removes the owner from metadata that was taken from another object.
func RemoveOwner(metadata map[string]string) { delete(metadata, keyOwner) }

// OwnerOf returns the owner of an object or a multipart upload; empty means the bucket's owner.
func OwnerOf(o client.Object) string { return cmp.Or(o.Owner, o.UserMetadata[keyOwner]) }

// WithAttributes returns o with the tags, the ACL and the owner that apply to it.
func (s *Store) WithAttributes(ctx context.Context, o client.Object) (client.Object, error) {
	of := subjectOf(o)
	if o.Bucket == home {
		of.version = client.Version{} // Before there were labels, uploads had settings without a version.
		_, hasSettings, err := s.findFirst(ctx, home, of.root)
		if err != nil {
			return o, err
		}
		of.hasOnlyLabels = !hasSettings
	}
	tags, err := s.readTags(ctx, of, o.Tags)
	if err != nil {
		return o, err
	}
	value, known, err := s.readValue(ctx, of, kindACL)
	if err == nil && known {
		var grants []grant
		grants, err = decode[[]grant](value)
		o.ACL = toACL(grants)
	}
	o.Tags, o.Owner = tags, OwnerOf(o)
	return o, err
}

// readTags returns an object's legacy-format tags if it has any recorded, and otherwise native, the tags stored through
// the SDK.
func (s *Store) readTags(ctx context.Context, of subject, native client.Tags) (client.Tags, error) {
	value, known, err := s.readValue(ctx, of, kindTags)
	if err != nil || !known {
		return native, err
	}
	t, err := decode[tagging](value)
	return t.toTags(), err
}

// CountTags returns an object's number of tags. It sends no request if the cache says that no object in the bucket has
// legacy settings, so it may miss the bucket's first such setting for up to recent.Memory.
func (s *Store) CountTags(ctx context.Context, o client.Object) (int, error) {
	some, err := s.haveObjectSettings(ctx, o.Bucket)
	switch {
	case err != nil:
		return 0, err
	case some:
		tags, err := s.readTags(ctx, subjectOf(o), o.Tags)
		return len(tags), err
	}
	if label := (subject{labels: o.Labels}).findLabel(kindTags); label != nil {
		t, err := decode[tagging](label)
		return len(t.TagSet.Tag), err
	}
	return len(o.Tags), nil
}

// SetAttributes replaces the tags of an object, its ACL, or both.
func (s *Store) SetAttributes(ctx context.Context, o client.Object, change client.AttributeChange) (err error) {
	of := subjectOf(o)
	switch {
	case !change.ReplaceTags:
	case len(change.Tags) > 0:
		err = s.save(ctx, of, kindTags, tagging{tagset.FromWire(change.Tags.ToWire())})
	case len(o.Tags) > 0: // The tags that the SDK has stored would apply again.
		err = s.save(ctx, of, kindTags, nil)
	default:
		err = s.setValue(ctx, of, kindTags, nil)
	}
	switch {
	case err != nil || !change.ReplaceACL:
		return err
	case change.ACL == nil:
		return s.setValue(ctx, of, kindACL, nil)
	}
	return s.save(ctx, of, kindACL, toGrants(change.ACL))
}

func (s *Store) haveObjectSettings(ctx context.Context, bucket string) (bool, error) {
	if some, known := s.hasSettings.Find(bucket); known {
		return some, nil
	}
	_, some, err := s.findFirst(ctx, home, objectSettings(bucket))
	if err == nil {
		s.hasSettings.Add(bucket, some)
	}
	return some, err
}
