package config

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

func TestListsAsWritten(t *testing.T) {
	for _, text := range []string{"a,b", "a, b", "a b", "a\nb\n", " a,\r\nb,"} {
		for _, fromEnv := range []bool{false, true} {
			cmd := &cobra.Command{Use: "ashlar"}
			peers := cmd.PersistentFlags().StringSlice("peers", []string{"default"}, "`hosts`")
			env := func(string) (string, bool) { return text, fromEnv }
			ParseAsWritten(cmd, env)
			err := Apply(cmd, Places{Env: env})
			if !fromEnv {
				err = cmd.ParseFlags([]string{"--peers", text})
			}
			if err != nil || !slices.Equal(*peers, []string{"a", "b"}) {
				t.Errorf("%q, from the environment: %t: %q, %v", text, fromEnv, *peers, err)
			}
		}
	}
}

func TestWarnOfLists(t *testing.T) {
	for arg, want := range map[string]int{
		"--tag=a=1": 0, "--tag=a=1,b=2": 1, "--exclude=*.{a,b}": 0, `--exclude=a\,b`: 0, "--exclude=My *": 0, "--exclude=tmp/,cache/": 1, "--exclude=*.a *.b": 1,
		"--include=logs-*": 0, "--include=docs,logs-*": 1, "--include=docs/*.tmp": 1,
	} {
		cmd, got := &cobra.Command{}, 0
		cmd.Flags().StringArray("tag", nil, "`KEY=VALUE`")
		cmd.Flags().StringArray("exclude", nil, "`pattern`")
		cmd.Flags().StringArray("include", nil, "`BUCKET`")
		err := cmd.ParseFlags([]string{arg})
		if WarnOfLists(cmd, func(string) { got++ }); err != nil || got != want {
			t.Errorf("%s: %d warnings, %v", arg, got, err)
		}
	}
}
