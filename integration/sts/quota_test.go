//go:build scenarios

package sts

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/securerandom"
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
	w.expect("a multipart upload", w.s3(session, "POST", "/books1/a?uploads="), "ok")
	w.expect("deleting its bucket", w.s3(session, "DELETE", "/books1"), "ok")
	w.expect("the second bucket again", w.s3(session, "PUT", "/books1"), "ok")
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

// TestOnlyWritersReachQuota: the requests before a commit need the right to write some object in their bucket.
func TestOnlyWritersReachQuota(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	newKey := func(owner string, allow ...string) credentials {
		return w.newKey(&pb.KeyCreateRequest{Owner: owner, Grants: w.grants(allow...)})
	}
	key := newKey("finance", "all,configure:*")
	owner := w.connect(key)
	w.expect("a bucket", w.s3(key, "PUT", "/books"), "ok")
	_, _, err := w.admin.SetLimit(ctx, identities.OwnerLimit("finance"), func(l *pb.Limit) { l.QuotaBytes = 1 << 30 })
	w.noError(err)

	guest, denied, confined := newKey("web", "read:other"), newKey("finance", "all:*"), newKey("finance", "all:*")
	statement := func(effect string, c credentials, rest string) string {
		return fmt.Sprintf(`{"Effect":%q,"Principal":{"AWS":%q},"Action":"s3:PutObject",%s}`, effect, c.ID, rest)
	}
	const all, inbox = `"Resource":"arn:aws:s3:::books/*"`, `"arn:aws:s3:::books/in/*"`
	setPolicy := func(statements ...string) {
		w.noError(owner.SetBucketPolicy(ctx, "books", `{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+`]}`))
	}
	setPolicy(
		statement("Allow", guest, `"Resource":`+inbox+`,"Condition":{"Null":{"s3:if-none-match":"false"}}`),
		statement("Deny", denied, all),
		statement("Deny", confined, `"NotResource":`+inbox),
		statement("Deny", confined, all+`,"Condition":{"Null":{"s3:if-none-match":"true"}}`))
	content := make([]byte, (protocol.MaxBlocksPerPage+1)*client.MinBlockSize)
	for _, c := range []struct {
		name   string
		key    credentials
		writes bool
	}{
		{"another tenant", newKey("web", "all:*"), false},
		{"a reader", newKey("finance", "read,list:books", "write:other"), false},
		{"a denied key", denied, false},
		{"a session for another bucket", w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "books2/*"))), false},
		{"a session for a prefix", w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "books/in/*"))), true},
		{"a key for a prefix", newKey("web", "write:books/in/"), true},
		{"a guest", guest, true},
		{"a confined key", confined, true},
	} {
		sdk, prepared, settings := w.connect(c.key), &pb.PrepareAnswer{}, &pb.BucketGetAnswer{}
		w.noError(sdk.Ask(ctx, protocol.PathPrepare, &pb.PrepareRequest{Bucket: "books"}, prepared))
		err := sdk.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: "books"}, settings)
		if prepared.HasQuota != c.writes || err == nil && settings.Bucket.OwnerHasQuota != c.writes {
			t.Errorf("%s gets %v and %v", c.name, prepared, settings)
		}
		for _, bucket := range []string{"books", protocol.GatewayBucket} {
			err = sdk.Ask(ctx, protocol.PathUploadCreate, &pb.UploadCreateRequest{Bucket: bucket}, &pb.UploadCreateAnswer{})
			if (protocol.KindOf(err) != protocol.Unauthorized) != (c.writes && bucket == "books") {
				t.Errorf("%s creates an upload in %s: %v", c.name, bucket, err)
			}
		}
		if c.writes {
			_, err = sdk.Put(ctx, "books", "in/"+c.name, bytes.NewReader(content), client.WithBlockSize(client.MinBlockSize), client.IfAbsent())
			w.noError(err)
		}
	}

	sdk, id, opened, created := w.connect(confined), securerandom.IDBytes(), &pb.SessionOpenAnswer{}, &pb.UploadCreateAnswer{}
	w.noError(sdk.Ask(ctx, protocol.PathSessionOpen, &pb.SessionOpenRequest{Session: id}, opened))
	call := &pb.Call{Session: id, Sequence: 1, LowestUnacked: 1, Opened: opened.Version}
	w.noError(sdk.Ask(ctx, protocol.PathUploadCreate, &pb.UploadCreateRequest{Call: call, Bucket: "books"}, created))
	setPolicy(statement("Deny", confined, all))
	appended := sdk.Ask(ctx, protocol.PathUploadAppend, &pb.UploadAppendRequest{Upload: created.Upload}, &pb.UploadAppendAnswer{})
	copied := sdk.Ask(ctx, protocol.PathUploadCopy, &pb.UploadCopyRequest{Upload: created.Upload}, &pb.UploadAppendAnswer{})
	if protocol.KindOf(appended) != protocol.Unauthorized || protocol.KindOf(copied) != protocol.Unauthorized {
		t.Errorf("a former writer continues its upload: %v, %v", appended, copied)
	}
}
