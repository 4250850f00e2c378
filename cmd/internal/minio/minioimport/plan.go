package minioimport

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// description is the description that marks an identity as imported from MinIO.
const description = miniopolicy.Imported

// A disabled group gets this inline policy, as from `mc admin group disable`, so that enabling a member gives no access.
const (
	disabledPolicy   = "minio-disabled"
	disabledDocument = `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}]}`
)

// Problem describes an item that was not imported or, with Warning, that was imported with changes.
type Problem struct {
	// Kind is policy, group, user, key or archive. Name is the one in MinIO.
	Kind    string `json:"kind"`
	Name    string `json:"name,omitempty"`
	What    string `json:"problem"`
	Warning bool   `json:"warning,omitempty"`
}

// item is a policy, group or user of MinIO.
type item struct {
	// name is the name in MinIO. want has the name in Ashlar.
	name string
	want *pb.Identity
	// needs lists the groups and policies that this item depends on.
	needs []*item
	keys  []*key
	// policy is nil for a user or a group.
	policy *miniopolicy.Translation

	// failed is set once it is known that the item cannot be imported. isIdle marks a policy without statements.
	failed, isIdle bool
	// replaces is set if the import overwrites a different identity of the same name in this cluster.
	replaces bool
}

func (x *item) kind() string { return identities.KindName(x.want.Kind) }

// plan is the set of identities and keys that a MinIO export translates to. It is computed without reading the cluster.
type plan struct {
	archive                 *Archive
	now                     time.Time
	acceptsWider            bool
	policies, groups, users []*item
	policyOf, groupOf       map[string]*item
	problems                []Problem
	// lostKeys counts the access keys that are left out of the plan, and so belong to no planned user.
	lostKeys int
	// limits caches the translated policies of service accounts, because many accounts share the same policy.
	limits map[[2]string]*limit
}

func newPlan(a *Archive, m Import, now time.Time) *plan {
	p := &plan{
		archive: a, now: now, acceptsWider: m.AcceptWiderAccess, policyOf: map[string]*item{}, groupOf: map[string]*item{}, limits: map[[2]string]*limit{},
	}
	p.planPolicies()
	p.planGroups()
	p.planUsers(m.RootUser)
	for _, name := range a.unknownFiles {
		p.leaveOut("archive", name, "this release does not know the file, and has not read it")
	}
	const signIn = "has policies in MinIO for a sign-in by LDAP or OIDC; attach them to a group that mirrors one of an OIDC provider"
	for _, name := range sortedSet(slices.Concat(sortedNames(a.userPolicies), sortedNames(a.stsPolicies))) {
		if _, isLocal := a.users[name]; !isLocal && a.userPolicies[name].Policy+a.stsPolicies[name].Policy != "" {
			p.leaveOut("user", name, signIn)
		}
	}
	for _, name := range sortedSet(slices.Concat(sortedNames(a.groupPolicies), sortedNames(a.stsGroupPolicies))) {
		if p.groupOf[name] == nil && a.groupPolicies[name].Policy+a.stsGroupPolicies[name].Policy != "" {
			p.leaveOut("group", name, signIn)
		}
	}
	return p
}

func (p *plan) leaveOut(kind, name, what string) {
	p.problems = append(p.problems, Problem{Kind: kind, Name: clip(name), What: what})
}

func (p *plan) warn(kind, name, format string, args ...any) {
	p.problems = append(p.problems, Problem{Kind: kind, Name: clip(name), What: fmt.Sprintf(format, args...), Warning: true})
}

func (p *plan) fail(x *item, format string, args ...any) {
	x.failed = true
	p.leaveOut(x.kind(), x.name, "is left out: "+fmt.Sprintf(format, args...))
}

func (p *plan) addRemarks(kind, name, prefix string, t *miniopolicy.Translation) {
	for _, r := range t.Remarks {
		p.problems = append(p.problems, Problem{Kind: kind, Name: clip(name), What: prefix + r.Text, Warning: r.Warning})
	}
}

// isOff treats an unknown status as disabled, and reports it.
func (p *plan) isOff(kind, name, status string) bool {
	isOn := status == "enabled" || status == "on"
	if !isOn && status != "disabled" && status != "off" {
		p.leaveOut(kind, name, fmt.Sprintf("is disabled here, because this release does not know its status %s", quote(status)))
	}
	return !isOn
}

