package bucket

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func webhookSubscribeCommand(a *app.App) *cobra.Command {
	var rule client.NotificationRule
	cmd := &cobra.Command{
		Use:   "subscribe NAME BUCKET[/PREFIX]",
		Short: "Send the later changes of a bucket to a webhook",
		Long: "subscribe adds a notification rule, or replaces the one with the same webhook, prefix and suffix. It starts\n" +
			"the bucket's change feed if that is off. A key needs the verb configure.",
		Example: "  ashlar webhook subscribe thumbs photos\n  ashlar webhook subscribe thumbs photos/new/ --suffix .jpg --events 's3:ObjectCreated:*'",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParsePrefix(args[1])
			if err != nil {
				return err
			}
			rule.Webhook, rule.Prefix = args[0], o.Key
			typed := []client.NotificationRule{rule}
			if err := apply.ReadNotificationFilters(typed); err != nil {
				return err
			}
			rule = typed[0]
			var replaced []string
			err = changeNotifications(cmd, a, o.Bucket, func(rules []client.NotificationRule) ([]client.NotificationRule, error) {
				at := slices.IndexFunc(rules, func(r client.NotificationRule) bool {
					return r.Webhook == rule.Webhook && r.Prefix == rule.Prefix && r.Suffix == rule.Suffix
				})
				if at < 0 {
					return append(rules, rule), nil
				}
				replaced = rules[at].Events
				rules[at].Events = rule.Events
				return rules, nil
			})
			if err == nil {
				cmdutil.NoteDropped(a, "event pattern", replaced, rule.Events)
			}
			return err
		},
	}
	cmd.Flags().StringSliceVar(&rule.Events, "events", apply.DefaultEvents(), "the `events`, by their names in S3")
	cmd.Flags().StringVar(&rule.Suffix, "suffix", "", "only objects whose names end with this `text`")
	return cmd
}

func webhookUnsubscribeCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "unsubscribe NAME BUCKET", Short: "Stop sending the changes of a bucket to a webhook",
		Example: "  ashlar webhook unsubscribe thumbs photos", Args: cobra.ExactArgs(2),
		Long: "unsubscribe removes all rules of the bucket that name the webhook. Pending events are never sent.\nThe change feed stays on.",
		RunE: func(cmd *cobra.Command, args []string) error {
			name, bucket := args[0], cmdutil.BucketArgument(args[1:])
			return changeNotifications(cmd, a, bucket, func(rules []client.NotificationRule) ([]client.NotificationRule, error) {
				if kept := slices.DeleteFunc(rules, func(r client.NotificationRule) bool { return r.Webhook == name }); len(kept) < len(rules) {
					return kept, nil
				}
				return nil, notSubscribedError(name, bucket)
			})
		},
	}
}

func notSubscribedError(name, bucket string) error {
	return protocol.Errorf(protocol.NotFound, "bucket %s sends nothing to a webhook %s; `ashlar webhook rules %[1]s` shows its rules",
		bucket, protocol.Quote(name))
}

func webhookRulesCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "rules BUCKET", Short: "Print which events of a bucket go to which webhook", Example: "  ashlar webhook rules photos", Args: cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			return showNotifications(ctx, a, c, bucket)
		}),
	}
}

// changeNotifications reads, modifies and writes a bucket's notification rules. It fails if they are changed
// concurrently.
func changeNotifications(
	cmd *cobra.Command, a *app.App, bucket string, change func([]client.NotificationRule) ([]client.NotificationRule, error),
) error {
	ctx := cmd.Context()
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		rules, version, err := c.Notifications(ctx, bucket)
		if err == nil {
			rules, err = change(rules)
		}
		if err != nil {
			return err
		}
		setting := client.NotificationSetting(rules)
		setting.IfVersion = &version
		_, err = c.SetBucket(ctx, bucket, client.BucketChange{Settings: &client.Settings{setting}})
		if err != nil {
			return err
		}
		if !a.Screen.JSON {
			a.Screen.Notef("updated the notification rules of bucket %s", bucket)
		}
		return showNotifications(ctx, a, c, bucket)
	})
}

func showNotifications(ctx context.Context, a *app.App, c *client.Client, bucket string) error {
	rules, _, err := c.Notifications(ctx, bucket)
	for _, r := range rules {
		if s3event.AsksForReads(r.Events) {
			a.Screen.Notef("webhook %s: %s", r.Webhook, s3event.ReadsWarning)
		}
		if strings.Contains(r.Prefix+r.Suffix, "*") && !s3event.HasWildcards(r.ARN, r.Prefix, r.Suffix) {
			a.Screen.Notef("webhook %s: the * in its filter matches only a *; it is a wildcard in a rule with the ARN arn:minio:sqs::%[1]s:webhook", r.Webhook)
		}
	}
	switch {
	case err != nil:
		return err
	case a.Screen.JSON:
		return a.Screen.PrintJSON(append([]client.NotificationRule{}, rules...))
	case len(rules) == 0:
		a.Screen.Notef("bucket %s has no notification rules", bucket)
		return nil
	}
	rows := [][]string{{"WEBHOOK", "PREFIX", "SUFFIX", "EVENTS"}}
	for _, r := range rules {
		rows = append(rows, []string{
			r.Webhook, text.SafeName(cmp.Or(r.Prefix, "-")), text.SafeName(cmp.Or(r.Suffix, "-")), strings.Join(r.Events, ","),
		})
	}
	return a.Screen.PrintTable(rows)
}
