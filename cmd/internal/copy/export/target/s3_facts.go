package target

import (
	"bytes"
	"context"

	"github.com/ashlar/ashlar/internal/s3/remote"
)

func asStore(t Target) (*store, bool) {
	if limited, ok := t.(throttled); ok {
		t = limited.Target
	}
	s, ok := t.(*store)
	return s, ok
}

// LockObject returns the object with which t is locked. Its name is random, so it identifies the store. The bucket is
// empty unless t is a locked S3 target.
func LockObject(t Target) (bucket, name string) {
	s, ok := asStore(t)
	if !ok {
		return "", ""
	}
	s.lock.mu.Lock()
	defer s.lock.mu.Unlock()
	if s.lock.confirmed == "" {
		return "", ""
	}
	return s.bucket, s.prefix + s.lock.confirmed
}

// KeepsDeletedFiles reports whether t is a bucket with versioning in which no lifecycle rule ends old versions, as
// every new bucket of Backblaze B2 is. It returns false if the key may not read these settings.
func KeepsDeletedFiles(ctx context.Context, t Target) bool {
	s, ok := asStore(t)
	if !ok {
		return false
	}
	versioning, _ := s.client.Document(ctx, remote.Version{Bucket: s.bucket}, "versioning")
	if !bytes.Contains(versioning, []byte(">Enabled<")) {
		return false
	}
	rules, err := s.client.Document(ctx, remote.Version{Bucket: s.bucket}, "lifecycle")
	// The second word is that of Google Cloud Storage.
	hasRule := bytes.Contains(rules, []byte("NoncurrentVersionExpiration")) || bytes.Contains(rules, []byte("<Delete"))
	return err == nil && !hasRule
}
