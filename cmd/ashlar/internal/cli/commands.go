package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
)

// allTopic is the argument of `ashlar help` that lists every command.
const allTopic = "all"

const introduction = "Ashlar is a self-hosted, S3-compatible object store in one binary. It starts on one disk and grows to\n" +
	"many machines, with replication or erasure coding, deduplication and strong consistency.\n\n" +
	"Start it with one folder on each disk. It prints the S3 endpoint and an access key:\n\n" +
	"  ashlar server /srv/disk1 /srv/disk2"

// commandGroup is a heading of the help. `ashlar --help` shows only its daily commands.
type commandGroup struct {
	title       string
	daily, rare []*cobra.Command
}

func (g commandGroup) all() []*cobra.Command { return slices.Concat(g.daily, g.rare) }

// commandGroups returns all commands, in the order of the help.
func commandGroups(a *app.App) []commandGroup {
	type list = []*cobra.Command
	return []commandGroup{
		{
			title: "Start",
			daily: list{serverCommand(a), consoleCommand(a)},
			rare:  list{devCommand(a), demoCommand(a), configCommand(a), versionCommand(a)},
		},
		{
			title: "Objects",
			daily: list{lsCommand(a), putCommand(a), getCommand(a), cpCommand(a), syncCommand(a), mvCommand(a), rmCommand(a), undeleteCommand(a), shareCommand(a)},
			rare:  list{statCommand(a), searchCommand(a), tagCommand(a), lockCommand(a), watchCommand(a)},
		},
		{
			title: "Buckets",
			daily: list{bucketCommand(a), duCommand(a), snapshotCommand(a), importCommand(a)},
			rare:  list{estimateCommand(a), trashCommand(a), lifecycleCommand(a), replicateCommand(a), applyCommand(a), feedCommand(a), webhookCommand(a), websiteCommand(a)},
		},
		{
			title: "Access",
			daily: list{keyCommand(a), loginCommand(a)},
			rare: list{
				userCommand(a), groupCommand(a), roleCommand(a), policyCommand(a), providerCommand(a), sessionCommand(a),
				logoutCommand(a), tokenCommand(a), certificateCommand(a), rootKeyCommand(a), auditCommand(a),
			},
		},
		{
			title: "Cluster",
			daily: list{statusCommand(a), doctorCommand(a), nodeCommand(a)},
			rare: list{
				diskCommand(a), memberCommand(a), clusterCommand(a), layoutCommand(a), jobCommand(a),
				gcCommand(a), scrubCommand(a), verifyCommand(a), healthCommand(a),
			},
		},
		{
			title: "Recovery",
			rare:  list{healCommand(a), rebuildCommand(a), salvageCommand(a)},
		},
		{
			title: "Advanced",
			rare:  list{s3Command(a), metaserverCommand(a), blockserverCommand(a), blockCommand(a), explainCommand(a), resyncCommand(a), benchCommand(a)},
		},
	}
}

// addCommands gives root its commands, and the help that lists them.
func addCommands(root *cobra.Command, groups []commandGroup) {
	for _, g := range groups {
		root.AddCommand(g.all()...)
	}
	help := helpCommand(func() string { return describeAllCommands(root, groups) })
	root.SetHelpCommand(help)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	completion, _ := findCommand(root, []string{"completion"}) // cobra has just added it
	groups[0].rare = append(groups[0].rare, completion, help)

	standard := root.UsageFunc()
	root.SetUsageFunc(func(c *cobra.Command) (err error) {
		switch {
		case c == root:
			c.Print(describeDailyCommands(groups))
		case flagGroups[c.CommandPath()] != nil:
			c.Print(describeGroupedFlags(c))
		default:
			err = standard(c)
		}
		return err
	})
}

func describeDailyCommands(groups []commandGroup) string {
	return listCommands(groups, func(g commandGroup) []*cobra.Command { return g.daily }) +
		"\n`ashlar help all` lists all commands, also those for disaster recovery, and the global flags.\n" +
		"`ashlar help COMMAND` describes one command.\n"
}

func describeAllCommands(root *cobra.Command, groups []commandGroup) string {
	root.InitDefaultHelpFlag()
	return listCommands(groups, commandGroup.all) +
		"\nFlags:\n" + root.LocalNonPersistentFlags().FlagUsages() +
		"\nGlobal Flags:\n" + root.PersistentFlags().FlagUsages() +
		"\n`ashlar help COMMAND` describes one command.\n"
}

// listCommands leaves out the groups in which choose finds no command.
func listCommands(groups []commandGroup, choose func(commandGroup) []*cobra.Command) string {
	var b strings.Builder
	b.WriteString("Usage:\n  ashlar COMMAND [flags]\n")
	for _, g := range groups {
		for i, c := range choose(g) {
			if i == 0 {
				fmt.Fprintf(&b, "\n%s:\n", g.title)
			}
			fmt.Fprintf(&b, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
		}
	}
	return b.String()
}