// chooseNames maps each MinIO name to an Ashlar name. MinIO's names are case-sensitive and may contain any character.
func chooseNames(kind pb.IdentityKind, names, reserved []string) map[string]string {
	chosen, taken := map[string]string{}, map[string]bool{}
	take := func(name, here string) bool {
		isFree := identities.CheckName(kind, here) == nil && !taken[strings.ToLower(here)]
		if isFree {
			chosen[name], taken[strings.ToLower(here)] = here, true
		}
		return isFree
	}
	for _, name := range reserved {
		taken[strings.ToLower(name)] = true
	}
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return take(name, name) })
	tries := map[string]int{}
	for _, name := range others {
		stem := "minio-" + strings.Map(func(c rune) rune {
			if identities.CheckName(kind, string(c)) != nil {
				return '-'
			}
			return c
		}, clip(name))
		stem = stem[:min(len(stem), identities.MaxName-len("-100000"))]
		for here, n := stem, strings.ToLower(stem); !take(name, here); here = fmt.Sprintf("%s-%d", stem, 1+tries[n]) {
			tries[n]++
		}
	}
	return chosen
}

func newItem(kind pb.IdentityKind, name, here string) *item {
	return &item{name: name, want: &pb.Identity{Kind: kind, Name: here, Description: description}}
}

func (p *plan) warnOfName(x *item) {
	if x.want.Name != x.name && !x.failed {
		p.warn(x.kind(), x.name, "is named %s here, because its name is taken or not allowed", x.want.Name)
	}
}

// adminPolicies are in every archive, and matter only if they are attached to somebody.
var adminPolicies = []string{"consoleAdmin", "diagnostics"}

func (p *plan) planPolicies() {
	a, used := p.archive, map[string]bool{}
	for _, mappings := range []map[string]mappingEntry{a.userPolicies, a.groupPolicies} {
		for _, m := range mappings {
			for _, name := range m.names() {
				used[name] = true
			}
		}
	}
	names := sortedNames(a.policies)
	here := chooseNames(identities.Policy, names, access.BuiltinPolicies())
	for _, name := range names {
		if slices.Contains(adminPolicies, name) && !used[name] {
			continue
		}
		x := newItem(identities.Policy, name, here[name])
		p.policyOf[name] = x
		t, err := miniopolicy.Translate(a.policies[name], "", p.acceptsWider)
		if x.policy = t; err != nil {
			p.policies = append(p.policies, x)
			p.fail(x, "%v", err)
			continue
		}
		p.addRemarks("policy", name, "", t)
		switch {
		case t.Policy == nil:
			x.isIdle = true
		case t.IsBuiltIn(name):
			x.want.Name = name
		default:
			identities.SetDocument(x.want, t.Text)
			p.policies = append(p.policies, x)
			p.warnOfName(x)
		}
	}
}

// attach gives x the policies of a mapping.
func (p *plan) attach(x *item, m mappingEntry) {
	for _, name := range m.names() {
		switch policy := p.policyOf[name]; {
		case policy == nil:
			p.warn(x.kind(), x.name, "has the policy %s, which is not in the archive; MinIO ignores a policy that is gone", quote(name))
		case !policy.isIdle:
			x.needs, x.want.Attached = append(x.needs, policy), append(x.want.Attached, policy.want.Name)
		}
	}
	if n := len(x.want.Attached); n > protocol.MaxAttachedPolicies {
		p.fail(x, "it has %d policies, and the limit is %d; merge some of them", n, protocol.MaxAttachedPolicies)
	}
}

func (p *plan) planGroups() {
	names := sortedNames(p.archive.groups)
	here := chooseNames(identities.Group, names, nil)
	for _, name := range names {
		x := newItem(identities.Group, name, here[name])
		x.want.Disabled = p.isOff("group", name, p.archive.groups[name].Status)
		if x.want.Disabled {
			x.want.InlinePolicies = []*pb.InlinePolicy{{Name: disabledPolicy, Document: disabledDocument}}
		}
		p.attach(x, p.archive.groupPolicies[name])
		p.warnOfName(x)
		p.groups, p.groupOf[name] = append(p.groups, x), x
	}
}

// rootName is the Ashlar user that receives the service accounts of MinIO's root user. The root user's own name is not
// used, because it is often already an access key id in this cluster.
const rootName = miniopolicy.RootUser

