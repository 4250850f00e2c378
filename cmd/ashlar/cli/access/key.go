package access

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/s3client"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// KeyCommand makes `ashlar key`.
func KeyCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key",
		Short: "Create, change and revoke access keys for S3 clients",
		Long: "An access key authenticates a program, and says what it may do. It has an id and a secret. A cluster\n" +
			"without TLS asks for no key. Commands take the name of a key in place of its id, if no other key has it.",
	}
	cmd.AddCommand(
		keyCreateCommand(a), keyImportCommand(a), keyListCommand(a), keyShowCommand(a), keySetCommand(a),
		keyCanCommand(a), keyTranslateCommand(a), keyRotateCommand(a), keyRevokeCommand(a),
	)
	return cmd
}

func keyCreateCommand(a *app.App) *cobra.Command {
	var rights keyRights
	var save string
	cmd := &cobra.Command{
		Use:   "create --allow VERBS:PLACE",
		Short: "Create an access key, and show its secret once",
		Long: "create makes a key. No command shows its secret again, so store it now.\n\n" +
			"--allow says what the key may do. Repeat it for more. The verbs are read, write, delete, list, or\n" +
			"all of these. PLACE is a bucket, or * for all buckets. BUCKET/NAME is that object and that folder,\n" +
			"BUCKET/NAME/ only the folder, and BUCKET/PREFIX* all names that begin with PREFIX. Admin keys, made with\n" +
			"--allow admin, may do everything.\n\n" +
			"These verbs are not part of all: purge (delete a version by its id), retain (set object locks), bypass\n" +
			"(override governance mode), configure (policy, versioning, object lock and lifecycle of a bucket), and\n" +
			"history (snapshots and the past; list and read already cover versions). For a second site, --allow\n" +
			"replicate reads the buckets of all owners, and --allow secrets the secrets of clients' keys.\n" +
			"--allow identity manages the users, groups, roles and policies of the key's owner, and their keys.\n\n" +
			"--policy gives the key a policy in S3's JSON, in addition to its grants or instead of them. --owner puts\n" +
			"it into a tenant of its own: * then means only the buckets of that owner.\n\n" +
			"With --user, the key has the rights of that user and its groups. --allow and --policy then only limit them.",
		Example: "  ashlar key create --name backup --allow write,list:backups\n" +
			"  ashlar key create --allow read:docs/public/ --allow all:docs/inbox/ --expires 30d\n" +
			"  ashlar key create --allow all:* --save app.key\n  ashlar key create --owner finance --policy readwrite.json\n" +
			"  ashlar key create --user ann --name laptop",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := rights.parseNew(a, cmd)
			if err != nil {
				return err
			}
			q := &pb.KeyCreateRequest{Name: r.Name, Grants: r.Grants, KeepMs: r.KeepMs, Owner: r.GetOwner(), Policy: r.GetPolicy(), User: r.GetUser()}
			return withGrants(cmd, a, q.Grants, func(ctx context.Context, c *admin.Client) error {
				a.Screen.Warn(report.WarnOfNewOwner(ctx, c, q.Owner)...)
				return showSecret(a, save, s3client.FindURL(ctx, a), func() (*pb.KeyInfo, string, error) {
					resp, err := c.CreateKey(ctx, q)
					return resp.GetKey(), resp.GetSecret(), err
				})
			})
		},
	}
	rights.bind(cmd)
	bindSave(cmd, &save)
	return cmd
}

// withGrants is cmdutil.WithAdmin for a command that gives permissions. It then warns of their buckets that do not exist.
func withGrants(cmd *cobra.Command, a *app.App, grants []*pb.Grant, fn func(context.Context, *admin.Client) error) error {
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		err := fn(cmd.Context(), admin.New(c))
		if err == nil {
			a.Screen.Warn(report.WarnOfAbsentBuckets(cmd.Context(), c, grants)...)
		}
		return err
	})
}

// noteDroppedGrants names the permissions that an import has taken from a key.
func noteDroppedGrants(a *app.App, resp *pb.KeyImportAnswer) {
	cmdutil.NoteDropped(a, "permission", report.DescribeGrants(resp.GetBefore().GetGrants()), report.DescribeGrants(resp.GetKey().GetGrants()))
}

func bindSave(cmd *cobra.Command, save *string) {
	cmd.Flags().StringVar(save, "save", "", "write the key to this new `file`, which only you can read, instead of showing it")
}

