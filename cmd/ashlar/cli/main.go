package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/internal/text/confignames"
	"github.com/ashlar/ashlar/protocol"
)

// Main runs the command in args and returns its exit code. SIGINT, SIGTERM and SIGHUP
// stop the command in an orderly way. A second SIGINT or SIGTERM ends the process at
// once.
func Main(cfg app.Config, args []string) int {
	nameRelease(cfg)
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	received := make(chan os.Signal, 1)
	signal.Notify(received, signals...)
	defer signal.Stop(received)
	go func() {
		select {
		case s := <-received:
			// A terminal that closes may send SIGHUP twice.
			signal.Ignore(syscall.SIGHUP)
			signal.Stop(received)
			stop(app.SignalError{Signal: s})
		case <-ctx.Done():
		}
	}()
	return Run(ctx, cfg, args)
}

// Run does the same as Main, but leaves signals alone.
func Run(ctx context.Context, cfg app.Config, args []string) int {
	confignames.KeepFlags()
	a := app.New(cfg)
	defer a.FlushOutput()
	root := Root(a)
	args = joinPastedTimes(args)
	root.SetArgs(args)
	prepare := root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, words []string) error {
		if err := reportRepeats(a, cmd, args); err != nil {
			return err
		}
		if err := refuseUnknownZone(a, args); err != nil {
			return err
		}
		return prepare(cmd, words)
	}
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		err = a.Screen.WriteError()
	}
	if err == nil {
		return app.ExitOK
	}
	err = markUsageError(cmd, err)
	if from := config.DescribeSources(cmd, err.Error()); from != "" {
		err = fmt.Errorf("%w (%s)", err, from)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = protocol.Errorf(protocol.Canceled, "stopped by a signal")
	}
	a.DetectJSON(args)
	a.PrintError(err)
	// Scripts in a unit have that variable too.
	isRole := cmd.CommandPath() == "ashlar metaserver" || cmd.CommandPath() == "ashlar blockserver"
	if socket, _ := a.Env("NOTIFY_SOCKET"); isRole && socket != "" && protocol.KindOf(err) == protocol.Removed {
		return app.ExitRemoved
	}
	return app.ExitCode(err)
}

// Root builds the whole tree of commands.
func Root(a *app.App) *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:           "ashlar",
		Short:         "A self-hosted, S3-compatible, content-addressed object store",
		Long:          introduction,
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if isCompletion(cmd) || onlyPrintsHelp(cmd) || !cmd.HasParent() && !version {
				return a.CheckOutput()
			}
			return a.ApplySettings(cmd)
		},
	}
	root.SetIn(a.In)
	root.SetOut(a.Screen.ResultWriter())
	root.SetErr(a.Err)
	a.BindFlags(root)
	root.Flags().BoolVar(&version, "version", false, "print the version of this program")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if version {
			return printVersion(a)
		}
		return cmd.Help()
	}
	addCommands(root, commandGroups(a))
	refuseUnknownWords(root)
	config.ParseAsWritten(root, a.Env)
	return root
}

func isCompletion(cmd *cobra.Command) bool {
	for c := cmd; c != nil; c = c.Parent() {
		if c.Name() == "completion" || c.Name() == cobra.ShellCompRequestCmd || c.Name() == cobra.ShellCompNoDescRequestCmd || c.Name() == "help" {
			return true
		}
	}
	return false
}
