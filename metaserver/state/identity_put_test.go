package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestIdentitiesNeedLevel4(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(3, 3)
	for _, c := range []*record.Command{
		putIdentityCommand(newIdentity(identities.User, "ann")), removeIdentityCommand(annID, false), signInCommand("pat"), endSessionsCommand(""),
		beginEpochCommand("first"), pauseKeysCommand(5000), setKeyCommand(annKey, true),
	} {
		m.wantUnchanged(state.CommandName(c), protocol.Unsupported, c)
	}
	m.wantUnchanged("the grant identity", protocol.InvalidArgument, importWithGrant("manager", access.Identity))
	c := importWithGrant("reader", access.Read)
	c.Actor = &pb.Actor{Parent: "user/ann"}
	m.mustApply(c)
	if rows := allRows(t, m.table); strings.Contains(rows, "user/ann") || strings.Contains(rows, fmt.Sprintf("%x", "user/ann")) {
		t.Error("level 3 has stored an actor")
	}
}

// TestIdentitiesKnowTheBuiltinPolicies: apply accepts these names, so another list needs a new feature level.
func TestIdentitiesKnowTheBuiltinPolicies(t *testing.T) {
	want := []string{"AmazonS3FullAccess", "AmazonS3ReadOnlyAccess", "readonly", "readwrite", "writeonly"}
	if got := slices.Sorted(slices.Values(access.BuiltinPolicies())); !slices.Equal(got, want) {
		t.Error(got)
	}
}

func TestIdentityPutIsRefused(t *testing.T) {
	m := machineWithStaff(t)
	m.mustApply(importWithGrant("Backup", access.Read))
	many := func(n int) (names []string) {
		for i := range n {
			names = append(names, fmt.Sprint("n", i))
		}
		return names
	}
	const user, group, role, policy, provider = identities.User, identities.Group, identities.Role, identities.Policy, identities.Provider
	for what, c := range map[string]struct {
		want protocol.Kind
		kind pb.IdentityKind
		edit func(*pb.Identity)
	}{
		"a name in another case":      {protocol.PreconditionFailed, user, func(x *pb.Identity) { x.Name = "ANN" }},
		"a name like a key's id":      {protocol.PreconditionFailed, user, func(x *pb.Identity) { x.Name, x.Owner = "bACKUP", "acme" }},
		"a built-in name":             {protocol.PreconditionFailed, policy, func(x *pb.Identity) { x.Name = "ReadOnly" }},
		"another owner's id":          {protocol.PreconditionFailed, user, func(x *pb.Identity) { x.Id, x.Owner = annID, "acme" }},
		"another owner's number":      {protocol.PreconditionFailed, user, func(x *pb.Identity) { x.Owner = access.AccountOf("") }},
		"an issuer twice":             {protocol.PreconditionFailed, provider, func(x *pb.Identity) { x.Provider.Issuer = "https://sso.example" }},
		"a mirror twice":              {protocol.PreconditionFailed, group, func(x *pb.Identity) { x.Mirror = &pb.Mirror{Provider: "sso", Group: "ops"} }},
		"a person twice":              {protocol.PreconditionFailed, user, func(x *pb.Identity) { x.Account = &pb.Account{Provider: "sso", Subject: "pat"} }},
		"a missing group":             {protocol.NotFound, user, func(x *pb.Identity) { x.Groups = []string{"staff", "nobody"} }},
		"another owner's group":       {protocol.NotFound, user, func(x *pb.Identity) { x.Owner, x.Groups = "acme", []string{"staff"} }},
		"another owner's policy":      {protocol.NotFound, role, func(x *pb.Identity) { x.Owner, x.Attached = "acme", []string{"rules"} }},
		"another owner's provider":    {protocol.NotFound, group, func(x *pb.Identity) { x.Owner, x.Mirror = "acme", &pb.Mirror{Provider: "sso", Group: "g"} }},
		"a version of nothing":        {protocol.NotFound, user, func(x *pb.Identity) { x.Version = sampleVersion() }},
		"a member of a mirror":        {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Groups = []string{"admins"} }},
		"admin for a user":            {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Grants = grantsPB("admin") }},
		"admin without a mirror":      {protocol.InvalidArgument, group, func(x *pb.Identity) { x.Grants = grantsPB("admin") }},
		"gateway":                     {protocol.InvalidArgument, role, func(x *pb.Identity) { x.Grants = grantsPB("gateway") }},
		"secrets":                     {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Grants = grantsPB("secrets") }},
		"a name with a star":          {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Name = "a*" }},
		"a name with a slash":         {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Name = "a/b" }},
		"an id of another kind":       {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Id = ciID }},
		"no kind":                     {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Kind = 9 }},
		"no owner":                    {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Owner = "" }},
		"an open path":                {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Path = "/a" }},
		"a group in a group":          {protocol.InvalidArgument, group, func(x *pb.Identity) { x.Groups = []string{"staff"} }},
		"a group twice":               {protocol.InvalidArgument, user, func(x *pb.Identity) { x.Groups = []string{"staff", "Staff"} }},
		"a missing default":           {protocol.InvalidArgument, policy, func(x *pb.Identity) { x.DefaultVersion = 2 }},
		"a long session":              {protocol.InvalidArgument, role, func(x *pb.Identity) { x.MaxSessionSeconds = protocol.MaxSessionSeconds + 1 }},
		"a provider without settings": {protocol.InvalidArgument, provider, func(x *pb.Identity) { x.Provider = nil }},
		"no trust":                    {protocol.MalformedPolicy, role, func(x *pb.Identity) { x.TrustPolicy = "" }},
		"a large document":            {protocol.TooLarge, policy, func(x *pb.Identity) { identities.SetDocument(x, strings.Repeat("x", access.MaxPolicySize+1)) }},
		"too many groups":             {protocol.LimitExceeded, user, func(x *pb.Identity) { x.Groups = many(protocol.MaxGroupsOfUser + 1) }},
		"too many policies":           {protocol.LimitExceeded, user, func(x *pb.Identity) { x.Attached = many(protocol.MaxAttachedPolicies + 1) }},
		"a sixth version": {protocol.LimitExceeded, policy, func(x *pb.Identity) {
			for _, document := range many(protocol.MaxPolicyVersions) {
				identities.AddVersion(x, document)
			}
		}},
		"a large row": {protocol.LimitExceeded, user, func(x *pb.Identity) {
			for _, name := range many(protocol.MaxIdentitySize/access.MaxPolicySize + 1) {
				x.InlinePolicies = append(x.InlinePolicies, &pb.InlinePolicy{Name: name, Document: strings.Repeat("x", access.MaxPolicySize)})
			}
		}},
	} {
		m.wantUnchanged(what, c.want, putIdentityCommand(newIdentity(c.kind, "new", c.edit)))
	}
	m.wantUnchanged("a mirror with members", protocol.Conflict, m.editIdentity(staffID, func(x *pb.Identity) { x.Mirror = &pb.Mirror{Provider: "sso", Group: "g"} }))
}

