package access

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LimitCommand makes `ashlar limit`.
func LimitCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "limit", Short: "Set quotas of owners, and rate limits",
		Long: "An owner can have a quota on the bytes, the objects and the number of its buckets. An owner, a user\n" +
			"or a key can have rate limits on requests and bytes per second. Only operators change them.",
	}
	cmd.AddCommand(limitSetCommand(a), limitRemoveCommand(a), limitListCommand(a))
	return cmd
}

func limitSetCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set the quota or the rate limits of an owner, a user or a key", Args: cobra.NoArgs,
		Long: "set changes the values that you give, and keeps the others. A quota limits the sum of the totals that\n" +
			"`ashlar du` shows for the owner's buckets. Only growth is refused, so it may be below the usage.\n\n" +
			"Each S3 gateway applies a rate limit by itself. STS sessions count for their key, user and owner.",
		Example: "  ashlar limit set --owner finance --quota 2TiB --quota-buckets 20\n" +
			"  ashlar limit set --owner finance --user ann --requests 200 --bandwidth 50MiB",
	}
	for _, f := range identitysetting.LimitFields {
		cmd.Flags().String(f.Name, "", "`limit` on the "+f.Help)
	}
	return runForLimit(a, cmd, func(ref *pb.IdentityRef) error {
		values, err := parseLimitFlags(a, cmd, ref)
		if err != nil {
			return err
		}
		return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error { return setLimit(ctx, a, c, ref, values.Edit) })
	})
}

func parseLimitFlags(a *app.App, cmd *cobra.Command, ref *pb.IdentityRef) (identitysetting.LimitValues, error) {
	values := identitysetting.LimitValues{}
	for _, f := range identitysetting.LimitFields {
		if !config.IsGiven(cmd, f.Name) {
			continue
		}
		if f.IsQuota && ref.GetName() != identities.ScopeOwner {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--%s applies only to an owner; leave out --user and --key", f.Name)
		}
		input := cmd.Flag(f.Name).Value.String()
		n, err := f.Parse(input)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--%s must be %w", f.Name, err)
		}
		if err := f.CheckUnit(input); err != nil {
			return nil, err
		}
		values[f] = n
	}
	if len(values) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "give --quota, --quota-objects, --quota-buckets, --requests or --bandwidth")
	}
	return values, nil
}

func setLimit(ctx context.Context, a *app.App, c *admin.Client, ref *pb.IdentityRef, edit func(*pb.Limit)) error {
	if err := identitysetting.RefuseAbsent(ctx, c, ref); err != nil {
		return err
	}
	usage, exists, unread := identitysetting.FindLimited(ctx, c, ref)
	limit, _, err := c.SetLimit(ctx, ref, edit)
	if err != nil {
		return err
	}
	if usage != nil {
		usage.Limit = limit
	}
	shown := showLimit(ref, limit, usage)
	switch {
	case unread != nil:
		a.Screen.Notef("ashlar: warning: the limit is set, but the %s could not be read: %v", shown.Scope, unread)
	case !exists:
		a.Screen.Notef("ashlar: warning: there is no such %s yet; check the spelling, because the limit applies to this name", shown.Scope)
	case identities.IsAboveQuota(usage):
		a.Screen.Notef("ashlar: warning: the owner is above its quota already; nothing is deleted, and that usage cannot grow")
	}
	if identities.HasRate(limit) {
		a.Screen.Notef("%s", identitysetting.RateLimitNote(ref))
	}
	return a.Screen.PrintResultTable(shown, [][]string{limitHeading(), shown.row()})
}

func limitRemoveCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm", Short: "Remove the quota and the rate limits of an owner, a user or a key", Args: cobra.NoArgs,
		Long:    "rm removes all values of one owner, user or key. To remove a single value, set it to off.",
		Example: "  ashlar limit rm --owner finance --user ann",
	}
	return runForLimit(a, cmd, func(ref *pb.IdentityRef) error {
		return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
			title := identities.Title(&pb.Identity{Kind: ref.GetKind(), Owner: ref.GetOwner(), Name: ref.GetName()})
			switch limit, changed, err := c.SetLimit(ctx, ref, (*pb.Limit).Reset); {
			case err != nil:
				return err
			case !changed:
				return protocol.Errorf(protocol.NotFound, "there is no %s; `ashlar limit list` shows all limits", title)
			case a.Screen.JSON:
				return a.Screen.PrintJSON(showLimit(ref, limit, nil))
			}
			a.Screen.Notef("removed the %s", title)
			return nil
		})
	})
}

// runForLimit adds the flags that name an owner, a user or a key, and calls run with the reference to its limit.
func runForLimit(a *app.App, cmd *cobra.Command, run func(*pb.IdentityRef) error) *cobra.Command {
	user := cmd.Flags().String("user", "", "`name` of the user")
	key := cmd.Flags().String("key", "", "`id` or name of the access key")
	runForOwner(a, cmd, func(owner string, _ []string) error {
		ref := identities.OwnerLimit(owner)
		switch hasUser, hasKey := config.IsGiven(cmd, "user"), config.IsGiven(cmd, "key"); {
		case hasKey == (hasUser || owner != ""):
			return protocol.Errorf(protocol.InvalidArgument, "give either --owner, or --user with its --owner, or --key")
		case hasKey:
			id, err := cmdutil.CallAdmin(cmd.Context(), a, func(c *admin.Client) (string, error) { return findLimitedKey(cmd, a, c, *key) })
			if err != nil {
				return err
			}
			ref = identities.KeyLimit(id)
		case hasUser:
			ref = identities.UserLimit(owner, *user)
		}
		if err := identities.CheckName(ref.GetKind(), ref.GetName()); err != nil {
			return err
		}
		return run(ref)
	})
	cmd.Flag("owner").Usage = "`name` of the owner; with --user, that user's owner (default: " + protocol.DefaultOwner + ")"
	return cmd
}

// findLimitedKey returns the id for --key. A limit that was stored under the name of a key can still be removed. A key
// that only a gateway has needs report.IDMarker.
func findLimitedKey(cmd *cobra.Command, a *app.App, c *admin.Client, input string) (string, error) {
	if cmd.Name() == "rm" && input != "" {
		if _, err := c.Identity(cmd.Context(), identities.KeyLimit(input)); err == nil {
			return input, nil
		}
	}
	if cmd.Name() == "set" && !strings.HasPrefix(input, report.IDMarker) {
		return cmdutil.FindKeyID(cmd.Context(), a, c, input)
	}
	return cmdutil.ResolveKeyName(cmd.Context(), a, c, input)
}
