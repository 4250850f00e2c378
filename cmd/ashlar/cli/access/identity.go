package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identityHelp holds the help texts for one kind of identity (user, group, role, ...) that package identitysetting does
// not supply.
type identityHelp struct {
	short, long string
	// name is the identity in the examples. create and set are the flags in the examples of those commands.
	name        string
	create, set []string
}

const rightsHelp = "Rights are grants (--allow, as for `ashlar key create`), attached policies (--attach) and inline\n" +
	"policies (--policy). Any Deny wins. The grant identity manages the users, groups, roles and policies of\n" +
	"its owner, and their keys."

// UserCommand returns `ashlar user`.
func UserCommand(a *app.App) *cobra.Command {
	return identityCommand(a, identitysetting.Users, identityHelp{
		short: "Create and change users, whose keys have their rights", name: "ann",
		long: "It has no password: `ashlar key create --user` gives it a key. A person who signs in to the console\n" +
			"at a provider becomes a user without a command.\n\n" + rightsHelp,
		create: []string{"--group staff", "--allow all:home/ann/ --attach reports"},
		set:    []string{"--group finance --leave staff", "--disabled"},
	})
}

// GroupCommand returns `ashlar group`.
func GroupCommand(a *app.App) *cobra.Command {
	return identityCommand(a, identitysetting.Groups, identityHelp{
		short: "Create and change groups of users", name: "staff",
		long: "`ashlar user set NAME --group GROUP` adds a member. With --mirror, the members are those who had a\n" +
			"provider's group at their last sign-in. Only such a group may have the grant admin, which applies only\n" +
			"in the console.\n\n" + rightsHelp,
		create: []string{"--allow read,list:docs", "--mirror company:/employees --attach readwrite"},
		set:    []string{"--attach reports --detach readonly"},
	})
}

// RoleCommand returns `ashlar role`.
func RoleCommand(a *app.App) *cobra.Command {
	return identityCommand(a, identitysetting.Roles, identityHelp{
		short: "Create and change roles, which programs assume for temporary credentials", name: "ci",
		long: "Programs call the S3 gateway with AssumeRole, or with AssumeRoleWithWebIdentity and a provider's token.\n" +
			"Both name the role by the ARN that `ashlar role show` prints.\n\n" + rightsHelp,
		create: []string{"--trust trust.json --allow all:cache"},
		set:    []string{"--max-session 4h"},
	})
}

// PolicyCommand returns `ashlar policy`.
func PolicyCommand(a *app.App) *cobra.Command {
	return identityCommand(a, identitysetting.Policies, identityHelp{
		short: "Create and change named policies for users, groups and roles", name: "reports",
		long: "Attach one with `ashlar group set NAME --attach POLICY`, or the same for a user or a role. Every owner\n" +
			"has the built-in policies " + strings.Join(access.BuiltinPolicies(), ", ") + ".\n\nFor the policy of a bucket, see `ashlar bucket set --policy`.",
		create: []string{"--document reports.json"},
		set:    []string{"--document reports.json", "--default-version 2"},
	})
}

// ProviderCommand returns `ashlar provider`.
func ProviderCommand(a *app.App) *cobra.Command {
	cmd := identityCommand(a, identitysetting.Providers, identityHelp{
		short: "Create and change OIDC providers, for single sign-on and for workloads", name: "company",
		long: "Only operators change providers. A token grants no access until a role's trust policy accepts it, or a\n" +
			"group mirrors one of the person's groups.",
		create: []string{
			"--issuer https://id.example.com --audience ashlar", "--issuer https://id.example.com --client-id ashlar --client-secret-file secret.txt",
		},
		set: []string{"--jwks keys.json", "--disabled"},
	})
	cmd.AddCommand(pauseKeysCommand(a))
	return cmd
}

// identityCommands builds the subcommands for one kind of identity, such as users or roles.
type identityCommands struct {
	*identitysetting.Kind
	a    *app.App
	help identityHelp
}

func identityCommand(a *app.App, kind *identitysetting.Kind, help identityHelp) *cobra.Command {
	k := identityCommands{kind, a, help}
	cmd := &cobra.Command{Use: k.Name(), Short: help.short, Long: k.About + "\n\n" + help.long}
	cmd.AddCommand(k.createCommand(), k.listCommand(), k.showCommand(), k.setCommand(), k.deleteCommand())
	return cmd
}

func (k identityCommands) example(verb string, rests ...string) string {
	var lines []string
	for _, rest := range rests {
		lines = append(lines, strings.TrimRight(fmt.Sprintf("  ashlar %s %s %s %s", k.Name(), verb, k.help.name, rest), " "))
	}
	return strings.Join(lines, "\n")
}