func TestIdentityPutComparesVersions(t *testing.T) {
	m := machineWithStaff(t)
	attach := m.editIdentity(annID, func(x *pb.Identity) { x.Attached = []string{"RULES"} })
	leave := m.editIdentity(annID, func(x *pb.Identity) { x.Groups = nil })
	m.mustApply(attach)
	m.wantUnchanged("the same request again", 0, attach)
	m.wantUnchanged("a change of what was read before", protocol.Changed, leave)
	m.wantUnchanged("the same creation again", 0, putIdentityCommand(newIdentity(identities.Policy, "rules")))
	m.wantUnchanged("another creation with that id", protocol.PreconditionFailed, putIdentityCommand(newIdentity(identities.User, "ann")))
	for _, id := range []string{ssoID, rulesID, staffID, adminsID, annID, patID, ciID} {
		m.wantUnchanged("what was read", 0, m.editIdentity(id, func(*pb.Identity) {}))
	}
}

func TestIdentityNamesInheritNothing(t *testing.T) {
	m := machineWithStaff(t)
	m.mustApply(m.editIdentity(staffID, func(x *pb.Identity) { x.Name = "crew" }))
	m.mustApply(putIdentityCommand(newIdentity(identities.Group, "another", func(x *pb.Identity) { x.Name = "staff" })))
	if got := m.editIdentity(annID, func(*pb.Identity) {}).GetPutIdentity().Identity.Groups; !slices.Equal(got, []string{"crew"}) {
		t.Errorf("after its group was renamed, the user is in %v", got)
	}
	for _, id := range []string{staffID, rulesID, ssoID} {
		m.wantUnchanged("deleting what is used", protocol.Conflict, removeIdentityCommand(id, false))
	}
	m.wantUnchanged("deleting a user with keys, as IAM does", protocol.Conflict, removeIdentityCommand(patID, true))
	m.mustApply(removeIdentityCommand(annID, false))
	again := m.mustApply(putIdentityCommand(newIdentity(identities.User, "another", func(x *pb.Identity) { x.Name = "ann" }))).GetIdentity().Id
	keys, _, err := state.KeysOfUser(m.table, again, "", 10)
	if _, gone := state.FindKey(m.table, annKey); err != nil || len(keys) > 0 || protocol.KindOf(gone) != protocol.NotFound {
		t.Errorf("the new user has the keys %v (%v), and the old key: %v", keys, err, gone)
	}
	m.wantUnchanged("the id of the old key", protocol.PreconditionFailed, userKeyCommand(annKey, again, false))
	m.mustApply(removeIdentityCommand(staffID, false))
}

