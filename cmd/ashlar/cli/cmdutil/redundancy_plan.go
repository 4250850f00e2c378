package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol/pb"
)

// RedundancyFlags are the flags of the commands that change redundancy.
type RedundancyFlags struct{ HasConsent, DryRun bool }

// Bind adds the flags to a command.
func (f *RedundancyFlags) Bind(cmd *cobra.Command) {
	f.BindConsent(cmd)
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, "only show what the new redundancy would take or free, and what the data would survive")
}

// BindConsent adds only --accept-less-redundancy.
func (f *RedundancyFlags) BindConsent(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.HasConsent, "accept-less-redundancy", false, "allow that existing objects survive fewer failures afterwards")
}

// ShowPlan prints the plan of a change, or returns its refusal. Call it before any part of the change is made.
func (f *RedundancyFlags) ShowPlan(a *app.App, plan func(hasConsent bool) (*pb.RedundancyPlan, error)) error {
	p, err := plan(f.HasConsent || f.DryRun)
	switch {
	case err != nil:
		return err
	case f.DryRun:
		return f.printDryRun(a, p)
	case p.GetText() != "":
		a.Screen.Notef("%s", p.GetText())
	}
	return nil
}

func (f *RedundancyFlags) printDryRun(a *app.App, p *pb.RedundancyPlan) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSON(map[string]any{
			"survives_before": p.GetSurvivesBefore(), "survives_after": p.GetSurvivesAfter(),
			"more_bytes": p.GetMoreBytes(), "lacking_bytes": p.GetLackingBytes(),
		})
	case p.GetText() == "":
		a.Screen.Printf("the redundancy of the stored data would not change\n")
	case p.Weakens():
		a.Screen.Printf("%s. To do that, give --accept-less-redundancy in place of --dry-run\n", p.GetText())
	default:
		a.Screen.Printf("%s\n", p.GetText())
	}
	return nil
}
