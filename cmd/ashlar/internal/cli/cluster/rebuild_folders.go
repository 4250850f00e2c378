package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/repair"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// repairFolders is `ashlar rebuild` without a file.
func (r *rebuild) repairFolders(ctx context.Context, a *app.App) error {
	if len(r.folders) == 0 || len(r.servers) > 0 || r.generation != 0 || r.plain || r.withoutSecrets {
		return protocol.Errorf(protocol.InvalidArgument,
			"to repair a stopped server, name each of its folders with --data; --blockservers, --of-generation, --plain and --without-secrets need a FILE")
	}
	folders, err := disks.ExpandFolders(r.folders...)
	if err != nil {
		return err
	}
	keys, err := r.keys.Load(ctx, a)
	if err != nil {
		return err
	}
	isPrinted := a.Screen.JSON
	out, err := repair.Rebuild(ctx, repair.Stopped{Folders: folders, Keys: keys, Memory: a.ServerMemory()}, func(plan *repair.Rebuilt) error {
		if !isPrinted {
			isPrinted = true
			if err := printRebuildPlan(a, plan); err != nil {
				return err
			}
		}
		if len(plan.Losses) > 0 && !r.acceptLoss {
			return protocol.Errorf(protocol.PreconditionFailed,
				"the metadata was not changed, because the rebuild may lose what %s lists. To rebuild it anyway, add --accept-loss; the old files are kept", plan.Report)
		}
		return nil
	})
	switch {
	case out == nil:
		return cmp.Or(refuseSingleRoles(folders), err)
	case a.Screen.JSON:
		return errors.Join(err, a.Screen.PrintJSON(out))
	case !isPrinted:
		err = errors.Join(err, printRebuildPlan(a, out))
	}
	if err == nil {
		printRebuildEnd(a, out)
	}
	return err
}

// refuseSingleRoles returns an error if the folders are those of `ashlar metaserver` or `ashlar blockserver`.
func refuseSingleRoles(folders []string) error {
	found, _ := hung.Call(new(hung.Guard), disks.Timeout, func() ([]monitor.Start, error) {
		// A disk of `ashlar server` that has lost its own files looks the same.
		if slices.ContainsFunc(folders, disks.HasOwnFiles) {
			return nil, nil
		}
		return monitor.Recognize(folders[0]), nil
	})
	if len(found) == 0 {
		return nil
	}
	err := protocol.Errorf(protocol.InvalidArgument, "%s is a folder of `ashlar %s`, and only those of `ashlar server` are rebuilt in place; nothing was changed",
		found[0].Folders[0], found[0].Role)
	return app.WithHint(err, advice.Line(advice.Show("find out whether it needs a repair, and which", append([]string{"doctor"}, folders...)...)))
}

func printRebuildPlan(a *app.App, r *repair.Rebuilt) error {
	var rows [][]string
	add := func(label string, lines ...string) {
		for _, line := range lines {
			rows = append(rows, []string{label, text.SafeName(strings.ReplaceAll(line, "\n", "; "))})
		}
	}
	add("repaired", r.Repaired...)
	add("fault", r.Faults...)
	for _, s := range r.Sources {
		switch name := strings.TrimSpace(s.Kind + " " + s.Path); {
		case s.Error != "":
			add("unusable", name+": "+s.Error)
		case s == r.Chosen:
			add("chosen", name+" reaches version "+s.Version.String())
		default:
			add("compared", name+" reaches version "+s.Version.String())
		}
	}
	add("lost", r.Losses...)
	if r.Chosen != nil && len(r.Losses) == 0 {
		add("lost", "nothing")
	}
	if l := r.Blocks; l != nil {
		add("missing", fmt.Sprintf("%d of %d blocks; %s cannot be read", l.Missing, l.Blocks, text.Count(l.Unreadable, "object")))
		add("newer", fmt.Sprintf("%s, %s, of objects whose names are lost", text.Count(l.Newer, "block"), text.Size(l.NewerBytes)))
	}
	return a.Screen.PrintTable(rows)
}

func printRebuildEnd(a *app.App, r *repair.Rebuilt) {
	switch {
	case r.IsDone:
		a.Screen.Printf("\nThe metadata is rebuilt. Start the server as usual.\n")
	case len(r.Faults) > 0:
		a.Screen.Printf("\nThe metadata was not changed: the other metaservers replace that copy. Start all servers as usual.\n")
	default:
		a.Screen.Printf("The metadata needs no rebuild. Start the server as usual.\n")
	}
	for _, folder := range r.OldFolders {
		a.Screen.Printf("The old files are in %s.\n", text.SafeName(folder))
	}
	if r.Report != "" {
		a.Screen.Printf("%s names what is missing.\n", text.SafeName(r.Report))
	}
	if r.Blocks != nil && r.Blocks.Salvageable > 0 {
		a.Screen.Printf("Then run `ashlar salvage`, which computes %s from parity.\n", text.Count(r.Blocks.Salvageable, "block"))
	}
	if r.PausesGC {
		a.Screen.Printf("Nothing is deleted until you run `ashlar gc resume`.\n")
	}
}
