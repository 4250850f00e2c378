package keys

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file resolves the permissions of a key or an STS session. They are read for each request, so a session token
// grants none by itself.

// resolveKey resolves the permissions of an unexpired access key. It returns Unauthorized if the key is inactive, or
// its user may not currently use it.
func (v *Verbs) resolveKey(r state.Reader, cluster *record.Cluster, k state.ClientKey, now state.KeyTimes) (*Holder, error) {
	if err := k.CheckActive(); err != nil {
		return nil, err
	}
	if k.UserId == "" {
		return v.HolderOf(k, state.PresentVersion(cluster)), nil
	}
	user, err := state.UserOfKey(r, cluster, k, now)
	if err != nil {
		return nil, err
	}
	h, err := v.resolveKeyOf(r, cluster, user, k)
	if err != nil {
		return nil, err
	}
	return h, h.Actor.Check()
}

func (v *Verbs) resolveKeyOf(r state.Reader, cluster *record.Cluster, user state.Identity, k state.ClientKey) (*Holder, error) {
	h, err := v.resolveIdentity(r, cluster, user, false)
	if err != nil {
		return nil, err
	}
	h.ID, h.Actor.Key = k.ID, k.ID
	if len(k.Grants) > 0 || k.Policy != "" {
		h.Actor.Limits = []access.Rights{v.rightsOfKey(k)}
	}
	return h, nil
}

// resolveSession resolves the permissions of an STS session. The caller has validated its token, and the keys and
// identities that it derives from.
func (v *Verbs) resolveSession(r state.Reader, cluster *record.Cluster, s *Session, now state.KeyTimes) (h *Holder, err error) {
	if id := cmp.Or(s.Role, s.User); id != "" {
		var row state.Identity
		if row, err = state.IdentityByID(r, id); err == nil {
			// Only an unrestricted console session keeps the grant "admin". A derived or limited session would carry it
			// outside the console.
			h, err = v.resolveIdentity(r, cluster, row, s.Console && len(s.Limits) == 0)
		}
	} else {
		h, err = v.resolveSessionOfKey(r, cluster, s.Key, now)
	}
	if err != nil {
		return nil, err
	}
	h.ID, h.Session = s.ID, s
	a := h.Actor
	a.Key, a.IsSession, a.Session = s.Key, true, s.Name
	for claim, values := range s.Claims {
		for _, value := range values {
			a.Claims = append(a.Claims, access.Fact{Key: claim, Value: value})
		}
	}
	for _, limit := range s.Limits {
		rights, err := v.readLimit(r, limit)
		if err != nil {
			return nil, err
		}
		a.Limits = append(a.Limits, rights)
	}
	return h, a.Check()
}

// verbsOfAdminSession are the permissions that replace the grant "admin" in an STS session. They let a service that
// uses the initial admin key, such as a data catalog, issue narrower credentials.
const verbsOfAdminSession = access.All | access.Special

func (v *Verbs) resolveSessionOfKey(r state.Reader, cluster *record.Cluster, id string, now state.KeyTimes) (*Holder, error) {
	k, err := state.FindKey(r, id)
	if err != nil {
		return nil, err
	}
	if k.UserId != "" || k.Inactive {
		return v.resolveKey(r, cluster, k, now)
	}
	rights := v.rightsOfKey(k)
	for i, g := range rights.Grants {
		if g.Verbs == access.Admin {
			rights.Grants[i].Verbs = verbsOfAdminSession
		}
	}
	return &Holder{
		Owner: k.Owner, Bindings: state.BindingsFromPB(k.Bindings), Checked: state.PresentVersion(cluster),
		Actor: &access.Actor{Rights: []access.Rights{rights}},
	}, nil
}

func (v *Verbs) rightsOfKey(k state.ClientKey) access.Rights {
	rights := access.Rights{Of: "key/" + k.ID, Grants: state.GrantsFromPB(k.Grants)}
	if k.Policy != "" {
		rights.Policies = []access.NamedPolicy{{Policy: v.policies.parse(k.Policy)}}
	}
	return rights
}

// readLimit loads the session policies that restrict an STS session. It fails if one was deleted, because ignoring that
// policy could drop a Deny.
func (v *Verbs) readLimit(r state.Reader, limit Limit) (access.Rights, error) {
	rights := access.Rights{Of: "the session"}
	if limit.Policy != "" {
		rights.Policies = []access.NamedPolicy{{Policy: v.policies.parse(limit.Policy)}}
	}
	for _, id := range limit.Attached {
		name, text, err := readNamedPolicy(r, id)
		if protocol.KindOf(err) == protocol.NotFound {
			err = sessionEnded("one of the policies that limit it was deleted")
		}
		if err != nil {
			return rights, err
		}
		rights.Policies = append(rights.Policies, access.NamedPolicy{Name: name, Policy: v.policies.parse(text)})
	}
	return rights, nil
}

func readNamedPolicy(r state.Reader, id string) (name, text string, err error) {
	if text, ok := access.BuiltinPolicy(id); ok {
		return id, text, nil
	}
	row, err := state.IdentityByID(r, id)
	if err != nil {
		return "", "", err
	}
	return row.GetName(), identities.Document(row.Identity), nil
}

