package state_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestIdentityChangesEnd says for each change whether it refuses the writes that are in flight, and whose jobs and join
// tokens it ends: those of ann's key, of a session of that key, of a session of the role at the provider, of pat's
// sign-in, and the join token that pat has made.
func TestIdentityChangesEnd(t *testing.T) {
	tier.Need(t, tier.CI)
	type change func(*machine) *record.Command
	is := func(c *record.Command) change { return func(*machine) *record.Command { return c } }
	edit := func(id string, edit func(*pb.Identity)) change {
		return func(m *machine) *record.Command { return m.editIdentity(id, edit) }
	}
	disable := func(x *pb.Identity) { x.Disabled = true }
	newAuthority := func(logInAgain bool) change {
		return is(&record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: &record.ReplaceAuthority{
			Certificates: [][]byte{[]byte("new"), []byte("old")}, LogInAgain: logInAgain,
		}}})
	}
	for what, c := range map[string]struct {
		change change
		ends   string
	}{
		"a new user":              {is(putIdentityCommand(newIdentity(identities.User, "bob"))), ""},
		"a new key":               {is(userKeyCommand(keyID("second"), annID, false)), ""},
		"a first sign-in":         {is(signInCommand("sam", "ops")), ""},
		"an unchanged sign-in":    {is(signInCommand("pat", "chess", "ops")), ""},
		"a second epoch":          {is(beginEpochCommand("second")), ""},
		"a description":           {edit(annID, func(x *pb.Identity) { x.Description, x.Tags = "text", []*pb.Meta{{Key: "k"}} }), ""},
		"a version not in force":  {edit(rulesID, func(x *pb.Identity) { identities.AddVersion(x, "second") }), ""},
		"a new CA":                {newAuthority(false), ""},
		"the pause":               {is(pauseKeysCommand(5000)), "writes"},
		"a policy":                {edit(rulesID, func(x *pb.Identity) { identities.SetDocument(x, "second") }), "writes key session role sign-in"},
		"leaving a group":         {edit(annID, func(x *pb.Identity) { x.Groups = nil }), "writes key session"},
		"a user's name":           {edit(annID, func(x *pb.Identity) { x.Name = "anne" }), "writes key session"},
		"a group's policies":      {edit(staffID, func(x *pb.Identity) { x.Attached = nil }), "writes key session"},
		"a disabled group":        {edit(staffID, disable), "writes key session"},
		"a disabled user":         {edit(annID, disable), "writes key session"},
		"a deleted user":          {is(removeIdentityCommand(annID, false)), "writes key session"},
		"a revoked key":           {is(revokeKeyCommand(annKey)), "writes key session"},
		"an inactive key":         {is(setKeyCommand(annKey, true)), "writes key session"},
		"a rotated key":           {is(&record.Command{Body: &record.Command_RotateKey{RotateKey: &record.RotateKey{Id: annKey, Sealed: []byte("new")}}}), "writes session"},
		"a user's sessions":       {is(endSessionsCommand(annID)), "writes session"},
		"a role's trust":          {edit(ciID, func(x *pb.Identity) { x.TrustPolicy = "other" }), "writes role"},
		"a disabled role":         {edit(ciID, disable), "writes role"},
		"a deleted role":          {is(removeIdentityCommand(ciID, false)), "writes role"},
		"a role's sessions":       {is(endSessionsCommand(ciID)), "writes role"},
		"a disabled provider":     {edit(ssoID, disable), "writes role sign-in token"},
		"a provider's sessions":   {is(endSessionsCommand(ssoID)), "writes role sign-in token"},
		"a deleted mirror":        {is(removeIdentityCommand(adminsID, false)), "writes role sign-in token"},
		"a disabled person":       {edit(patID, disable), "writes sign-in token"},
		"a sign-in without group": {is(signInCommand("pat")), "writes sign-in token"},
		"all sessions":            {is(endSessionsCommand("")), "writes session role sign-in token"},
		"logging in again":        {newAuthority(true), "writes session role sign-in token"},
		"a new generation": {
			is(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}}), "writes session role sign-in token",
		},
	} {
		t.Run(what, func(t *testing.T) {
			m := machineWithStaff(t)
			issued := versionPB(m.Version())
			names := []string{"key", "session", "role", "sign-in"}
			actors := []*pb.Actor{
				{Key: annKey, Ids: []string{annID}},
				{Key: annKey, Ids: []string{annID}, Issued: issued},
				{Ids: []string{ciID, ssoID}, Issued: issued},
				{Ids: []string{patID, ssoID}, Issued: issued},
			}
			var jobs []protocol.Version
			for i, name := range names {
				m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: name + "/object"}))
				begin := deletePrefixCommand(name + "/")
				begin.ByKey, begin.Actor = keyID("a session, which has no row"), actors[i]
				jobs = append(jobs, resultVersion(m.mustApply(begin)))
			}
			m.mustApply(&record.Command{Actor: actors[3], Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{
				Id: []byte("8 bytes."), Role: "admin", SecretHash: make([]byte, 32), KeepMs: 1000, Uses: 1,
			}}})
			write := commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "late"})
			write.KeyChecked = versionPB(m.Version())
			m.mustApply(c.change(m))

			var ended []string
			if r := m.applyOne(write); r.Kind != 0 {
				ended = append(ended, strings.Replace(protocol.Kind(r.Kind).String(), protocol.Busy.String(), "writes", 1))
			}
			for i, job := range jobs {
				if m.mustApply(prefixStepCommand(job, "", 10)).GetPrefixStep().GetEnded() == 0 {
					ended = append(ended, names[i])
				}
			}
			if tokens, err := state.JoinTokens(m.table); err != nil || len(tokens) == 0 {
				ended = append(ended, "token")
			}
			if got := strings.Join(ended, " "); got != c.ends {
				t.Errorf("it ends %q, not %q", got, c.ends)
			}
		})
	}
}

