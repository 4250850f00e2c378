package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// omitDeleted returns s without the identities that somebody has deleted and those that need them, and a refused change for
// each. A restart must not give access back. Tombstones have only ids, so the audit log decides.
func (s *Setup) omitDeleted(ctx context.Context, c *client.Client) (rest *Setup, refused []Change, err error) {
	rest = new(*s)
	rest.identities = nil
	var absent []wantedIdentity
	for _, w := range s.identities {
		_, err := w.kind.Find(ctx, admin.New(c), w.owner, w.name)
		exists := err == nil
		if !exists && !errors.Is(err, client.ErrNotFound) {
			return nil, nil, err
		}
		q, _ := identitysetting.Edit(&pb.Identity{Kind: w.kind.Kind, Owner: w.owner, Name: w.name}, w.values)
		why := ""
		for kind, name := range identitysetting.References(q.GetIdentity()) {
			if declares(absent, kind, w.owner, name) {
				why = "it needs the " + kind.Name() + " " + protocol.Quote(name) + ", which is not created"
			}
		}
		if !exists && why == "" {
			isDeleted, err := w.wasDeleted(ctx, c)
			if err != nil {
				return nil, nil, err
			}
			if isDeleted {
				why = "it was deleted"
			}
		}
		if why == "" {
			rest.identities = append(rest.identities, w)
			continue
		}
		change := Change{Kind: w.kind.Name(), Name: w.name, Refused: why + "; correct the setup file, or run `ashlar apply` with it to create what is missing"}
		if exists {
			change.Setting, change.Old, change.New = "settings", "(present)", "(declared)"
		} else {
			absent = append(absent, w)
		}
		refused = append(refused, change)
		if exists && q.GetIdentity().GetDisabled() { // Taking access away must not wait for the rest.
			w.values = slices.DeleteFunc(slices.Clone(w.values), func(v identitysetting.Value) bool { return v.Field.Name != "disabled" })
			rest.identities = append(rest.identities, w)
		}
	}
	return rest, refused, nil
}

func (w wantedIdentity) wasDeleted(ctx context.Context, c *client.Client) (bool, error) {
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
