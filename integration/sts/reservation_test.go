//go:build scenarios

package sts

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestReservationsUnderPolicies: neither a Deny nor a condition lets a put store blocks outside the quota.
func TestReservationsUnderPolicies(t *testing.T) {
	const quota = 16 << 10
	w, ctx := newWorld(t, 1), t.Context()
	gateway := w.connect(w.gatewayKey)
	w.server = w.serve(gateway)
	newKey := func(owner, allow string) credentials {
		return w.newKey(&pb.KeyCreateRequest{Owner: owner, Grants: w.grants(allow)})
	}
	key, denied, guest := newKey("finance", "all,configure:*"), newKey("finance", "all:*"), newKey("web", "read:other")
	_, _, err := w.admin.SetLimit(ctx, identities.OwnerLimit("finance"), func(l *pb.Limit) { l.QuotaBytes = quota })
	w.noError(err)
	w.expect("a bucket", w.s3(key, "PUT", "/books"), "ok")
	const puts = `"Action":"s3:PutObject","Resource":"arn:aws:s3:::books/*"`
	w.noError(w.connect(key).SetBucketPolicy(ctx, "books", fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
		{"Effect":"Deny","Principal":{"AWS":%q},%s},
		{"Effect":"Allow","Principal":{"AWS":%q},%s,"Condition":{"Null":{"s3:if-none-match":"false"}}}]}`, denied.ID, puts, guest.ID, puts)))
	w.expect("a request that caches the bucket", w.s3(key, "HEAD", "/books"), "ok")

	tooLong := strings.Repeat("x", quota+1)
	for c, want := range map[credentials]string{key: "QuotaExceeded", guest: "QuotaExceeded", denied: "AccessDenied"} {
		r := w.request("PUT", "/books/a", tooLong)
		r.Header.Set("If-None-Match", "*")
		c.sign(r, "s3", tooLong, time.Now())
		w.expect("a put beyond the quota", w.send(r), want)
	}
	sdk := w.connect(guest)
	_, err = sdk.Put(ctx, "books", "a", strings.NewReader(tooLong), client.IfAbsent())
	if protocol.KindOf(err) != protocol.QuotaExceeded || strings.Contains(err.Error(), "finance") {
		t.Errorf("a guest's put beyond the quota: %v", err)
	}
	if byGateway, bySDK := gateway.Stats().BlocksSent, sdk.Stats().BlocksSent; byGateway+bySDK > 0 {
		t.Errorf("refused puts have stored %d blocks through the gateway, and %d through the SDK", byGateway, bySDK)
	}
	_, err = sdk.Put(ctx, "books", "a", strings.NewReader(tooLong[1:]), client.IfAbsent())
	w.noError(err)

	q := &pb.QuotaCheckRequest{Bucket: "books", Name: "b", Size: 1, Reservation: &pb.QuotaReservation{Id: securerandom.IDBytes()}}
	err = w.connect(newKey("web", "all:*")).Ask(ctx, protocol.PathQuotaCheck, q, &pb.QuotaCheckAnswer{})
	if protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("another tenant reserves: %v", err)
	}
}
