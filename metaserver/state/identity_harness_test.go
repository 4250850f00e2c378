package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func identityID(kind pb.IdentityKind, seed string) string {
	return identities.MakeID(kind, [identities.RandomSize]byte(idOf(seed)))
}

// newIdentity returns a valid identity of the default owner, whose id follows from its name.
func newIdentity(kind pb.IdentityKind, name string, edits ...func(*pb.Identity)) *pb.Identity {
	x := &pb.Identity{Kind: kind, Owner: protocol.DefaultOwner, Name: name, Id: identityID(kind, name), Path: "/"}
	switch kind {
	case identities.Role:
		x.TrustPolicy, x.MaxSessionSeconds = "trust", protocol.DefaultSessionSeconds
	case identities.Policy:
		identities.SetDocument(x, "first")
	case identities.Provider:
		x.Provider = &pb.Provider{Issuer: "https://" + name + ".example", Audiences: []string{"ashlar"}}
	}
	for _, edit := range edits {
		edit(x)
	}
	return x
}

func putIdentityCommand(x *pb.Identity) *record.Command {
	return &record.Command{Body: &record.Command_PutIdentity{PutIdentity: &record.PutIdentity{Identity: x, IfVersion: x.Version}}}
}

func removeIdentityCommand(id string, onlyIfEmpty bool) *record.Command {
	return &record.Command{Body: &record.Command_RemoveIdentity{RemoveIdentity: &record.RemoveIdentity{Id: id, OnlyIfEmpty: onlyIfEmpty}}}
}

func endSessionsCommand(id string) *record.Command {
	return &record.Command{Body: &record.Command_EndSessions{EndSessions: &record.EndSessions{Id: id}}}
}

func beginEpochCommand(seed string) *record.Command {
	return &record.Command{Body: &record.Command_BeginEpoch{BeginEpoch: &record.BeginEpoch{Epoch: idOf(seed)}}}
}

func pauseKeysCommand(ms uint64) *record.Command {
	return &record.Command{Body: &record.Command_SetIdentitySettings{SetIdentitySettings: &record.SetIdentitySettings{PauseKeysAfterMs: ms}}}
}

func setKeyCommand(id string, inactive bool) *record.Command {
	return &record.Command{Body: &record.Command_SetKey{SetKey: &record.SetKey{Id: id, Inactive: inactive}}}
}

func userKeyCommand(id, userID string, selfMade bool) *record.Command {
	return &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{Id: id, UserId: userID, SelfMade: selfMade, Sealed: []byte("sealed")}}}
}

func importKeyCommand(q *record.ImportKey) *record.Command {
	q.Sealed = []byte("sealed")
	return &record.Command{Body: &record.Command_ImportKey{ImportKey: q}}
}

func revokeKeyCommand(id string) *record.Command {
	return &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: id}}}
}

// signInCommand signs the person with this subject in at the provider sso. A new user is named like the subject.
func signInCommand(subject string, groups ...string) *record.Command {
	return &record.Command{Body: &record.Command_SignIn{SignIn: &record.SignIn{
		ProviderId: ssoID, Subject: subject, ClaimedGroups: groups, NewUserId: identityID(identities.User, "person "+subject), Names: []string{subject},
		Verified: &pb.Version{Generation: 1 << 30},
	}}}
}

// The ids of what staffCommands makes.
var (
	ssoID, rulesID    = identityID(identities.Provider, "sso"), identityID(identities.Policy, "rules")
	staffID, adminsID = identityID(identities.Group, "staff"), identityID(identities.Group, "admins")
	annID, patID      = identityID(identities.User, "ann"), identityID(identities.User, "person pat")
	ciID              = identityID(identities.Role, "ci")
	annKey, patKey    = keyID("ann"), keyID("pat")
)

// staffCommands makes the user ann in the group staff, the person pat in the mirrored group admins, a key for each, and
// the role ci. Both groups and the role have the policy rules.
func staffCommands() []*record.Command {
	attach := func(x *pb.Identity) { x.Attached = []string{"rules", "readonly"} }
	return []*record.Command{
		putIdentityCommand(newIdentity(identities.Provider, "sso")),
		putIdentityCommand(newIdentity(identities.Policy, "rules")),
		putIdentityCommand(newIdentity(identities.Group, "staff", attach)),
		putIdentityCommand(newIdentity(identities.Group, "admins", attach, func(x *pb.Identity) {
			x.Mirror, x.Grants = &pb.Mirror{Provider: "sso", Group: "ops"}, grantsPB("admin")
		})),
		putIdentityCommand(newIdentity(identities.Role, "ci", attach)),
		putIdentityCommand(newIdentity(identities.User, "ann", func(x *pb.Identity) { x.Groups = []string{"staff"} })),
		signInCommand("pat", "ops", "choir"),
		userKeyCommand(annKey, annID, false), userKeyCommand(patKey, patID, true),
		beginEpochCommand("first"),
	}
}

