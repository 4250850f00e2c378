// Package identitysetting defines the fields of users, groups, roles, named policies and providers in one table. The
// commands' flags, the fields of `ashlar apply` and the console's forms are all derived from it. To add a setting, add
// a [Field].
//
// A field's value is a list of strings, as the user typed them. [Field.Parse] validates it without a cluster. [Edit]
// combines values into one atomic request, and lists the fields that change.
package identitysetting

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Kind is one of the five kinds of identities.
type Kind struct {
	Kind pb.IdentityKind
	// Plural is the kind's plural name, such as "users", which is also its section in a setup file.
	Plural string
	// About says in one sentence what the kind is for.
	About  string
	Fields []*Field
	// Columns are the fields that a list shows.
	Columns []*Field
	// UsedBy is the heading for the list of identities that refer to an identity of this kind. It is empty if nothing
	// can refer to this kind.
	UsedBy      string
	HasSessions bool
	// Deleting is the text that tells users the effects of deleting such an identity.
	Deleting string
}

// The five kinds of identities.
var (
	Users = &Kind{
		Kind: identities.User, Plural: "users", About: "A user is a person, whose keys have the rights of the user and of its groups.",
		Fields:  []*Field{name, description, groups, Allow, attach, Inline(DefaultInline), disabled},
		Columns: []*Field{groups}, HasSessions: true,
		Deleting: "Its keys, STS sessions and running jobs end at once. No object is deleted.",
	}
	Groups = &Kind{
		Kind: identities.Group, Plural: "groups", About: "A group gives its rights to its members.",
		Fields:  []*Field{name, description, Allow, attach, Inline(DefaultInline), mirror, disabled},
		Columns: []*Field{mirror}, UsedBy: "members",
		Deleting: "Its members must leave it first.",
	}
	Roles = &Kind{
		Kind: identities.Role, Plural: "roles", About: "A role gives temporary credentials with its rights to the principals that its trust policy names.",
		Fields:  []*Field{description, trust, Allow, attach, Inline(DefaultInline), maxSession, disabled},
		Columns: []*Field{maxSession}, HasSessions: true,
		Deleting: "Its STS sessions and their running jobs end at once.",
	}
	Policies = &Kind{
		Kind: identities.Policy, Plural: "policies", About: "A named policy is written once, and attached to users, groups and roles.",
		Fields:  []*Field{description, document, defaultVersion},
		Columns: []*Field{defaultVersion, description}, UsedBy: "attached to",
		Deleting: "It must be detached everywhere first.",
	}
	Providers = &Kind{
		Kind: identities.Provider, Plural: "providers", About: "A provider is an OIDC issuer whose tokens can assume roles, or sign people in to the console.",
		Fields: []*Field{
			description, issuer, audiences, ca, jwksURL, jwks, claims, clientID, ClientSecret, scopes, groupsClaim, nameClaim, displayName, disabled,
		},
		Columns: []*Field{issuer, audiences}, UsedBy: "used by", HasSessions: true,
		Deleting: "Its STS sessions end at once. Its users and the groups that mirror it must be deleted first.",
	}
)

// All lists the kinds of identities in dependency order: each refers only to earlier ones.
var All = []*Kind{Providers, Policies, Groups, Roles, Users}

// Name returns the kind's singular name, such as "user".
func (k *Kind) Name() string { return identities.KindName(k.Kind) }

// HasRights reports whether the kind has grants and policies.
func (k *Kind) HasRights() bool { return slices.Contains(k.Fields, Allow) }

// FieldsOf returns the fields of the kind, and one for each further inline policy of x.
func (k *Kind) FieldsOf(x *pb.Identity) []*Field {
	fields := slices.Clone(k.Fields)
	for _, p := range x.GetInlinePolicies() {
		if !isInline(DefaultInline)(p) {
			fields = append(fields, Inline(p.GetName()))
		}
	}
	return fields
}

// Find returns the named identity of a tenant. An empty owner means the caller's tenant.
func (k *Kind) Find(ctx context.Context, c *admin.Client, owner, name string) (*pb.Identity, error) {
	return c.Identity(ctx, &pb.IdentityRef{Kind: k.Kind, Owner: owner, Name: name})
}

