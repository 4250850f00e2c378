package serve

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func bindNotify(f *pflag.FlagSet, cfg *notify.Config) {
	f.StringArrayVar(&cfg.URLs, "notify", nil,
		"`URL` that gets a POST when a problem begins, lasts or ends: plain text for ntfy, or slack+URL or json+URL; may be repeated")
	f.StringVar(&cfg.Command, "notify-command", "", "`command` that gets the same messages as mail on standard input; it runs without a shell")
	f.DurationVar(&cfg.Every, "notify-every", 0, "`time` between two checks for problems; for tests")
	_ = f.MarkHidden("notify-every")
}

// NotifyCommand returns `ashlar notify`.
func NotifyCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{Use: "notify", Short: "Test the notifications about problems"}
	cmd.AddCommand(&cobra.Command{
		Use:   "test",
		Short: "Make the servers on this machine send a test message",
		Long: "test makes each running server, metaserver, blockserver and gateway of this machine send a message to the\n" +
			"receivers of its --notify and --notify-command. So it also tests their users, network and sandboxes. It\n" +
			"needs no login and no quorum, and fails unless every receiver accepts the message.",
		Example: "  ashlar notify test",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return testReceivers(cmd.Context(), a) },
	})
	return cmd
}

func testReceivers(ctx context.Context, a *app.App) error {
	results, err := server.SendTestMessages(ctx, a)
	if err != nil {
		return err
	}
	if len(results) == 0 {
		return protocol.Errorf(protocol.InvalidArgument, "the running server has no receiver; restart it with --notify URL or --notify-command")
	}
	if err := printResults(a, results); err != nil {
		return err
	}
	if slices.ContainsFunc(results, func(r notify.Result) bool { return r.Error != "" }) {
		return app.WithHint(protocol.Errorf(protocol.Unavailable, "a receiver has not accepted the test message"),
			"repair the receiver, or correct its setting and restart the server")
	}
	return nil
}

func printResults(a *app.App, results []notify.Result) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(results)
	}
	for _, r := range results {
		if r.Error == "" {
			a.Screen.Printf("sent    %s\n", text.SafeName(r.Receiver))
		} else {
			a.Screen.Printf("FAILED  %s: %s\n", text.SafeName(r.Receiver), text.SafeName(r.Error))
		}
		if r.Output != "" {
			a.Screen.Printf("        %s\n", text.SafeName(r.Output))
		}
	}
	return nil
}
