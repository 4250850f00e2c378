package bucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WebhookCommand makes `ashlar webhook`.
func WebhookCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "webhook",
		Short: "Send event notifications of buckets to HTTP endpoints",
		Long: "An operator registers an address with `set`. Buckets then subscribe to it, here or with S3's\n" +
			"PutBucketNotificationConfiguration. The leading metaserver posts each event in S3's JSON: in the\n" +
			"order of its bucket, with retries until the receiver responds with a status of 2xx.",
	}
	cmd.AddCommand(
		webhookSetCommand(a), webhookListCommand(a), webhookSubscribeCommand(a), webhookRulesCommand(a),
		webhookUnsubscribeCommand(a), webhookSkipCommand(a), webhookRemoveCommand(a),
	)
	return cmd
}

func webhookSetCommand(a *app.App) *cobra.Command {
	var tokenFile, caFile, batch, format string
	var buckets []string
	cmd := &cobra.Command{
		Use:   "set NAME URL",
		Short: "Register an address for events, or change it",
		Long: "set registers a webhook. For one that exists, it changes what you give and keeps the rest. Only its\n" +
			"token does not follow it to another scheme, host or port.\n\n" +
			"Pending events go to the new address. Every metaserver must be able to reach the URL.",
		Example: "  ashlar webhook set thumbs https://app.example/events --token-file token.txt --buckets 'photos-*'",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			w := &pb.Webhook{Name: args[0], Url: args[1], Buckets: buckets}
			q, given := &pb.WebhookSetRequest{Webhook: w}, cmd.Flags().Changed
			if w.Batch, err = apply.ParseBatch(batch); err != nil {
				return protocol.Errorf(protocol.InvalidArgument, "--batch must be %w", err)
			}
			if w.MinioFormat, err = apply.ParseFormat(format); err != nil {
				return protocol.Errorf(protocol.InvalidArgument, "--format must be %w", err)
			}
			if given("buckets") && len(buckets) == 0 {
				return protocol.Errorf(protocol.InvalidArgument, "--buckets is empty; give '*' to allow all buckets")
			}
			if given("token-file") && tokenFile != "none" {
				q.Token, err = keyfile.ReadSecret(tokenFile)
			}
			if given("ca-file") && caFile != "none" && err == nil {
				w.Ca, err = apply.ReadCA(caFile)
			}
			if err != nil {
				return err
			}
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, operator *admin.Client) error {
				q, err := apply.WebhookChange{WebhookSetRequest: q, Names: given}.Complete(ctx, operator)
				if err != nil {
					return err
				}
				resp, err := operator.SetWebhook(ctx, q)
				if err != nil {
					return err
				}
				if resp.GetTokenChanged() && q.KeepToken {
					a.Screen.Notef("the webhook's token is not sent to the new address; --token-file gives it one")
				}
				cmdutil.NoteDropped(a, "bucket pattern", resp.GetBefore().GetBuckets(), q.Webhook.Buckets)
				return showWebhooks(ctx, a, operator, w.Name)
			})
		},
	}
	cmd.Flags().StringVar(&tokenFile, "token-file", "", "`file` with a bearer token for the header Authorization, or none")
	cmd.Flags().StringVar(&caFile, "ca-file", "", "`file` with the certificate authority (CA) of the URL, in PEM; none, the default, means the system's")
	cmd.Flags().StringSliceVar(&buckets, "buckets", nil, "the `buckets` that may subscribe, with * as a trailing wildcard; the default is all")
	cmd.Flags().StringVar(&batch, "batch", "1", "maximum number of `events` in one request")
	cmd.Flags().StringVar(&format, "format", "s3", "`format` of the records: s3, or minio for a receiver that was written for MinIO")
	return cmd
}

func webhookListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the webhooks, with their pending events and errors", Example: "  ashlar webhook list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, operator *admin.Client) error {
				return showWebhooks(ctx, a, operator, "")
			})
		},
	}
}

func webhookRemoveCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "rm NAME", Short: "Remove a webhook that no bucket uses", Example: "  ashlar webhook rm thumbs", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, operator *admin.Client) error {
				if _, _, err := findWebhook(ctx, operator, args[0]); err != nil {
					return err
				}
				if err := operator.RemoveWebhook(ctx, args[0]); err != nil {
					return err
				}
				a.Screen.Notef("removed webhook %s", args[0])
				return showWebhooks(ctx, a, operator, "")
			})
		},
	}
}

func webhookSkipCommand(a *app.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "skip NAME BUCKET",
		Short: "Skip an event that a receiver keeps refusing",
		Long: "Events are sent in order, so one that is always refused blocks all later ones of its bucket. skip\n" +
			"drops the events of the request that has failed. They are never sent. The audit log records that.",
		Example: "  ashlar webhook skip thumbs photos\n  ashlar webhook skip thumbs photos --all",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, bucket := args[0], cmdutil.BucketArgument(args[1:])
			return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, operator *admin.Client) error {
				w, upto, err := findWebhook(ctx, operator, name)
				if err != nil {
					return err
				}
				at := slices.IndexFunc(w.GetDeliveries(), func(d *pb.DeliveryInfo) bool { return d.GetBucket() == bucket })
				if at < 0 {
					return notSubscribedError(name, bucket)
				}
				if !all {
					upto = w.GetDeliveries()[at].GetFailed()
				}
				if upto == nil {
					return protocol.Errorf(protocol.PreconditionFailed,
						"no request to the webhook %s is failing for bucket %s; --all drops all pending events", name, bucket)
				}
				if err := operator.SkipEvents(ctx, name, bucket, upto); err != nil {
					return err
				}
				return showWebhooks(ctx, a, operator, name)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "drop all pending events")
	return cmd
}

// findWebhook returns the named webhook and the current version of the cluster's metadata.
func findWebhook(ctx context.Context, operator *admin.Client, name string) (*pb.WebhookInfo, *pb.Version, error) {
	list, err := operator.Webhooks(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, w := range list.GetWebhooks() {
		if w.GetWebhook().GetName() == name {
			return w, list.GetVersion(), nil
		}
	}
	return nil, nil, protocol.Errorf(protocol.NotFound, "there is no webhook %s; `ashlar webhook list` shows all", protocol.Quote(name))
}

// showWebhooks prints the webhook with this name, or all.
func showWebhooks(ctx context.Context, a *app.App, operator *admin.Client, name string) error {
	list, err := operator.Webhooks(ctx)
	if err != nil {
		return err
	}
	all := []report.Webhook{}
	webhooks, deliveries := [][]string{{"NAME", "URL", "FORMAT", "TOKEN", "FOR BUCKETS", "ARN"}}, [][]string{{"WEBHOOK", "BUCKET", "GAPS", "STATE"}}
	for _, info := range list.GetWebhooks() {
		w := report.WebhookOf(info)
		if name != "" && w.Name != name {
			continue
		}
		all, webhooks = append(all, w), append(webhooks, []string{
			w.Name, text.SafeName(w.URL), w.Format, cmdutil.YesNo(w.HasToken), cmp.Or(strings.Join(w.Buckets, ","), "*"), w.ARN,
		})
		for _, d := range w.Deliveries {
			deliveries = append(deliveries, []string{w.Name, d.Bucket, fmt.Sprint(d.Gaps), describeDelivery(d)})
			if d.AsksForReads {
				a.Screen.Notef("webhook %s of bucket %s: %s", w.Name, d.Bucket, s3event.ReadsWarning)
			}
		}
	}
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSON(all)
	case len(all) == 0:
		a.Screen.Notef("there are no webhooks; `ashlar webhook set NAME URL` registers one")
		return nil
	}
	if err := a.Screen.PrintTable(webhooks); err != nil || len(deliveries) == 1 {
		return err
	}
	a.Screen.Printf("\n")
	return a.Screen.PrintTable(deliveries)
}

func describeDelivery(d report.Delivery) string {
	if d.BehindEvents == 0 {
		return "up to date"
	}
	line := fmt.Sprintf("%s behind, since %s", text.Count(d.BehindEvents, "event"), text.Time(d.BehindSince.Local()))
	if d.Failure != "" {
		line += ": " + d.Failure
	}
	return line
}
