package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commonFlags lists the flags that --help shows, for commands that have many. `ashlar help COMMAND` shows all.
var commonFlags = map[string][]string{
	"ashlar server":          {"listen", "s3-listen", "base-port", "join", "token", "code", "https-cert", "https-key", "root-key-file", "notify"},
	"ashlar s3":              {"listen", "join", "token", "key-file", "https-cert", "https-key", "s3-url", "allow-public"},
	"ashlar metaserver":      {"dir", "listen", "bootstrap", "join", "token", "zone", "require-keys", "root-key-file"},
	"ashlar blockserver":     {"data", "listen", "metaservers", "join", "token", "zone", "root-key-file"},
	"ashlar bucket create":   commonBucketFlags,
	"ashlar bucket set":      commonBucketFlags,
	"ashlar export":          {"bucket", "keep", "keys", "age-identity", "from-env", "target-key", "bwlimit", "dry-run"},
	"ashlar import":          {"from-env", "source-key", "into", "keys", "identities", "at", "age-identity", "verify", "bwlimit", "dry-run"},
	"ashlar replicate":       {"from", "from-key", "from-login", "every", "include", "exclude", "keys", "bwlimit", "dry-run"},
	"ashlar heal":            {"from", "from-export", "from-disk", "from-files", "dry-run"},
	"ashlar provider create": commonProviderFlags,
	"ashlar provider set":    commonProviderFlags,
	"ashlar bench":           {"s3", "spawn", "ops", "size", "concurrency", "duration"},
}

var (
	commonBucketFlags   = []string{"trash", "versioning", "snapshots", "quota", "copies", "code", "policy", "lock", "retention"}
	commonProviderFlags = []string{"issuer", "client-id", "client-secret-file", "display-name", "audience", "groups-claim"}
)

// describeCommand returns the help of c. It has only the flags in shown, unless that is nil.
func describeCommand(c *cobra.Command, shown []string) string {
	c.InitDefaultHelpFlag()
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nUsage:\n", describePurpose(c, shown))
	if !onlyPrintsHelp(c) {
		fmt.Fprintf(&b, "  %s\n", c.UseLine())
	}
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND [flags]\n\nCommands:\n", c.CommandPath())
		for _, sub := range c.Commands() {
			if sub.IsAvailableCommand() {
				fmt.Fprintf(&b, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
			}
		}
	}
	if len(c.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAliases:\n  %s\n", c.NameAndAliases())
	}
	if c.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", c.Example)
	}
	sections := FlagSections(c)
	if shown != nil {
		sections = []FlagSection{{"Common flags", &pflag.FlagSet{}}}
		for _, name := range shown {
			sections[0].Flags.AddFlag(c.Flags().Lookup(name))
		}
	}
	for _, s := range sections {
		fmt.Fprintf(&b, "\n%s:\n%s", cmp.Or(s.Title, "Flags"), FormatFlags(s.Flags, 0))
	}
	b.WriteString("\n")
	if shown != nil {
		fmt.Fprintf(&b, "`ashlar help %s` describes all its flags.\n", strings.Join(pathWords(c), " "))
	}
	b.WriteString("`ashlar help all` lists the global flags, such as -o json and --endpoints.\n")
	return b.String()
}

// describePurpose returns the description of c, without the paragraphs that begin with a flag that shown leaves out.
func describePurpose(c *cobra.Command, shown []string) string {
	paragraphs := strings.Split(strings.TrimSpace(cmp.Or(c.Long, c.Short)), "\n\n")
	return strings.Join(slices.DeleteFunc(paragraphs, func(paragraph string) bool {
		first, _, _ := strings.Cut(paragraph, " ")
		name, isFlag := strings.CutPrefix(first, "--")
		return isFlag && shown != nil && !slices.Contains(shown, name)
	}), "\n\n")
}
