//go:build scenarios

package sts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w *world) mirror(provider, group string, allow ...string) {
	w.put(&pb.Identity{Kind: identities.Group, Name: group, Mirror: &pb.Mirror{Provider: provider, Group: group}, Grants: w.grants(allow...)})
}

func (w *world) withoutRole(token string, pairs ...string) response {
	return w.sts(credentials{}, "AssumeRoleWithWebIdentity", append(pairs, "WebIdentityToken", token)...)
}

func (w *world) callIAM(c credentials, action string, pairs ...string) response {
	body := encode(action, append(pairs, "Version", "2010-05-08")...)
	r := w.request("POST", "/", body)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	c.sign(r, "iam", body, time.Now())
	return w.send(r)
}

// findProblem returns the finding of `ashlar doctor` with this code as text, or "".
func (w *world) findProblem(code string) string {
	ans, err := w.admin.Findings(w.Context(), false)
	w.noError(err)
	if at := slices.IndexFunc(ans.Findings, func(f *pb.Finding) bool { return f.Code == code }); at >= 0 {
		return ans.Findings[at].String()
	}
	return ""
}

func TestAPersonIsOneIdentity(t *testing.T) {
	w := newWorld(t, 1)
	_, issuer := w.newProvider("corp")
	w.mirror("corp", "staff", "read:docs")
	manager := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("identity")})
	tokenOf := func(name string) string {
		return issuer.Token(oidctest.Claims{"sub": name, "preferred_username": name, "aud": "ashlar", "groups": "staff"})
	}
	colleague := w.session(w.withoutRole(tokenOf("colleague")))
	for name, dismiss := range map[string]func(*pb.IdentityRef){
		"revoked": w.revokeSessions,
		"deleted": w.remove,
		"by-iam": func(user *pb.IdentityRef) {
			w.expect("DeleteUser", w.callIAM(manager, "DeleteUser", "UserName", user.Name), "ok")
		},
		"disabled": func(user *pb.IdentityRef) {
			w.disable(user)
			w.expect("a role while disabled", w.webIdentity(user.Name, tokenOf(user.Name)), "AccessDenied")
			w.expect("no role while disabled", w.withoutRole(tokenOf(user.Name)), "AccessDenied")
			w.update(user, func(x *pb.Identity) { x.Disabled = false })
		},
	} {
		w.newRole(name, trustingSubject(issuer, name), "read:docs")
		w.newRole(name+"2", trusting("role/"+name), "read:docs")
		var sessions []credentials
		for range 2 { // In the first round, the person has no user until the session without a role.
			ofRole := w.session(w.webIdentity(name, tokenOf(name)))
			sessions = append(sessions, ofRole, w.session(w.sts(ofRole, "AssumeRole", "RoleArn", arn("role/"+name+"2"))))
			own := w.session(w.withoutRole(tokenOf(name)))
			sessions = append(sessions, own, w.session(w.sts(own, "AssumeRole")))
		}
		expectAll := func(outcome string) {
			for i, session := range sessions {
				w.expect(fmt.Sprint(name, ": session ", i), w.s3(session, "GET", "/docs/a/1"), outcome)
			}
		}
		expectAll("ok")
		dismiss(&pb.IdentityRef{Kind: identities.User, Name: name})
		expectAll(ended)
		w.expectRights(name+": admitted again", w.session(w.withoutRole(tokenOf(name))), "ab")
		expectAll(ended)
		w.expectRights(name+": a colleague", colleague, "ab")
	}

	t.Run("keys made through IAM", func(t *testing.T) {
		w := w.in(t)
		maker, key := w.newUser("maker", "identity")
		made := w.callIAM(w.session(w.sts(key, "GetSessionToken")), "CreateAccessKey", "UserName", "colleague").element("AccessKeyId")
		before := w.findProblem("keys-of-former-users")
		w.remove(maker)
		keys, unknown, err := w.admin.KeysMadeBy(t.Context(), maker.Id)
		w.noError(err)
		if after := w.findProblem("keys-of-former-users"); len(keys) != 1 || keys[0].Id != made || unknown > 0 || before != "" || !strings.Contains(after, made) {
			t.Errorf("for the key %s, the list has %v and %d unknown; doctor says %q, then %q", made, keys, unknown, before, after)
		}
	})
}

