package cluster

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// MemberCommand returns `ashlar member`, which shows the metaservers of a cluster: which one leads, which ones
// vote, and which ones respond.
func MemberCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "List metaservers, remove one, or change the leader",
		Long: "The members of the cluster's Raft group are the metaservers. Each of them stores all metadata.\n" +
			"A quorum, more than half of the voters, must respond, or nobody can write. A new metaserver joins\n" +
			"with `ashlar metaserver --join`.",
	}
	cmd.AddCommand(memberListCommand(a), memberRemoveCommand(a), memberTransferCommand(a))
	return cmd
}

func memberListCommand(a *app.App) *cobra.Command {
	var stale bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the metaservers", Args: cobra.NoArgs,
		Long: "list shows the metaservers. ROLE is leader, voter, non-voter, joining or silent. A non-voter has a\n" +
			"full copy of the metadata, but the cluster does not depend on it. A joining metaserver has no vote\n" +
			"yet. A silent one does not respond to the leader, or with --stale, the metaserver that you asked.\n" +
			"MACHINE is shown if `ashlar server` runs metaservers.",
		Example: "  ashlar member list\n  ashlar member list --stale -o json",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			members, err := c.Members(ctx, stale)
			if err != nil {
				return err
			}
			return printMembers(a, report.MetaserversOf(members.GetMembers()))
		}),
	}
	cmd.Flags().BoolVar(&stale, "stale", false, "ask any metaserver and not the leader; works without a leader")
	return cmd
}

func printMembers(a *app.App, members []report.Metaserver) error {
	table := [][]string{{"ID", "ROLE", "CLIENTS", "RAFT", "ADMIN", "MACHINE"}}
	for _, m := range members {
		table = append(table, []string{
			m.ID, m.StateText(), cmdutil.TextOrDash(m.ClientAddress), cmdutil.TextOrDash(m.RaftAddress),
			cmdutil.TextOrDash(m.AdminAddress), cmdutil.TextOrDash(m.Machine),
		})
	}
	if !slices.ContainsFunc(members, func(m report.Metaserver) bool { return m.Machine != "" }) {
		for i, row := range table {
			table[i] = row[:len(row)-1]
		}
	}
	return a.Screen.PrintResultTable(members, table)
}

// memberIDLength is the length of a complete id.
const memberIDLength = 32

func memberRemoveCommand(a *app.App) *cobra.Command {
	var risk bool
	cmd := &cobra.Command{
		Use: "remove MEMBER", Short: "Remove a metaserver that will not return", Args: cobra.ExactArgs(1),
		Long: "remove takes a metaserver out of the group permanently. MEMBER is its id, the beginning of its id, its\n" +
			"machine or address. If the metaserver is still running, it erases its keys and metadata, and\n" +
			"stops. If it is the leader, another one becomes the leader first.\n\n" +
			"If a metaserver has only lost its folder, you need not remove it: start it again at the same\n" +
			"address, and it takes its old place. `ashlar server` starts a metaserver wherever the cluster needs\n" +
			"one, so after you have removed the metaserver of a lost machine, a further machine takes its place.\n\n" +
			"remove is refused if too few of the other metaservers respond, because then nobody could write. It\n" +
			"is also refused if one more failure would stop the cluster after the removal, but not now.\n" +
			"--accept-risk removes the metaserver anyway.",
		Example: "  ashlar member remove 10.0.0.3:7400\n  ashlar member remove 6f1d2a",
		RunE: runWithClient(a, func(ctx context.Context, c *client.Client, args []string) error {
			return removeMember(ctx, a, c, args[0], risk)
		}),
	}
	cmd.Flags().BoolVar(&risk, "accept-risk", false, "remove it even if nobody can write after one more metaserver fails")
	return cmd
}

// memberRemoval is the JSON of `ashlar member remove`.
type memberRemoval struct {
	ID string `json:"id"`
	// Absent: the metaserver was not a member any more.
	Absent     bool   `json:"absent"`
	Voters     uint32 `json:"voters"`
	Responding uint32 `json:"answering"`
}

func removeMember(ctx context.Context, a *app.App, c *client.Client, name string, risk bool) error {
	m, err := report.FindMember(ctx, admin.New(c), name)
	wasListed := err == nil
	if protocol.KindOf(err) == protocol.NotFound && len(name) == memberIDLength {
		m.ID, err = name, nil // it may have been removed before; a retry is not an error
	}
	if err != nil {
		return err
	}
	resp, err := admin.New(c).RemoveMember(ctx, m.ID, risk)
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(memberRemoval{ID: m.ID, Absent: resp.GetAbsent(), Voters: resp.GetVoters(), Responding: resp.GetAnswering()})
	}
	switch {
	case resp.GetAbsent() && wasListed: // An earlier attempt of this request has removed it.
		a.Screen.Printf("removed metaserver %s\n", m.ID)
		return nil
	case resp.GetAbsent():
		a.Screen.Printf("metaserver %s is not in the cluster; nothing to remove\n", m.ID)
		return nil
	}
	a.Screen.Printf("removed metaserver %s; %d of %d voters respond\n", m.ID, resp.GetAnswering(), resp.GetVoters())
	if wasListed && !m.Answers {
		a.Screen.Notef("%s", giveup.UnerasedAdvice)
	}
	switch {
	case resp.GetVoters() >= 3:
	case m.Machine != "":
		a.Screen.Notef("the leader now chooses the voters among the machines that are left; `ashlar member list` shows them")
	default:
		a.Screen.Notef("with %s, the cluster loses its quorum as soon as one stops; start another with `ashlar service metaserver --join`, or without systemd `ashlar metaserver --join`",
			text.Count(uint64(resp.GetVoters()), "voter"))
	}
	return nil
}

func memberTransferCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "transfer [MEMBER]", Short: "Make another metaserver the leader", Args: cobra.MaximumNArgs(1),
		Long: "transfer makes another metaserver the leader. MEMBER is its id, the beginning of its id, its machine\n" +
			"or address; without MEMBER, the metaserver that is most up to date becomes the leader. Use\n" +
			"transfer before you stop the leader's machine. Requests wait for less than a second. If MEMBER\n" +
			"does not respond, the leader stays, and the command exits with 4.",
		Example: "  ashlar member transfer\n  ashlar member transfer 10.0.0.2:7400",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, args []string) error {
			to := ""
			if len(args) > 0 {
				m, err := report.FindMember(ctx, c, args[0])
				if err != nil {
					return err
				}
				to = m.ID
			}
			resp, err := c.TransferLeadership(ctx, to)
			if err != nil {
				return err
			}
			return a.Screen.PrintResult(map[string]string{"from": resp.GetFrom(), "leader": resp.GetLeader()},
				"metaserver %s is the leader now\n", cmdutil.TextOrDash(resp.GetLeader()))
		}),
	}
}
