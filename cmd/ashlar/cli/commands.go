package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/access"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/bucket"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cluster"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/object"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/serve"
	"github.com/ashlar/ashlar/cmd/internal/app"
)

// allTopic is the argument of `ashlar help` that lists every command.
const allTopic = "all"

const introduction = "Ashlar is a self-hosted, S3-compatible object store in one binary. It starts on one disk and grows to\n" +
	"many machines, with replication or erasure coding, deduplication and strong consistency.\n\n" +
	"Start it with one folder on each disk. It prints the S3 endpoint and an access key:\n\n" +
	"  ashlar server /srv/disk1 /srv/disk2"

// commandGroup is a section of the help. `ashlar --help` lists only its frequently used commands (daily).
type commandGroup struct {
	title       string
	daily, rare []*cobra.Command
}

func (g commandGroup) all() []*cobra.Command { return slices.Concat(g.daily, g.rare) }

// commandGroups returns all commands, in the order of the help.
func commandGroups(a *app.App) []commandGroup {
	type list = []*cobra.Command
	server, minio := serve.ServerCommands(a)
	return []commandGroup{
		{
			title: "Start",
			daily: list{server, serve.ConsoleCommand(a)},
			rare:  list{minio, serve.DevCommand(a), serve.DemoCommand(a), configCommand(a), versionCommand(a)},
		},
		{
			title: "Objects",
			daily: list{
				object.LsCommand(a), object.PutCommand(a), object.GetCommand(a), object.CpCommand(a),
				object.SyncCommand(a), object.MvCommand(a), object.RmCommand(a), object.UndeleteCommand(a),
				object.ShareCommand(a),
			},
			rare: list{object.StatCommand(a), object.SearchCommand(a), object.TagCommand(a), object.LockCommand(a), object.WatchCommand(a)},
		},
		{
			title: "Buckets",
			daily: list{bucket.Command(a), bucket.DuCommand(a), bucket.SnapshotCommand(a), bucket.ExportCommand(a), bucket.ImportCommand(a)},
			rare: list{
				bucket.EstimateCommand(a), bucket.UndoCommand(a), bucket.TrashCommand(a), bucket.LifecycleCommand(a), bucket.ReplicateCommand(a),
				bucket.ApplyCommand(a), bucket.FeedCommand(a), bucket.WebhookCommand(a), bucket.WebsiteCommand(a),
			},
		},
		{
			title: "Access",
			daily: list{access.KeyCommand(a), access.LoginCommand(a)},
			rare: list{
				access.UserCommand(a), access.GroupCommand(a), access.RoleCommand(a), access.PolicyCommand(a),
				access.ProviderCommand(a), access.SessionCommand(a), access.LogoutCommand(a), access.TokenCommand(a),
				access.CertificateCommand(a), access.RootKeyCommand(a), access.AuditCommand(a), access.LimitCommand(a),
			},
		},
		{
			title: "Cluster",
			daily: list{cluster.StatusCommand(a), cluster.DoctorCommand(a), cluster.NodeCommand(a)},
			rare: list{
				cluster.DiskCommand(a), cluster.MemberCommand(a), cluster.Command(a), cluster.LayoutCommand(a),
				cluster.JobCommand(a), cluster.GCCommand(a), cluster.ScrubCommand(a), cluster.VerifyCommand(a),
				cluster.HealthCommand(a), cluster.TopCommand(a), cluster.TraceCommand(a), serve.NotifyCommand(a),
			},
		},
		{
			title: "Recovery",
			rare:  list{cluster.HealCommand(a), cluster.RebuildCommand(a), cluster.SalvageCommand(a)},
		},
		{
			title: "Advanced",
			rare: list{
				serve.S3Command(a), serve.MetaserverCommand(a), serve.BlockserverCommand(a), serve.ServiceCommand(a),
				cluster.BlockCommand(a), cluster.ExplainCommand(a), cluster.ResyncCommand(a), cluster.BenchCommand(a),
			},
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

	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		if c == root {
			c.Print(introduction + "\n\n" + describeDailyCommands(groups))
			return
		}
		c.Print(describeCommand(c, commonFlags[c.CommandPath()]))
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
		"\nFlags:\n" + FormatFlags(root.LocalNonPersistentFlags(), 0) +
		"\nGlobal Flags:\n" + FormatFlags(root.PersistentFlags(), 0) +
		"\n`ashlar help COMMAND` describes one command.\n"
}

// listCommands formats the commands that choose selects from each group, and omits groups with none.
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
