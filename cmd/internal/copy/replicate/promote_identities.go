package replicate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// IdentityDeleted is the outcome for an identity that the source has deleted.
const IdentityDeleted = "deleted"

// identityPromotion activates the identities of one source.
//
// An identity is activated only if everything that it references matches the source, and a user's key only if the user
// matches. So nobody gets other rights than at the source, for example from a group of this cluster that has the same
// name.
type identityPromotion struct {
	Promoter
	rejoined client.Version
	// unsent marks the identities that changed in this cluster after they were last replicated, and revoked those
	// deleted in this cluster. Both are keyed by the id of the standby copy.
	unsent, revoked map[string]bool
	theirs, here    *identitySet
	// standby holds the replicated, still inactive copies of the source's identities, by id.
	standby map[string]*pb.StandbyKey
	// deleted has the ids of the identities that the source has deleted.
	deleted []string
	// gained is the result of findGains.
	gained map[string]string
	// ofOperators has the ids of the groups with the grant admin, and of their providers.
	ofOperators map[string]bool
	// arrived has the ids of the source's identities that are identical at both sites. needed has the ids whose standby
	// copies must be kept so that the promotion can be retried.
	arrived, needed map[string]bool
	done            []KeyPromotion
}

func (p Promoter) newIdentityPromotion(rejoined client.Version, unsent map[string]bool, standby []*pb.StandbyKey) *identityPromotion {
	m := &identityPromotion{
		Promoter: p, rejoined: rejoined, unsent: unsent, theirs: newIdentitySet(), standby: map[string]*pb.StandbyKey{},
		arrived: map[string]bool{}, needed: map[string]bool{},
	}
	for _, s := range standby {
		if id := identities.FromStandbyID(s.GetKey().GetId()); s.GetIdentity() != nil {
			m.theirs.add(s.GetIdentity())
			m.standby[id] = s
		} else if id != "" {
			m.deleted = append(m.deleted, id)
			m.standby[id] = s
		}
	}
	return m
}

// compare orders identities so that each refers only to earlier ones. Within a kind, those that already exist in this
// cluster come first, so that a renamed identity frees its old name for a new one. Limits are not in identitysetting.All,
// and so come before all: no user or key is ever valid without its limit.
func (m *identityPromotion) compare(a, b *pb.Identity) int {
	rank := func(x *pb.Identity) int {
		rank := 2 * rankOfKind(x)
		if m.here.byID[x.GetId()] == nil {
			rank++
		}
		return rank
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.GetOwner(), b.GetOwner()), cmp.Compare(a.GetName(), b.GetName()))
}

func (m *identityPromotion) run(ctx context.Context) (err error) {
	if len(m.theirs.all)+len(m.deleted) == 0 {
		return nil
	}
	if m.here, err = readIdentities(ctx, m.Target); err != nil {
		return err
	}
	if m.revoked, err = findRevoked(ctx, admin.New(m.Target).ExportKeys, m.theirs.listStandbyIDs()); err != nil {
		return err
	}
	slices.SortFunc(m.theirs.all, m.compare)
	m.ofOperators = m.here.findOperators()
	var gone []*pb.Identity
	for _, id := range m.deleted {
		if own := m.here.byID[id]; own != nil {
			gone = append(gone, own)
		}
	}
	slices.SortFunc(gone, func(a, b *pb.Identity) int { return m.compare(b, a) })
	// Delete users, roles and limits first, so that a new one with the same name inherits nothing. The other kinds are still
	// referenced.
	for _, own := range gone {
		if isUnreferenced(own) {
			m.delete(ctx, own)
		}
	}
	if len(gone) > 0 && !m.DryRun { // A deleted user has taken its limit along.
		if m.here, err = readIdentities(ctx, m.Target); err != nil {
			return err
		}
	}
	for _, x := range m.theirs.all {
		done := describePromotion(x)
		if done.Outcome, done.Why, err = m.promote(ctx, x); err != nil {
			done.Outcome, done.Why = KeyFailed, err.Error()
		}
		if done.Outcome == KeyFailed {
			done.Why += m.describeDisabling(x)
		}
		if m.arrived[x.GetId()] = done.Outcome != KeyFailed && done.Outcome != protocol.KeyKept; !m.arrived[x.GetId()] {
			m.keepStandby(x)
		}
		m.done = append(m.done, done)
	}
	for _, own := range gone {
		// Skip an identity that was replaced by one with the same name.
		if !isUnreferenced(own) && m.theirs.byName[nameOf(own.GetKind(), own.GetOwner(), own.GetName())] == nil {
			m.delete(ctx, own)
		}
	}
	return ctx.Err()
}

