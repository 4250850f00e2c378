//go:build scenarios

package embedded

import (
	"errors"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// A key that may create and configure a bucket gets no say in its storage by sending that beside another setting.
func TestOnlyOperatorsSetTheStorageOfABucket(t *testing.T) {
	ctx, a := t.Context(), trusttest.New(t)
	c := startTLS(t, a)
	protectSecrets(t, c)
	operator := openTLS(t, c, a.Issue(trust.Admin))
	made, err := admin.New(operator).CreateKey(ctx, &pb.KeyCreateRequest{Name: "app", Grants: []*pb.Grant{{Verbs: uint32(access.All | access.Configure)}}})
	if err != nil {
		t.Fatal(err)
	}
	app, err := openWithKey(t, c, a.Issue(trust.Client), parseKey(t, made.GetKey().GetId(), made.GetSecret()))
	if err != nil {
		t.Fatal(err)
	}
	before, err := app.CreateBucket(ctx, "docs", client.BucketChange{})
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]client.BucketChange{
		"trash": {TrashKeep: new(time.Hour)}, "copies": {Redundancy: new(1)}, "code": {Code: new(client.Code(0))},
		"automatic code": {AutoCode: true}, "code-writes": {CodeWrites: new(false)},
	} {
		change.Versioning = client.VersioningEnabled
		_, errOfCreate := app.CreateBucket(ctx, "new", change)
		_, errOfSet := app.SetBucket(ctx, "docs", change)
		if !errors.Is(errOfCreate, client.ErrUnauthorized) || !errors.Is(errOfSet, client.ErrUnauthorized) {
			t.Errorf("%s: a creation gets %v, and a change %v", name, errOfCreate, errOfSet)
		}
	}
	if b, err := operator.Bucket(ctx, "new"); err != nil || b.State != client.BucketAbsent {
		t.Errorf("the refused bucket is %v: %v", b.State, err)
	}
	if _, err := app.SetBucket(ctx, "docs", client.BucketChange{Versioning: client.VersioningEnabled}, client.IfVersion(before.Version)); err != nil {
		t.Errorf("versioning alone, in the unchanged bucket: %v", err)
	}
	b, err := operator.SetBucket(ctx, "docs", client.BucketChange{ObjectLock: true, TrashKeep: new(time.Hour)})
	if err != nil || !b.ObjectLock || b.TrashKeep != time.Hour {
		t.Errorf("an operator gets %+v, %v", b, err)
	}
}