func TestJobsEndWithTheirSecret(t *testing.T) {
	rotate := func(q *record.RotateKey) *record.Command {
		q.Id, q.Sealed = "app", []byte("new")
		return &record.Command{Body: &record.Command_RotateKey{RotateKey: q}}
	}
	for _, level := range []uint32{9, 10} {
		for what, revokes := range map[string]bool{"rotated": true, "rotated at the source": true, "declared anew": true, "kept for a while": false} {
			m := machineWithStaffAt(t, level)
			created := m.mustApply(importKeyCommand(&record.ImportKey{Id: "app", Grants: grantsPB("all:limits")})).GetVersion()
			begin := func(folder string) protocol.Version {
				m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: folder + "object"}))
				c := deletePrefixCommand(folder)
				c.ByKey = "app"
				return resultVersion(m.mustApply(c))
			}
			runs := func(job protocol.Version) bool {
				return m.mustApply(prefixStepCommand(job, "", 10)).GetPrefixStep().GetEnded() > 0
			}
			earlier := begin("earlier/")
			m.mustApply(map[string]*record.Command{
				"rotated":               rotate(&record.RotateKey{}),
				"rotated at the source": rotate(&record.RotateKey{FollowsSource: true}),
				"declared anew":         importKeyCommand(&record.ImportKey{Id: "app", Grants: grantsPB("all:limits"), IfVersion: created}),
				"kept for a while":      rotate(&record.RotateKey{KeepOldMs: 1000}),
			}[what])
			later := begin("later/")
			if got, want := runs(earlier), !revokes || level < 10; got != want {
				t.Errorf("level %d, a secret that is %s: its job runs: %v", level, what, got)
			}
			if !runs(later) {
				t.Errorf("level %d, a secret that is %s: a later job is canceled", level, what)
			}
		}
	}
}

func TestIdentitySessionsStayEnded(t *testing.T) {
	m := machineWithStaff(t)
	issued := m.Version()
	m.mustApply(m.editIdentity(annID, func(x *pb.Identity) { x.Disabled = true }))
	m.mustApply(m.editIdentity(annID, func(x *pb.Identity) { x.Disabled, x.SessionsEnded = false, nil }))
	m.mustApply(m.editIdentity(patID, func(x *pb.Identity) { x.Account.Subject = "another" }))
	for _, id := range []string{annID, patID} {
		if x := m.identityRow(id); !issued.Less(state.VersionFromPB(x.SessionsEnded)) {
			t.Errorf("the tokens of %s still hold", x.Name)
		}
	}
	m.wantUnchanged("a second epoch", 0, beginEpochCommand("second"))
	m.wantUnchanged("the sessions of a group", protocol.InvalidArgument, endSessionsCommand(staffID))
	m.mustApply(endSessionsCommand(""))
	m.mustApply(beginEpochCommand("third"))
	if epoch := m.clusterOfIdentities().SessionEpoch; !bytes.Equal(epoch, idOf("third")) {
		t.Errorf("the epoch is %x", epoch)
	}
}