// Create makes an identity. It fails with PreconditionFailed if the name is taken.
func (k *Kind) Create(ctx context.Context, c *admin.Client, owner, name string, values []Value) (*pb.IdentityPutAnswer, error) {
	if f := k.FindMissing(values); f != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "a %s needs its %s", k.Name(), f.Label)
	}
	q, _ := Edit(&pb.Identity{Kind: k.Kind, Owner: owner, Name: name}, values)
	return c.PutIdentity(ctx, q)
}

// ListGrants returns the permissions that values give.
func (k *Kind) ListGrants(values []Value) []*pb.Grant {
	q, _ := Edit(&pb.Identity{Kind: k.Kind}, values)
	return q.GetIdentity().GetGrants()
}

// FindMissing returns a field that a new identity needs and values lack, or nil.
func (k *Kind) FindMissing(values []Value) *Field {
	for _, f := range k.Fields {
		if f.IsNeeded && !slices.ContainsFunc(values, func(v Value) bool { return v.Field == f }) {
			return f
		}
	}
	return nil
}

// FindSessionHolder returns the user, role or provider that NAME or KIND/NAME stands for.
func FindSessionHolder(ctx context.Context, c *admin.Client, owner, name string) (*pb.Identity, error) {
	var found []*pb.Identity
	for _, kind := range All {
		if rest, hasKind := strings.CutPrefix(name, kind.Name()+"/"); hasKind && kind.HasSessions {
			return kind.Find(ctx, c, owner, rest)
		}
	}
	for _, kind := range All {
		if !kind.HasSessions || identities.CheckName(kind.Kind, name) != nil {
			continue
		}
		if x, err := kind.Find(ctx, c, owner, name); err == nil {
			found = append(found, x)
		} else if !errors.Is(err, client.ErrNotFound) {
			return nil, err
		}
	}
	switch len(found) {
	case 0:
		return nil, protocol.Errorf(protocol.NotFound, "no user, role or provider has the name %s; one of another owner needs --owner", protocol.Quote(name))
	case 1:
		return found[0], nil
	}
	return nil, protocol.Errorf(protocol.InvalidArgument, "a %s and a %s have this name; write %[1]s/%[3]s or %[2]s/%[3]s",
		identities.KindName(found[0].GetKind()), identities.KindName(found[1].GetKind()), name)
}

// maxSetTries limits the retries of Set after a concurrent change to the identity.
const maxSetTries = 10

// Set changes an identity, and lists the differences. With keepsUsers, a provider keeps its users under a new issuer.
func (k *Kind) Set(
	ctx context.Context, c *admin.Client, owner, name string, values []Value, keepsUsers bool,
) (resp *pb.IdentityPutAnswer, changes []Change, err error) {
	for range maxSetTries {
		if resp, changes, err = k.trySet(ctx, c, owner, name, values, keepsUsers); protocol.KindOf(err) != protocol.Changed {
			break
		}
	}
	return resp, changes, err
}

func (k *Kind) trySet(
	ctx context.Context, c *admin.Client, owner, name string, values []Value, keepsUsers bool,
) (*pb.IdentityPutAnswer, []Change, error) {
	x, err := k.FindWithHint(ctx, c, owner, name)
	if err != nil {
		return nil, nil, err
	}
	for _, v := range values {
		if item := v.FindAbsent(x); item != "" {
			return nil, nil, protocol.Errorf(protocol.NotFound, "--%s: %s is not among the %s of the %s, which are: %s; nothing was changed",
				v.Field.Undo, protocol.Quote(item), v.Field.Label, k.Name(), v.Field.Describe(x))
		}
	}
	q, changes := Edit(x, values)
	q.KeepUsers = keepsUsers
	resp, err := c.PutIdentity(ctx, q)
	return resp, changes, err
}

// FindWithHint is Find for a command, whose error says how to list the identities.
func (k *Kind) FindWithHint(ctx context.Context, c *admin.Client, owner, name string) (*pb.Identity, error) {
	x, err := k.Find(ctx, c, owner, name)
	if errors.Is(err, client.ErrNotFound) {
		err = app.WithHint(err, fmt.Sprintf("`ashlar %s list` shows them; one of another owner needs --owner", k.Name()))
	}
	return x, err
}
