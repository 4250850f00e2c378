package replicate

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// After a failback, the target's identities are still active. Access that the source ends must end here too, but the source
// must give nobody access before a promotion, and taking over a change could do so: a removed group may have had a Deny.
// So the target only deletes users and roles, and disables whatever would allow more than at the source. The promotion then
// brings the source's version. Limits wait for it, because they protect the target from its source.

// endedAccess is one comparison of the target's active identities with the source's.
type endedAccess struct {
	*keyCopy
	rejoined     client.Version
	here, theirs *identitySet
	ofOperators  map[string]bool
	findUnsent   func() (map[string]bool, error)
	// policies has the parsed documents.
	policies map[string]*access.Policy
}

// followEnds ends the access of identities that the source has deleted, disabled or restricted.
func (k *keyCopy) followEnds(ctx context.Context, rejoined client.Version) error {
	here, err := readIdentities(ctx, k.Target)
	if err != nil {
		return err
	}
	deleted, err := findRevoked(ctx, k.askSource, here.listStandbyIDs())
	if err != nil {
		return err
	}
	e := &endedAccess{
		keyCopy: k, rejoined: rejoined, here: here, theirs: k.listed, ofOperators: here.findOperators(), policies: map[string]*access.Policy{},
		findUnsent: sync.OnceValues(func() (map[string]bool, error) { return findUnsentKeys(ctx, k.Target) }),
	}
	// Groups come before users, because a disabled group may leave its members no more rights than at the source.
	ordered := slices.SortedStableFunc(slices.Values(here.all), func(a, b *pb.Identity) int { return cmp.Compare(rankOfKind(a), rankOfKind(b)) })
	for _, own := range ordered {
		id := identities.StandbyID(own.GetId())
		if err := e.recordDisabling(ctx, own, cmp.Or(e.copied[own.GetId()], e.stored[id])); err != nil {
			return err
		}
		if theirs := e.theirs.byID[own.GetId()]; theirs != nil {
			err = e.followChange(ctx, own, theirs)
		} else if deleted[id] {
			err = e.followDeletion(ctx, own)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func rankOfKind(x *pb.Identity) int {
	return slices.Index(identitysetting.All, identitysetting.KindOf(x))
}

func canBeDisabled(x *pb.Identity) bool {
	return x.GetKind() != identities.Policy && x.GetKind() != identities.Limit
}

// followChange compares own with the source's identity, which is nil if the source has deleted it.
func (e *endedAccess) followChange(ctx context.Context, own, theirs *pb.Identity) error {
	switch {
	case own.GetDisabled() || !canBeDisabled(own):
		return nil
	case theirs == nil || theirs.GetDisabled():
		return e.followDisabling(ctx, own)
	}
	return e.followRestriction(ctx, own, theirs)
}

// followDisabling disables own, or reports why it stays.
func (e *endedAccess) followDisabling(ctx context.Context, own *pb.Identity) error {
	switch {
	case e.ofOperators[own.GetId()]:
		e.widerHere = append(e.widerHere, identities.Title(own))
	case hasChangedSince(own, e.rejoined):
		e.stillInForce = append(e.stillInForce, identities.Title(own))
	default:
		return e.disable(ctx, own)
	}
	return nil
}

// disable disables own, and records that in its standby copy, unless own has other changes that the source lacks. Without
// that record, a promotion would mistake the disabling for an operator's change, and keep it. The record needs the new
// version, so Key.Inactive notes the intent first, in case the process dies between the two writes.
func (e *endedAccess) disable(ctx context.Context, own *pb.Identity) error {
	standby := e.copied[own.GetId()]
	if standby == nil { // Copying it has failed, which the run reports.
		return nil
	}
	unsent, err := e.findUnsent()
	if err != nil {
		return err
	}
	if !unsent[identities.StandbyID(own.GetId())] {
		standby.Key.Inactive = true
		if err := e.store(ctx, standby, ""); err != nil {
			return err
		}
	}
	own.Disabled = true
	resp, err := admin.New(e.Target).PutIdentity(ctx, &pb.IdentityPutRequest{Identity: own, IfVersion: own.GetVersion()})
	if err != nil {
		return err
	}
	own.Version = resp.GetIdentity().GetVersion()
	return e.recordDisabling(ctx, own, standby)
}

// recordDisabling replaces the intent of disable with its result, also after an interrupted run.
func (e *endedAccess) recordDisabling(ctx context.Context, own *pb.Identity, standby *pb.StandbyKey) error {
	if !standby.GetKey().GetInactive() || !bytes.Equal(standby.GetSource(), e.source[:]) {
		return nil
	}
	standby.Key.Inactive = false
	if own.GetDisabled() {
		standby.Key.Version = own.GetVersion()
	}
	return e.store(ctx, standby, "")
}

// followDeletion deletes a user or a role. Others may refer to the other kinds, so those stay until the promotion.
func (e *endedAccess) followDeletion(ctx context.Context, own *pb.Identity) error {
	id := identities.StandbyID(own.GetId())
	stored := e.stored[id]
	if stored != nil && !bytes.Equal(stored.GetSource(), e.source[:]) {
		return nil
	}
	isChangedHere := hasChangedSince(own, e.rejoined) && !isDisabledBySource(own, stored)
	if isPrincipal(own) && !isChangedHere {
		return deleteIdentity(ctx, e.Target, own) // Its copy stays in e.stored, and so is forgotten.
	}
	delete(e.stored, id)
	if !stored.GetRevoked() {
		stored = &pb.StandbyKey{Key: &pb.KeyInfo{Id: id, Version: stored.GetKey().GetVersion()}, Revoked: true}
		if err := e.store(ctx, stored, ""); err != nil {
			return err
		}
	}
	e.copied[own.GetId()] = stored
	return e.followChange(ctx, own, e.findReplacement(own))
}

// findReplacement returns the group or provider that the source has created again after deleting own, or nil. A promotion
// stores it under the id of own, so that id counts as deleted in every later run.
func (e *endedAccess) findReplacement(own *pb.Identity) *pb.Identity {
	namesake := e.theirs.byName[nameOf(own.GetKind(), own.GetOwner(), own.GetName())]
	isAnotherHere := e.here.byID[namesake.GetId()] != nil
	if isPrincipal(own) || isAnotherHere || namesake.GetProvider().GetIssuer() != own.GetProvider().GetIssuer() {
		return nil
	}
	return namesake
}

// followRestriction disables own if the source has taken a right from it. Rights that were given here stay.
func (e *endedAccess) followRestriction(ctx context.Context, own, theirs *pb.Identity) error {
	if e.includes(theirs, own, func(*pb.Identity) bool { return false }) {
		return nil
	}
	if e.isOperator(own) || e.isOperator(theirs) || hasChangedSince(own, e.rejoined) {
		e.widerHere = append(e.widerHere, identities.Title(own))
		return nil
	}
	unsent, err := e.findUnsent()
	if err != nil {
		return err
	}
	isChangedHere := func(x *pb.Identity) bool {
		isNewer := hasChangedSince(x, e.rejoined) || unsent[identities.StandbyID(x.GetId())]
		return e.ofOperators[x.GetId()] || isNewer && !isDisabledBySource(x, e.copied[x.GetId()])
	}
	if isChangedHere(own) || e.includes(theirs, own, isChangedHere) {
		e.widerHere = append(e.widerHere, identities.Title(own))
		return nil
	}
	return e.disable(ctx, own)
}

// isOperator reports whether the operators of this cluster could be locked out by disabling x.
func (e *endedAccess) isOperator(x *pb.Identity) bool {
	return e.ofOperators[x.GetId()] || slices.ContainsFunc(x.GetAccount().GetMirroredGroups(), func(name string) bool {
		return hasAdmin(e.here.byName[nameOf(identities.Group, x.GetOwner(), name)])
	})
}

// includes reports whether the source's identity surely admits and allows all that own does. Of the groups and policies for
// which prefersOwn holds, it ignores the source's version.
func (e *endedAccess) includes(theirs, own *pb.Identity, prefersOwn func(*pb.Identity) bool) bool {
	trustOf := func(x *pb.Identity) (r access.Rights) {
		e.addPolicy(&r, access.ParseTrustPolicy, x.GetTrustPolicy())
		return r
	}
	isSamePeople := theirs.GetMirror().GetGroup() == own.GetMirror().GetGroup() && theirs.GetAccount().GetSubject() == own.GetAccount().GetSubject()
	return isSamePeople && trustOf(theirs).Includes(trustOf(own)) && e.sumRights(e.theirs, theirs, prefersOwn).Includes(e.sumRights(e.here, own, prefersOwn))
}

// sumRights returns the rights of x with those of its groups and policies in set, without the grant admin.
func (e *endedAccess) sumRights(set *identitySet, x *pb.Identity, prefersOwn func(*pb.Identity) bool) (sum access.Rights) {
	for _, g := range x.GetGrants() {
		if !isOfCluster(g) {
			sum.Grants = append(sum.Grants, identities.GrantFromPB(g))
		}
	}
	e.addPolicy(&sum, access.ParseKeyPolicy, identities.Document(x))
	for _, inline := range x.GetInlinePolicies() {
		e.addPolicy(&sum, access.ParseKeyPolicy, inline.GetDocument())
	}
	for _, name := range x.GetAttached() {
		builtin, _ := access.BuiltinPolicy(name)
		e.addPolicy(&sum, access.ParseKeyPolicy, builtin)
	}
	for kind, name := range identitysetting.References(x) {
		// Only users have groups, and policies refer to nothing. The source must not make this recursion endless.
		if rankOfKind(&pb.Identity{Kind: kind.Kind}) >= rankOfKind(x) {
			continue
		}
		key := nameOf(kind.Kind, x.GetOwner(), name)
		partsSet, part := set, set.byName[key]
		if own := cmp.Or(e.here.byID[part.GetId()], e.here.byName[key]); own != nil && prefersOwn(own) {
			partsSet, part = e.here, own
		}
		more := e.sumRights(partsSet, part, prefersOwn)
		sum.Grants, sum.Policies = append(sum.Grants, more.Grants...), append(sum.Policies, more.Policies...)
	}
	if x.GetDisabled() {
		return sum.Denials()
	}
	return sum
}

// addPolicy ignores an empty document. One that this release cannot parse denies everything.
func (e *endedAccess) addPolicy(to *access.Rights, parse func([]byte) (*access.Policy, error), document string) {
	if document == "" {
		return
	}
	if e.policies[document] == nil {
		e.policies[document] = access.DenyAll()
		if policy, err := parse([]byte(document)); err == nil {
			e.policies[document] = policy
		}
	}
	to.Policies = append(to.Policies, access.NamedPolicy{Policy: e.policies[document]})
}

// isDisabledBySource reports whether the source may override an identity that is disabled here. It may if disable made the
// last change or was interrupted, or if a user or role is disabled at both sites, so that the source's version grants no access.
func isDisabledBySource(own *pb.Identity, standby *pb.StandbyKey) bool {
	isRecorded := standby.GetKey().GetInactive() || pbversion.From(standby.GetKey().GetVersion()) == pbversion.From(own.GetVersion())
	isDisabledThere := isPrincipal(own) && standby.GetIdentity().GetDisabled()
	return own.GetDisabled() && (isRecorded || isDisabledThere)
}
