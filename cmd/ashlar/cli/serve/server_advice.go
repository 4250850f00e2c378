package serve

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// unrepeatedFlags are for one start only, or may have a secret.
var unrepeatedFlags = []string{
	"token", "lost", "restore-from", "restore-generation", "recovery-key-file", "old-root-key-file", "root-key-command", "notify", "notify-command",
	"bootstrap", "recover-from-survivor",
}

// place returns how the reader of this server's advice starts it, and opens its folders.
func (f *serverFlags) place(cmd *cobra.Command, a *app.App, args []string) advice.Place {
	p := findPlace(cmd, a, f.rootKey, args)
	if f.minio != nil {
		p.ServerArgs = nil
	}
	return p
}

func findPlace(cmd *cobra.Command, a *app.App, rootKey atrest.Settings, args []string) advice.Place {
	p := advice.OfServer(a.Env)
	switch key := rootKey.WithCredential(a.Env); {
	case key.File != "":
		p.KeyFlags = append([]string{"--root-key-file"}, monitor.MakeAbsolute([]string{key.File})...)
	case len(strings.Fields(key.Command)) == 1: // arguments may be secret
		p.KeyFlags = []string{"--root-key-command", key.Command}
	}
	// No command is better than one that starts the server with other settings.
	changed := cmd.Flags().Changed
	if !changed("notify") && !changed("notify-command") && (p.KeyFlags != nil || !changed("root-key-command")) {
		p.ServerArgs = repeatArguments(cmd, args)
	}
	return p
}

// repeatArguments returns the arguments of this server for any working directory, with the settings from the
// environment and the file. A Place adds the flags of the root key.
func repeatArguments(cmd *cobra.Command, folders []string) []string {
	return slices.Concat([]string{cmd.Name()}, monitor.MakeAbsolute(folders), repeatFlags(cmd, cmd.LocalFlags()))
}

func repeatFlags(cmd *cobra.Command, flags *pflag.FlagSet) (words []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if !config.IsGiven(cmd, f.Name) || config.IsConfirmation(f) || slices.Contains(unrepeatedFlags, f.Name) || f.Name == "root-key-file" {
			return
		}
		values := []string{f.Value.String()}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		if kind, _ := pflag.UnquoteUsage(f); kind == "file" || kind == "folder" {
			values = makePathsAbsolute(values)
		}
		switch {
		case f.Value.Type() == "stringArray":
			for _, value := range values {
				words = append(words, "--"+f.Name, value)
			}
		case f.NoOptDefVal == "":
			words = append(words, "--"+f.Name, strings.Join(values, ","))
		case f.NoOptDefVal == f.Value.String():
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+strings.Join(values, ","))
		}
	})
	return words
}

// addSteps gives the error of a server its choices or its diagnosis as the hint.
func addSteps(err error) error {
	if refusal, ok := errors.AsType[*movein.Refusal](err); ok && len(refusal.Choices) > 0 {
		return app.WithHint(err, "your choices:\n  - "+strings.Join(refusal.Choices, "\n  - "))
	}
	failure, ok := errors.AsType[*server.Failure](err)
	if !ok || len(failure.Causes()) == 0 {
		return err
	}
	lines := []string{"`ashlar doctor` finds:"}
	for _, f := range report.FindingsOf(failure.Causes()) {
		lines = append(lines, f.Lines()...)
	}
	return app.WithHint(err, strings.Join(lines, "\n"))
}
