// Package overview is the console's first page: health, findings, fault tolerance, space and traffic. It shares its
// data and wording with `ashlar status`.
package overview

import (
	"context"
	"embed"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

//go:embed templates assets
var files embed.FS

// maxFindings bounds the findings on the page.
const maxFindings = 50

// Section returns the route and templates of the overview page.
func Section(h *History) web.Section {
	return web.Section{Files: files, Routes: []web.Route{{Pattern: "GET /{$}", Handle: h.show, NeedsNoLeader: true}}}
}

type view struct {
	Status   *report.Status
	Health   health
	Findings []report.Finding
	// MoreFindings counts the health findings that did not fit on the page.
	MoreFindings int
	Losses       []loss
	Space        space
	Forecast     forecast
	Traffic      *Traffic
	Charts       []chart
}

func (h *History) show(r *web.Request) error {
	if !r.Who.Operator {
		http.Redirect(r.W, r.Request, "/buckets", http.StatusSeeOther)
		return nil
	}
	s, isCurrent, err := readStatus(r)
	if err != nil {
		return err
	}
	now, shown := time.Now(), min(len(s.Found), maxFindings)
	v := view{
		Status: &s, Health: judgeHealth(&s, isCurrent), Findings: s.Found[:shown], MoreFindings: len(s.Found) - shown,
		Losses: listLosses(s.SurvivesNow), Space: measureSpace(&s), Traffic: h.traffic, Charts: drawTraffic(h.traffic, now),
	}
	if survives := s.SurvivesNow; survives != nil && survives.Disk != nil && survives.Disk.Data == "lost" {
		v.Health.Title += "; losing one disk would lose data"
	}
	if s.FreeSpace != nil {
		v.Forecast = h.predict(s.Counters.CopiesStoredBytes, s.FreeSpace.Fits[0].DiskBytes(), now)
	}
	return r.Render("overview.html", web.Page{Title: "Overview", Nav: "overview", Data: v})
}

// readStatus runs the diagnosis concurrently, because without a quorum both wait for a leader. isCurrent means that
// the leader has answered.
func readStatus(r *web.Request) (s report.Status, isCurrent bool, err error) {
	var diagnosed []*pb.Finding
	var isFromLeader bool
	var diagnosing sync.WaitGroup
	if r.Diagnose != nil {
		diagnosing.Go(func() { diagnosed, isFromLeader = r.Diagnose(r.Context()) })
	}
	s, err = web.PreferLeader(r, func(ctx context.Context, stale bool) (report.Status, error) {
		isCurrent = !stale
		return report.ReadStatus(ctx, r.Client, stale)
	})
	report.Complete(s.Found, r.Place)
	diagnosing.Wait()
	isCurrent = isCurrent && s.IsFromLeader()
	switch {
	case isFromLeader, len(diagnosed) > 0 && !isCurrent:
		s.Found = report.FindingsOf(diagnosed)
	case r.Diagnose != nil:
		// Only the diagnosis tests large packets. Having missed the leader, it must not hide what the leader says.
		isCurrent = false
	}
	return s, isCurrent, err
}

// health is the summary of the cluster's health at the top of the overview page.
type health struct{ Tone, Icon, Title, Text string }

func judgeHealth(s *report.Status, isCurrent bool) health {
	critical, warnings := report.CountWrong(s.Found)
	switch {
	case critical > 0:
		return health{"bad", "error", "The cluster needs immediate attention", fmt.Sprintf("%s and %s, the worst first.",
			text.Count(uint64(critical), "critical problem"), text.Count(uint64(warnings), "warning"))}
	case !isCurrent:
		return health{"warn", "alert", "The leader did not respond in time", "The cluster could not be checked, and this status may be stale."}
	case warnings > 0:
		return health{"warn", "alert", "The cluster works, but needs attention", text.Count(uint64(warnings), "warning") + "."}
	}
	return health{"ok", "check", "All is well", s.AllIsWellText() + "."}
}

// loss says what follows if one part of the cluster fails.
type loss struct{ Icon, Part, Tone, Outcome string }

func listLosses(s *report.Survival) (losses []loss) {
	if s == nil {
		return nil
	}
	add := func(part, icon string, o *report.Outcome) {
		switch {
		case o == nil:
		case o.Data == "lost":
			losses = append(losses, loss{icon, part, "bad", "Data would be lost"})
		case o.Data != "kept":
			losses = append(losses, loss{icon, part, "warn", "Loses the newest changes"})
		case !o.KeepsRunning:
			losses = append(losses, loss{icon, part, "warn", "Stops, but keeps the data"})
		default:
			losses = append(losses, loss{icon, part, "ok", "Keeps running"})
		}
	}
	add("disk", "disk", s.Disk)
	add("machine", "server", s.Machine)
	add("zone", "zone", s.Zone)
	return losses
}
