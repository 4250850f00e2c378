package access

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// shownLimit is the JSON of `ashlar limit`. A value of 0 means no limit.
type shownLimit struct {
	Scope             string      `json:"scope"`
	Owner             string      `json:"owner,omitempty"`
	Name              string      `json:"name,omitempty"`
	QuotaBytes        uint64      `json:"quota_bytes"`
	QuotaObjects      uint64      `json:"quota_objects"`
	QuotaBuckets      uint64      `json:"quota_buckets"`
	RequestsPerSecond uint64      `json:"requests_per_second"`
	BytesPerSecond    uint64      `json:"bytes_per_second"`
	Usage             *shownUsage `json:"usage,omitempty"`

	limit *pb.Limit
}

type shownUsage struct {
	Bytes   uint64 `json:"bytes"`
	Objects uint64 `json:"objects"`
	Buckets uint64 `json:"buckets"`
}

// showLimit describes a limit. l and u may be nil.
func showLimit(ref *pb.IdentityRef, l *pb.Limit, u *pb.OwnerUsage) shownLimit {
	s := shownLimit{
		QuotaBytes: l.GetQuotaBytes(), QuotaObjects: l.GetQuotaObjects(), QuotaBuckets: l.GetQuotaBuckets(),
		RequestsPerSecond: l.GetRequestsPerSecond(), BytesPerSecond: l.GetBytesPerSecond(), limit: cmp.Or(l, &pb.Limit{}),
	}
	if s.Scope, s.Name = identities.SplitLimit(ref.GetName()); s.Scope != identities.ScopeKey {
		s.Owner = ref.GetOwner()
	}
	if u != nil {
		s.Usage = &shownUsage{u.GetBytes(), u.GetObjects(), u.GetBuckets()}
	}
	return s
}

func limitHeading() []string {
	return []string{"FOR", "SIZE", "OBJECTS", "BUCKETS", "REQUESTS/S", "BYTES/S"}
}

func (s shownLimit) row() []string {
	row := []string{s.Scope + " " + text.SafeName(cmp.Or(s.Name, s.Owner))}
	if s.Scope == identities.ScopeUser {
		row[0] += " of " + text.SafeName(s.Owner)
	}
	var used []string
	if u := s.Usage; u != nil {
		used = []string{text.Size(u.Bytes), strconv.FormatUint(u.Objects, 10), strconv.FormatUint(u.Buckets, 10)}
	}
	for i, f := range identitysetting.LimitFields {
		switch n := *f.In(s.limit); {
		case i < len(used) && n > 0:
			row = append(row, used[i]+" of "+f.Text(n))
		case i < len(used):
			row = append(row, used[i])
		case n > 0:
			row = append(row, f.Text(n))
		default:
			row = append(row, "-")
		}
	}
	return row
}

func limitListCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the usage of owners, their quotas, and all rate limits", Args: cobra.NoArgs,
		Long: "list shows each owner that has buckets or a limit, and each user and key that has a rate limit. A key\n" +
			"with the grant identity sees only the line of its owner. With -o json, it prints one document per line.",
		Example: "  ashlar limit list\n  ashlar limit list --owner finance -o json",
	}
	runForOwner(a, cmd, func(owner string, _ []string) error {
		return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
			rows := [][]string{limitHeading()}
			err := visitLimits(ctx, c, owner, func(s shownLimit) error {
				if a.Screen.JSON {
					return a.Screen.PrintJSONLine(s)
				}
				rows = append(rows, s.row())
				return nil
			})
			switch {
			case err != nil || a.Screen.JSON:
				return err
			case len(rows) == 1:
				a.Screen.Notef("there are no buckets and no limits; `ashlar limit set` sets one")
				return nil
			}
			return a.Screen.PrintTable(rows)
		})
	})
	cmd.Flag("owner").Usage = "list only the owner with this `name`, and its users"
	return cmd
}

// visitLimits visits the owners, and then, for an operator, the users and keys that have a limit.
func visitLimits(ctx context.Context, c *admin.Client, owner string, visit func(shownLimit) error) error {
	for u, err := range c.OwnerUsage(ctx, owner) {
		if err == nil {
			err = visit(showLimit(identities.OwnerLimit(u.GetOwner()), u.GetLimit(), u))
		}
		if err != nil {
			return err
		}
	}
	for x, err := range c.Identities(ctx, &pb.IdentityListRequest{Kind: identities.Limit, Owner: owner, AllOwners: owner == ""}) {
		s := showLimit(identities.Ref(x), x.GetLimit(), nil)
		if s.Scope == identities.ScopeUser || s.Scope == identities.ScopeKey && owner == "" {
			err = visit(s)
		}
		if err != nil && protocol.KindOf(err) != protocol.Unauthorized {
			return err
		}
	}
	return nil
}
