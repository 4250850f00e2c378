package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ApplyCommand makes `ashlar apply`.
func ApplyCommand(a *app.App) *cobra.Command {
	var dryRun, asJSON, overwrite bool
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Create and update buckets, settings, keys, users and roles from a YAML file",
		Long: "apply creates the buckets and keys of a YAML file, gives them its settings, and prints each change with\n" +
			"the old and the new value. FILE - is standard input. A second run changes nothing.\n\n" +
			"The cluster remembers what the file at this path has declared. A key, user, group, role or provider that\n" +
			"you remove from it is disabled, and a permission that you remove ends. Nothing is deleted. An unchanged\n" +
			"line that would undo a change by hand is refused. If the path changes from run to run, or FILE is -,\n" +
			"name the file in a line `source: NAME`.\n\n" +
			"Other settings that the file omits are unchanged. apply checks the whole file first.\n" +
			"It changes nothing if a setting would discard existing data earlier, or if a key was revoked or has\n" +
			"had its secret before. Then it prints the command that makes this change on purpose.\n\n" +
			"  buckets:\n" +
			"    photos:\n" +
			"      trash: 7d\n" +
			"    logs:\n" +
			"  keys:\n" +
			"    app:\n" +
			"      allow: [\"all:photos\", \"write:logs\"]\n" +
			"      id: app\n" +
			"      secret-env: APP_SECRET\n\n" +
			"A bucket has trash, copies, code, code-writes, versioning, quota, quota-objects, block-size, cut,\n" +
			"compression, lock, retention, feed, lifecycle, tags, cors, block-public-access, ownership, acl,\n" +
			"snapshots, website and website-snapshot. The section cluster has gc-grace, code, block-size,\n" +
			"code-after, recode-within, pause-keys-after, copies and quorum. A key\n" +
			"has allow and expires, and either key-file, or id or id-env with secret-file or secret-env. For a key\n" +
			"without a secret, apply makes one and prints it once. revoked: true revokes a key permanently.\n\n" +
			"The section webhooks has names with url, token-file or token-env, ca-file, buckets, batch and format. A bucket's\n" +
			"notifications are a list of rules with webhook, events, prefix, suffix and id.\n\n" +
			"The sections users, groups, roles, policies and providers have names with owner and the settings of\n" +
			"`ashlar user create` and the related commands. The lists are allow, attach, groups, audiences, claims\n" +
			"and scopes; each replaces what is there. A document is policy, trust or document, or the same with\n" +
			"-file. A provider has ca-file, jwks-file, and client-secret-file or client-secret-env. A key can name\n" +
			"its user.\n\n" +
			"The section limits has owners, users and keys, whose entries have the settings of `ashlar limit set`.\n\n" +
			"Buckets and keys can have an owner, and either policy-file or policy, in YAML or JSON. policy: none removes it.",
		Example: "  ashlar apply setup.yaml --dry-run\n  ashlar apply setup.yaml\n  ashlar apply - --json < setup.yaml",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			a.Screen.JSON = a.Screen.JSON || asJSON
			var wanted *apply.Setup
			if args[0] == "-" {
				wanted, err = apply.Parse("standard input", a.In, apply.Surroundings{Env: a.Env})
			} else {
				wanted, err = apply.ReadFile(args[0], a.Env)
			}
			if err != nil {
				return err
			}
			own, _ := a.Key() // Opening the client reports an error.
			wanted.Source.KeyInUse, wanted.Source.Overwrites = own.ID, overwrite
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return applySetup(cmd.Context(), a, c, wanted, dryRun) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the plan, and change nothing")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "also undo changes by hand, and end what a file lacks that seems to be the wrong one")
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	return cmd
}

// applied is the JSON output of `ashlar apply`.
type applied struct {
	// Applied is false if Changes are only a plan.
	Applied  bool           `json:"applied"`
	Changes  []apply.Change `json:"changes"`
	Warnings []string       `json:"warnings,omitempty"`
	// Secrets are those of the keys that were just made.
	Secrets []apply.Secret `json:"secrets,omitempty"`
}

func applySetup(ctx context.Context, a *app.App, c *client.Client, wanted *apply.Setup, dryRun bool) error {
	plan, err := wanted.Plan(ctx, c)
	if err != nil {
		return err
	}
	out := applied{Changes: plan.Changes(), Warnings: plan.Warnings}
	switch {
	case plan.Check() != nil:
		err = protocol.Errorf(protocol.PreconditionFailed, "nothing was changed, because the plan has a refused change; its line says why, and what to do")
	case !dryRun:
		var done apply.Result
		done, err = wanted.Apply(ctx, c)
		out = applied{true, done.Changes, append(done.Warnings, apply.WarnOfEffects(ctx, c, done.Changes)...), done.Secrets}
		if len(done.Changes) > 0 {
			err = app.WithHint(err, "the printed changes were applied; run the command again to apply the rest")
		}
	}
	// Print the secrets even after an error, because they cannot be read again.
	if printed := printApplied(a, out, err == nil); err == nil {
		err = printed
	}
	return err
}

func printApplied(a *app.App, out applied, succeeded bool) error {
	if a.Screen.JSON {
		out.Changes = append([]apply.Change{}, out.Changes...)
		return a.Screen.PrintJSON(out)
	}
	for _, change := range out.Changes {
		a.Screen.Printf("%s\n", change)
	}
	a.Screen.Warn(out.Warnings...)
	switch {
	case !succeeded:
	case len(out.Changes) == 0:
		a.Screen.Printf("nothing to change\n")
	case !out.Applied:
		a.Screen.Notef("this is a dry run; nothing was changed")
	}
	return printNewSecrets(a, out.Secrets)
}

// printNewSecrets prints the keys that a setup file has made.
func printNewSecrets(a *app.App, secrets []apply.Secret) error {
	if len(secrets) == 0 {
		return nil
	}
	a.Screen.Printf("\nStore these secrets now. They are not shown again.\n\n")
	rows := [][]string{{"KEY", "ID", "SECRET"}}
	for _, s := range secrets {
		rows = append(rows, []string{text.SafeName(s.Name), s.ID, s.Secret})
	}
	return a.Screen.PrintTable(rows)
}