func isUnreferenced(x *pb.Identity) bool { return isPrincipal(x) || x.GetKind() == identities.Limit }

func describePromotion(x *pb.Identity) KeyPromotion {
	return KeyPromotion{Kind: identities.KindName(x.GetKind()), Owner: x.GetOwner(), ID: x.GetId(), Name: x.GetName()}
}

// describeDisabling returns an addition to the reason why x is left out, if it therefore stays disabled, or "".
func (m *identityPromotion) describeDisabling(x *pb.Identity) string {
	own := cmp.Or(m.here.byID[x.GetId()], m.here.byName[nameOf(x.GetKind(), x.GetOwner(), x.GetName())])
	if x.GetDisabled() || !isDisabledBySource(own, m.standby[own.GetId()]) {
		return ""
	}
	enable := advice.Join("ashlar", identitysetting.KindOf(own).Name(), "set", own.GetName(), "--disabled=false", "--owner", own.GetOwner())
	return fmt.Sprintf("; replication has disabled it here, and it stays so until you remove that cause and promote again, "+
		"or enable it with its old rights: `%s`", enable)
}

// whyKept returns why an identity of this cluster must stay as it is, or "".
func (m *identityPromotion) whyKept(own *pb.Identity) string {
	switch {
	case m.ofOperators[own.GetId()]: // Operators must outlast a promotion, and the source must not choose them.
		return "operators of this cluster sign in through it, so only they change it"
	case isDisabledBySource(own, m.standby[own.GetId()]):
	case !m.Overwrite && (hasChangedSince(own, m.rejoined) || m.unsent[identities.StandbyID(own.GetId())]):
		return "this cluster has its own, or has changed it; --overwrite takes the source's"
	}
	return ""
}

func (m *identityPromotion) delete(ctx context.Context, own *pb.Identity) {
	done := describePromotion(own)
	var err error
	if done.Outcome, done.Why = protocol.KeyKept, m.whyKept(own); done.Why == "" && !m.DryRun {
		err = deleteIdentity(ctx, m.Target, own)
	}
	switch {
	case err != nil:
		done.Outcome, done.Why = KeyFailed, "the source has deleted it: "+err.Error()
	case done.Why != "":
		done.Why = "the source has deleted it, but " + done.Why
	default:
		done.Outcome = IdentityDeleted
		m.here.remove(own)
	}
	m.needed[own.GetId()] = done.Outcome != IdentityDeleted
	m.done = append(m.done, done)
}

