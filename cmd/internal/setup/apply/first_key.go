package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// planFormerFirstKeys revokes the first keys that a new one replaces. These steps come before its creation, so that a
// crash cannot leave a former key valid. A machine with old settings creates no key, and so revokes none.
func (s *Setup) planFormerFirstKeys(ctx context.Context, p *Plan, c *client.Client) error {
	operator := admin.New(c)
	for k, err := range operator.Keys(ctx) {
		if err != nil {
			return err
		}
		if k.GetName() != setupkey.FirstName || k.GetUser() != "" || s.declares(c, k.GetId()) {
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

// MarkReplacedKeys renames the first keys of earlier starts that are still valid, so that `ashlar doctor` reports them, and
// returns a warning for each. They remain if the present first key existed before, and then nobody can tell which
// machine has the newer settings.
func (s *Setup) MarkReplacedKeys(ctx context.Context, c *client.Client) (warnings []string, err error) {
	if s.firstKey == "" {
		return nil, nil
	}
	operator := admin.New(c)
	if _, err := operator.Key(ctx, s.firstKey); protocol.KindOf(err) == protocol.NotFound {
		return nil, nil // These settings are the outdated ones.
	}
	for k, err := range operator.Keys(ctx) {
		if err != nil {
			return warnings, err
		}
		if k.GetUser() != "" || k.GetEnded() || k.GetName() != setupkey.FirstName && k.GetName() != setupkey.ReplacedName {
			continue
		}
		name := setupkey.FirstName
		if !s.declares(c, k.GetId()) {
			name = setupkey.ReplacedName
			warnings = append(warnings, fmt.Sprintf("the first key is now %s, but the former one, %s, still works; %s", s.firstKey, k.GetId(),
				advice.Line(advice.RetireFirstKey(k.GetId())...)))
		}
		if name == k.GetName() {
			continue
		}
		if _, err := operator.ImportKey(ctx, &pb.KeyImportRequest{Id: k.GetId(), Name: name, Update: true, KeepGrants: true}); err != nil {
			return warnings, err
		}
	}
	return warnings, nil
}
