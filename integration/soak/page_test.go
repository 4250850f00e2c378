//go:build scenarios && linux

package soak

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"strings"
	"time"
)

//go:embed page.html
var pageTemplate string

const (
	chartWidth, chartHeight = 600, 160
	// A line is not drawn across more than this many missing points.
	longestGap = 3
)

type chart struct {
	Title  string
	Lines  []line
	Faults []string
}

type page struct {
	Summary           string
	Begin, End        time.Time
	Periods           []period
	Gauges, Dashboard []chart
}

// writePage draws the soak up to now.
func (w *watcher) writePage(s *soak, summary string) {
	p := page{Summary: summary, Begin: s.begin, End: time.Now(), Periods: s.periods}
	if !s.end.IsZero() {
		p.Periods = append(p.Periods, period{Name: "all that is not locked is deleted", Begin: s.end, End: p.End})
	}
	for _, g := range append(gauges, machineLoad) {
		p.Gauges = append(p.Gauges, chart{Title: g.title, Lines: w.fetch(g.query, p.Begin, p.End), Faults: w.rises[g.title]})
	}
	p.Dashboard = append(w.fetchDashboard(p.Begin, p.End),
		w.drawAlerts("pending", p), w.drawAlerts("firing", p))

	var out bytes.Buffer
	functions := template.FuncMap{"x": p.x, "path": p.path, "value": formatValue, "minus": func(a, b int) int { return a - b }}
	must(s.T, template.Must(template.New("").Funcs(functions).Parse(pageTemplate)).Execute(&out, p))
	if err := os.WriteFile(*pageFile, out.Bytes(), 0o644); err != nil {
		s.Error(err)
	}
	s.Logf("%s The charts are in %s", summary, *pageFile)
}

// drawAlerts gives each alert a height of its own.
func (w *watcher) drawAlerts(state string, p page) chart {
	c := chart{Title: "Alerts that are " + state, Lines: w.fetch(selectAlerts(state), p.Begin, p.End)}
	for height, l := range c.Lines {
		for i := range l.points {
			l.points[i].value = float64(height + 1)
		}
	}
	return c
}

func (p page) Sections() [][]chart { return [][]chart{p.Gauges, p.Dashboard} }

func (p page) Length() time.Duration { return p.End.Sub(p.Begin).Round(time.Second) }

func (p page) x(t time.Time) int { return int(chartWidth * t.Sub(p.Begin) / p.End.Sub(p.Begin)) }

func (c chart) Top() (top float64) {
	for _, l := range c.Lines {
		for _, p := range l.points {
			top = max(top, p.value)
		}
	}
	return top
}

func (p page) path(l line, top float64) string {
	var b strings.Builder
	for i, at := range l.points {
		y := chartHeight
		if top > 0 {
			y -= int(chartHeight * at.value / top)
		}
		verb := "L"
		if i == 0 || at.time.Sub(l.points[i-1].time) > longestGap*max(time.Second, p.Length()/pointsPerLine) {
			verb = "M"
		}
		fmt.Fprintf(&b, "%s%d %d", verb, p.x(at.time), y)
	}
	return b.String()
}

func formatValue(v float64) string {
	units := []string{"", " k", " M", " G", " T"}
	for ; v >= 1000 && len(units) > 1; units = units[1:] {
		v /= 1000
	}
	return fmt.Sprintf("%.3g%s", v, units[0])
}
