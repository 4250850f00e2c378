//go:build scenarios

package sts

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// family is a session of a role, and all that it depends on. It has begun with a user's key or with a provider's JWT.
type family struct {
	user, role, provider *pb.IdentityRef
	key, session         credentials
}

type revocation struct {
	name  string
	byJWT bool
	do    func(w *world, f family)
	// code is what S3 responds with afterwards.
	code string
}

func (w *world) remove(ref *pb.IdentityRef) {
	w.noError(w.admin.DeleteIdentity(w.Context(), &pb.IdentityDeleteRequest{Identity: ref}))
}

func (w *world) disable(ref *pb.IdentityRef) {
	w.update(ref, func(i *pb.Identity) { i.Disabled = true })
}

func (w *world) revokeSessions(ref *pb.IdentityRef) {
	w.noError(w.admin.RevokeSessions(w.Context(), &pb.SessionsRevokeRequest{Identity: ref, All: ref == nil}))
}

const ended = "ExpiredToken"

var revocations = []revocation{
	{"rights change", false, func(w *world, f family) { w.update(f.role, func(r *pb.Identity) { r.Grants = w.grants("read:docs") }) }, "AccessDenied"},
	{"key revoked", false, func(w *world, f family) { w.noError(w.admin.RevokeKey(w.Context(), f.key.ID)) }, ended},
	{"key rotated", false, func(w *world, f family) { _, err := w.admin.RotateKey(w.Context(), f.key.ID, 0); w.noError(err) }, ended},
	{"key inactive", false, func(w *world, f family) { _, err := w.admin.SetKeyActive(w.Context(), f.key.ID, false); w.noError(err) }, ended},
	{"user disabled", false, func(w *world, f family) { w.disable(f.user) }, ended},
	{"user deleted", false, func(w *world, f family) { w.remove(f.user) }, ended},
	{"sessions of the user", false, func(w *world, f family) { w.revokeSessions(f.user) }, ended},
	{"role disabled", false, func(w *world, f family) { w.disable(f.role) }, ended},
	{"role deleted", true, func(w *world, f family) { w.remove(f.role) }, ended},
	{"sessions of the role", true, func(w *world, f family) { w.revokeSessions(f.role) }, ended},
	{"provider disabled", true, func(w *world, f family) { w.disable(f.provider) }, ended},
	{"provider deleted", true, func(w *world, f family) { w.remove(f.provider) }, ended},
	{"sessions of the provider", true, func(w *world, f family) { w.revokeSessions(f.provider) }, ended},
	{"all sessions", true, func(w *world, _ family) { w.revokeSessions(nil) }, ended},
	{"all sessions of the next epoch", false, func(w *world, _ family) { w.revokeSessions(nil) }, ended},
}

func (w *world) newFamily(name string, byJWT bool) (f family) {
	if byJWT {
		var issuer *oidctest.Issuer
		f.provider, issuer = w.newProvider(name)
		f.role = w.newRole(name, trustingSubject(issuer, "pod"), "all:docs")
		f.session = w.session(w.webIdentity(name, issuer.Token(oidctest.Claims{"sub": "pod", "aud": "ashlar"})))
		return f
	}
	f.user, f.key = w.newUser(name)
	f.role = w.newRole(name, trusting("user/"+name), "all:docs")
	f.session = w.session(w.sts(f.key, "AssumeRole", "RoleArn", arn("role/"+name)))
	return f
}

func TestNoWriteAfterARevocation(t *testing.T) {
	w := newWorld(t, 1)
	for i, r := range revocations {
		t.Run(r.name, func(t *testing.T) { w.in(t).revokeDuringWrites(fmt.Sprint("case", i), r, func() {}) })
	}
}

func TestNoWriteAfterARevocationAndAFailover(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t, 3)
	for i, r := range revocations {
		t.Run(r.name, func(t *testing.T) {
			w := w.in(t)
			w.revokeDuringWrites(fmt.Sprint("case", i), r, func() {
				if i%5 != 0 {
					_, err := w.admin.TransferLeadership(t.Context(), "")
					w.noError(err)
					return
				}
				var leader int
				wait.Until(t, "there is a leader", func() bool { leader = w.cluster.Leader(); return leader >= 0 })
				w.noError(w.cluster.KillMetaserver(leader))
				w.noError(w.cluster.RestartMetaserver(t.Context(), leader))
			})
		})
	}
}

// revokeDuringWrites lets a session write through the gateway and the SDK. What is stored when the revocation is
// acknowledged must be all. changeLeader runs before the revocation, which the session must survive, and after it.
func (w *world) revokeDuringWrites(name string, r revocation, changeLeader func()) {
	f := w.newFamily(name, r.byJWT)
	sdk := w.connect(f.session)
	viaS3 := func(object string) (stored, refused bool) {
		got := w.s3(f.session, "PUT", "/docs/"+object)
		return got.outcome() == "ok", got.status/100 == 4
	}
	viaSDK := func(object string) (stored, refused bool) {
		_, err := sdk.Put(w.Context(), "docs", object, strings.NewReader("x"))
		return err == nil, protocol.KindOf(err) == protocol.Unauthorized
	}
	writers := []func(string) (bool, bool){viaS3, viaS3, viaSDK, viaSDK}
	stored, refused := make([]atomic.Int32, len(writers)), make([]atomic.Int32, len(writers))
	var stop atomic.Bool
	var running sync.WaitGroup
	finish := func() { stop.Store(true); running.Wait() }
	defer finish()
	for i, write := range writers {
		running.Go(func() {
			for n := 0; !stop.Load() && refused[i].Load() < 20; n++ {
				switch isStored, isRefused := write(fmt.Sprintf("%s/%d-%d", name, i, n)); {
				case isStored:
					stored[i].Add(1)
				case isRefused:
					refused[i].Add(1)
				}
			}
		})
	}
	awaitEach := func(what string, counts []atomic.Int32, more int32) {
		for i := range counts {
			least := counts[i].Load()*more + 1
			wait.Until(w.TB, fmt.Sprintf("writer %d %s", i, what), func() bool { return counts[i].Load() >= least })
		}
	}
	changeLeader()
	awaitEach("stores an object", stored, 1)
	r.do(w, f)
	acknowledged := w.list(name + "/")
	changeLeader()
	awaitEach("is refused", refused, 0)
	finish()
	for i, write := range writers {
		if _, isRefused := write(fmt.Sprintf("%s/%d-last", name, i)); !isRefused {
			w.Errorf("writer %d is not refused in the end", i)
		}
	}
	w.expect("afterwards", w.s3(f.session, "PUT", "/docs/"+name+"/last"), r.code)
	if r.code == ended {
		w.expect("a read", w.s3(f.session, "GET", "/docs/a/1"), ended)
		w.expect("a further session", w.sts(f.session, "AssumeRole"), ended)
	}
	if all := w.list(name + "/"); !slices.Equal(all, acknowledged) {
		w.Errorf("there were %d objects after the revocation, and now there are %d", len(acknowledged), len(all))
	}
}

func (w *world) list(prefix string) (names []string) {
	for e, err := range w.cluster.Client().List(w.Context(), "docs", client.WithPrefix(prefix)) {
		w.noError(err)
		names = append(names, e.Name)
	}
	return names
}
