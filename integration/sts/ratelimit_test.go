//go:build scenarios

package sts

import (
	"crypto/rand"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// isThrottled sends a few requests at once. Each must have the given outcome, or be refused by a rate limit.
func (w *world) isThrottled(outcome string, send func() response) bool {
	var clients sync.WaitGroup
	var throttled atomic.Bool
	for range 8 {
		clients.Go(func() {
			if r := send(); strings.Contains(r.body, "rate limit exceeded") {
				throttled.Store(true)
			} else {
				w.expect("a request within the limit", r, outcome)
			}
		})
	}
	clients.Wait()
	return throttled.Load()
}

// TestRateLimitsOfQueries runs its parts at once, because each waits for a second.
func TestRateLimitsOfQueries(t *testing.T) {
	w := newWorld(t, 1)
	limit := func(ref *pb.IdentityRef) {
		_, _, err := w.admin.SetLimit(t.Context(), ref, func(l *pb.Limit) { l.RequestsPerSecond = 1 })
		w.noError(err)
	}
	limitedKey := func(grant string) credentials {
		key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants(grant)})
		limit(identities.KeyLimit(key.ID))
		return key
	}
	_, ann := w.newUser("ann", "read:*")
	session := w.session(w.sts(ann, "GetSessionToken"))
	operator, iamKey, minioKey := limitedKey("admin"), limitedKey("identity"), limitedKey("identity")
	limit(identities.UserLimit("", "ann"))
	w.server = w.serve(w.cluster.Client())

	createUser := func() response {
		name := rand.Text()
		body := encode("CreateUser", "Version", "2010-05-08", "UserName", name)
		r := w.request("POST", "/", body)
		iamKey.sign(r, "iam", body, time.Now())
		got := w.send(r)
		_, err := w.admin.Identity(t.Context(), &pb.IdentityRef{Kind: identities.User, Name: name})
		if (protocol.KindOf(err) == protocol.NotFound) != (got.outcome() == "Throttling") {
			t.Errorf("after the outcome %s, the lookup of the user ends with %v", got.outcome(), err)
		}
		return got
	}
	var parts sync.WaitGroup
	for name, send := range map[string]func() response{
		"STS": func() response { return w.sts(session, "GetCallerIdentity") },
		"a large body": func() response {
			return w.sts(ann, "AssumeRole", "Policy", allowing("s3:*", "*")+strings.Repeat("\n", 1500))
		},
		"IAM": createUser,
		"mc admin": func() response {
			r := w.request("GET", "/minio/admin/v3/list-canned-policies", "")
			minioKey.signIn("", r, "s3", "", time.Now())
			return w.send(r)
		},
	} {
		parts.Go(func() {
			if !wait.For(func() bool { return w.isThrottled("ok", send) }) {
				t.Errorf("%s escapes the rate limit", name)
			}
		})
	}
	parts.Wait()
	for outcome, key := range map[string]credentials{"ok": operator, "SignatureDoesNotMatch": {ID: ann.ID, Secret: "wrong"}} {
		if w.isThrottled(outcome, func() response { return w.sts(key, "GetCallerIdentity") }) {
			t.Errorf("a request is throttled, want the outcome %s", outcome)
		}
	}
}
