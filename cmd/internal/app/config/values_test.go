package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

type values struct {
	root, sub *cobra.Command
	port      int
	wait      time.Duration
	dir       string
	data      []string
	quiet     bool
	loss      bool
}

func newValues(env func(string) (string, bool)) *values {
	v := &values{root: &cobra.Command{Use: "ashlar"}, sub: &cobra.Command{Use: "dev", Run: func(*cobra.Command, []string) {}}}
	f := v.sub.Flags()
	f.IntVar(&v.port, "port", 1, "")
	f.DurationVar(&v.wait, "wait", 0, "")
	f.StringVar(&v.dir, "dir", "", "a `folder`")
	f.StringArrayVar(&v.data, "data", nil, "a `folder`")
	f.BoolVar(&v.quiet, "quiet", false, "")
	f.BoolVar(&v.loss, "accept-loss", false, "")
	v.root.AddCommand(v.sub)
	ParseAsWritten(v.root, env)
	return v
}

// TestValuesMeanTheSameEverywhere: a value has the same effect on the command line, in a
// variable and in the file.
func TestValuesMeanTheSameEverywhere(t *testing.T) {
	places := map[string]func(*values) error{
		"flags": func(v *values) error {
			return v.sub.ParseFlags([]string{"--port", "07400", "--wait", "1d", "--dir", "~/x", "--data", "~/a", "--data", "~/b=1GB", "--quiet"})
		},
		"file": func(v *values) error {
			return Apply(v.sub, Places{Env: fakeEnv(), File: writeConfigFile(t, "dev:\n  port: 07400\n  wait: 1d\n  dir: ~/x\n  data: [~/a, ~/b=1GB]\n  quiet: yes\n")})
		},
		"environment": func(v *values) error {
			return Apply(v.sub, Places{Env: fakeEnv("ASHLAR_DEV_PORT", "07400", "ASHLAR_DEV_WAIT", "1d", "ASHLAR_DEV_DIR", "~/x", "ASHLAR_DEV_DATA", "~/a,~/b=1GB", "ASHLAR_DEV_QUIET", "on")})
		},
	}
	for place, set := range places {
		v := newValues(fakeEnv("HOME", "/h"))
		if err := set(v); err != nil {
			t.Errorf("%s: %v", place, err)
		}
		if v.port != 7400 || v.wait != 24*time.Hour || v.dir != "/h/x" || !slices.Equal(v.data, []string{"/h/a", "/h/b=1GB"}) || !v.quiet {
			t.Errorf("%s: got %+v", place, v)
		}
	}
	if err := newValues(fakeEnv()).sub.ParseFlags([]string{"--dir", "~/x"}); err == nil {
		t.Error("a home folder that nobody knows was found")
	}
}

// TestConfirmingFlagsAreIgnoredElsewhere: a flag that accepts a loss is ignored in the
// environment and in the file, with a warning.
func TestConfirmingFlagsAreIgnoredElsewhere(t *testing.T) {
	for _, places := range []Places{
		{Env: fakeEnv("ASHLAR_DEV_ACCEPT_LOSS", "true")},
		{Env: fakeEnv(), File: writeConfigFile(t, "dev:\n  accept-loss: true\n")},
	} {
		v, told := newValues(fakeEnv()), ""
		places.Warn = func(text string) { told += text }
		if err := Apply(v.sub, places); err != nil || v.loss || !strings.Contains(told, "--accept-loss is taken from the command line only") {
			t.Errorf("%v, accepted %v, told %q", err, v.loss, told)
		}
	}
	v := newValues(fakeEnv())
	quiet := Places{Env: fakeEnv("ASHLAR_DEV_ACCEPT_LOSS", "false"), Warn: func(text string) { t.Errorf("told %q of what changes nothing", text) }}
	if err := Apply(v.sub, quiet); err != nil {
		t.Error(err)
	}
	if err := v.sub.ParseFlags([]string{"--accept-loss"}); err != nil || !v.loss {
		t.Errorf("on the command line: %v, accepted %v", err, v.loss)
	}
}

func TestPlainCopiesNeedTheCommandLine(t *testing.T) {
	for name, want := range map[string]bool{"plain": true, "allow-unencrypted": true, "disks-are-encrypted": false} {
		if IsConfirmation(&pflag.Flag{Name: name}) != want {
			t.Errorf("--%s is a confirmation: %t", name, !want)
		}
	}
}

func TestGiven(t *testing.T) {
	v := newValues(fakeEnv())
	if err := Apply(v.sub, Places{Env: fakeEnv("ASHLAR_DEV_PORT", "5")}); err != nil {
		t.Fatal(err)
	}
	if !IsGiven(v.sub, "port") || IsGiven(v.sub, "wait") {
		t.Error("a value of the environment is not known as given")
	}
}

func TestMistypedVariables(t *testing.T) {
	v, told := newValues(fakeEnv()), ""
	WarnOfMistyped(v.root, []string{"ASHLAR_DEV_PROT=1", "ASHLAR_DEV_PORT=1", "ASHLAR_CONFIG=x", "ASHLAR_BIN=x", "DEV_PROT=1", "ASHLAR_SOMETHING_ELSE=1"}, func(text string) { told += text + "\n" })
	if told != "ASHLAR_DEV_PROT is not a setting; did you mean ASHLAR_DEV_PORT?\n" {
		t.Errorf("told %q", told)
	}
}

func TestBlame(t *testing.T) {
	v := newValues(fakeEnv())
	if err := Apply(v.sub, Places{Env: fakeEnv("ASHLAR_DEV_DIR", "/srv/x", "ASHLAR_DEV_QUIET", "true", "ASHLAR_DEV_DATA", "a,elsewhere")}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"--dir is wrong":             "--dir comes from environment ASHLAR_DEV_DIR",
		"--directory, true":          "",
		"/srv/x: permission denied":  "--dir comes from environment ASHLAR_DEV_DIR",
		"elsewhere is no folder":     "--data comes from environment ASHLAR_DEV_DATA",
		`"a" is no folder`:           "--data comes from environment ASHLAR_DEV_DATA",
		"a thing that has no source": "",
	} {
		if got := DescribeSources(v.sub, text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestDurationFlagRefusesLoneMinutes(t *testing.T) {
	for input, want := range map[string]bool{"6m": true, "0h6m": false, "6mo": false} {
		cmd := &cobra.Command{Use: "ashlar"}
		cmd.Flags().Duration("trash", time.Hour, "")
		ParseAsWritten(cmd, fakeEnv())
		if err := cmd.ParseFlags([]string{"--trash", input}); err != nil {
			t.Fatal(err)
		}
		if err := RefuseAmbiguous(cmd); (err != nil) != want {
			t.Errorf("--trash %s: %v", input, err)
		}
	}
}
