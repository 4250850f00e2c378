package cmdutil

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// FilterHelp describes --include and --exclude in a command's help.
const FilterHelp = "--include and --exclude choose names by rclone's patterns: `*.jpg` matches at any depth, `/a.txt` only at\n" +
	"the top, and `cache/` a folder with all below it. The last pattern that matches decides. If the first is\n" +
	"--include, names that match no pattern are left out."

// FilterFlags holds --include and --exclude, which select the files or objects that a command works on, and --dry-run.
type FilterFlags struct {
	Filter filter.Filter
	DryRun bool
}

// Bind adds the filter flags and --dry-run. when is the prefix of their help texts.
func (f *FilterFlags) Bind(cmd *cobra.Command, when string) {
	f.BindFilter(cmd, when)
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, when+"change nothing, and print what would be done")
}

// BindFilter adds the filter flags without --dry-run.
func (f *FilterFlags) BindFilter(cmd *cobra.Command, when string) {
	cmd.Flags().Var(&patternsValue{filter: &f.Filter, includes: true}, "include", when+"include names that match this `pattern`; may be repeated")
	cmd.Flags().Var(&patternsValue{filter: &f.Filter}, "exclude", when+"exclude names that match this `pattern`; may be repeated")
}

// IsUsed reports whether a filter or a dry run is set. The command must then list the objects itself, because
// server-side jobs support neither.
func (f *FilterFlags) IsUsed() bool { return f.DryRun || !f.Filter.IsEmpty() }

// Check rejects flags that the command would otherwise ignore.
func (f *FilterFlags) Check(cmd *cobra.Command, recursive bool) error {
	switch {
	case !recursive && f.DryRun:
		return protocol.Errorf(protocol.InvalidArgument, "--dry-run works only with -r and a folder; add -r, or leave out --dry-run")
	case !recursive && (cmd.Flags().Changed("include") || cmd.Flags().Changed("exclude")):
		return protocol.Errorf(protocol.InvalidArgument, "--include and --exclude work only with -r and a folder; add -r, or leave them out")
	case f.IsUsed() && cmd.Flag("no-wait") != nil:
		return config.RefuseSwitch(cmd, "no-wait", "does not work with --include, --exclude or --dry-run, because they start no job")
	}
	return nil
}

// Configure returns a transfer configuration that shows progress on the terminal. The caller must stop its progress
// bar.
func (f *FilterFlags) Configure(a *app.App, label string) transfer.Config {
	p := &terminal.Progress{}
	if !f.DryRun {
		p = a.Screen.ShowProgress(label, 0)
	}
	return transfer.Config{
		Parallel: transfer.DefaultParallel, Progress: p, Filter: f.Filter, DryRun: f.DryRun,
		Failed:  func(name string, err error) { p.Notef(a.Screen, "ashlar: %s: %s", text.SafeName(name), err) },
		Note:    func(name, what string) { p.Notef(a.Screen, "ashlar: %s: %s", text.SafeName(name), what) },
		Planned: func(s transfer.Step) { PrintStep(a, s) },
	}
}

// PrintStep prints one action, such as a copy or a delete, that a dry run would take.
func PrintStep(a *app.App, s transfer.Step) {
	_ = a.Screen.PrintLine(s, "would %s %s", s.Action, text.SafeName(cmp.Or(s.Name, "./")))
}

// patternsValue is the flag value of --include or --exclude. Both flags append to one filter, because the order of the
// patterns matters.
type patternsValue struct {
	filter   *filter.Filter
	includes bool
	texts    []string
}

func (v *patternsValue) Set(text string) error { return v.addWith(v.filter.Add, text) }

func (v *patternsValue) addWith(add func(text string, includes bool) error, text string) error {
	if err := add(text, v.includes); err != nil {
		return errors.New(protocol.AsError(err).Detail)
	}
	v.texts = append(v.texts, text)
	return nil
}

// Replace receives the patterns from the environment or the configuration file, which apply only if the command line
// has none.
func (v *patternsValue) Replace(texts []string) (err error) {
	for _, text := range texts {
		err = errors.Join(err, v.addWith(v.filter.AddDefault, text))
	}
	return err
}

func (v *patternsValue) Append(text string) error { return v.Set(text) }
func (v *patternsValue) GetSlice() []string       { return v.texts }
func (v *patternsValue) String() string           { return strings.Join(v.texts, ",") }
func (v *patternsValue) Type() string             { return "stringArray" }
