package bucket

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
)

// keptRun is one line of `ashlar export runs`.
type keptRun struct {
	Number   int64     `json:"number"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
	Buckets  []string  `json:"buckets"`
	Versions int64     `json:"versions"`
	Bytes    int64     `json:"bytes"`
	Keys     bool      `json:"keys"`
	Problems int64     `json:"problems"`
	// Chosen has the buckets of --bucket, and Inexact those whose copy is not of a single point in time.
	Chosen  []string `json:"chosen,omitempty"`
	Inexact []string `json:"inexact,omitempty"`
	// Earlier has the buckets that the run has not copied, and restores as an earlier run had them.
	Earlier []string `json:"earlier,omitempty"`
	// Unfinished means that the run is under way, or was interrupted. Expired means that only Buckets and Keys remain.
	Unfinished bool `json:"unfinished,omitempty"`
	Expired    bool `json:"expired,omitempty"`
	// Error says why the run's list of buckets is unreadable.
	Error string `json:"error,omitempty"`
}

func exportRunsCommand(a *app.App) *cobra.Command {
	var from cmdutil.TargetFlags
	cmd := &cobra.Command{
		Use:   "runs TARGET",
		Short: "List the runs that an export can restore",
		Long: "runs lists the kept runs of an export, the oldest first. It needs no cluster.\n" +
			"`ashlar import TARGET --at RUN` restores one of them.",
		Example: "  ashlar export runs /mnt/usb/ashlar",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, files, err := from.OpenExport(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			defer files.Close()
			runs, err := describeRuns(cmd.Context(), r)
			return cmp.Or(printRuns(a, r, runs), err)
		},
	}
	from.Bind(cmd, "target")
	cmdutil.BindRetry(cmd, a)
	return cmd
}

// describeRuns returns all runs even if one is unreadable, and the first error.
func describeRuns(ctx context.Context, r *export.Reader) (runs []keptRun, failed error) {
	runs = []keptRun{}
	for _, run := range r.Runs() {
		kept := keptRun{
			Number: run.Number, Started: run.Time, Finished: run.Finished, Buckets: []string{}, Keys: run.Identities != nil, Problems: run.Problems,
			Chosen: run.Chosen, Unfinished: run.Unreached != "", Expired: run.Expired,
		}
		buckets, err := r.Buckets(ctx, run)
		if err != nil {
			kept.Error, failed = err.Error(), cmp.Or(failed, err)
		}
		for _, b := range buckets {
			kept.Buckets, kept.Versions, kept.Bytes = append(kept.Buckets, b.Name), kept.Versions+b.Versions, kept.Bytes+b.Bytes
			if b.Run < run.Number {
				kept.Earlier = append(kept.Earlier, b.Name)
			}
			if b.Inexact {
				kept.Inexact = append(kept.Inexact, b.Name)
			}
		}
		runs = append(runs, kept)
	}
	return runs, failed
}

func printRuns(a *app.App, r *export.Reader, runs []keptRun) error {
	all := map[string]any{"cluster": r.Cluster(), "runs": runs}
	if keep, known := r.Keep(); known {
		all["keep"] = text.Duration(keep)
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(all)
	}
	rows := [][]string{{"RUN", "FINISHED", "BUCKETS", "VERSIONS", "SIZE", "KEYS", "STATE"}}
	for _, run := range runs {
		state := "complete"
		switch {
		case run.Error != "":
			state = "unreadable"
		case run.Expired:
			state = describeExpired(run.Buckets)
		case run.Unfinished:
			state = "unfinished"
		case run.Problems > 0:
			state = text.Count(run.Problems, "problem")
		}
		if len(run.Chosen) > 0 {
			state += " for " + nameBuckets(run.Chosen) + " only"
		} else if len(run.Earlier) > 0 {
			state += "; " + nameBuckets(run.Earlier) + " as of an earlier run"
		}
		if len(run.Inexact) > 0 {
			state += "; " + nameBuckets(run.Inexact) + " changed during the copy"
		}
		rows = append(rows, []string{
			fmt.Sprint(run.Number), text.Time(run.Finished.Local()), fmt.Sprint(len(run.Buckets)), fmt.Sprint(run.Versions),
			text.Size(uint64(run.Bytes)), cmdutil.YesNo(run.Keys), state,
		})
	}
	return a.Screen.PrintTable(rows)
}

func describeExpired(retained []string) string {
	if len(retained) == 0 {
		return "expired, except for its keys"
	}
	return "expired, except for " + nameBuckets(retained)
}

func nameBuckets(names []string) string {
	return text.Plural(len(names), "bucket") + " " + text.SafeName(strings.Join(names, ", "))
}
