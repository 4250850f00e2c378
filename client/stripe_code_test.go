package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCodeOfBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t, ashlartest.WithMetaservers(1))
	ctx := t.Context()
	code, _ := protocol.NewCode(2, 1)
	large, _ := protocol.NewCode(6, 3)
	content := randomBytes(w.rng, 2*protocol.MinCodedSize)
	w.setBucket(w.c, client.BucketChange{Redundancy: new(2)})
	put := w.put(w.bucket, "photo", content)
	awaitCode := func(code client.Code) {
		t.Helper()
		wait.Until(t, "the block follows its bucket", func() bool {
			s, err := w.c.StatBlock(ctx, protocol.HashOf(content))
			return err == nil && s.References == 1 && s.Code == code
		})
		if same, err := w.c.Stat(ctx, w.bucket, "photo"); err != nil || same.Version != put.Version || same.Code != code || same.Redundancy != 0 {
			t.Errorf("converted: %+v, %v", same, err)
		}
	}

	if b := w.setBucket(w.c, client.BucketChange{Code: &code}); b.Code != code || b.Redundancy != 0 {
		t.Errorf("with a code: %+v", b)
	}
	awaitCode(code)
	o, err := w.c.Stat(ctx, w.bucket, "photo")
	text, _ := json.Marshal(o)
	var back client.Object
	if err != nil || !bytes.Contains(text, []byte(`"code":"2+1"`)) || json.Unmarshal(text, &back) != nil || back.Code != code {
		t.Errorf("as JSON: %s, %v", text, err)
	}
	if b := w.setBucket(w.c, client.BucketChange{Redundancy: new(0)}); b.Code != 0 {
		t.Errorf("with copies again: %+v", b)
	}
	awaitCode(0)

	for name, bad := range map[string]client.BucketChange{
		"no code":         {Code: new(client.Code(3))},
		"code and copies": {Code: &code, Redundancy: new(2)},
		"auto and copies": {AutoCode: true, Redundancy: new(2)},
		"code and auto":   {Code: &code, AutoCode: true},
		"only a risk":     {AcceptZoneLoss: true},
	} {
		if _, err := w.c.SetBucket(ctx, w.bucket, bad); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	if b, err := w.c.CreateBucket(ctx, "wide", client.BucketChange{Code: &large}); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("a code for more nodes than there are: %+v, %v", b, err)
	}
	if b, err := w.c.Bucket(ctx, "wide"); err != nil || b.State != client.BucketAbsent {
		t.Errorf("after a refused creation: %+v, %v", b, err)
	}
}

func TestMoreCopiesConvertALockedVersionThatKeptItsCode(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t, ashlartest.WithMetaservers(1))
	code, _ := protocol.NewCode(2, 1)
	lock := client.BucketChange{Code: &code, Versioning: client.VersioningEnabled, ObjectLock: true, DefaultRetention: &client.DefaultRetention{Mode: client.Compliance, Days: 1}}
	if _, err := w.c.CreateBucket(t.Context(), w.bucket, lock); err != nil {
		t.Fatal(err)
	}
	w.put(w.bucket, "photo", randomBytes(w.rng, 2*protocol.MinCodedSize))
	w.setBucket(w.c, withFewerCopies(1))
	wait.Until(t, "the conversion has left the version", func() bool {
		return slices.ContainsFunc(w.listAudit(client.AuditFilter{Bucket: w.bucket}), func(row *pb.AuditRow) bool {
			return slices.ContainsFunc(row.Settings, func(s *pb.AuditSetting) bool { return s.Name == "locked_objects_left" && s.After == 1 })
		})
	})
	w.setBucket(w.c, client.BucketChange{Redundancy: new(2)})
	wait.Until(t, "the version has two copies", func() bool {
		o, err := w.c.Stat(t.Context(), w.bucket, "photo")
		return err == nil && o.Code == 0 && o.Redundancy == 2
	})
}
