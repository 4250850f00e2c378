package state_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identityGenerator draws commands about few names and ids, so that they often meet.
type identityGenerator struct {
	m    *machine
	draw func(int) int
}

func (g identityGenerator) oneOf(choices ...string) string { return choices[g.draw(len(choices))] }
func (g identityGenerator) name() string                   { return g.oneOf("a", "A", "b", "c") }
func (g identityGenerator) owner() string                  { return g.oneOf("ashlar", "ashlar", "ashlar", "acme") }

func (g identityGenerator) id(kind pb.IdentityKind) string {
	return identityID(kind, g.oneOf("1", "2", "3", "4"))
}
func (g identityGenerator) key() string { return g.oneOf("c", "k1", "k2", "k3") }

func (g identityGenerator) names() []string {
	return [][]string{nil, {g.name()}, {g.name()}, {g.name(), g.name()}}[g.draw(4)]
}

func (g identityGenerator) edit(x *pb.Identity) {
	switch n := g.draw(7); {
	case n == 0:
		x.Name = g.name()
	case n == 1:
		x.Description = g.name()
	case x.Kind == identities.Policy && n < 5:
		identities.SetDocument(x, g.name())
	case x.Kind == identities.Policy:
		identities.AddVersion(x, g.name())
	case n == 2:
		x.Disabled = g.draw(3) == 0
	case n == 3:
		x.Attached = g.names()
	case x.Kind == identities.Group && n < 6:
		x.Mirror = &pb.Mirror{Provider: g.name(), Group: g.name()}
	case x.Kind == identities.User && n < 6:
		x.Groups = g.names()
	case x.Kind == identities.User && x.Account == nil:
		x.Account = &pb.Account{Provider: g.name(), Subject: g.name(), ClaimedGroups: g.names()}
	default:
		x.Mirror, x.Account = nil, nil
	}
}

func (g identityGenerator) command() *record.Command {
	kind := pb.IdentityKind(1 + g.draw(5))
	id := g.id(kind)
	old, err := state.IdentityByID(g.m.table, id)
	switch n := g.draw(20); {
	case n < 11 && err == nil:
		return g.m.editIdentity(old.Id, g.edit)
	case n < 11:
		return putIdentityCommand(newIdentity(kind, g.name(), func(x *pb.Identity) { x.Id, x.Owner = id, g.owner() }, g.edit))
	case n < 12:
		return removeIdentityCommand(id, g.draw(2) == 0)
	case n < 15:
		c := signInCommand(g.name(), g.names()...)
		c.GetSignIn().ProviderId, c.GetSignIn().NewUserId = g.id(identities.Provider), g.id(identities.User)
		return c
	case n < 17:
		return importKeyCommand(&record.ImportKey{Id: g.key(), UserId: g.oneOf("", g.id(identities.User), g.id(identities.User)), Owner: g.oneOf("", "", "acme"), Grants: grantsPB("read:*"), Revive: true})
	}
	return []*record.Command{revokeKeyCommand(g.key()), setKeyCommand(g.key(), g.draw(2) == 0), endSessionsCommand(g.oneOf("", id)), beginEpochCommand(g.name())}[g.draw(4)]
}

// rightsOfPrincipals describes by id all that decisions read about each user, role and key of a user.
func (m *machine) rightsOfPrincipals() map[string]string {
	check := func(err error) {
		if err != nil {
			m.tb.Fatal(err)
		}
	}
	rights := map[string]string{}
	all, err := state.ListIdentities(m.table, &pb.IdentityListRequest{AllOwners: true})
	check(err)
	for _, x := range all.Identities {
		if x.Kind != identities.User && x.Kind != identities.Role {
			continue
		}
		row := m.identityRow(x.Id)
		groups, err := state.AllGroupsOf(m.table, row)
		check(err)
		var b strings.Builder
		fmt.Fprint(&b, state.CheckEnabled(m.table, row) == nil, state.VersionFromPB(x.SessionsEnded))
		for _, holder := range append(groups, row) {
			fmt.Fprint(&b, " ", holder.Id, holder.Name, holder.Disabled)
			for _, id := range holder.AttachedIds {
				fmt.Fprint(&b, " ", identities.Document(m.identityRow(id).Identity))
			}
		}
		rights[x.Id] = b.String()
		keys, _, err := state.KeysOfUser(m.table, x.Id, "", 10)
		check(err)
		for _, k := range keys {
			rights[k.ID] = fmt.Sprint(k.Inactive, b.String())
		}
	}
	return rights
}

// TestIdentitiesAtRandom checks the invariants after random entries. A replica that forgets all between entries must
// agree, a refused entry changes nothing, and no principal's rights change unless the writes in flight are refused.
func TestIdentitiesAtRandom(t *testing.T) {
	tier.Need(t, tier.CI)
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	steady, forgetful := newMachine(t), newMachine(t)
	steady.bootstrapAt(4, 0)
	forgetful.bootstrapAt(4, 0)
	g, succeeded := identityGenerator{steady, draw}, map[string]int{}
	for step := range max(600, runLength(4_000)) {
		entry := make([]*record.Command, 1+draw(3))
		for i := range entry {
			entry[i] = g.command()
			entry[i].NowUnixMs = int64(step + draw(10))
		}
		before, rights := steady.Version(), steady.rightsOfPrincipals()
		forgetful = newMachineOn(t, forgetful.table)
		forgetful.unchecked = true
		results := steady.apply(entry...)
		if answerText(t, forgetful.apply(entry...)) != answerText(t, results) || string(digestOf(t, forgetful.table)) != string(digestOf(t, steady.table)) {
			t.Fatalf("step %d: the replicas differ after %v", step, entry)
		}
		at := before
		for i, r := range results {
			if r.Kind == 0 {
				succeeded[state.CommandName(entry[i])]++
			} else if resultVersion(r) != at || protocol.Kind(r.Kind) == protocol.Internal {
				t.Fatalf("step %d: %v after %s: %v", step, entry[i], at, r)
			}
			at = resultVersion(r)
		}
		if state.CheckKeyKept(steady.clusterOfIdentities(), before) != nil {
			continue
		}
		after := steady.rightsOfPrincipals()
		for id, had := range rights {
			if after[id] != had {
				t.Fatalf("step %d: %v has changed %s unnoticed, from %q to %q", step, entry, id, had, after[id])
			}
		}
	}
	if len(succeeded) < 7 {
		t.Errorf("only these commands have succeeded: %v", succeeded)
	}
}
