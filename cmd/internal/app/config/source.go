package config

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/protocol"
)

// confirming lists the flags that accept data loss, disable a protection or cannot be undone. Flags that begin with
// accept-, force-, ignore- or bypass- are treated the same without being listed.
var confirming = []string{
	"yes", "force", "format", "replace", "replace-running-cluster", "version-id", "all-versions",
	"all", "lock", "delete", "overwrite", "forget", "start-over", "rejoin", "at", "snapshots", "revoke-keys",
	"encryption", "plain", "without-secrets", "of-generation", "allow-unencrypted", "accept-wider-access", "no-policy", "break-lock",
}

// IsConfirmation reports whether f accepts a loss or switches off a protection. Such a
// flag works only on the command line, because a variable is set once and would then
// confirm every later command. The name of the flag decides, so new flags are covered
// too.
func IsConfirmation(f *pflag.Flag) bool {
	first, _, more := strings.Cut(f.Name, "-")
	return slices.Contains(confirming, f.Name) || more && (first == "accept" || first == "force" || first == "ignore" || first == "bypass")
}

// losing lists the flags that delete, overwrite or give up data, beside those whose first word says so.
var losing = []string{
	"all-versions", "break-lock", "delete", "forget", "format", "lost", "overwrite", "prune-only", "purge", "rebuild-catalog",
	"recover-from-survivor", "rejoin", "restore-from", "start-over", "yes",
}

// GivesUpData reports whether the flag with this name or configuration key can cost data. No suggestion may lead to it.
func GivesUpData(key string) bool {
	name := key[strings.LastIndex(key, ".")+1:]
	first, _, _ := strings.Cut(name, "-")
	return slices.Contains(losing, name) || slices.Contains([]string{"accept", "bypass", "force", "ignore", "replace", "without"}, first)
}

// isDefault reports whether the values are the same as the default.
func isDefault(values []string, byDefault string) bool {
	return len(values) == 1 && (values[0] == byDefault || yesAndNo[strings.ToLower(values[0])] == byDefault)
}

// sourceKey is the annotation of a flag that says where its value came from.
const sourceKey = "ashlar-source"

func recordSource(f *pflag.Flag, source string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[sourceKey] = []string{source}
}

// sourceOf returns the file or variable that set f, or "".
func sourceOf(f *pflag.Flag) string { return strings.Join(f.Annotations[sourceKey], "") }

// IsGiven reports whether the flag was set anywhere: on the command line, in the
// environment or in the file.
func IsGiven(cmd *cobra.Command, name string) bool {
	f := cmd.Flags().Lookup(name)
	return f != nil && (f.Changed || sourceOf(f) != "")
}

// IsTurnedOff reports whether a boolean flag was set to false, and not just left out.
func IsTurnedOff(cmd *cobra.Command, name string) bool {
	return IsGiven(cmd, name) && cmd.Flags().Lookup(name).Value.String() == "false"
}

// RefuseSwitch handles a boolean flag that does not apply to these arguments. It returns InvalidArgument with why if
// the command line set the flag. A value from the environment or the file is a default for other invocations, so the
// flag is just turned off.
func RefuseSwitch(cmd *cobra.Command, name, why string) error {
	f := cmd.Flags().Lookup(name)
	if f.Changed && f.Value.String() == "true" {
		return protocol.Errorf(protocol.InvalidArgument, "--%s %s", name, why)
	}
	return f.Value.Set("false")
}

// DescribeSources explains an error whose text mentions flags: it returns which file or
// variable set them. Flags that were set on the command line are left out.
func DescribeSources(cmd *cobra.Command, text string) string {
	var out []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		source := sourceOf(f)
		if source != "" && !f.Changed && !strings.Contains(text, source) && mentionsFlag(text, f) {
			out = append(out, "--"+f.Name+" comes from "+source)
		}
	})
	return strings.Join(out, ", ")
}

// mentionsFlag reports whether text contains the name of f or its value. A value counts
// only if it is long enough not to be confused with other words.
func mentionsFlag(text string, f *pflag.Flag) bool {
	for rest, found := text, true; found; {
		_, rest, found = strings.Cut(rest, "--"+f.Name)
		if found && (rest == "" || !strings.ContainsRune("-abcdefghijklmnopqrstuvwxyz", rune(rest[0]))) {
			return true
		}
	}
	values := []string{f.Value.String()}
	if many, ok := f.Value.(pflag.SliceValue); ok {
		values = many.GetSlice()
	} else if f.Value.Type() != "string" {
		return false
	}
	const telling = 6
	return slices.ContainsFunc(values, func(v string) bool {
		return len(v) >= telling && strings.Contains(text, v) || v != "" && strings.Contains(text, protocol.Quote(v))
	})
}
