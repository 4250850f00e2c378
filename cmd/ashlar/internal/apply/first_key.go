package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MarkReplacedKeys renames the first keys of earlier starts, so that `ashlar doctor` reports them, and returns a warning for
// each. It revokes none, because applications or another machine may still use them.
func (s *Setup) MarkReplacedKeys(ctx context.Context, c *client.Client) (warnings []string, err error) {
	if s.firstKey == "" {
		return nil, nil
	}
	operator := admin.New(c)
	for k, err := range operator.Keys(ctx) {
		if err != nil {
			return warnings, err
		}
		if k.GetUser() != "" || k.GetEnded() || k.GetName() != setupkey.FirstName && k.GetName() != setupkey.ReplacedName {
			continue
		}
		name := setupkey.FirstName
		if !slices.ContainsFunc(s.keys, func(w wantedKey) bool {
			return w.id == k.GetId() || w.id == "" && setupkey.DeriveID(c.Cluster(), w.name) == k.GetId()
		}) {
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
