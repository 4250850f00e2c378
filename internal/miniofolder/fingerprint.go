package miniofolder

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
)

// Fingerprint hashes the metadata of all buckets, versions and identities. It stays the same when MinIO merely starts, when
// the folders are copied, and when parity covers a lost drive. It needs no key. Callers store it, so its input must not change.
//
// An empty folder that MinIO has not created does not count, since start scripts make those.
func (s *Store) Fingerprint(ctx context.Context) (string, error) {
	buckets, err := s.Buckets(ctx)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	for _, bucket := range buckets {
		settings, err := s.Settings(ctx, bucket)
		if err == nil && settings.isZero() && s.isEmpty(ctx, bucket) {
			continue
		}
		fmt.Fprintf(h, "bucket %q %t\n", bucket, err == nil)
		for _, place := range settings.places() {
			if *place.into != nil {
				fmt.Fprintf(h, "%s %q\n", place.field, *place.into)
			}
		}
		if err := hashObjects(h, s.Objects(ctx, bucket, "")); err != nil {
			return "", err
		}
	}
	for o, err := range s.identityObjects(ctx) {
		if err != nil {
			return "", err
		}
		text, err := s.readSystemObject(ctx, o)
		fmt.Fprintf(h, "identity %q %q %t\n", o.Name, text, err == nil)
	}
	return fmt.Sprintf("%x", h.Sum(nil)), ctx.Err()
}

func (s *Store) isEmpty(ctx context.Context, bucket string) bool {
	for o, err := range s.Objects(ctx, bucket, "") {
		if err != nil || o.Exists() {
			return false
		}
	}
	return true
}

func hashObjects(h io.Writer, objects iter.Seq2[Object, error]) error {
	for o, err := range objects {
		if err != nil {
			return err
		}
		if !o.Exists() { // MinIO removes such leftovers by itself.
			continue
		}
		fmt.Fprintf(h, "object %q\n", o.Name)
		for _, v := range o.Versions {
			fmt.Fprintf(h, "%s %t %d %q\n", v.ID, v.Marker, v.Size, v.stored.user)
			// In FS mode a copy changes the time, so it counts only where no ETag would show a change.
			if !v.stored.isFS || v.stored.user["etag"] == "" {
				fmt.Fprintln(h, v.stored.modified)
			}
		}
	}
	return nil
}