func (p *plan) planUsers(rootUser string) {
	a, groupsOf, accountsOf := p.archive, map[string][]*item{}, map[string][]string{}
	for _, g := range p.groups {
		for _, member := range sortedSet(a.groups[g.name].Members) {
			groupsOf[member] = append(groupsOf[member], g)
		}
	}
	for _, id := range sortedNames(a.serviceAccounts) {
		s := a.serviceAccounts[id]
		if why := p.findObstacle(id, s, rootUser); why != "" {
			p.loseKey(id, why)
		} else {
			accountsOf[s.Parent] = append(accountsOf[s.Parent], id)
		}
	}
	names := sortedNames(a.users)
	here := chooseNames(identities.User, names, []string{rootName})
	for _, name := range names {
		x := newItem(identities.User, name, here[name])
		x.want.Disabled = p.isOff("user", name, a.users[name].Status)
		p.attach(x, a.userPolicies[name])
		p.join(x, groupsOf[name])
		p.addKey(x, &key{id: name, secret: a.users[name].SecretKey})
		p.finishUser(x, accountsOf[name])
		p.warnOfName(x)
	}
	if _, isUser := a.users[rootUser]; !isUser && accountsOf[rootUser] != nil {
		x := newItem(identities.User, rootUser, rootName)
		document, _ := access.BuiltinPolicy("readwrite")
		all := newItem(identities.Policy, "readwrite", "readwrite")
		all.policy, _ = miniopolicy.Translate([]byte(document), "", p.acceptsWider) // a built-in policy is valid
		x.needs, x.want.Attached = []*item{all}, []string{all.name}
		p.warn("user", rootUser, "its service accounts belong to the user %s here, who has all rights in S3 and is no operator", rootName)
		p.finishUser(x, accountsOf[rootUser])
	}
	p.warnOfKeys()
	p.warnOfLimits()
}

func (p *plan) join(x *item, groups []*item) {
	if len(groups) > protocol.MaxGroupsOfUser {
		p.fail(x, "it is in %d groups, and the limit is %d; leave some of them", len(groups), protocol.MaxGroupsOfUser)
		return
	}
	for _, g := range groups {
		x.needs, x.want.Groups = append(x.needs, g), append(x.want.Groups, g.want.Name)
		if g.want.Disabled && !x.want.Disabled {
			x.want.Disabled = true
			p.warn("user", x.name, "is disabled here, because MinIO refuses every member of the disabled group %s, as does its inline policy %s",
				quote(g.name), disabledPolicy)
		}
	}
}

// policiesOf returns the policies attached to a user, directly or through its groups.
func policiesOf(x *item) (all []*miniopolicy.Translation) {
	for _, needed := range x.needs {
		if needed.failed {
			continue
		}
		if all = append(all, policiesOf(needed)...); needed.policy != nil {
			all = append(all, needed.policy)
		}
	}
	return all
}

func (p *plan) finishUser(x *item, serviceAccounts []string) {
	p.users = append(p.users, x)
	for _, id := range serviceAccounts {
		p.addServiceAccount(x, id)
	}
	if x.failed {
		return
	}
	policies, rights := policiesOf(x), access.Rights{}
	for _, t := range policies {
		rights.Policies = append(rights.Policies, access.NamedPolicy{Policy: t.Policy})
	}
	x.want.InlinePolicies = miniopolicy.Restrictions(policies, p.acceptsWider)
	switch err := (&access.Actor{User: x.name, Rights: []access.Rights{rights}}).Check(); {
	case err != nil:
		p.fail(x, "%s", protocol.AsError(err).Detail)
	case x.want.Name != x.name &&
		slices.ContainsFunc(policies, func(t *miniopolicy.Translation) bool { return strings.Contains(t.Text, miniopolicy.UserNameKey) }):
		why := "that is taken, because names are case-insensitive here"
		if err := identities.CheckName(identities.User, x.name); err != nil {
			why = protocol.AsError(err).Detail
		}
		p.fail(x, "its policies depend on its name, and %s", why)
	case len(x.keys) > protocol.MaxKeysOfUser:
		p.fail(x, "it has %s, and the limit is %d; remove service accounts", text.Count(len(x.keys), "key"), protocol.MaxKeysOfUser)
	}
}
