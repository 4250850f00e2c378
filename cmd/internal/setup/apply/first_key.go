package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/setupkey"
)

// firstKeyNames include the name that release 0.10 gave to a former first key.
var firstKeyNames = []string{setupkey.FirstName, "replaced first key"}

// planFirstKey handles a first key that exists already. It replaces the former ones if the machine was last started with
// another one, or with none. Otherwise these settings may be the older ones, so the revocations are refused.
func (s *Setup) planFirstKey(ctx context.Context, p *Plan, c *client.Client) error {
	isFirstRefused := slices.ContainsFunc(p.Changes(), func(c Change) bool {
		return s.firstKey != "" && c.ID == s.firstKey && isRefused(c) && p.old[p.declared.lineOf(c)] == ""
	})
	if s.Source.Machine == "" || isFirstRefused {
		return nil
	}
	l, now := line{Entry{Kind: "machine", Name: s.Source.Machine}, "id"}, statement{value: digest(s.firstKey)}
	before := p.memory.firstKeys.get(l)
	p.memory.firstKeys.set(l, now)
	if s.firstKey == "" {
		return nil
	}
	current, err := admin.New(c).Key(ctx, s.firstKey)
	if errors.Is(err, client.ErrNotFound) { // Its creation revokes the others.
		return nil
	} else if err != nil {
		return err
	}
	revocations := &Plan{}
	if err := s.planFormerFirstKeys(ctx, revocations, c); err != nil {
		return err
	}
	isNew := before != now && before.value != ""
	if isNew && !current.GetEnded() && !current.GetInactive() {
		p.Warnings = append(p.Warnings, revocations.Warnings...)
	} else {
		for _, revocation := range revocations.steps {
			change := &revocation.changes[0]
			change.Name = change.ID
			change.Refused = fmt.Sprintf("the first key is %s, but this other first key may still be in use; revoke it with `ashlar %s`, or keep it with `ashlar %s`",
				s.firstKey, advice.Join(advice.WithName(change.ID, "key", "revoke")...),
				advice.Join(advice.WithName(change.ID, "key", "set", "--name", "former-first-key")...))
		}
	}
	p.steps = append(p.steps, revocations.steps...)
	return nil
}

// planFormerFirstKeys revokes the first keys that another one replaces. For a new key, these steps come before its
// creation, so that a crash cannot leave a former key valid.
func (s *Setup) planFormerFirstKeys(ctx context.Context, p *Plan, c *client.Client) error {
	operator := admin.New(c)
	for k, err := range operator.Keys(ctx) {
		if err != nil {
			return err
		}
		if !slices.Contains(firstKeyNames, k.GetName()) || k.GetUser() != "" || s.declares(c, k.GetId()) {
			continue
		}
		if err := (wantedKey{name: k.GetName()}).planRevocation(ctx, p, operator, k.GetId(), k); err != nil {
			return err
		}
		p.Warnings = append(p.Warnings, fmt.Sprintf("the first key is now %s, so the former one, %s, is revoked", s.firstKey, k.GetId()))
	}
	return nil
}

func (s *Setup) declares(c *client.Client, id string) bool {
	return slices.ContainsFunc(s.keys, func(k wantedKey) bool { return cmp.Or(k.id, setupkey.DeriveID(c.Cluster(), k.name)) == id })
}
