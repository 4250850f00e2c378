package apply

import (
	"context"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol/pb"
)

// omitDeleted returns s without the identities that somebody has deleted, and a refused change for each. A restart must
// not give them their access back. Tombstones have only ids, so the audit log decides.
func (s *Setup) omitDeleted(ctx context.Context, c *client.Client) (rest *Setup, refused []Change, err error) {
	rest = new(*s)
	rest.identities = nil
	for _, w := range s.identities {
		isDeleted, err := w.isDeleted(ctx, c)
		if err != nil {
			return nil, nil, err
		}
		if !isDeleted {
			rest.identities = append(rest.identities, w)
			continue
		}
		refused = append(refused, Change{
			Kind: w.kind.Name(), Name: w.name,
			Refused: "it was deleted; remove it from the setup file, or run `ashlar apply` with that file to create it again",
		})
	}
	return rest, refused, nil
}

func (w wantedIdentity) isDeleted(ctx context.Context, c *client.Client) (bool, error) {
	if _, err := w.kind.Find(ctx, admin.New(c), w.owner, w.name); !errors.Is(err, client.ErrNotFound) {
		return false, err
	}
	filter := client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_IDENTITY_DELETED}, Who: w.name, Summaries: true}
	for row, err := range c.Audit(ctx, filter) {
		if err != nil {
			return false, err
		}
		if x := row.GetIdentity(); x.GetKind() == w.kind.Kind && x.GetOwner() == w.owner && strings.EqualFold(x.GetName(), w.name) {
			return true, nil
		}
	}
	return false, nil
}