func machineWithStaff(t *testing.T) *machine {
	m := newMachine(t)
	m.bootstrapAt(4, 3)
	for _, c := range staffCommands() {
		m.mustApply(c)
	}
	return m
}

func (m *machine) identityRow(id string) state.Identity {
	m.tb.Helper()
	x, err := state.IdentityByID(m.table, id)
	if err != nil {
		m.tb.Fatal(err)
	}
	return x
}

// editIdentity returns the command that puts an identity back after edit.
func (m *machine) editIdentity(id string, edit func(*pb.Identity)) *record.Command {
	m.tb.Helper()
	x, err := state.DescribeIdentity(m.table, m.identityRow(id))
	if err != nil {
		m.tb.Fatal(err)
	}
	edit(x)
	return putIdentityCommand(x)
}

func (m *machine) clusterOfIdentities() *record.Cluster {
	m.tb.Helper()
	c, err := state.ClusterRow(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	return c
}

// wantUnchanged applies a command that must end with this kind, and change nothing.
func (m *machine) wantUnchanged(what string, kind protocol.Kind, c *record.Command) {
	m.tb.Helper()
	before := m.Version()
	if r := m.applyOne(c); protocol.Kind(r.Kind) != kind || m.Version() != before {
		m.tb.Errorf("%s: %v after %s; want %s and no change", what, r, before, kind)
	}
}

// listIdentityNames goes through all pages of a list.
func (m *machine) listIdentityNames(q *pb.IdentityListRequest) string {
	m.tb.Helper()
	var names []string
	for {
		page, err := state.ListIdentities(m.table, q)
		if err != nil {
			m.tb.Fatal(err)
		}
		for _, x := range page.Identities {
			names = append(names, x.Name)
		}
		if q.After = page.Next; q.After == nil {
			return strings.Join(names, " ")
		}
	}
}

func sampleIdentities() []*record.Command {
	whole := newIdentity(identities.Provider, "other", func(x *pb.Identity) {
		x.Owner, x.Path, x.Description, x.Tags, x.Disabled = "acme", "/a/", "text", []*pb.Meta{{Key: "k", Value: "v"}}, true
		x.Provider = &pb.Provider{
			Issuer: "https://other.example", Audiences: []string{"a"}, Ca: []byte("ca"), JwksUrl: "url", Jwks: []byte("jwks"), Claims: []string{"c"}, Thumbprints: []string{"t"},
			ClientId: "client", Scopes: []string{"s"}, GroupsClaim: "g", NameClaim: "n", DisplayName: "d",
		}
	})
	withSecret, job := putIdentityCommand(whole), deletePrefixCommand("by-ann/")
	withSecret.GetPutIdentity().SealedSecret = []byte("sealed")
	job.Actor = &pb.Actor{Parent: "user/ann", Owner: "ashlar", Session: "s", Subject: "sub", Key: annKey, Ids: []string{annID}, Issued: sampleVersion()}
	return append(staffCommands(),
		withSecret, commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "by-ann/a"}), job,
		putIdentityCommand(newIdentity(identities.User, "bob", func(x *pb.Identity) { x.InlinePolicies = []*pb.InlinePolicy{{Name: "own", Document: "text"}} })),
		importKeyCommand(&record.ImportKey{Id: "ann", UserId: annID, Inactive: true, Grants: grantsPB("read:*")}),
		importKeyCommand(&record.ImportKey{Id: "manager", Grants: grantsPB("identity")}),
		setKeyCommand(annKey, true), pauseKeysCommand(5000), signInCommand("pat", "ops"), signInCommand("pat"),
		endSessionsCommand(ciID), endSessionsCommand(""), removeIdentityCommand(staffID, true), removeIdentityCommand(annID, false),
	)
}

func sampleRowsOfIdentities() []sample {
	return []sample{
		{"row identity", &record.Identity{Info: newIdentity(identities.Provider, "sso"), SealedSecret: []byte("sealed")}},
		{"row owner", &record.Owner{Name: "acme", Identities: 2, Keys: 3}},
		{"row key of a user", &record.Key{UserId: annID, SelfMade: true, Inactive: true}},
		{"row job of a user", &record.PrefixJob{Actor: &pb.Actor{Ids: []string{annID}}}},
		{"row cluster with identities", &record.Cluster{Identities: 1, SessionEpoch: []byte("epoch"), SessionsEnded: sampleVersion(), PauseKeysAfterMs: 2, UserKeys: 3}},
	}
}