// keyRights are the flags that describe a key.
type keyRights struct {
	name, expires, owner, user string
	allow                      []string
	policies                   policyFiles
}

func (r *keyRights) bind(cmd *cobra.Command) {
	r.bindChangeable(cmd)
	cmd.Flags().StringVar(&r.user, "user", "", "the key belongs to the user with this `name`, and has its rights")
}

func (r *keyRights) bindChangeable(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.name, "name", "", "display `name` of the key")
	cmd.Flags().StringArrayVar(&r.allow, "allow", nil, "what the key may do, as `VERBS:PLACE`")
	cmd.Flags().StringVar(&r.owner, "owner", "", "`name` of the owner of the key, and of the buckets that it creates")
	cmd.Flags().Var(&r.policies, "policy", "`file` with a policy of the key, or none; may be repeated")
	config.AllowRepeats(cmd, "policy")
	cmd.Flags().StringVar(&r.expires, "expires", "", "the key expires after or at this `time`, as in 30d or 2030-01-31, or never")
}

// parseNew parses the flags for a new access key, and fails if they give it no permissions.
func (r *keyRights) parseNew(a *app.App, cmd *cobra.Command) (*pb.KeyImportRequest, error) {
	q, err := r.parse(a, cmd)
	if err == nil && q.Grants == nil && q.GetPolicy() == "" && q.GetOwner() == "" && q.GetUser() == "" {
		err = protocol.Errorf(protocol.InvalidArgument, "the key would have no rights; say what it may do, for example with --allow read,list:docs")
	}
	return q, err
}

// parse returns the values of the flags. An empty --owner, --user or --policy is an error: a script with an unset
// variable must not make a key with wider permissions.
func (r *keyRights) parse(a *app.App, cmd *cobra.Command) (q *pb.KeyImportRequest, err error) {
	q = &pb.KeyImportRequest{Name: r.name, User: r.user}
	if r.user == "" && config.IsGiven(cmd, "user") {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--user is empty; name a user, or leave it out")
	}
	for _, text := range r.allow {
		g, err := apply.ParseGrant(text)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--allow: %s", protocol.AsError(err).Detail)
		}
		q.Grants = append(q.Grants, g)
	}
	if r.owner != "" || config.IsGiven(cmd, "owner") {
		q.Owner = new(string)
		if *q.Owner, err = bucketsetting.ParseOwner(r.owner); err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--owner must be %w", err)
		}
	}
	if r.policies.String() != "" || config.IsGiven(cmd, "policy") {
		q.Policy = new(string)
		if *q.Policy, err = readKeyPolicy(a, r.policies); err != nil {
			return nil, err
		}
	}
	if r.expires == "" {
		return q, nil
	}
	if q.KeepMs, err = apply.ParseKeyExpiry(r.expires, time.Now()); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--expires must be %w", err)
	}
	return q, nil
}

// parseKeyTime reads a duration; an empty text is 0.
func parseKeyTime(flag, text string) (ms uint64, err error) {
	if text == "" {
		return 0, nil
	}
	if ms, err = apply.ParseKeyTime(text); err != nil {
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s must be %w", flag, err)
	}
	return ms, nil
}

// showSecret calls request, and shows the key and the secret that it returns. If save is set, it
// writes them to that new file instead. It makes the file first, because the secret cannot be read
// again. endpoint is the URL of S3, or "".
func showSecret(a *app.App, save, endpoint string, request func() (*pb.KeyInfo, string, error)) error {
	var file *os.File
	if save != "" {
		var err error
		if file, err = os.OpenFile(save, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--save must name a new file in a folder that you may write: %w", err)
		}
	}
	key, secret, err := request()
	show := func(secret string) error {
		k := report.KeyOf(key, secret)
		k.Endpoint = endpoint
		return printKey(a, k)
	}
	if file == nil {
		if err != nil {
			return err
		}
		return show(secret)
	}
	if err == nil {
		_, err = file.WriteString(keyfile.Key{ID: key.GetId(), Secret: secret}.Format())
		err = errors.Join(err, file.Sync())
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(save))
	}
	a.Screen.Notef("the key is in %s; use it with --use-key", text.SafeName(save))
	return show("")
}

