package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// wantedLimit has the quotas and rate limits that an owner, a user or a key should have.
type wantedLimit struct {
	// name is as in the file, and owner is that of a user.
	scope, name, owner string
	// key is set if name is that of a key in the same file.
	key       *wantedKey
	values    map[*identitysetting.LimitField]uint64
	ambiguous map[*identitysetting.LimitField]error
}

// parseLimits reads the section limits, after the section keys.
func (s *Setup) parseLimits(n node) error {
	sections, err := n.fields("owners", "users", "keys")
	if err != nil {
		return err
	}
	lines := map[string]int{}
	for _, scope := range []string{identities.ScopeOwner, identities.ScopeUser, identities.ScopeKey} {
		var entries []entry
		if err := parseField(sections, scope+"s", &entries, node.limitedEntries); err != nil {
			return err
		}
		for _, e := range entries {
			w, err := s.parseLimit(scope, e)
			if err != nil {
				return err
			}
			subject := identities.LimitSubject(w.ref(protocol.ID{}))
			if line, twice := lines[subject]; twice {
				return e.key.errorf("the %s %s has a limit on line %d already; remove one of them", scope, protocol.Quote(w.name), line)
			}
			s.limits, lines[subject] = append(s.limits, w), e.key.Line
		}
	}
	return nil
}

func (s *Setup) parseLimit(scope string, e entry) (w wantedLimit, err error) {
	w = wantedLimit{scope: scope, name: e.key.Value, values: map[*identitysetting.LimitField]uint64{}}
	var known []string
	for _, f := range identitysetting.LimitFieldsOf(scope) {
		known = append(known, f.Name)
	}
	switch at := slices.IndexFunc(s.keys, func(k wantedKey) bool { return k.name == w.name || k.id == w.name }); {
	case scope == identities.ScopeUser:
		known = append(known, "owner")
	case scope == identities.ScopeKey && at >= 0:
		w.key = new(s.keys[at])
	}
	ref := w.ref(protocol.ID{})
	if err := cmp.Or(protocol.CheckOwner(ref.GetOwner()), identities.CheckName(identities.Limit, ref.GetName())); err != nil {
		return w, e.key.locate(err)
	}
	fields, err := e.value.fields(known...)
	if err != nil {
		return w, err
	}
	w.ambiguous = map[*identitysetting.LimitField]error{}
	for _, f := range identitysetting.LimitFields {
		if n, named := fields[f.Name]; named {
			if w.values[f], err = expect(f.Parse)(n); err != nil {
				return w, err
			}
			w.ambiguous[f] = n.locate(f.CheckUnit(n.Value))
		}
	}
	if len(w.values) == 0 {
		return w, e.key.errorf("the limit of %s must have a setting, as in requests: 100; the value off removes one", protocol.Quote(w.name))
	}
	err = parseField(fields, "owner", &w.owner, expect(bucketsetting.ParseOwner))
	return w, err
}

func (w wantedLimit) ref(cluster protocol.ID) *pb.IdentityRef {
	switch {
	case w.scope == identities.ScopeOwner:
		return identities.OwnerLimit(w.name)
	case w.scope == identities.ScopeUser:
		return identities.UserLimit(w.owner, w.name)
	case w.key != nil:
		return identities.KeyLimit(cmp.Or(w.key.id, setupkey.DeriveID(cluster, w.key.name)))
	}
	return identities.KeyLimit(w.name)
}

// planLimits adds the steps that raise or remove limits to p, and returns those that lower or add limits. The buckets
// go between the two, so that the quota that they must fit is the higher of the old and the new one.
func (s *Setup) planLimits(ctx context.Context, p *Plan, c *client.Client) (lowering []step, err error) {
	if len(s.limits) == 0 {
		return nil, nil
	}
	for _, w := range s.limits {
		more, err := w.plan(ctx, p, s, c)
		if err != nil {
			return nil, fmt.Errorf("limit of the %s %s: %w", w.scope, protocol.Quote(w.name), err)
		}
		lowering = append(lowering, more...)
	}
	return lowering, nil
}

func (w wantedLimit) plan(ctx context.Context, p *Plan, s *Setup, c *client.Client) (lowering []step, err error) {
	operator, ref := admin.New(c), w.ref(c.Cluster())
	current, err := operator.Identity(ctx, ref)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return nil, err
	}
	for _, f := range identitysetting.LimitFields {
		old := *f.In(cmp.Or(current.GetLimit(), &pb.Limit{}))
		next, named := w.values[f]
		if !named || next == old {
			continue
		}
		set := step{
			changes: []Change{{Kind: w.scope, Name: w.name, Setting: f.Name, Old: f.Text(old), New: f.Text(next), Refused: reasonOf(w.ambiguous[f])}},
			run: func(ctx context.Context, _ *Result) error {
				_, _, err := operator.SetLimit(ctx, ref, func(l *pb.Limit) { *f.In(l) = next })
				return err
			},
		}
		if next == 0 || old != 0 && next > old {
			p.steps = append(p.steps, set)
		} else {
			lowering = append(lowering, set)
		}
		if note := identitysetting.RateLimitNote(ref); !f.IsQuota && next != 0 && !slices.Contains(p.Warnings, note) {
			p.Warnings = append(p.Warnings, note)
		}
	}
	if len(lowering) == 0 {
		return nil, nil
	}
	exists, err := w.hasSubject(ctx, s, operator)
	if exists || err != nil {
		return lowering, err
	}
	absence := fmt.Sprintf("neither the file nor the cluster has the %s %s; check the spelling", w.scope, protocol.Quote(w.name))
	if w.scope == identities.ScopeKey { // A gateway may have a key of its own.
		p.Warnings = append(p.Warnings, absence)
		return lowering, nil
	}
	for _, s := range lowering {
		s.changes[0].Refused = absence
	}
	return lowering, nil
}

// hasSubject reports whether the file or the cluster has the limit's owner, user or key.
func (w wantedLimit) hasSubject(ctx context.Context, s *Setup, operator *admin.Client) (bool, error) {
	switch {
	case w.key != nil, w.scope == identities.ScopeOwner && s.namesOwner(w.name):
		return true, nil
	case w.scope == identities.ScopeUser:
		refusal, err := s.findMissing(ctx, operator, identitysetting.Users, cmp.Or(w.owner, protocol.DefaultOwner), w.name)
		return refusal == "", err
	}
	ref := identities.OwnerLimit(w.name)
	if w.scope == identities.ScopeKey {
		ref = identities.KeyLimit(w.name)
	}
	_, exists, err := identitysetting.FindLimited(ctx, operator, ref)
	return exists, err
}

func (s *Setup) namesOwner(owner string) bool {
	return owner == protocol.DefaultOwner ||
		slices.ContainsFunc(s.keys, func(k wantedKey) bool { return k.owner != nil && *k.owner == owner }) ||
		slices.ContainsFunc(s.identities, func(x wantedIdentity) bool { return x.owner == owner }) ||
		slices.ContainsFunc(s.buckets, func(b wantedBucket) bool { return findWanted(b.settings, "owner").text == owner })
}
