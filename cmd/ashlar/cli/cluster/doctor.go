package cluster

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/doctor"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DoctorCommand returns `ashlar doctor`.
func DoctorCommand(a *app.App) *cobra.Command {
	var inspectOnly, inspectRoles bool
	var since string
	cmd := &cobra.Command{
		Use:   "doctor [FOLDER...]",
		Short: "List the problems of the cluster, and how to fix each",
		Long: "doctor lists everything that is wrong, the worst first, with the steps that mend it and its symptoms. The\n" +
			"harmless step comes first. Follow the first finding, and run doctor again. Notes at the end are not problems.\n\n" +
			"It says that all is well only if the leader and the blockservers have just exchanged data with this machine.\n\n" +
			"On the machine of a server, metaserver, blockserver or gateway, it also checks the disks, which wakes them,\n" +
			"and the links to the other machines. That needs no login and no quorum, and the servers may be stopped.\n" +
			"It finds this user's servers, that of a container, and as root the systemd services. Otherwise name\n" +
			"all their folders.\n\n" +
			"It exits with 0 if nothing is wrong, with 11 if something is, and with 5 if no metaserver responds.\n\n" +
			"With --since, it lists the problems that the cluster has had instead, with when each began and ended, and\n" +
			"exits with 0. It marks the periods without a quorum, in which nothing can be recorded.",
		Example: "  ashlar doctor\n  ashlar doctor --since 12h\n  ashlar doctor /srv/disk1 /srv/disk2\n  ashlar doctor -o json | jq -r '.findings[].code'",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if inspectOnly {
				return a.Screen.PrintJSON(doctor.InspectHere(cmd.Context(), a, args))
			}
			if inspectRoles {
				return a.Screen.PrintJSON(doctor.InspectRolesHere(cmd.Context(), a, args))
			}
			switch {
			case !cmd.Flags().Changed("since"):
			case len(args) > 0:
				return protocol.Errorf(protocol.InvalidArgument, "--since shows the history of the whole cluster; leave out the folders")
			default:
				return showFindingHistory(cmd.Context(), a, since)
			}
			folders, err := doctor.ExpandServerFolders(args)
			if err != nil {
				return err
			}
			return runDoctor(cmd.Context(), a, folders)
		},
	}
	cmd.Flags().StringVar(&since, "since", "", "list past problems from this `time` on, such as 12h or \"2026-01-31 18:00\"")
	cmd.Flags().BoolVar(&inspectOnly, doctor.InspectFlag, false, "print the facts about the folders; for doctor's own child process")
	cmd.Flags().BoolVar(&inspectRoles, doctor.InspectRolesFlag, false, "print the facts about single roles; for doctor's own child process")
	_ = cmd.Flags().MarkHidden(doctor.InspectFlag)
	_ = cmd.Flags().MarkHidden(doctor.InspectRolesFlag)
	return cmd
}

func runDoctor(ctx context.Context, a *app.App, folders []string) error {
	r, causes := doctor.Diagnose(ctx, doctor.Checkup{App: a, Folders: folders, IsThorough: true, MayLackLogin: true}, report.ReadFindings)
	switch {
	case r.Err == nil, len(causes.Causes) > 0:
	case protocol.KindOf(r.Err) == protocol.Unavailable:
		return app.WithHint(r.Err, a.HintForDoctor())
	default:
		return r.Err
	}
	d := r.Value
	found, here := doctor.MergeFindings(a, causes, d.Findings), advice.Place{Hosts: slices.Concat(a.Place().Hosts, causes.Hosts)}
	for _, f := range found {
		here.OmitCall(f, "doctor")
	}
	d.Findings = report.FindingsOf(found)
	if a.Screen.JSON {
		if err := a.Screen.PrintJSON(d); err != nil {
			return err
		}
	} else {
		for _, f := range d.Findings {
			printFinding(a, f)
		}
	}
	switch critical, warnings := report.CountWrong(d.Findings); {
	case r.Err != nil:
		return app.WithHint(r.Err, "")
	case critical+warnings > 0:
		return &app.Unhealthy{Critical: critical, Warnings: warnings}
	case a.Screen.JSON:
	case slices.ContainsFunc(causes.Others, func(f *pb.Finding) bool { return advice.NoLogin.Is(f) && f.GetSubject() == doctor.OnlyThisMachine }):
		a.Screen.Printf("The servers of this machine are well.\n")
	default:
		a.Screen.Printf("All is well.\n")
	}
	return nil
}

func printFinding(a *app.App, f report.Finding) {
	for _, line := range f.Lines() {
		a.Screen.Printf("%s\n", line)
	}
}