// resolveIdentity returns a holder without an id that has the rights of a user or a role.
func (v *Verbs) resolveIdentity(r state.Reader, cluster *record.Cluster, row state.Identity, inConsole bool) (*Holder, error) {
	known, err := v.findRights(r, cluster, row)
	if err != nil {
		return nil, err
	}
	h := &Holder{
		Owner: storedOwner(row.GetOwner()), Checked: state.PresentVersion(cluster), provider: row.GetAccount().GetProviderId(),
		Actor: &access.Actor{Path: row.GetPath(), ID: row.GetId(), Rights: known.rights},
	}
	if row.GetKind() == identities.Role {
		h.Actor.Role = row.GetName()
	} else {
		h.Actor.User = row.GetName()
		h.Actor.IsFromMinIO = row.GetDescription() == miniopolicy.Imported
	}
	if inConsole && known.mirrorsAdmin {
		h.Grants = access.Grants{{Verbs: access.Admin}}
	}
	return h, nil
}

// knownRights are the cached permissions of a user with its groups, or of a role. They are immutable.
type knownRights struct {
	// version is the version of the user's or role's row. keyEnded is record.Cluster.KeyEnded, which advances with
	// every group or policy change that can affect authorization. The cache entry is valid as long as both match the
	// state.
	version, keyEnded protocol.Version
	rights            []access.Rights
	// mirrorsAdmin is set if the user gets the grant "admin" from a group that mirrors an OIDC provider's group.
	mirrorsAdmin bool
}

func (v *Verbs) findRights(r state.Reader, cluster *record.Cluster, row state.Identity) (*knownRights, error) {
	version, keyEnded := state.VersionFromPB(row.GetVersion()), state.VersionFromPB(cluster.GetKeyEnded())
	if known := v.rights.find(row.GetId()); known != nil && known.version == version && known.keyEnded == keyEnded {
		return known, nil
	}
	holders := []state.Identity{row}
	if row.GetKind() == identities.User {
		groups, err := state.AllGroupsOf(r, row)
		if err != nil {
			return nil, err
		}
		holders = append(holders, groups...)
	}
	known, size := &knownRights{version: version, keyEnded: keyEnded}, 0
	var attached []string
	for _, holder := range holders {
		rights := access.Rights{Of: nameIdentity(holder.GetKind(), holder.GetName()), Grants: state.GrantsFromPB(holder.GetGrants())}
		add := func(name, text string) {
			rights.Policies, size = append(rights.Policies, access.NamedPolicy{Name: name, Policy: v.policies.parse(text)}), size+len(text)
		}
		for _, inline := range holder.GetInlinePolicies() {
			add(inline.GetName(), inline.GetDocument())
		}
		for _, id := range holder.GetAttachedIds() {
			if slices.Contains(attached, id) {
				continue
			}
			name, text, err := readNamedPolicy(r, id)
			if err != nil {
				return nil, err
			}
			add(name, text)
			attached = append(attached, id)
		}
		for _, g := range holder.GetGrants() {
			size += g.SizeVT()
		}
		if holder.GetKind() == identities.Group && holder.GetDisabled() {
			rights = rights.Denials()
		}
		known.mirrorsAdmin = known.mirrorsAdmin || holder.GetMirror() != nil && rights.Grants.AllowSomewhere(access.Admin)
		known.rights = append(known.rights, rights)
	}
	v.rights.add(row.GetId(), known, size)
	return known, nil
}

func nameIdentity(kind pb.IdentityKind, name string) string {
	return identities.KindName(kind) + "/" + name
}

// Suppose simulates authentication: it returns the permissions that q's access key, user or role would have now, or nil
// if the key has expired. It returns Unauthorized if the principal would be rejected for another reason. q.Owner must
// be set.
func (v *Verbs) Suppose(r state.Reader, cluster *record.Cluster, q *pb.KeyCanRequest, now state.KeyTimes) (h *Holder, err error) {
	s := &Session{ID: q.GetId(), Key: q.GetId()}
	if q.GetSessionPolicy() != "" {
		s.Limits = []Limit{{Policy: q.GetSessionPolicy()}}
	}
	if s.Key != "" {
		k, err := state.FindKey(r, s.Key)
		switch {
		case err != nil:
			return nil, err
		case k.HasEnded(now):
			return nil, nil
		case s.Limits == nil:
			return v.resolveKey(r, cluster, k, now)
		}
		return v.resolveSession(r, cluster, s, now)
	}
	kind, name := identities.User, q.GetUser()
	if name == "" {
		kind, name = identities.Role, q.GetRole()
	}
	row, err := state.FindIdentity(r, kind, q.GetOwner(), name)
	if err == nil {
		err = state.CheckEnabled(r, row)
	}
	if err != nil {
		return nil, err
	}
	if s.ID = row.GetId(); kind == identities.Role {
		s.Role = row.GetId()
	} else {
		s.User = row.GetId()
	}
	return v.resolveSession(r, cluster, s, now)
}