func (m *identityPromotion) promote(ctx context.Context, x *pb.Identity) (outcome, why string, err error) {
	name := nameOf(x.GetKind(), x.GetOwner(), x.GetName())
	if m.theirs.byName[name] != x {
		return KeyFailed, "the copy was interrupted, and has a later one with this name", nil
	}
	own := cmp.Or(m.here.byID[x.GetId()], m.here.byName[name])
	if renamed := m.theirs.byID[own.GetId()]; renamed != nil && renamed != x {
		if !m.arrived[renamed.GetId()] {
			return KeyFailed, fmt.Sprintf("it is left out, because its name is that of the %s, whose new name has not arrived", identities.Title(renamed)), nil
		}
		own = nil
	}
	for kind, name := range identitysetting.References(x) {
		if other := m.theirs.byName[nameOf(kind.Kind, x.GetOwner(), name)]; !m.arrived[other.GetId()] {
			return KeyFailed, fmt.Sprintf("it is left out, because its %s %s is missing here or differs from the source",
				kind.Name(), protocol.Quote(name)), nil
		}
	}
	if bucket := m.gained[identities.StandbyID(x.GetId())]; bucket != "" {
		return KeyFailed, describeGain(bucket), nil
	}
	next := proto.CloneOf(x)
	switch outcome = protocol.KeyChanged; {
	case own == nil && m.revoked[identities.StandbyID(x.GetId())]:
		if !m.Overwrite {
			return protocol.KeyKept, "this cluster has deleted it; --overwrite brings it back", nil
		}
		outcome, next.Id = protocol.KeyAdded, "" // No id is used twice.
	case own == nil:
		outcome = protocol.KeyAdded
	case isSameIdentity(own, x):
		switch outcome, next = protocol.KeyUnchanged, proto.CloneOf(own); {
		case own.GetAccount().GetSignedInUnixMs() < x.GetAccount().GetSignedInUnixMs():
			next.Account = x.GetAccount() // Only the later sign-in arrives. Without it, the person's keys could pause.
		case own.GetDisabled() && own.GetProvider() == nil && own.GetMirror() == nil:
			// An operator may have disabled the identity at the source. Storing it again keeps its owner from enabling
			// it in this cluster too.
		default:
			return outcome, "", nil
		}
	case m.whyKept(own) != "":
		return protocol.KeyKept, m.whyKept(own), nil
	case own.GetId() != x.GetId() && own.GetKind() == identities.User && !m.Overwrite:
		return protocol.KeyKept, "this cluster has its own user with this name, whose keys would get other rights; --overwrite takes the source's", nil
	default:
		next.Id, next.PolicyVersions, next.DefaultVersion, next.LastVersion = own.GetId(), own.GetPolicyVersions(), own.GetDefaultVersion(), own.GetLastVersion()
		if next = proto.CloneOf(next); x.GetKind() == identities.Policy {
			identities.SetDocument(next, identities.Document(x))
		}
	}
	if x.GetProvider().GetHasClientSecret() && !own.GetProvider().GetHasClientSecret() {
		why = fmt.Sprintf("sign-ins need `ashlar provider set %s --client-secret-file FILE`", x.GetName())
	}
	if trust, err := access.ParseTrustPolicy([]byte(x.GetTrustPolicy())); err == nil && trust.AdmitsStrangers() {
		why = fmt.Sprintf("a statement of its trust policy admits other organizations, and so has no effect; name your organization in it with `ashlar role set %s --trust FILE`", x.GetName())
	}
	if m.DryRun {
		return outcome, why, nil
	}
	resp, err := admin.New(m.Target).PutIdentity(ctx, &pb.IdentityPutRequest{Identity: next, IfVersion: own.GetVersion()})
	if err == nil && !isSameIdentity(resp.GetIdentity(), x) {
		return protocol.KeyKept, "the person has signed in here later, with other groups", nil
	}
	return outcome, why, err
}

// keepStandby keeps the copy of x and of all that it refers to, so that the promotion can be repeated.
func (m *identityPromotion) keepStandby(x *pb.Identity) {
	if x == nil || m.needed[x.GetId()] {
		return
	}
	m.needed[x.GetId()] = true
	for kind, name := range identitysetting.References(x) {
		m.keepStandby(m.theirs.byName[nameOf(kind.Kind, x.GetOwner(), name)])
	}
}

// hasUserOf reports whether an access key has no user, or its user is identical in this cluster and at the source.
func (m *identityPromotion) hasUserOf(key *pb.KeyInfo) bool {
	return key.GetUserId() == "" || m.arrived[key.GetUserId()] && strings.EqualFold(m.theirs.byID[key.GetUserId()].GetName(), key.GetUser())
}

// forgetStandby removes the standby copies of identities that are no longer needed, each before the identities it
// references.
func (m *identityPromotion) forgetStandby(ctx context.Context) error {
	ids := slices.Clone(m.deleted)
	for _, x := range slices.Backward(m.theirs.all) {
		ids = append(ids, x.GetId())
	}
	for _, id := range ids {
		if !m.needed[id] && !m.DryRun {
			if err := forgetStandbyKey(ctx, m.Target, identities.StandbyID(id)); err != nil {
				return err
			}
		}
	}
	return nil
}

// isSameIdentity compares all fields except cluster-local ones and those that are never replicated. New fields are
// included automatically.
func isSameIdentity(a, b *pb.Identity) bool { return proto.Equal(carriedPart(a), carriedPart(b)) }

func carriedPart(x *pb.Identity) *pb.Identity {
	x = withoutAdmin(x)
	x.Id, x.Version, x.Created, x.CreatedUnixMs, x.ChangedUnixMs, x.RightsChanged, x.SessionsEnded = "", nil, nil, 0, 0, nil, nil
	x.AttachedIds, x.GroupIds = nil, nil
	slices.Sort(x.Attached)
	slices.Sort(x.Groups)
	x.PolicyVersions, x.DefaultVersion, x.LastVersion = []*pb.PolicyVersion{{Document: identities.Document(x)}}, 0, 0
	if a := x.GetAccount(); a != nil {
		a.ProviderId, a.SignedInUnixMs, a.SignedInElapsedMs = "", 0, 0
	}
	if x.Mirror != nil {
		x.Mirror.ProviderId = ""
	}
	if x.Provider != nil {
		x.Provider.HasClientSecret = false
	}
	return x
}
