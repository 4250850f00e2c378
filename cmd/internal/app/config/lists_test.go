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

func TestListsInOneValueAreRefused(t *testing.T) {
	for arg, want := range map[string]bool{
		"--tag=a=1": false, "--tag=a=1,b=2": true, "--exclude=*.{a,b}": false, `--exclude=a\,b`: false, "--exclude=My *": false, "--exclude=tmp/,cache/": true, "--exclude=*.a *.b": true,
		"--tag=literal:a=1,b=2": false, "--include=logs-*": false, "--include=docs,logs-*": true, "--include=docs/*.tmp": true,
	} {
		cmd := &cobra.Command{}
		cmd.Flags().StringArray("tag", nil, "`KEY=VALUE`")
		cmd.Flags().StringArray("exclude", nil, "`pattern`")
		cmd.Flags().StringArray("include", nil, "`BUCKET`")
		err := cmd.ParseFlags([]string{arg})
		if refusal := RefuseAmbiguous(cmd); err != nil || (refusal != nil) != want {
			t.Errorf("%s: %v, %v", arg, refusal, err)
		}
	}
}