func TestIdentityKeysKeepTheirUser(t *testing.T) {
	m := machineWithStaff(t)
	m.mustApply(importKeyCommand(&record.ImportKey{Id: "ann", UserId: annID}))
	plain := m.mustApply(importWithGrant("plain", access.Read)).Version
	k, _ := state.FindKey(m.table, annKey)
	read := grantsPB("read:*")
	for what, c := range map[string]struct {
		want protocol.Kind
		q    *record.ImportKey
	}{
		"losing its user":       {protocol.PreconditionFailed, &record.ImportKey{Id: annKey, IfVersion: k.Version, Grants: read}},
		"another user":          {protocol.PreconditionFailed, &record.ImportKey{Id: annKey, IfVersion: k.Version, UserId: patID}},
		"another owner":         {protocol.PreconditionFailed, &record.ImportKey{Id: annKey, IfVersion: k.Version, UserId: annID, Owner: "acme"}},
		"getting a user":        {protocol.PreconditionFailed, &record.ImportKey{Id: "plain", IfVersion: plain, UserId: annID}},
		"a user's name":         {protocol.PreconditionFailed, &record.ImportKey{Id: "PAT", Grants: read}},
		"a missing user":        {protocol.NotFound, &record.ImportKey{Id: "new", UserId: identityID(identities.User, "nobody")}},
		"a role":                {protocol.InvalidArgument, &record.ImportKey{Id: "new", UserId: ciID}},
		"another owner's user":  {protocol.InvalidArgument, &record.ImportKey{Id: "new", UserId: annID, Owner: "acme"}},
		"admin as a limit":      {protocol.InvalidArgument, &record.ImportKey{Id: "new", UserId: annID, Grants: grantsPB("admin")}},
		"identity as a limit":   {protocol.InvalidArgument, &record.ImportKey{Id: "new", UserId: annID, Grants: grantsPB("identity")}},
		"inactive without user": {protocol.InvalidArgument, &record.ImportKey{Id: "new", Inactive: true, Grants: read}},
	} {
		m.wantUnchanged(what, c.want, importKeyCommand(c.q))
	}
	m.wantUnchanged("a plain key that is to be inactive", protocol.InvalidArgument, setKeyCommand("plain", true))
}

// TestIdentityWithMostKeys: a user with as many keys as it may have is deleted in one entry.
func TestIdentityWithMostKeys(t *testing.T) {
	tier.Need(t, tier.CI)
	m := machineWithStaff(t)
	m.unchecked = true
	for i := 1; i < protocol.MaxKeysOfUser; i++ {
		m.mustApply(userKeyCommand(keyID(fmt.Sprint(i)), annID, false))
	}
	wantLimit(t, m, userKeyCommand(keyID("one more"), annID, false))
	m.unchecked = false
	m.mustApply(removeIdentityCommand(annID, false))
	if c := m.clusterOfIdentities(); c.Keys != 1 || c.UserKeys != 1 {
		t.Errorf("%d keys are left, and %d of users", c.Keys, c.UserKeys)
	}
}

