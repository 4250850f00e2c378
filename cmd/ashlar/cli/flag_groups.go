package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

type flagGroup struct {
	title string
	names []string
}

// flagGroups sorts flags under help headings, for commands with too many flags for one list. Every flag of such a
// command must be listed here.
var flagGroups = map[string][]flagGroup{
	"ashlar server": {
		{"Network", []string{"listen", "advertise", "base-port"}},
		{"First key and buckets", []string{"key-file", "buckets", "code", "setup"}},
		{"Several machines", []string{"join", "token", "peers", "cluster-secret-file", "zone", "stop-wait"}},
		{"S3", []string{"s3-listen", "s3-url", "domain", "region", "allow-public", "minio-access", "cors-origins", "no-signature-v2", "keep-uploads"}},
		{"Websites", []string{"website-listen", "website-url", "website-domain", "website-exclude"}},
		{"HTTPS and reverse proxies", []string{"https-cert", "https-key", "https-hosts", "allow-http", "trusted-proxies"}},
		{"Web console", []string{"console-listen", "console-url", "no-console"}},
		{"Encryption", []string{"root-key-file", "root-key-command", "old-root-key-file", "disks-are-encrypted"}},
		{"Monitoring", []string{"notify", "notify-command", "metrics-listen", "access-log"}},
		{"Memory and limits", []string{"cache", "metadata-cache", "max-memory", "max-connections", "max-connections-per-address", "stall-timeout"}},
		{"New and lost disks", []string{"metadata-dir", "format", "raft-log", "lost", "accept-loss"}},
		{
			"Backup and disaster recovery",
			[]string{"backup-every", "restore-from", "restore-generation", "recovery-key-file", "without-secrets", "replace-running-cluster"},
		},
	},
}

// otherFlags is the title of the flags that have no group, such as --help.
const otherFlags = "Other flags"

// FlagSection is one group of a command's non-inherited flags in its help.
type FlagSection struct {
	// Title is empty if the command has no groups.
	Title string
	Flags *pflag.FlagSet
}

// FlagSections returns the flags of c as its help groups them. No section is empty.
func FlagSections(c *cobra.Command) (sections []FlagSection) {
	own, rest := c.NonInheritedFlags(), FlagSection{Flags: &pflag.FlagSet{SortFlags: true}}
	grouped := map[string]bool{}
	for _, g := range flagGroups[c.CommandPath()] {
		section := FlagSection{g.title, &pflag.FlagSet{}}
		for _, name := range g.names {
			section.Flags.AddFlag(own.Lookup(name))
			grouped[name] = true
		}
		sections, rest.Title = append(sections, section), otherFlags
	}
	own.VisitAll(func(f *pflag.Flag) {
		if !grouped[f.Name] {
			rest.Flags.AddFlag(f)
		}
	})
	return slices.DeleteFunc(append(sections, rest), func(s FlagSection) bool { return !s.Flags.HasAvailableFlags() })
}

// FormatFlags lists flags with their descriptions, wrapped at columns unless that is 0.
func FormatFlags(flags *pflag.FlagSet, columns int) string {
	shown := pflag.FlagSet{SortFlags: flags.SortFlags}
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			// Without the method IsBoolFlag, pflag does not append "[=true|false]" to the name.
			plain.Value = struct{ pflag.Value }{f.Value}
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsagesWrapped(columns)
}
