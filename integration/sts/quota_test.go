package sts

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestOwnerQuota: a tenant's keys and sessions share one quota, which its administrator can read, but not change.
func TestOwnerQuota(t *testing.T) {
	const owner, fit = "finance", 7
	w, ctx, ref := newWorld(t, 1), t.Context(), identities.OwnerLimit(owner)
	key := w.newKey(&pb.KeyCreateRequest{Owner: owner, Grants: w.grants("all:*", "identity")})
	w.expect("a bucket from before the quota", w.s3(key, "PUT", "/books0"), "ok")
	_, _, err := w.admin.SetLimit(ctx, ref, func(l *pb.Limit) { l.QuotaObjects, l.QuotaBuckets = fit, 2 })
	w.noError(err)
	w.put(&pb.Identity{Kind: identities.User, Owner: owner, Name: "Ann", Grants: w.grants("all:*")})
	session := w.session(w.sts(w.newKey(&pb.KeyCreateRequest{Owner: owner, User: "Ann"}), "GetSessionToken"))
	w.expect("the second bucket", w.s3(session, "PUT", "/books1"), "ok")
	w.expect("the third bucket", w.s3(session, "PUT", "/books2"), "QuotaExceeded")

	var stored atomic.Int64
	var writers sync.WaitGroup
	for i := range 4 * fit {
		writers.Go(func() {
			if r := w.s3([]credentials{key, session}[i/2%2], "PUT", fmt.Sprintf("/books%d/%d", i%2, i)); r.outcome() == "ok" {
				stored.Add(1)
			} else if r.status != 403 || r.outcome() != "QuotaExceeded" {
				t.Error(r)
			}
		})
	}
	writers.Wait()
	tenant, seen := admin.New(w.connect(key)), ""
	for u, err := range tenant.OwnerUsage(ctx, "") {
		w.noError(err)
		seen += fmt.Sprintln(u.Owner, u.Objects)
	}
	if stored.Load() != fit || seen != fmt.Sprintln(owner, fit) {
		t.Errorf("%d writers have succeeded, want %d; the tenant sees %q", stored.Load(), fit, seen)
	}

	limit, err := w.admin.Identity(ctx, ref)
	w.noError(err)
	refused := func(_ any, err error) {
		t.Helper()
		if protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("a tenant gets %v", err)
		}
	}
	refused(tenant.PutIdentity(ctx, &pb.IdentityPutRequest{Identity: limit, IfVersion: limit.Version}))
	refused(tenant.PutIdentity(ctx, &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: limit.Kind, Name: "user/ann", Limit: &pb.Limit{BytesPerSecond: 1}}}))
	refused(nil, tenant.DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Id: limit.Id}}))
	refused(tenant.ListIdentities(ctx, &pb.IdentityListRequest{Kind: limit.Kind}))
	refused(tenant.RateLimits(ctx, nil))
	for u, err := range tenant.OwnerUsage(ctx, protocol.DefaultOwner) {
		refused(u, err)
	}
	_, err = admin.New(w.connect(w.gatewayKey)).RateLimits(ctx, nil)
	w.noError(err)

	own, err := admin.New(w.connect(session)).Ticket(ctx, &pb.KeyTicketRequest{})
	w.noError(err)
	if got := slices.Sorted(slices.Values(own.LimitSubjects)); len(got) != 3 || got[1] != "owner/finance" || got[2] != "user/ann/finance" {
		t.Errorf("a session counts for %q, want its key, its owner and its user", got)
	}
}
