package identity

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkDocuments validates the policy documents that identity x adds compared to old. Documents that are already stored
// are not validated again, so stricter rules never block an unrelated change.
func (m manager) checkDocuments(r state.Reader, old, x *pb.Identity) error {
	had := documentsOf(old)
	for _, document := range documentsOf(x) {
		if !slices.Contains(had, document) {
			if err := checkDocument(access.ParseIdentityPolicy, document); err != nil {
				return err
			}
		}
	}
	switch {
	case x.TrustPolicy != old.GetTrustPolicy():
		return m.checkTrustPolicy(r, x)
	case x.Provider != nil:
		return oidc.Check(x.Provider)
	}
	return nil
}

// checkTrustPolicy validates a role's trust policy. A policy replicated from another cluster is exempt from the
// stricter checks for new policies, so that a failover preserves the role.
func (m manager) checkTrustPolicy(r state.Reader, role *pb.Identity) error {
	policy, err := access.ParseTrustPolicy([]byte(role.TrustPolicy))
	if err != nil {
		return err
	}
	if policy.AdmitsStrangers() {
		if found, err := m.promotes(r, role); found || err != nil {
			return err
		}
	}
	return policy.Check()
}

// checkMarkKept refuses a new description that would end MinIO's rules for a user as a side effect.
func (m manager) checkMarkKept(r state.Reader, old, x *pb.Identity) error {
	isMarked := x.Kind == identities.User && miniopolicy.IsMark(old.GetDescription())
	isMeant := x.Description == old.GetDescription() || x.Description == miniopolicy.Imported || x.Description == miniopolicy.Exempt
	if !isMarked || isMeant {
		return nil
	}
	if found, err := m.promotes(r, x); found || err != nil {
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"the description %q restricts the %s by MinIO's rules, so another one could widen its access; if you want that, first set the description %q",
		old.Description, identities.Title(old), miniopolicy.Exempt)
}

// promotes reports whether an operator stores x with the trust policy and the description that were replicated from
// another cluster for a failover.
func (m manager) promotes(r state.Reader, x *pb.Identity) (bool, error) {
	if !m.isOperator {
		return false, nil
	}
	isCopy := func(s *pb.StandbyKey) bool {
		theirs := s.GetIdentity()
		return theirs.GetKind() == x.Kind && theirs.GetOwner() == x.Owner && theirs.GetName() == x.Name &&
			theirs.GetTrustPolicy() == x.TrustPolicy && theirs.GetDescription() == x.Description
	}
	if row, err := state.FindStandbyKey(r, identities.StandbyID(x.Id)); err == nil && isCopy(row.Standby) {
		return true, nil
	}
	// Search all replicated identities: one gets a different id in this cluster if it replaces a local one.
	for q := (&pb.KeyStandbyListRequest{After: identities.StandbyID("")}); ; {
		page, err := state.ListStandbyKeys(r, q)
		if err != nil {
			return false, err
		}
		if found := slices.ContainsFunc(page.Keys, isCopy); found || !page.More {
			return found, nil
		}
		q.After = page.Keys[len(page.Keys)-1].GetKey().GetId()
	}
}

func checkDocument(parse func([]byte) (*access.Policy, error), document string) error {
	policy, err := parse([]byte(document))
	if err != nil {
		return err
	}
	return policy.Check()
}

func documentsOf(x *pb.Identity) (documents []string) {
	for _, p := range x.GetInlinePolicies() {
		documents = append(documents, p.Document)
	}
	for _, v := range x.GetPolicyVersions() {
		documents = append(documents, v.Document)
	}
	return documents
}

// checkTotals refuses a change after which a user or role would have more policies than an authorization decision may
// read. This gives the manager an early error. The limit itself is enforced when requests are authorized, since a
// sign-in can exceed it too.
func checkTotals(r state.Reader, old, x *pb.Identity) error {
	if !addsRights(old, x) {
		return nil
	}
	t := &totals{r: r, old: old, changed: x, parsed: map[string]*access.Policy{}, rights: map[totalsKey]access.Rights{}, seen: map[string]bool{}}
	if x.Kind == identities.Policy {
		return t.checkReferrers(x.Id)
	}
	return t.check(x)
}

