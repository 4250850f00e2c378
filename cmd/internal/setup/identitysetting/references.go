package identitysetting

import (
	"context"
	"iter"
	"net/url"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// KindOf returns the kind of x; nil if this release does not know it.
func KindOf(x *pb.Identity) *Kind {
	if x.GetKind() == identities.Limit {
		return Limits
	}
	for _, k := range All {
		if k.Kind == x.GetKind() {
			return k
		}
	}
	return nil
}

// References iterates over the identities in x's tenant on which x's permissions depend, except built-in policies.
func References(x *pb.Identity) iter.Seq2[*Kind, string] {
	return func(yield func(*Kind, string) bool) {
		for _, some := range []struct {
			kind  *Kind
			names []string
		}{
			{Providers, []string{x.GetMirror().GetProvider(), x.GetAccount().GetProvider()}},
			{Policies, x.GetAttached()},
			{Groups, x.GetGroups()},
			{Groups, x.GetAccount().GetMirroredGroups()},
		} {
			for _, name := range some.names {
				if name != "" && (some.kind != Policies || !hasName(access.BuiltinPolicies(), name)) && !yield(some.kind, name) {
					return
				}
			}
		}
	}
}

// RefersTo returns the kind of the identities that the field names, or nil.
func (f *Field) RefersTo() *Kind { return map[*Field]*Kind{groups: Groups, attach: Policies}[f] }

// ListUsing iterates over the identities that refer to x.
func (k *Kind) ListUsing(ctx context.Context, c *admin.Client, x *pb.Identity) iter.Seq2[*pb.Identity, error] {
	if k.UsedBy == "" {
		return func(func(*pb.Identity, error) bool) {}
	}
	return c.Identities(ctx, &pb.IdentityListRequest{Owner: x.GetOwner(), Using: identities.Ref(x)})
}

// ListKeys iterates over the keys of x, if that is a user.
func (k *Kind) ListKeys(ctx context.Context, c *admin.Client, x *pb.Identity) iter.Seq2[*pb.KeyInfo, error] {
	if k != Users {
		return func(func(*pb.KeyInfo, error) bool) {}
	}
	return c.UserKeys(ctx, x.GetOwner(), x.GetName())
}

// CallbackPath is the path in the console to which a provider must send people after their sign-in.
func CallbackPath(provider *pb.Identity) string {
	return "/signin/oidc/" + url.PathEscape(provider.GetOwner()) + "/" + url.PathEscape(provider.GetName()) + "/callback"
}