func keyListCommand(a *app.App) *cobra.Command {
	var user, owner string
	cmd := &cobra.Command{
		Use: "list", Short: "List the keys", Example: "  ashlar key list\n  ashlar key list --user ann", Args: cobra.NoArgs,
		Long: "list shows each key, what it may do, and when it was used last. That time is exact to ten minutes. It\n" +
			"does not count reads at the consistency levels stale and session.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if user == "" && (config.IsGiven(cmd, "user") || owner != "") {
				return protocol.Errorf(protocol.InvalidArgument, "name a user with --user, or leave out --user and --owner to list all keys")
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) error {
				rows, keys := [][]string{{"ID", "NAME", "LAST USE", "ENDS", "MAY"}}, c.Keys(ctx)
				if user != "" {
					keys = c.UserKeys(ctx, owner, user)
				}
				for k, err := range keys {
					if err != nil {
						return err
					}
					r := report.KeyOf(k, "")
					if a.Screen.JSON {
						if err := a.Screen.PrintJSONLine(r); err != nil {
							return err
						}
						continue
					}
					rows = append(rows, []string{
						r.ID, text.SafeName(r.Name), dateText(r.UsedUnixMs), keyExpiry(r), keyRightsText(r) + ofOwner(r) + keyState(r),
					})
				}
				if user == "" {
					defer noteKeysOfGoneGateways(ctx, a, c)
				}
				if a.Screen.JSON {
					return nil
				}
				return a.Screen.PrintTable(rows)
			})
		},
	}
	cmd.Flags().StringVar(&user, "user", "", "only the keys of the user with this `name`")
	cmd.Flags().StringVar(&owner, "owner", "", "`name` of that user's owner (default: your own)")
	return cmd
}

// noteKeysOfGoneGateways names the keys that are not listed, but would work again for whoever has their gateway's disk.
func noteKeysOfGoneGateways(ctx context.Context, a *app.App, c *admin.Client) {
	q := &pb.KeyExportRequest{Revoked: true}
	for hasMore := true; hasMore; {
		page, err := c.ExportKeys(ctx, q)
		if err != nil && protocol.KindOf(err) != protocol.Unauthorized { // Tenants may not ask.
			a.Screen.Notef("could not list the keys that gateways can get back: %v", err)
		}
		for _, k := range page.GetKeys() {
			q.After = k.GetId()
			if k.GetInactive() {
				a.Screen.Notef("%s is gone, but can get its key back until %s; to prevent that, run `ashlar key revoke %s`",
					text.SafeName(k.GetName()), dateText(k.GetEndsUnixMs()), k.GetId())
			}
		}
		hasMore = page.GetMore() && len(page.GetKeys()) > 0
	}
}

func keyShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show ID|NAME", Short: "Show one key and its policy, without its secret", Example: "  ashlar key show ASHKAEBAGBAFAYDQQCIK", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withKey(cmd.Context(), a, args[0], func(ctx context.Context, c *admin.Client, id string) error {
				k, err := c.Key(ctx, id)
				if err != nil {
					return err
				}
				if err = printKey(a, report.KeyOf(k, "")); err == nil && k.GetPolicy() != "" && !a.Screen.JSON {
					cmdutil.PrintPolicy(a, k.GetPolicy())
				}
				return err
			})
		},
	}
}

func keyRotateCommand(a *app.App) *cobra.Command {
	var keep, save string
	cmd := &cobra.Command{
		Use: "rotate ID|NAME", Short: "Give a key a new secret", Args: cobra.ExactArgs(1),
		Long: "rotate gives a key a new secret and shows it once. The old secret expires at once, and so do the join tokens\n" +
			"that were made with the key. With --keep-old, the old secret stays valid for a while, so that you can\n" +
			"change one program after the other. Then the join tokens stay too.\n\n" +
			"A key has at most two secrets, so a rotation ends any secret that an earlier one has kept.",
		Example: "  ashlar key rotate ASHKAEBAGBAFAYDQQCIK --keep-old 1d",
		RunE: func(cmd *cobra.Command, args []string) error {
			keepMs, err := parseKeyTime("--keep-old", keep)
			if err != nil {
				return err
			}
			return withKey(cmd.Context(), a, args[0], func(ctx context.Context, c *admin.Client, id string) error {
				return showSecret(a, save, "", func() (*pb.KeyInfo, string, error) {
					resp, err := rotateKey(ctx, a, c, id, time.Duration(keepMs)*time.Millisecond)
					return resp.GetKey(), resp.GetSecret(), err
				})
			})
		},
	}
	cmd.Flags().StringVar(&keep, "keep-old", "", "accept the old secret for this `time`, as in 1d")
	bindSave(cmd, &save)
	return cmd
}

