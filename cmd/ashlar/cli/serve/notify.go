package serve

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// notifyTestTimeout is longer than the server waits for a receiver.
const notifyTestTimeout = time.Minute

func bindNotify(f *pflag.FlagSet, cfg *notify.Config) {
	f.StringArrayVar(&cfg.URLs, "notify", nil,
		"`URL` that gets a POST when a problem begins, lasts or ends: plain text for ntfy, or slack+URL or json+URL; may be repeated")
	f.StringVar(&cfg.Command, "notify-command", "", "`command` that gets the same messages as mail on standard input; it runs without a shell")
	f.DurationVar(&cfg.Every, "notify-every", 0, "`time` between two checks for problems; for tests")
	_ = f.MarkHidden("notify-every")
}

// newNotifier returns the notifier of the server that listens at address.
func newNotifier(a *app.App, cfg notify.Config, address string, logger *slog.Logger) (*notify.Notifier, error) {
	cfg.Dir, cfg.Server, cfg.Logger = a.ServerMemory(), address, logger
	return notify.New(cfg)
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
	sockets := monitor.ListRunning(a.RoleMemories()...)
	if logins := a.LocalServers(); len(logins) > 0 {
		sockets[""] = logins[0]
	}
	if len(sockets) == 0 {
		return app.WithHint(protocol.Errorf(protocol.Unavailable, "no server of this user runs on this machine"), "run this on the server's machine, as its user or as root")
	}
	var results []notify.Result
	for _, sender := range slices.Sorted(maps.Keys(sockets)) {
		own, err := sendTestMessage(ctx, sockets[sender])
		if err != nil {
			return err
		}
		for _, r := range own {
			if sender != "" {
				r.Receiver += ", from " + sender
			}
			results = append(results, r)
		}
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

func sendTestMessage(ctx context.Context, socket string) (results []notify.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, notifyTestTimeout)
	defer cancel()
	err = control.Call(ctx, socket, notify.PathTest, struct{}{}, &results)
	return results, err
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
