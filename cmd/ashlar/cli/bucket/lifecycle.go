package bucket

import (
	"cmp"
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// pausedLifecycle is the bit for lifecycle rules in the mask of paused background work.
const pausedLifecycle = 8

// LifecycleCommand makes `ashlar lifecycle`.
func LifecycleCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lifecycle",
		Short: "Expire objects, old versions and unfinished uploads by rules",
		Long: "A bucket's lifecycle rules say what expires, and when. They are the same that S3 clients set.\n" +
			"The leader carries them out in the background; `ashlar job list --ended` shows that work. What\n" +
			"expires goes to the bucket's trash, if it has one. Clock skew cannot make anything expire early.",
	}
	cmd.AddCommand(lifecycleSetCommand(a), lifecycleShowCommand(a), lifecycleRemoveCommand(a), lifecycleDryRunCommand(a),
		&cobra.Command{
			Use: "pause", Short: "Pause the lifecycle rules of all buckets", Example: "  ashlar lifecycle pause", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return cmdutil.ChangeWorkSettings(cmd.Context(), a, &pb.WorkSetRequest{Pause: 1 << pausedLifecycle})
			},
		},
		&cobra.Command{
			Use: "resume", Short: "Continue after a pause", Example: "  ashlar lifecycle resume", Args: cobra.NoArgs,
			Long: "resume undoes `ashlar lifecycle pause`. After a restore of metadata, `ashlar gc resume` lets the\nrules continue.",
			RunE: func(cmd *cobra.Command, _ []string) error {
				return cmdutil.ChangeWorkSettings(cmd.Context(), a, &pb.WorkSetRequest{Resume: 1 << pausedLifecycle})
			},
		},
	)
	return cmd
}

func lifecycleSetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "set BUCKET FILE", Short: "Replace the rules of a bucket", Args: cobra.ExactArgs(2),
		Long: "set replaces all rules of a bucket with those of a file. FILE - is standard input. The rules apply\n" +
			"to existing objects too, within seconds, so try them with `ashlar lifecycle dry-run` first.\n\n" +
			"The file has the JSON that aws and mc use, or a list in YAML:\n\n" +
			"  - id: logs\n    prefix: logs/\n    expire-after: 30d\n  - expire-noncurrent-after: 90d\n    keep-noncurrent: 3\n\n" +
			"A rule selects by prefix, tags, larger-than and smaller-than. Its actions are expire-after,\n" +
			"expire-on, expire-noncurrent-after, keep-noncurrent, expire-markers and abort-uploads-after.\n" +
			"enabled: false switches it off.\n\n" +
			"In a bucket with versioning, expire-after and expire-on only hide an object behind a delete marker.\n" +
			"Its space is freed by expire-noncurrent-after.",
		Example: "  ashlar lifecycle set docs rules.yaml\n  ashlar lifecycle set docs - < rules.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			rules, err := readRulesFile(a, args[1])
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				ctx, bucket := cmd.Context(), cmdutil.BucketArgument(args)
				before, _ := c.Lifecycle(ctx, bucket) // The change itself reports an error.
				if err := c.SetLifecycle(ctx, bucket, rules); err != nil {
					return err
				}
				cmdutil.NoteDropped(a, "rule", apply.ListRules(before), apply.ListRules(rules))
				noteEffects(ctx, a, c, bucket, rules)
				return printRules(a, rules.Named())
			})
		},
	}
}

func readRulesFile(a *app.App, path string) (rules lifecycle.Config, err error) {
	defer func() { err = cmp.Or(err, apply.ReadLifecyclePrefixes(rules)) }()
	if path == "-" {
		return apply.ReadLifecycle("standard input", a.In)
	}
	f, err := os.Open(path)
	if err != nil {
		return lifecycle.Config{}, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	defer f.Close()
	return apply.ReadLifecycle(path, f)
}

func noteEffects(ctx context.Context, a *app.App, c *client.Client, bucket string, rules lifecycle.Config) {
	b, err := c.Bucket(ctx, bucket)
	if err != nil {
		return
	}
	a.Screen.Warn(apply.WarnOfRules(b, rules)...)
	if b.TrashKeep == 0 && apply.DeletesData(b, rules) {
		a.Screen.Notef("%s has no trash, so what the rules delete is gone permanently; `ashlar bucket set %[1]s --trash 7d` gives you time to undo a wrong rule", bucket)
	}
}

func printRules(a *app.App, rules lifecycle.Config) error {
	if a.Screen.JSON {
		document, err := s3.FormatLifecycle(rules)
		if err != nil {
			return err
		}
		return a.Screen.PrintJSON(document)
	}
	if len(rules.Rules) == 0 {
		a.Screen.Notef("the bucket has no lifecycle rules")
		return nil
	}
	rows := [][]string{{"RULE", "STATE", "SELECTS", "DOES"}}
	for _, r := range rules.Rules {
		filter, actions := apply.DescribeRule(r)
		state := "enabled"
		if r.Disabled {
			state = "disabled"
		}
		rows = append(rows, []string{text.SafeName(r.ID), state, cmp.Or(filter, "everything"), actions})
	}
	return a.Screen.PrintTable(rows)
}

func lifecycleShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show BUCKET", Short: "Print the rules of a bucket", Args: cobra.ExactArgs(1),
		Long:    "show prints the rules of a bucket. With -o json, it prints the JSON that set, aws and mc read.",
		Example: "  ashlar lifecycle show docs\n  ashlar lifecycle show docs -o json > rules.json",
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			rules, err := c.Lifecycle(ctx, bucket)
			if err != nil {
				return err
			}
			a.Screen.Warn(apply.ReadRuleWarnings(ctx, c, bucket)...)
			return printRules(a, rules)
		}),
	}
}

func lifecycleRemoveCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "rm BUCKET", Short: "Remove all rules of a bucket", Example: "  ashlar lifecycle rm docs", Args: cobra.ExactArgs(1),
		Long: "rm removes all rules of a bucket. When it returns, nothing more expires there.",
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			rules, err := c.Lifecycle(ctx, bucket)
			if err == nil && len(rules.Rules) > 0 {
				err = c.SetLifecycle(ctx, bucket, lifecycle.Config{})
			}
			if err != nil {
				return err
			}
			cmdutil.NoteDropped(a, "rule", apply.ListRules(rules), nil)
			if len(rules.Rules) > 0 && !a.Screen.JSON {
				a.Screen.Notef("removed %s from bucket %s", text.Count(len(rules.Rules), "lifecycle rule"), bucket)
				return nil
			}
			return printRules(a, lifecycle.Config{})
		}),
	}
}