// addsRights reports whether the updated identity x has a permission entry that old lacks. A change that only removes
// entries is exempt from the size limits.
func addsRights(old, x *pb.Identity) bool {
	hasMore := func(had, has []string) bool {
		return slices.ContainsFunc(has, func(item string) bool { return !slices.Contains(had, item) })
	}
	if x.Kind == identities.Policy {
		return old != nil && identities.Document(x) != identities.Document(old)
	}
	return hasMore(documentsOf(old), documentsOf(x)) || hasMore(old.GetAttached(), x.Attached) || hasMore(old.GetGroups(), x.Groups) ||
		len(x.InlinePolicies) > len(old.GetInlinePolicies()) || len(x.Grants) > len(old.GetGrants()) ||
		x.Kind == identities.Group && old.GetDisabled() && !x.Disabled
}

// totals adds up the rights of principals as they would be with changed in place of old.
type totals struct {
	r            state.Reader
	old, changed *pb.Identity
	parsed       map[string]*access.Policy
	rights       map[totalsKey]access.Rights
	seen         map[string]bool
	err          error
}

type totalsKey struct {
	kind pb.IdentityKind
	name string
}

// check verifies that the combined policies of identity x stay within the limits. For a group, it checks the members
// too.
func (t *totals) check(x *pb.Identity) error {
	if t.seen[x.Id] {
		return nil
	}
	t.seen[x.Id] = true
	actor := &access.Actor{User: x.Name, Rights: []access.Rights{t.rightsOf(x)}}
	if x.Kind == identities.Role {
		actor.User, actor.Role = "", x.Name
	}
	for _, group := range slices.Concat(x.Groups, x.Account.GetMirroredGroups()) {
		actor.Rights = append(actor.Rights, t.rightsNamed(identities.Group, group))
	}
	err := actor.Check()
	switch {
	case x.Kind != identities.Group:
	case err != nil:
		err = protocol.Errorf(protocol.LimitExceeded, "the %s alone has more policies than a user may have; detach some", identities.Title(x))
	case t.old != nil:
		err = t.checkReferrers(x.Id)
	}
	return cmp.Or(t.err, err)
}

func (t *totals) checkReferrers(id string) error {
	for q := (&pb.IdentityListRequest{Using: &pb.IdentityRef{Id: id}}); ; {
		page, err := state.ListIdentities(t.r, q)
		if err != nil {
			return err
		}
		for _, x := range page.Identities {
			if err := t.check(x); err != nil {
				return err
			}
		}
		if q.After = page.Next; len(q.After) == 0 {
			return nil
		}
	}
}

func (t *totals) rightsOf(x *pb.Identity) (rights access.Rights) {
	rights.Grants = state.GrantsFromPB(x.GetGrants())
	for _, p := range x.GetInlinePolicies() {
		rights.Policies = append(rights.Policies, t.parse(p.Document))
	}
	for _, name := range x.GetAttached() {
		rights.Policies = append(rights.Policies, t.rightsNamed(identities.Policy, name).Policies...)
	}
	if x.GetKind() == identities.Policy {
		rights.Policies = append(rights.Policies, t.parse(identities.Document(x)))
	}
	if x.GetKind() == identities.Group && x.Disabled {
		return rights.Denials()
	}
	return rights
}

// rightsNamed returns the permissions of a group or named policy. A nonexistent one grants nothing; the state machine
// rejects the dangling reference later.
func (t *totals) rightsNamed(kind pb.IdentityKind, name string) access.Rights {
	key := totalsKey{kind, strings.ToLower(name)}
	rights, known := t.rights[key]
	if !known {
		rights = t.rightsOf(t.find(kind, name))
		t.rights[key] = rights
	}
	return rights
}

func (t *totals) find(kind pb.IdentityKind, name string) *pb.Identity {
	if policy := findBuiltin(t.changed.Owner, name); policy != nil && kind == identities.Policy {
		return policy
	}
	x, err := state.FindIdentity(t.r, kind, t.changed.Owner, name)
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	described := t.changed
	if err == nil && x.Id != t.changed.Id {
		described, err = state.DescribeIdentity(t.r, x)
	}
	t.err = cmp.Or(t.err, err)
	return described
}

func (t *totals) parse(document string) access.NamedPolicy {
	if t.parsed[document] == nil {
		policy, err := access.ParseIdentityPolicy([]byte(document))
		if err != nil {
			policy = access.DenyAll()
		}
		t.parsed[document] = policy
	}
	return access.NamedPolicy{Policy: t.parsed[document]}
}