func TestTheGrantIdentityNeedsARecentSignIn(t *testing.T) {
	w := newWorld(t, 1)
	_, issuer := w.newProvider("corp")
	w.mirror("corp", "staff", "read:docs")
	account := &pb.Account{Provider: "corp", Subject: "1", SignedInUnixMs: time.Now().Add(-16 * time.Minute).UnixMilli()}
	w.put(&pb.Identity{Kind: identities.User, Name: "person", Account: account, Grants: w.grants("identity")})
	_, other := w.newUser("other")
	w.newRole("by-key", trusting("user/person"), "identity")
	w.newRole("by-token", trustingSubject(issuer, "1"), "identity")
	token := issuer.Token(oidctest.Claims{"sub": "1", "aud": "ashlar", "groups": "staff", "iat": time.Now().Add(30 * time.Second).Unix()})

	key, byToken := w.newKey(&pb.KeyCreateRequest{User: "person"}), w.session(w.webIdentity("by-token", token))
	callers := map[string]credentials{
		"key":     key,
		"session": w.session(w.sts(key, "GetSessionToken")),
		"role":    w.session(w.sts(key, "AssumeRole", "RoleArn", arn("role/by-key"))),
		"chained": w.session(w.sts(byToken, "AssumeRole")),
	}
	for name, c := range callers {
		w.expect(name+" lists", w.callIAM(c, "ListUsers"), "ok")
		w.expect(name+" makes a user", w.callIAM(c, "CreateUser", "UserName", name), "AccessDenied")
		w.expect(name+" makes a key", w.callIAM(c, "CreateAccessKey", "UserName", "other"), "AccessDenied")
		w.expect(name+" activates a key", w.callIAM(c, "UpdateAccessKey", "UserName", "other", "AccessKeyId", other.ID, "Status", "Active"), "AccessDenied")
	}
	w.expect("a role that was just assumed with a token", w.callIAM(byToken, "CreateAccessKey", "UserName", "other"), "ok")

	w.session(w.withoutRole(token)) // Its new group makes it a sign-in.
	for name, c := range callers {
		w.expect(name+" after a sign-in", w.callIAM(c, "CreateUser", "UserName", name), "ok")
	}
}

func TestWebIdentityWithoutARole(t *testing.T) {
	w := newWorld(t, 1)
	provider, issuer := w.newProvider("corp")
	w.mirror("corp", "a", "all:docs/a/")
	w.mirror("corp", "b", "all:docs/b/")
	w.mirror("corp", "ops", "admin", "identity")
	token := func(issued time.Duration, groups ...string) string {
		return issuer.Token(oidctest.Claims{"sub": "1", "aud": "ashlar", "iat": time.Now().Add(issued).Unix(), "groups": groups})
	}
	w.expect("no mirrored group", w.withoutRole(token(0, "other")), "AccessDenied")
	old := token(-time.Minute, "a", "b")
	first := w.session(w.withoutRole(old))
	w.expectRights("two groups", first, "abAB")
	w.expectRights("a session policy", w.session(w.withoutRole(old, "Policy", allowing("s3:GetObject", "*"))), "ab")
	w.expect("a placeholder", w.withoutRole(old, "RoleArn", "arn:xxx:xxx:xxx:xxxx"), "ok")
	w.expect("another owner", w.withoutRole(old, "RoleArn", "arn:aws:iam::finance:role/self"), "InvalidIdentityToken")

	const newer = 30 * time.Second
	operator := w.session(w.withoutRole(token(newer, "a", "ops")))
	w.expectRights("the grant admin", operator, "aA")
	w.expect("the grant identity", w.callIAM(operator, "CreateUser", "UserName", "other"), "AccessDenied")
	w.expect("an old token with a lost group", w.withoutRole(old), "AccessDenied")
	w.expect("no groups claim", w.withoutRole(token(newer)), "AccessDenied")
	w.expectRights("the first session", first, "aA")
	w.expect("the last group is lost", w.withoutRole(token(newer, "other")), "AccessDenied")
	w.expectRights("the first session without groups", first, "")

	accessToken := func(client string) string {
		return issuer.Token(oidctest.Claims{"sub": "2", "aud": "account", "azp": client, "groups": "a"})
	}
	if got := w.withoutRole(accessToken("ashlar")); got.outcome() != "InvalidIdentityToken" || !strings.Contains(got.body, "azp:ashlar") {
		t.Errorf("an access token gives %s", got.body)
	}
	w.update(provider, func(x *pb.Identity) { x.Provider.Audiences = []string{"azp:ashlar"} })
	w.expect("an access token", w.withoutRole(accessToken("ashlar")), "ok")
	w.expect("an access token of another client", w.withoutRole(accessToken("wiki")), "InvalidIdentityToken")

	w.newRole("deploy", trustingSubject(issuer, "1"))
	for _, isChanged := range []bool{false, true} {
		for code, name := range map[string]string{"role-without-provider": "deploy", "mirror-without-path": "ops"} {
			if got := w.findProblem(code); strings.Contains(got, name) != isChanged {
				t.Errorf("the issuer has changed: %t, and %s is %q", isChanged, code, got)
			}
		}
		x, err := w.admin.Identity(t.Context(), provider)
		w.noError(err)
		x.Provider.Issuer = issuer.URL + "/realms/corp"
		_, err = w.admin.PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: x, IfVersion: x.Version, KeepUsers: true})
		w.noError(err)
	}
}