func TestIdentityCountsAreBounded(t *testing.T) {
	user, key := putIdentityCommand(newIdentity(identities.User, "new")), userKeyCommand(keyID("new"), annID, false)
	for what, c := range map[string]struct {
		fill    func(*record.Cluster, *record.Owner)
		refused []*record.Command
	}{
		"the cluster's identities": {func(c *record.Cluster, _ *record.Owner) { c.Identities = protocol.MaxIdentities }, []*record.Command{user, signInCommand("new", "ops")}},
		"the owner's identities":   {func(_ *record.Cluster, o *record.Owner) { o.Identities = protocol.MaxIdentitiesOfOwner }, []*record.Command{user, signInCommand("new", "ops")}},
		"the cluster's keys": {func(c *record.Cluster, _ *record.Owner) {
			c.Keys, c.UserKeys = protocol.MaxUserKeys, protocol.MaxUserKeys
		}, []*record.Command{key}},
		"the owner's keys": {func(_ *record.Cluster, o *record.Owner) { o.Keys = protocol.MaxUserKeysOfOwner }, []*record.Command{key}},
	} {
		// So many rows would take minutes, so only the counts say that there are.
		d, owner := damaged{t, machineWithStaff(t).table.(*table.Memory)}, &record.Owner{}
		d.changeCluster(func(cluster *record.Cluster) { d.changeRow("$", owner, func() { c.fill(cluster, owner) }) })
		m := newMachineOn(t, d.Memory)
		m.unchecked = true
		for _, refused := range c.refused {
			m.wantUnchanged(what, protocol.LimitExceeded, refused)
		}
		m.mustApply(importWithGrant("plain", access.Read))
	}
}

func TestIdentityLists(t *testing.T) {
	m := machineWithStaff(t)
	m.mustApply(putIdentityCommand(newIdentity(identities.User, "Bob")))
	m.mustApply(putIdentityCommand(newIdentity(identities.User, "eve", func(x *pb.Identity) { x.Owner, x.Attached = "ash", []string{"readonly"} })))
	for _, c := range []struct {
		q    *pb.IdentityListRequest
		want string
	}{
		{&pb.IdentityListRequest{}, "ann Bob pat admins staff ci rules sso"},
		{&pb.IdentityListRequest{Owner: "ash"}, "eve"},
		{&pb.IdentityListRequest{Kind: identities.User, AllOwners: true}, "eve ann Bob pat"},
		{&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: staffID}}, "ann"},
		{&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: adminsID}}, "pat"},
		{&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: ssoID}}, "admins pat"},
		{&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: rulesID}, Kind: identities.Role}, "ci"},
		{&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: "readonly"}}, "admins staff ci"},
	} {
		for c.q.Limit = 0; c.q.Limit < 4; c.q.Limit++ {
			if got := m.listIdentityNames(c.q); got != c.want {
				t.Errorf("%v: %s, not %s", c.q, got, c.want)
			}
		}
	}
	// A cursor is only a lower bound, so it cannot lead to another owner.
	if got := m.listIdentityNames(&pb.IdentityListRequest{Kind: identities.User, After: []byte("a")}); got != "ann Bob pat" {
		t.Errorf("with a cursor before the list: %s", got)
	}
}

func TestCheckSeesIdentities(t *testing.T) {
	changeGroup := func(edit func(*pb.Identity)) func(damaged) {
		return func(d damaged) {
			row := &record.Identity{}
			d.changeRow("@", row, func() { edit(row.Info) })
		}
	}
	checkSees(t, machineWithStaff, []damage{
		{"identities", "a row lost", func(d damaged) { d.removeRow("@") }},
		{"identities", "a row of the index lost", func(d damaged) { d.removeRow("#") }},
		{"identities", "a row of the index too many", func(d damaged) { d.putRow("#k"+annID+"key", []byte("key")) }},
		{"identities", "an owner lost", func(d damaged) { d.removeRow("$") }},
		{"identities", "a count off by one", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.UserKeys++ }) }},
		{"identities", "another owner", changeGroup(func(x *pb.Identity) { x.Owner = "acme" })},
		{"identities", "a version to come", changeGroup(func(x *pb.Identity) { x.RightsChanged.Counter = 999 })},
		{"identities", "a grant of the cluster", changeGroup(func(x *pb.Identity) { x.Grants = grantsPB("gateway") })},
	})
}

func TestIdentityPutFollowsAPersonTurnedAway(t *testing.T) {
	there, here := machineWithStaff(t), machineWithStaff(t)
	there.mustApply(signInCommand("pat"))
	copied := there.editIdentity(patID, func(*pb.Identity) {}).GetPutIdentity().Identity.Account
	here.mustApply(here.editIdentity(patID, func(x *pb.Identity) { x.Account = copied }))
	if groups, err := state.GroupsOf(here.table, here.identityRow(patID)); len(groups) > 0 || err != nil {
		t.Errorf("the person is still in %v, %v", groups, err)
	}
}
