package cmdutil

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ChangeWorkSettings changes the settings of the cluster's background work, and prints the result.
func ChangeWorkSettings(ctx context.Context, a *app.App, q *pb.WorkSetRequest) error {
	settings, err := CallAdmin(ctx, a, func(c *admin.Client) (*pb.WorkSettings, error) { return c.SetWork(ctx, q) })
	if err != nil {
		return err
	}
	s := report.WorkSettingsOf(settings)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(s)
	}
	return a.Screen.PrintTable(WorkSettingsRows(s))
}

// WorkSettingsRows formats the settings of background work as table rows.
func WorkSettingsRows(s report.WorkSettings) [][]string {
	paused := "nothing"
	if len(s.Paused) > 0 {
		paused = strings.Join(s.Paused, ", ")
	}
	rows := [][]string{
		{"paused", paused},
		{"grace", text.Duration(time.Duration(s.GraceMs) * time.Millisecond)},
		{"tranquility", fmt.Sprintf("%d %%", s.TranquilityPercent)},
		{"audit rows", fmt.Sprint(s.AuditKeepRows)},
	}
	if s.NeverYields {
		rows = append(rows, []string{"yield", "off"})
	}
	if s.CodeAfterMs == 0 {
		return rows
	}
	return append(rows,
		[]string{"code after", text.Duration(time.Duration(s.CodeAfterMs) * time.Millisecond)},
		[]string{"recode within", text.Duration(time.Duration(s.RecodeWithinMs) * time.Millisecond)})
}