// rotateKey says so if the rotation has ended a secret early that an earlier one had kept.
func rotateKey(ctx context.Context, a *app.App, c *admin.Client, id string, keepOld time.Duration) (*pb.KeyRotateAnswer, error) {
	before, err := c.Key(ctx, id)
	if err != nil {
		return nil, err
	}
	resp, err := c.RotateKey(ctx, id, keepOld)
	if ends := before.GetOldSecretEndsUnixMs(); err == nil && ends > 0 {
		a.Screen.Notef("ashlar: warning: the secret from before the previous rotation has expired now, and not at %s. "+
			"If programs still need it, restore it with `ashlar key import --replace`, and repeat the key's name and permissions there", dateText(ends))
	}
	return resp, err
}

func keyRevokeCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID|NAME", Short: "Revoke a key permanently", Example: "  ashlar key revoke webapp", Args: cobra.ExactArgs(1),
		Long: "revoke invalidates a key. When the command has succeeded, no further write is accepted with that key,\n" +
			"even on open connections.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return withKey(cmd.Context(), a, args[0], func(ctx context.Context, c *admin.Client, id string) error {
				if err := c.RevokeKey(ctx, id); err != nil {
					return err
				}
				a.Screen.Notef("revoked key %s", id)
				return nil
			})
		},
	}
}

// withKey runs fn with the id of the key that has this id or name.
func withKey(ctx context.Context, a *app.App, name string, fn func(ctx context.Context, c *admin.Client, id string) error) error {
	return cmdutil.WithAdmin(ctx, a, func(ctx context.Context, c *admin.Client) error {
		id, err := cmdutil.FindKeyID(ctx, a, c, name)
		if err != nil {
			return err
		}
		return fn(ctx, c, id)
	})
}

func printKey(a *app.App, k report.Key) error {
	rows := [][]string{{"id", k.ID}}
	if k.Secret != "" {
		rows = append(rows, []string{"secret", k.Secret})
	}
	if k.Endpoint != "" {
		rows = append(rows, []string{"endpoint", text.SafeName(k.Endpoint)})
	}
	if k.Name != "" {
		rows = append(rows, []string{"name", text.SafeName(k.Name)})
	}
	if k.Owner != "" {
		rows = append(rows, []string{"owner", text.SafeName(k.Owner)})
	}
	rows = append(rows, []string{"may", keyRightsText(k) + keyState(k)}, []string{"ends", keyExpiry(k)}, []string{"last use", dateText(k.UsedUnixMs)})
	for _, bucket := range slices.Sorted(maps.Keys(k.Bindings)) {
		rows = append(rows, []string{"bound to", "bucket " + text.SafeName(bucket) + " of owner " + text.SafeName(k.Bindings[bucket])})
	}
	if k.OldSecretEndsUnixMs > 0 {
		rows = append(rows, []string{"old secret ends", dateText(k.OldSecretEndsUnixMs)})
	}
	return a.Screen.PrintResultTable(k, rows)
}

// keyRightsText summarizes the grants and the policy of a key.
func keyRightsText(k report.Key) string {
	if k.Policy != "" {
		k.Allow = append(slices.Clip(k.Allow), "("+report.PolicyText(k.Policy)+")")
	}
	own := strings.Join(k.Allow, " ")
	switch {
	case k.User == "":
		return cmdutil.TextOrDash(own)
	case own == "":
		return "what user " + text.SafeName(k.User) + " may"
	}
	return "what user " + text.SafeName(k.User) + " may, within " + own
}

// keyState returns a display suffix that says why a user's access key is currently disabled, or "".
func keyState(k report.Key) string {
	switch {
	case k.Inactive:
		return " (inactive)"
	case k.UserDisabled:
		return " (its user is disabled)"
	case k.Paused:
		return " (paused until the next sign-in)"
	}
	return ""
}

func ofOwner(k report.Key) string {
	if k.Owner == "" {
		return ""
	}
	return " (owner " + text.SafeName(k.Owner) + ")"
}

func keyExpiry(k report.Key) string {
	if k.Ended {
		return "ended"
	}
	return dateText(k.EndsUnixMs)
}

// dateText returns a local time; "never" for 0.
func dateText(unixMs int64) string {
	if unixMs == 0 {
		return "never"
	}
	return text.Time(time.UnixMilli(unixMs))
}
