package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/protocol"
)

const groupAnnotation = "group"

// onlyPrintsHelp reports whether c merely groups subcommands, as `ashlar node` does. Having subcommands is not enough:
// `ashlar s3` has one, but also runs a gateway.
func onlyPrintsHelp(c *cobra.Command) bool { return c.Annotations[groupAnnotation] != "" }

// takesOnlyCommands reports whether a word after c must be a subcommand. `ashlar export TARGET` has both.
func takesOnlyCommands(c *cobra.Command) bool {
	return c.HasSubCommands() && c.Use == c.Name()
}

// refuseUnknownWords lets every group of commands, such as `ashlar node`, refuse an unknown
// command and suggest the right one. Without a command it prints its help.
func refuseUnknownWords(root *cobra.Command) {
	root.SetFlagErrorFunc(explainFlagError)
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		if takesOnlyCommands(c) {
			c.Args = func(cmd *cobra.Command, args []string) error {
				if len(args) == 0 {
					return nil
				}
				return unknownCommand(cmd, args)
			}
			if c.RunE == nil {
				c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
				c.Annotations = map[string]string{groupAnnotation: "true"}
			}
		} else {
			check := c.Args
			c.Args = func(cmd *cobra.Command, args []string) error {
				if check != nil && check(cmd, args) != nil {
					return wrongCount(cmd, args, check)
				}
				return refuseEmptyWords(cmd, args)
			}
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(root)
}

func helpCommand(describeAll func() string) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND... | all]",
		Short: "Describe a command with all its flags, or list all commands",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) (words []string, _ cobra.ShellCompDirective) {
			at, err := findCommand(cmd.Root(), args)
			if err != nil {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			if words = availableCommands(at); len(args) == 0 {
				words = append(words, allTopic)
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] == allTopic {
				cmd.Print(describeAll())
				return nil
			}
			at, err := findCommand(cmd.Root(), args)
			if err != nil {
				return err
			}
			if !at.HasParent() {
				return at.Help()
			}
			cmd.Print(describeCommand(at, nil))
			return nil
		},
	}
}

// findCommand returns the command that words name, starting from c.
func findCommand(c *cobra.Command, words []string) (*cobra.Command, error) {
	for i, word := range words {
		next := (*cobra.Command)(nil)
		for _, sub := range c.Commands() {
			if sub.Name() == word {
				next = sub
			}
		}
		if next == nil {
			return nil, unknownCommand(c, words[i:])
		}
		c = next
	}
	return c, nil
}

func availableCommands(c *cobra.Command) (names []string) {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			names = append(names, sub.Name())
		}
	}
	return names
}

// unknownCommand refuses the first of the words that follow c.
func unknownCommand(c *cobra.Command, words []string) error {
	word := words[0]
	if help := findCommandHint(c, words); help != "" {
		return protocol.Errorf(protocol.InvalidArgument, "unknown command %s for `%s`: %s", protocol.Quote(word), c.CommandPath(), help)
	}
	meant := ""
	if near := spell.Nearest(word, availableCommands(c), nil); near != "" {
		meant = c.CommandPath() + " " + near
	} else if paths := findElsewhere(c.Root(), word); len(paths) == 1 {
		meant = paths[0]
	}
	list := c.CommandPath() + " --help"
	if !c.HasParent() {
		list = c.Name() + " help " + allTopic
	}
	return protocol.Errorf(protocol.InvalidArgument, "unknown command %s for `%s`; %ssee `%s`",
		protocol.Quote(word), c.CommandPath(), suggestionText(meant), list)
}

// findElsewhere returns the paths of all commands below c that have this name.
func findElsewhere(c *cobra.Command, name string) (paths []string) {
	for _, sub := range c.Commands() {
		if sub.Name() == name && sub.IsAvailableCommand() {
			paths = append(paths, sub.CommandPath())
		}
		paths = append(paths, findElsewhere(sub, name)...)
	}
	return paths
}

// suggestionText returns a question that suggests a command, or "" without a suggestion.
func suggestionText(meant string) string {
	if meant == "" {
		return ""
	}
	return "did you mean `" + meant + "`? Otherwise "
}