func TestIdentitySignIn(t *testing.T) {
	m := machineWithStaff(t)
	signIn := func(c *record.Command) string { return m.mustApply(c).GetIdentity().GetId() }
	// A name never links to a user that exists.
	c := signInCommand("ann", "ops")
	c.GetSignIn().Names = []string{"not a name", "ANN", "ann-2"}
	if x := m.identityRow(signIn(c)); x.Id == annID || x.Name != "ann-2" {
		t.Errorf("the person is %v", x)
	}
	if x := m.identityRow(signIn(signInCommand("no name", "ops"))); x.Name != x.Id {
		t.Errorf("a person without a valid name is %v", x)
	}
	m.mustApply(m.editIdentity(patID, func(x *pb.Identity) { x.Name = "patricia" }))
	m.mustApply(m.editIdentity(ssoID, func(x *pb.Identity) { x.Provider.Issuer = "https://moved.example" }))
	earlier := m.editIdentity(patID, func(x *pb.Identity) { x.Description = "text" })
	c = signInCommand("pat", "ops")
	c.NowUnixMs, earlier.NowUnixMs, c.GetSignIn().NewUserId = 5000, 6000, identityID(identities.User, "unused")
	if id := signIn(c); id != patID {
		t.Errorf("after new names for the user and the issuer, the person is %s", id)
	}
	if m.mustApply(earlier); m.identityRow(patID).Account.SignedInUnixMs != 5000 {
		t.Error("a put has undone a sign-in")
	}
	m.wantUnchanged("a stranger", 0, signInCommand("stranger", "choir"))
	id := signIn(signInCommand("pat", "choir"))
	if groups, err := state.GroupsOf(m.table, m.identityRow(patID)); id != "" || len(groups) > 0 || err != nil {
		t.Errorf("a person who has left the group is %q, in %v, %v", id, groups, err)
	}
	c = signInCommand("pat", "ops")
	c.GetSignIn().Verified = &pb.Version{Generation: 1, Counter: 1}
	m.wantUnchanged("a provider that has changed", protocol.Busy, c)
	m.mustApply(m.editIdentity(patID, func(x *pb.Identity) { x.Disabled = true }))
	m.wantUnchanged("a disabled person", protocol.Unauthorized, signInCommand("pat", "ops"))
	m.mustApply(m.editIdentity(adminsID, func(x *pb.Identity) { x.Disabled = true }))
	m.wantUnchanged("a disabled mirror", 0, signInCommand("sam", "ops"))
	m.mustApply(m.editIdentity(ssoID, func(x *pb.Identity) { x.Disabled = true }))
	m.wantUnchanged("a disabled provider", protocol.Unauthorized, signInCommand("sam", "ops"))
}

