package client_test

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func testBuckets(t *testing.T, w *world) {
	ctx := t.Context()
	const cors = pb.SettingKind_SETTING_KIND_CORS
	settings := client.BucketChange{Owner: new("eve"), TrashKeep: new(time.Hour), Settings: &client.Settings{{Kind: cors, Value: []byte("rules")}}}
	var made atomic.Int32
	var racers sync.WaitGroup
	for range 8 {
		racers.Go(func() {
			if _, err := w.c.CreateBucket(ctx, w.bucket, settings); err == nil {
				made.Add(1)
			} else if !errors.Is(err, client.ErrBucketExists) {
				t.Error(err)
			}
		})
	}
	racers.Wait()
	b, err := w.c.Bucket(ctx, w.bucket, client.WithSettings(cors))
	rules, _ := b.Setting(cors)
	if err != nil || made.Load() != 1 || b.State != client.BucketCreated || b.Owner != "eve" || b.TrashKeep != time.Hour || string(rules.Value) != "rules" {
		t.Fatalf("%d clients have made %+v: %v", made.Load(), b, err)
	}

	if rows, err := w.c.CreatesRows(ctx, w.bucket); !rows {
		t.Errorf("a new cluster does not create rows: %v", err)
	}

	remove := client.BucketChange{Redundancy: new(1), Settings: &client.Settings{{Kind: cors, Remove: true, IfVersion: &rules.Version}}}
	if changed, err := w.c.SetBucket(ctx, w.bucket, remove, client.IfVersion(b.Version)); err != nil || changed.Redundancy != 1 || changed.Owner != "eve" {
		t.Fatal(changed, err)
	}
	if _, err := w.c.SetBucket(ctx, w.bucket, remove); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("a second removal: %v", err)
	}

	w.put(w.bucket+"-implicit", "a", nil)
	var listed []string
	for b, err := range w.c.ListBuckets(ctx, client.WithPrefix(w.bucket), client.WithPageSize(1)) {
		if listed = append(listed, b.State.String()); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(listed, []string{"created", "implicit"}) {
		t.Errorf("listed %q", listed)
	}

	// The bucket is deleted while a put has sent its blocks, and has not committed yet.
	_, err = w.c.Put(ctx, w.bucket, "late", bytes.NewReader(make([]byte, 10_000)), client.InBucket(w.bucket, b.Created), client.WithFinalMetadata(func() (map[string]string, error) {
		_, err := w.c.DeleteBucket(ctx, w.bucket, client.IfVersion(b.Created))
		return nil, err
	}))
	if b, _ := w.c.Bucket(ctx, w.bucket); !errors.Is(err, client.ErrNoSuchBucket) || b.State != client.BucketAbsent {
		t.Errorf("the late put: %v, and the bucket is %s", err, b.State)
	}
	if _, err := w.c.DeleteBucket(ctx, w.bucket+"-implicit"); !errors.Is(err, client.ErrBucketNotEmpty) {
		t.Errorf("a bucket with an object: %v", err)
	}
}

func testAttributes(t *testing.T, w *world) {
	ctx := t.Context()
	tags, public := client.Tags{"k": "v"}, client.ACL{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}
	want := func(bucket, name string, tags client.Tags, acl client.ACL) {
		t.Helper()
		if o, err := w.c.Stat(ctx, bucket, name); err != nil || !maps.Equal(o.Tags, tags) || !slices.Equal(o.ACL, acl) {
			t.Errorf("%s has %v and %v, want %v and %v: %v", name, o.Tags, o.ACL, tags, acl, err)
		}
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(w.c.CreateBucket(ctx, w.bucket, client.BucketChange{}))
	stored := w.put(w.bucket, "a", make([]byte, 10_000), client.WithTags(tags), client.WithACL(public))
	must(w.c.Copy(ctx, w.source("a"), w.bucket, "copy"))
	want(w.bucket, "copy", tags, public)
	must(w.c.Copy(ctx, w.source("a"), w.bucket, "untagged", client.WithTags(nil)))
	want(w.bucket, "untagged", nil, public)
	must(w.c.Copy(ctx, w.source("a"), w.bucket, "bare", client.WithoutAttributes()))
	want(w.bucket, "bare", nil, nil)
	must(w.c.Move(ctx, w.source("copy"), w.bucket+"-other", "moved"))
	want(w.bucket+"-other", "moved", tags, nil)

	must(w.c.Copy(ctx, w.source("a"), w.bucket, "a"))
	want(w.bucket, "a", tags, public)
	if err := w.c.SetAttributes(ctx, w.bucket, "a", client.AttributeChange{ReplaceTags: true}, client.IfVersion(stored.Version)); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("a change of a replaced object: %v", err)
	}

	// The object is made private while it is moved.
	must(w.c.Move(ctx, w.source("a"), w.bucket, "b", client.WithFinalMetadata(func() (map[string]string, error) {
		return nil, w.c.SetAttributes(ctx, w.bucket, "a", client.AttributeChange{ReplaceACL: true})
	})))
	want(w.bucket, "b", tags, nil)

	if _, err := w.c.Put(ctx, w.bucket, "c", strings.NewReader(""), client.WithTags(client.Tags{"": "v"})); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("a tag without a key: %v", err)
	}
}
