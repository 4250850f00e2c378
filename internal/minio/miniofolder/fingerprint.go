package miniofolder

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
)

// Fingerprint returns the first result of [Store.Fingerprints].
func (s *Store) Fingerprint(ctx context.Context) (string, error) {
	stored, _, err := s.Fingerprints(ctx)
	return stored, err
}

// Fingerprints hashes the metadata of all buckets, versions and identities. Both results stay the same when MinIO merely
// starts, when the folders are copied, and when parity covers a lost drive. Callers store them, so their input must not change.
//
// stored covers the bytes, and needs no key. visible covers only what clients can see, so it also stays the same when MinIO
// writes an equal user or setting again. It is empty if the identities cannot be read.
//
// An empty folder that MinIO has not created does not count, since start scripts make those.
func (s *Store) Fingerprints(ctx context.Context) (stored, visible string, err error) {
	buckets, err := s.Buckets(ctx)
	if err != nil {
		return "", "", err
	}
	h, seen := sha256.New(), sha256.New()
	for _, bucket := range buckets {
		settings, err := s.Settings(ctx, bucket)
		if err == nil && settings.isZero() && s.isEmpty(ctx, bucket) {
			continue
		}
		fmt.Fprintf(io.MultiWriter(h, seen), "bucket %q %t\n", bucket, err == nil)
		for _, place := range settings.places() {
			if *place.into != nil {
				fmt.Fprintf(h, "%s %q\n", place.field, *place.into)
				writeVisibleSetting(seen, place.field, *place.into)
			}
		}
		if err := hashObjects(h, seen, s.Objects(ctx, bucket, "")); err != nil {
			return "", "", err
		}
	}
	for o, err := range s.identityObjects(ctx) {
		if err != nil {
			return "", "", err
		}
		text, err := s.readSystemObject(ctx, o)
		fmt.Fprintf(h, "identity %q %q %t\n", o.Name, text, err == nil)
	}
	if s.writeVisibleIdentities(ctx, seen) == nil {
		visible = fmt.Sprintf("%x", seen.Sum(nil))
	}
	return fmt.Sprintf("%x", h.Sum(nil)), visible, ctx.Err()
}

func (s *Store) isEmpty(ctx context.Context, bucket string) bool {
	for o, err := range s.Objects(ctx, bucket, "") {
		if err != nil || o.Exists() {
			return false
		}
	}
	return true
}

func hashObjects(stored, visible io.Writer, objects iter.Seq2[Object, error]) error {
	both := io.MultiWriter(stored, visible)
	for o, err := range objects {
		if err != nil {
			return err
		}
		if !o.Exists() { // MinIO removes such leftovers by itself.
			continue
		}
		fmt.Fprintf(both, "object %q\n", o.Name)
		for _, v := range o.Versions {
			writeVersion(stored, v, v.stored.user)
			writeVisibleVersion(visible, v)
		}
	}
	return nil
}

func writeVersion(w io.Writer, v Version, metadata map[string]string) {
	fmt.Fprintf(w, "%s %t %d %q\n", v.ID, v.Marker, v.Size, metadata)
	// In FS mode a copy changes the time, so it counts only where no ETag would show a change.
	if !v.stored.isFS || v.stored.user["etag"] == "" {
		fmt.Fprintln(w, v.stored.modified)
	}
}