func TestIdentityKeysPause(t *testing.T) {
	m := machineWithStaff(t)
	given := keyID("given to pat")
	m.mustApply(userKeyCommand(given, patID, false))
	wantValid := func(when string, now state.KeyTimes, want ...string) {
		t.Helper()
		for _, id := range []string{annKey, patKey, given} {
			k, _ := state.FindKey(m.table, id)
			_, err := state.UserOfKey(m.table, m.clusterOfIdentities(), k, now)
			if isValid := slices.Contains(want, id); isValid && err != nil || !isValid && protocol.KindOf(err) != protocol.Unauthorized {
				t.Errorf("%s: the key %s: %v", when, id, err)
			}
		}
	}
	const period = protocol.DefaultPauseKeysAfterMs
	wantValid("just before", state.KeyTimes{UnixMs: period - 1, ElapsedMs: period - 1}, annKey, patKey, given)
	wantValid("by the date", state.KeyTimes{UnixMs: period}, annKey, given)
	wantValid("with a clock that was set back", state.KeyTimes{ElapsedMs: period}, annKey, given)
	for _, groups := range [][]string{nil, {"ops"}} {
		wantValid("without a sign-in that succeeded", state.KeyTimes{UnixMs: period}, annKey, given)
		c := signInCommand("pat", groups...)
		c.NowUnixMs = period
		m.mustApply(c)
	}
	wantValid("after a sign-in", state.KeyTimes{UnixMs: period}, annKey, patKey, given)
	m.wantUnchanged("a period in the wrong unit", protocol.InvalidArgument, pauseKeysCommand(30))
	m.mustApply(pauseKeysCommand(1000))
	wantValid("with a shorter period", state.KeyTimes{UnixMs: period + 1000}, annKey, given)
	m.mustApply(m.editIdentity(ssoID, func(x *pb.Identity) { x.Disabled = true }))
	wantValid("with a disabled provider", state.KeyTimes{}, annKey)
	m.mustApply(setKeyCommand(annKey, true))
	wantValid("inactive", state.KeyTimes{})
	m.mustApply(setKeyCommand(annKey, false))
	wantValid("active again", state.KeyTimes{}, annKey)
}

func TestIdentityAudit(t *testing.T) {
	m := machineWithStaff(t)
	before := versionPB(m.Version())
	c := m.editIdentity(annID, func(x *pb.Identity) { x.Groups, x.Disabled = nil, true })
	c.Actor = &pb.Actor{Parent: "user/pat", Session: "console", Subject: "pat\xff"}
	m.mustApply(c)
	m.mustApply(revokeKeyCommand(patKey))
	ans, err := state.ListAuditRows(m.table, &pb.AuditRequest{After: before})
	if err != nil || len(ans.Rows) != 2 {
		t.Fatal(ans, err)
	}
	if row := ans.Rows[0]; row.Identity.GetName() != "ann" || !slices.Equal(row.Changed, []string{"disabled", "groups"}) ||
		row.Actor.GetParent() != "user/pat" || row.Actor.Session != "console" || row.Actor.Subject != "pat?" {
		t.Error(row)
	}
	if row := ans.Rows[1]; row.Key != patKey || row.Identity.GetId() != patID || row.Actor != nil {
		t.Error(row)
	}
}

func TestIdentityExpiredKeysMakeWay(t *testing.T) {
	m := machineWithStaff(t)
	put := func(name string, selfMade bool, keepMs uint64, nowUnixMs int64, ledMs uint64) *record.Command {
		c := userKeyCommand(keyID(name), patID, selfMade)
		c.GetPutKey().KeepMs, c.NowUnixMs, c.LedMs, c.LedTerm = keepMs, nowUnixMs, ledMs, 1
		return c
	}
	wantKeys := func(when string, want int) {
		t.Helper()
		if keys, _, err := state.KeysOfUser(m.table, patID, "", protocol.MaxKeyPage); len(keys) != want || err != nil {
			t.Fatalf("%s: %d keys, not %d; %v", when, len(keys), want, err)
		}
	}
	m.mustApply(put("given", false, 1000, 0, 1))
	for name := range strings.FieldsSeq("a b c d e f g h i") {
		m.mustApply(put(name, true, 1000, 0, 1))
	}
	m.mustApply(put("by the date", true, 0, 5000, 1))
	m.mustApply(put("by the count", true, 0, 0, 5000))
	wantKeys("if one clock says so", 13)
	foreign := put("foreign", true, 0, 5000, 5000)
	foreign.GetPutKey().Owner = "acme"
	m.wantUnchanged("a key of another owner", protocol.InvalidArgument, foreign)
	wantKeys("after a refusal", 13)
	ended := state.VersionFromPB(m.clusterOfIdentities().KeyEnded)
	m.mustApply(put("first", true, 0, 5000, 5000))
	wantKeys("after one new key", 6)
	m.mustApply(put("second", true, 0, 5000, 5000))
	m.mustApply(put("third", true, 0, 5000, 5000))
	wantKeys("in the end", 7)
	if err := state.Check(m.table); err != nil || state.VersionFromPB(m.clusterOfIdentities().KeyEnded) != ended {
		t.Errorf("other clients must send their writes again, or: %v", err)
	}
}
