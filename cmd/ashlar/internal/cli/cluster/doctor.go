package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
)

// DoctorCommand returns `ashlar doctor`.
func DoctorCommand(a *app.App) *cobra.Command {
	var inspectOnly bool
	cmd := &cobra.Command{
		Use:   "doctor [FOLDER...]",
		Short: "List the problems of the cluster, and how to fix each",
		Long: "doctor lists everything that is wrong, the worst first, with the steps that mend it. The harmless step\n" +
			"comes first. Follow the first finding, and run doctor again. Notes at the end are not problems.\n\n" +
			"On a machine of `ashlar server`, it also checks the disks, which wakes them, and the links to the other\n" +
			"machines. That needs no quorum, and the server may be stopped. It finds the folders of this user's\n" +
			"server, of a container, and as root those of the systemd service. Otherwise name them all.\n\n" +
			"It exits with 0 if nothing is wrong, with 11 if something is, and with 5 if no metaserver responds.",
		Example: "  ashlar doctor\n  ashlar doctor /srv/disk1 /srv/disk2\n  ashlar doctor -o json | jq -r '.findings[].code'",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if inspectOnly {
				return a.Screen.PrintJSON(inspectHere(cmd.Context(), a, args))
			}
			folders, err := expandServerFolders(args)
			if err != nil {
				return err
			}
			return runDoctor(cmd.Context(), a, folders)
		},
	}
	cmd.Flags().BoolVar(&inspectOnly, inspectFlag, false, "print the facts about the folders; for doctor's own child process")
	_ = cmd.Flags().MarkHidden(inspectFlag)
	return cmd
}

func runDoctor(ctx context.Context, a *app.App, folders []string) error {
	r, causes := diagnose(ctx, checkup{app: a, folders: folders, isThorough: true}, report.ReadFindings)
	if r.Err != nil && len(causes.Causes) == 0 {
		return r.Err
	}
	d := r.Value
	d.Findings = mergeFindings(a, causes, d.Findings)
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
	case !a.Screen.JSON:
		a.Screen.Printf("All is well.\n")
	}
	return nil
}

func printFinding(a *app.App, f report.Finding) {
	for _, line := range f.Lines() {
		a.Screen.Printf("%s\n", line)
	}
}