func (k identityCommands) createCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a " + k.Name(), Long: k.About + "\n\n" + k.help.long,
		Example: k.example("create", k.help.create...), Args: cobra.ExactArgs(1),
	}
	flags := bindIdentityFlags(cmd, k.Kind, false)
	return runForOwner(k.a, cmd, func(owner string, args []string) error {
		values, err := flags.parse(k.a)
		if err == nil {
			err = identities.CheckName(k.Kind.Kind, args[0])
		}
		if err != nil {
			return err
		}
		if f := k.FindMissing(values); f != nil {
			return protocol.Errorf(protocol.InvalidArgument, "a %s needs its %s; give it with --%s", k.Name(), f.Label, f.Flag())
		}
		return withGrants(cmd, k.a, k.ListGrants(values), func(ctx context.Context, c *admin.Client) error {
			k.a.Screen.Warn(report.WarnOfNewOwner(ctx, c, owner)...)
			resp, err := k.Create(ctx, c, owner, args[0], values)
			if protocol.KindOf(err) == protocol.PreconditionFailed {
				return app.WithHint(err, fmt.Sprintf("`ashlar %s set` changes one that exists", k.Name()))
			} else if err != nil {
				return err
			}
			k.a.Screen.Warn(resp.GetWarnings()...)
			return k.print(ctx, shownIdentity{Identity: report.IdentityOf(resp.GetIdentity())}, resp.GetIdentity())
		})
	})
}

func (k identityCommands) setCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change a " + k.Name(), Example: k.example("set", k.help.set...), Args: cobra.ExactArgs(1),
		Long: "set changes what you give, keeps the rest, and prints each difference. The value none empties a setting.\n\n" +
			"The change applies from the next request on, also for STS sessions. It cancels the running prefix jobs\n" +
			"of the principals whose rights it changes. A key that becomes valid again may be refused for some more\n" +
			"seconds.",
	}
	flags := bindIdentityFlags(cmd, k.Kind, true)
	d := &dismissal{a: k.a}
	if k.Kind == identitysetting.Users {
		d.bind(cmd, "with --disabled: also revoke the keys that the user has made for others")
	}
	var keepsUsers bool
	if k.Kind == identitysetting.Providers {
		cmd.Flags().BoolVar(&keepsUsers, "keep-users", false, "with --issuer: only the URL has changed, so each subject is still the same person and keeps its user")
	}
	return runForOwner(k.a, cmd, func(owner string, args []string) error {
		values, err := flags.parse(k.a)
		if err != nil {
			return err
		}
		disables, _ := cmd.Flags().GetBool("disabled") // Policies have no such flag.
		if d.revokes && !disables {
			return protocol.Errorf(protocol.InvalidArgument, "--revoke-keys needs --disabled; for a user who stays, use `ashlar session revoke user/NAME --revoke-keys`")
		}
		if len(values) == 0 {
			return protocol.Errorf(protocol.InvalidArgument, "nothing to change; `ashlar help %s set` lists the settings", k.Name())
		}
		return withGrants(cmd, k.a, k.ListGrants(values), func(ctx context.Context, c *admin.Client) error {
			resp, changes, err := k.Set(ctx, c, owner, args[0], values, keepsUsers)
			if err != nil {
				return err
			}
			k.printChanges(resp, changes)
			shown := shownIdentity{Identity: report.IdentityOf(resp.GetIdentity()), Changes: changes}
			if disables {
				shown.leftKeys, err = d.run(ctx, c, resp.GetIdentity())
			}
			return cmp.Or(err, printIfJSON(k.a, shown))
		})
	})
}

func (k identityCommands) printChanges(resp *pb.IdentityPutAnswer, changes []identitysetting.Change) {
	switch {
	case k.a.Screen.JSON:
	case !resp.GetChanged():
		k.a.Screen.Printf("nothing to change\n")
	default:
		for _, change := range changes {
			k.a.Screen.Printf("%s: %s -> %s\n", text.SafeName(change.Setting), text.SafeName(change.Old), text.SafeName(change.New))
		}
	}
	k.a.Screen.Warn(resp.GetWarnings()...)
}

func printIfJSON(a *app.App, document any) error {
	if !a.Screen.JSON {
		return nil
	}
	return a.Screen.PrintJSON(document)
}

func (k identityCommands) deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Aliases: []string{"rm"}, Short: "Delete a " + k.Name(), Example: k.example("delete", ""), Args: cobra.ExactArgs(1),
		Long: fmt.Sprintf("delete removes a %s permanently. %s\n\nA new %[1]s with the same name inherits nothing from it. The name of a user or role stays reserved\n"+
			"while a bucket policy or a trust policy admits it.",
			k.Name(), k.Deleting),
	}
	d := &dismissal{a: k.a, isFinal: true}
	if k.Kind == identitysetting.Users {
		d.bind(cmd, "also revoke the keys that the user has made for others")
	}
	return runForOwner(k.a, cmd, func(owner string, args []string) error {
		return cmdutil.WithClient(cmd, k.a, func(cluster *client.Client) error {
			ctx, c := cmd.Context(), admin.New(cluster)
			x, err := k.FindWithHint(ctx, c, owner, args[0])
			if err != nil {
				return err
			}
			switch err = c.DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: identities.Ref(x)}); {
			case protocol.KindOf(err) == protocol.Conflict:
				return app.WithHint(err, fmt.Sprintf("`ashlar %s show %s` lists what uses it", k.Name(), text.QuoteIfNeeded(x.GetName())))
			case err != nil:
				return err
			case !k.a.Screen.JSON:
				k.a.Screen.Notef("deleted %s %s", k.Name(), text.SafeName(x.GetName()))
			}
			k.a.Screen.Warn(identitysetting.WarnOfDeletion(x)...)
			left, err := d.run(ctx, c, x)
			return cmp.Or(err, printIfJSON(k.a, shownIdentity{Identity: report.IdentityOf(x), leftKeys: left}))
		})
	})
}
