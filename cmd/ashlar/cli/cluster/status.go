package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/doctor"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// statusFlags are the flags of `ashlar status`.
type statusFlags struct {
	stale, watch bool
	every        time.Duration
}

// StatusCommand returns `ashlar status`.
func StatusCommand(a *app.App) *cobra.Command {
	var f statusFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health, activity and usage of the cluster",
		Long: "status shows the cluster's problems and how to fix them, its background work, which failures of disks\n" +
			"and machines it can survive, how much it stores, and how much more it can store.\n\n" +
			"It asks the leading metaserver. With --stale it asks any metaserver, which also works\n" +
			"without a leader. --watch repeats the status until you stop it: on a terminal, each update\n" +
			"replaces the previous one; a file or pipe gets one line per update.",
		Example: "  ashlar status\n  ashlar status --watch\n  ashlar status -o json | jq .counters.logical_bytes",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	cmd.Flags().BoolVar(&f.stale, "stale", false, "ask any metaserver and not the leader; its data may be old")
	cmd.Flags().BoolVar(&f.watch, "watch", false, "repeat the status until you stop it")
	cmd.Flags().DurationVar(&f.every, "every", 2*time.Second, "`time` between two updates of --watch")
	return cmd
}

func (f *statusFlags) run(ctx context.Context, a *app.App) error {
	if !f.watch && !f.stale {
		return printDiagnosedStatus(ctx, a)
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if !f.watch {
		return printReadStatus(ctx, a, c, true)
	}
	if f.every < 100*time.Millisecond {
		return protocol.Errorf(protocol.InvalidArgument, "--every must be at least 100ms, not %v", f.every)
	}
	tick := time.NewTicker(f.every)
	defer tick.Stop()
	var foundNothing time.Time
	folders := fleet.Folders{}
	for {
		// The page must not keep saying that all is well.
		asking, cancel := context.WithTimeout(ctx, 2*leaderWait)
		s, err := report.ReadStatus(asking, c, f.stale)
		cancel()
		switch {
		case err != nil:
		case time.Since(foundNothing) < diagnosisPause:
			report.Complete(s.Found, a.Place())
		default:
			diagnosing, cancel := context.WithTimeout(ctx, 3*leaderWait)
			doctor.CompleteStatus(diagnosing, a, &s, f.stale)
			cancel()
			if critical, warnings := report.CountWrong(s.Found); critical+warnings == 0 && s.MinIOMove == nil {
				foundNothing = time.Now()
			}
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			a.Screen.ClearPage()
			a.Screen.Notef("ashlar: %s", err)
		default:
			err = f.printWatched(ctx, a, s, folders)
		}
		if err := a.Screen.WriteError(); err != nil {
			return err
		}
		if err != nil && protocol.KindOf(err) == protocol.Internal {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// diagnosisPause is how long --watch relies on a diagnosis that has found nothing. Each one connects to many servers.
const diagnosisPause = 10 * time.Second

// leaderWait is how long status waits for a leader; an election takes less time. After
// that, it prints what one metaserver knows.
const leaderWait = diagnosis.LeaderWait

func printReadStatus(ctx context.Context, a *app.App, c *client.Client, stale bool) error {
	s, err := report.ReadStatus(ctx, c, stale)
	if err != nil {
		return err
	}
	doctor.CompleteStatus(ctx, a, &s, stale)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case a.Screen.JSON:
		return a.Screen.PrintJSON(s)
	}
	return printStatus(ctx, a, s, fleet.Folders{})
}

func printDiagnosedStatus(ctx context.Context, a *app.App) error {
	r, d := doctor.Diagnose(ctx, doctor.Checkup{App: a}, report.ReadStatus)
	s := r.Value
	s.Found = report.FindingsOf(doctor.MergeFindings(a, d, s.Found))
	s.MinIOMove = d.Move
	failure := cmp.Or(r.Err, app.NoLeaderWithin(leaderWait))
	lacksCause := len(d.Causes) == 0 || advice.LeaderUnreachable.Is(d.Causes[0])
	switch {
	case r.IsCurrent && a.Screen.JSON:
		return a.Screen.PrintJSON(s)
	case r.IsCurrent:
		return printStatus(ctx, a, s, fleet.Folders{})
	case a.Screen.JSON && r.Status != nil && lacksCause:
		// A script gets only the leader's status. Without a known cause, there may soon be one.
		return a.WithClient(ctx, func(c *client.Client) error { return printReadStatus(ctx, a, c, false) })
	case a.Screen.JSON && len(d.Causes) > 0:
		return app.WithHint(failure, s.Found[0].What+"; "+s.Found[0].Next)
	case r.Err == nil:
		return cmp.Or(printStatus(ctx, a, s, fleet.Folders{}), failure)
	case len(d.Causes) > 0:
		printFindings(a, s)
		return app.WithHint(failure, "")
	}
	return failure
}

// printWatched prints one update of --watch.
func (f *statusFlags) printWatched(ctx context.Context, a *app.App, s report.Status, folders fleet.Folders) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSONLine(s)
	case a.Screen.ClearPage():
		return printStatus(ctx, a, s, folders)
	}
	a.Screen.Printf("%s\n", statusLine(s))
	return nil
}

// statusLine returns the status in one line.
func statusLine(s report.Status) string {
	up, committed := 0, uint64(0)
	for _, b := range s.Blockservers {
		committed += b.CommittedBytes
		if b.State == "up" && b.Reachable {
			up++
		}
	}
	line := fmt.Sprintf("%s: %d of %d blockservers up, %s committed, %d blocks at risk, %d to move",
		s.Version, up, len(s.Blockservers), text.Size(committed), s.CountAtRisk(), s.Counters.MovingBlocks)
	if len(s.Paused) > 0 {
		line += "; paused: " + strings.Join(s.Paused, ", ")
	}
	if s.MinIOMove != nil {
		line += "; move from MinIO: " + s.MinIOMove.Text()
	}
	for _, f := range s.Found {
		if f.Wrong && f.Cause == "" {
			line += "; WRONG: " + f.What
		}
	}
	for _, j := range s.Jobs {
		line += "; " + j.ID + ": " + j.ProgressText()
		if j.WaitsFor != "" {
			line += ", waits for " + j.WaitsFor
		}
	}
	return line
}

// printStatus prints a status as text. It adds the folders that it learns to folders.
func printStatus(ctx context.Context, a *app.App, s report.Status, folders fleet.Folders) error {
	printFindings(a, s)
	n := s.Counters
	var rows [][]string
	if s.Mirror != nil {
		rows = append(rows, []string{"mirror", s.Mirror.Text})
	}
	rows = slices.Concat(rows, survivalRows(s.Survivals), [][]string{
		{"cluster", s.Cluster},
		{"version", s.Version + ", index " + cmdutil.NumberText(s.AppliedIndex) + ", term " + cmdutil.NumberText(s.Term)},
		{"copies", clusterCopiesText(s)},
		{
			"objects", cmdutil.NumberText(n.Objects) + ", " + text.Size(n.LogicalBytes) +
				" (" + text.Size(n.InlineBytes) + " inline)" + cmdutil.NoncurrentText(n),
		},
		{"trash", cmdutil.NumberText(n.TrashObjects) + ", " + text.Size(n.TrashLogicalBytes) + " (" + text.Size(n.TrashInlineBytes) + " inline)"},
		{
			"blocks", cmdutil.NumberText(n.LiveBlocks) + " live, " + text.Size(n.StoredBytes) +
				" stored once, " + text.Size(n.CopiesStoredBytes) + " over all copies",
		},
		{"saved", s.Savings.Text()},
		{"fits", fitsText(s)},
	})
	if line := s.FreeSpace.RepairText(); line != "" {
		rows = append(rows, []string{"repair", line})
	}
	rows = append(rows, [][]string{
		{"garbage", garbageText(n)},
		{"at risk", atRiskText(s)},
		{"to move", cmdutil.NumberText(n.MovingBlocks) + " blocks, " + text.Size(n.MovingStoredBytes)},
		{"backup", backupText(s)},
	}...)
	for _, e := range s.Exports {
		rows = append(rows, []string{"export", e.Text(time.Now())})
	}
	if m := s.MinIOMove; m != nil {
		rows = append(rows, []string{"from MinIO", string(m.State) + ": " + m.Text()})
	}
	rows = append(rows, codingRows(s)...)
	if s.Encryption != nil {
		rows = append(rows, []string{"encryption", s.Encryption.Text()})
	}
	if s.Scrub != nil {
		rows = append(rows, []string{"scrub", s.Scrub.Summary(time.Now())})
	}
	if s.Upgrade != nil && s.Upgrade.State != "finalized" {
		rows = append(rows, []string{"upgrade", s.Upgrade.Text()})
	}
	if len(s.Paused) > 0 {
		rows = append(rows, []string{"paused", strings.Join(s.Paused, ", ") + "; see ashlar gc status"})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	a.Screen.Printf("\n")
	rows = [][]string{{"METASERVER", "CLIENTS", "RAFT", "ADMIN", "ROLE"}}
	for _, m := range s.Metaservers {
		rows = append(rows, []string{report.ShortID(m.ID), m.ClientAddress, m.RaftAddress, m.AdminAddress, m.StateText()})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	a.Screen.Printf("\n")
	var nodes []report.Node
	for _, b := range s.Blockservers {
		nodes = append(nodes, report.Node{
			Node: b.Node, Address: b.Address, Zone: b.Zone, Machine: b.Machine, State: b.State, Answers: b.Reachable && s.IsFromLeader(),
		})
	}
	folders.Complete(ctx, a, nodes...)
	rows = [][]string{{"BLOCKSERVER", "ADDRESS", "ZONE", "STATE", "ANSWERS", "COMMITTED", "USED", "FREE", "CAPACITY", "FOLDER"}}
	for _, b := range s.Blockservers {
		responds, used, free := respondsText(b.Reachable, b.SilentSinceUnixMs), text.Size(b.UsedBytes), text.Size(b.FreeBytes)
		if !s.IsFromLeader() {
			// These values are unknown here, because only the leading metaserver polls the blockservers.
			responds, used, free = "?", "?", "?"
		}
		rows = append(rows, []string{
			cmdutil.NumberText(uint64(b.Node)), b.Address, cmdutil.TextOrDash(b.Zone), b.StateText(), responds,
			text.Size(b.CommittedBytes), used, free, text.Size(b.CapacityBytes), folders.Summarize(b.Node),
		})
	}
	if err := a.Screen.PrintTable(addMachineColumn(rows, nodes)); err != nil || len(s.Gateways) == 0 {
		return err
	}
	a.Screen.Printf("\n")
	rows = [][]string{{"GATEWAY"}}
	for _, name := range s.Gateways {
		rows = append(rows, []string{text.SafeName(name)})
	}
	return a.Screen.PrintTable(rows)
}

// printFindings prints a summary above the figures: the most serious problem, how to see
// the other problems, and the notes.
func printFindings(a *app.App, s report.Status) {
	critical, warnings := report.CountWrong(s.Found)
	wrong := critical + warnings
	switch {
	case wrong > 0:
		printFinding(a, s.Found[0])
	case s.IsFromLeader():
		a.Screen.Printf("All is well: %s.\n", s.AllIsWellText())
	default:
		a.Screen.Printf("The health of the cluster is not known, because the leader has not answered.\n")
	}
	for _, f := range s.Found {
		if f.Cause == advice.Key(s.Found[0].Code, s.Found[0].Subject) {
			printFinding(a, f)
		}
	}
	if wrong > 1 {
		a.Screen.Printf("        `ashlar doctor` shows %d more\n", wrong-1)
	}
	for _, f := range s.Found {
		if !f.Wrong && f.Cause == "" {
			printFinding(a, f)
		}
	}
	for _, j := range s.Jobs {
		a.Screen.Printf("doing   %s\n", j.Sentence())
	}
	a.Screen.Printf("\n")
}

// survivalRows returns the status rows on fault tolerance. There is a second row only while the current tolerance
// differs from the normal one.
func survivalRows(s report.Survivals) (rows [][]string) {
	switch {
	case s.SurvivesNow == nil:
		return nil
	case s.Survives == nil:
		return [][]string{{"survives", "now " + s.SurvivesNow.Text}}
	}
	rows = append(rows, []string{"survives", s.Survives.Text})
	if s.SurvivesNow.Text != s.Survives.Text {
		rows = append(rows, []string{"but now", s.SurvivesNow.Text})
	}
	return rows
}

// backupText says how old the newest backup of the metadata in the cluster's own blocks
// is.
func backupText(s report.Status) string {
	if slices.ContainsFunc(s.Found, func(f report.Finding) bool { return f.Code == advice.BackupUnusable.Code() }) {
		return "of the metadata: none that fits the cluster as it is now"
	}
	if s.LastBackupVersion == "" {
		return "of the metadata: none yet"
	}
	age := max(time.Since(time.UnixMilli(s.LastBackupUnixMs)), 0).Round(time.Minute)
	line := "of the metadata: version " + s.LastBackupVersion + ", " + cmdutil.NumberText(uint64(age/time.Minute)) + " minutes old"
	if s.BackupStoredBytes > 0 {
		line += "; all backups take " + text.Size(s.BackupStoredBytes)
	}
	return line
}

func fitsText(s report.Status) string {
	if s.FreeSpace == nil {
		return "not known; this needs the leader, and enough blockservers for a write"
	}
	return s.FreeSpace.Text()
}

func garbageText(n report.Counters) string {
	line := cmdutil.NumberText(n.UnreferencedBlocks) + " blocks, " + text.Size(n.UnreferencedStoredBytes) +
		", " + cmdutil.NumberText(n.UnreferenceLeft) + " references to take back"
	if n.UnreferencedBlocks > 0 {
		line += "; `ashlar gc status` tells what it waits for"
	}
	return line
}

func atRiskText(s report.Status) string {
	text := cmdutil.NumberText(s.CountAtRisk()) + " blocks with fewer copies than wanted"
	if s.CountAtRisk() > 0 && s.IsFromLeader() {
		text += "; " + s.UnreadableText()
	}
	if s.AtRiskAtMost {
		text += ", at most: they are being counted"
	}
	if eta := s.RepairETAText(); eta != "" {
		text += "; " + eta
	}
	return text
}

// clusterCopiesText describes the default replication factor, and how many block references require a different one.
func clusterCopiesText(s report.Status) string {
	text := cmdutil.NumberText(uint64(s.Redundancy)) + " of each block, writes wait for " + cmdutil.NumberText(uint64(s.Quorum))
	if s.QuorumZones > 1 {
		text += " in different zones"
	}
	if s.Mirror != nil {
		text += " and for the mirror"
	}
	switch {
	case s.AutoRedundancy && s.AutoQuorum:
		text += " (both automatic)"
	case s.AutoRedundancy:
		text += " (the replication factor is automatic)"
	case s.AutoQuorum:
		text += " (the quorum is automatic)"
	}
	if s.CopiesWarning != "" {
		text += "; not in force: " + s.CopiesWarning
	}
	if own := report.OwnCopiesText(s.Counters.ReferencesByRedundancy); own != "" {
		text += "; " + own
	}
	return text
}