// explainFlagError explains an error in a flag of the command line.
func explainFlagError(c *cobra.Command, err error) error {
	if words := c.Flags().Args(); takesOnlyCommands(c) && len(words) > 0 {
		// The flag belongs to a command whose name was mistyped.
		return unknownCommand(c, words)
	}
	var (
		unknown *pflag.NotExistError
		invalid *pflag.InvalidValueError
		meant   string
	)
	text := err.Error()
	switch {
	case errors.As(err, &unknown) && findFlagHint(c, typedFlag(unknown)) != "":
		text += "; " + findFlagHint(c, typedFlag(unknown))
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() == "":
		meant = nearestFlag(c, strings.TrimPrefix(typedFlag(unknown), "--"))
	case errors.As(err, &unknown) && strings.Trim(unknown.GetSpecifiedShortnames(), "0123456789.") == "":
		text = fmt.Sprintf("-%s is read as a flag; write -- before an argument that begins with \"-\"", unknown.GetSpecifiedShortnames())
	case errors.As(err, &invalid):
		text = "--" + invalid.GetFlag().Name + ": " + config.ExplainBadValue(invalid.GetFlag(), invalid.GetValue(), invalid.Unwrap()).Error()
	}
	return protocol.Errorf(protocol.InvalidArgument, "%s; %ssee `%s --help`", text, suggestionText(meant), c.CommandPath())
}

// typedFlag returns an unknown flag with its dashes, and without its value.
func typedFlag(unknown *pflag.NotExistError) string {
	name, _, _ := strings.Cut(unknown.GetSpecifiedName(), "=")
	if unknown.GetSpecifiedShortnames() != "" {
		return "-" + name
	}
	return "--" + name
}

// nearestFlag returns the flag of c that name was probably meant to be, or "".
func nearestFlag(c *cobra.Command, name string) string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !config.GivesUpData(f.Name) {
			names = append(names, f.Name)
		}
	})
	near := spell.Nearest(name, names, func(name string) bool { return config.IsConfirmation(c.Flags().Lookup(name)) })
	if near == "" {
		return ""
	}
	return "--" + near
}

// wrongCount returns an error that says whether there are too few or too many arguments. check is the validator that
// rejected them.
func wrongCount(cmd *cobra.Command, args []string, check cobra.PositionalArgs) error {
	takes := func(n int) bool { return check(cmd, make([]string, n)) == nil }
	switch {
	case len(args) == 0 || takes(len(args)+1):
		return usageError(cmd, "too few arguments")
	case findCommandHint(cmd, args) != "":
		return protocol.Errorf(protocol.InvalidArgument, "too many arguments; %s", findCommandHint(cmd, args))
	case takes(0) && !takes(1):
		return usageError(cmd, "the command takes no arguments")
	default:
		return usageError(cmd, "too many arguments (a name with spaces needs quotes)")
	}
}

// refuseEmptyWords refuses empty arguments. They usually come from variables that are not
// set, and no command has a use for them.
func refuseEmptyWords(cmd *cobra.Command, args []string) error {
	for i, arg := range args {
		if arg == "" {
			return protocol.Errorf(protocol.InvalidArgument, "argument %d of `%s` is empty; write `%s`", i+1, cmd.CommandPath(), usageOf(cmd))
		}
	}
	return nil
}

// markUsageError turns cobra's errors about flags that exclude each other into
// InvalidArgument.
func markUsageError(cmd *cobra.Command, err error) error {
	_, group, found := strings.Cut(err.Error(), "none of the others can be; [")
	if !found {
		return err
	}
	names, _, _ := strings.Cut(group, "]")
	return usageError(cmd, "--"+strings.ReplaceAll(names, " ", " and --")+" cannot be used together")
}

// usageError refuses a command line and shows how to write it.
func usageError(cmd *cobra.Command, problem string) error {
	return protocol.Errorf(protocol.InvalidArgument, "%s; write `%s`, and see `%s --help`", problem, usageOf(cmd), cmd.CommandPath())
}

func usageOf(cmd *cobra.Command) string { return strings.TrimSuffix(cmd.UseLine(), " [flags]") }
