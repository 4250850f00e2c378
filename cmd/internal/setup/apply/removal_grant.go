package apply

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// grant is the present value of one of the grantingSettings.
type grant struct {
	// text is in the form of a declared value, and empty is the value that grants nothing.
	text, empty string
	grants      []*pb.Grant
	// restricts is set if somebody could gain access without the value.
	restricts bool
	end       func(context.Context) error
}

func readGrant(ctx context.Context, c *client.Client, l line) (g grant, err error) {
	operator := admin.New(c)
	g.empty = none
	switch l.Kind {
	case "bucket":
		opened, err := s3.OpenBucket(c, l.Name)
		if err != nil {
			return g, err
		}
		if l.setting == "acl" {
			acl, err := opened.ACL(ctx)
			end := func(ctx context.Context) error { return opened.SetACL(ctx, s3.PrivateACL) }
			return grant{text: string(acl), empty: string(s3.PrivateACL), end: end}, err
		}
		text, err := c.BucketPolicy(ctx, l.Name)
		policy, unreadable := access.ParseBucketPolicy([]byte(text), l.Name)
		g.text, g.restricts = report.PolicyText(text), unreadable != nil || policy.HasDeny()
		g.end = func(ctx context.Context) error {
			return opened.Change(ctx, client.BucketChange{Settings: &client.Settings{client.PolicySetting("")}})
		}
		return g, err
	case "key":
		k, err := operator.Key(ctx, l.Name)
		q := &pb.KeyImportRequest{Id: l.Name, Update: true, KeepName: true}
		g.text, g.grants, g.restricts = describeGrants(k.GetGrants()), k.GetGrants(), k.GetUser() != ""
		if l.setting == "policy" {
			q.KeepGrants, q.Policy = true, new("")
			g.text, g.restricts = report.PolicyText(k.GetPolicy()), g.restricts || hasDeny(k.GetPolicy())
		}
		g.end = func(ctx context.Context) error {
			_, err := operator.ImportKey(ctx, q)
			return err
		}
		return g, err
	}
	kind := findKind(l.Entry)
	x, err := kind.Find(ctx, operator, l.Owner, l.Name)
	if err != nil {
		return g, err
	}
	f := findField(l)
	g.text, g.grants = f.Describe(x), x.GetGrants()
	g.end = func(ctx context.Context) error { return setField(ctx, operator, l) }
	if l.setting == "mirror" { // Its members would lose all the group's policies.
		g.restricts, err = denies(ctx, operator, x, kind.FieldsOf(x)...)
	} else {
		g.restricts, err = denies(ctx, operator, x, f)
	}
	return g, err
}

// narrows reports whether a change to one of the grantingSettings surely gives no access.
func (d declaration) narrows(ctx context.Context, c *client.Client, l line, change Change) (bool, error) {
	if !slices.Contains(grantingSettings, l.setting) {
		return false, nil
	}
	g, err := readGrant(ctx, c, l)
	switch {
	case err != nil:
		return false, err
	case change.New == g.empty:
		return !g.restricts, nil
	case l.setting == "allow":
		return rightsOf(g.grants).Includes(rightsOf(d.grants[l.Entry])), nil
	case l.setting == "groups", l.setting == "attach":
		present := strings.Fields(strings.ToLower(g.text))
		isAdded := func(name string) bool { return !slices.Contains(present, name) }
		return !g.restricts && !slices.ContainsFunc(strings.Fields(strings.ToLower(change.New)), isAdded), nil
	}
	return false, nil
}

func rightsOf(grants []*pb.Grant) (r access.Rights) {
	for _, g := range grants {
		r.Grants = append(r.Grants, identities.GrantFromPB(g))
	}
	return r
}

// denies reports whether a Deny statement applies through these fields of an identity.
func denies(ctx context.Context, operator *admin.Client, x *pb.Identity, fields ...*identitysetting.Field) (bool, error) {
	for _, f := range fields {
		for _, text := range f.Get(x) {
			kind := f.RefersTo()
			if kind == nil {
				if f.Shape == identitysetting.Document && hasDeny(text) {
					return true, nil
				}
				continue
			}
			other, err := kind.Find(ctx, operator, x.GetOwner(), text)
			if err != nil {
				return false, err
			}
			if found, err := denies(ctx, operator, other, kind.FieldsOf(other)...); found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

func hasDeny(text string) bool {
	policy, err := access.ParseIdentityPolicy([]byte(text))
	if err != nil {
		policy, err = access.ParseKeyPolicy([]byte(text))
	}
	return err != nil || policy.HasDeny()
}
