package overview

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/internal/text"
)

// chartHeight is the height of a chart in SVG units. Each time slot is 1 unit wide.
const chartHeight = 100

// chart is a line chart of the last hour.
type chart struct {
	Title, Top, Middle string
	Lines              []line
	// Tips holds the tooltip text for each time slot.
	Tips []string
}

// line is one series. Line and Area are SVG paths, and Total sums up the hour.
type line struct {
	Name, Class, Total string
	Line, Area         string
	values             []float64
}

// unit says how the values of a chart are written.
type unit struct {
	format func(float64) string
	// least is the smallest allowed maximum of the y axis. step is the factor between unit prefixes, such as from k to
	// M.
	least, step float64
}

var (
	perSecond      = unit{func(v float64) string { return formatNumber(v) + "/s" }, 1, 1000}
	bytesPerSecond = unit{func(v float64) string { return text.Size(uint64(v)) + "/s" }, 1024, 1024}
	inSeconds      = unit{formatSeconds, 0.01, 1000}
)

func formatNumber(v float64) string {
	if v < 10 {
		return strconv.FormatFloat(math.Round(100*v)/100, 'f', -1, 64)
	}
	return fmt.Sprintf("%.0f", v)
}

func formatSeconds(v float64) string {
	switch {
	case math.IsNaN(v):
		return "–"
	case v < 1:
		return formatNumber(math.Round(10000*v)/10) + " ms"
	}
	return formatNumber(math.Round(10*v)/10) + " s"
}

// roundUp returns the top of an axis: a round number whose half is round too.
func (u unit) roundUp(v float64) float64 {
	v = max(v, u.least)
	prefix := math.Pow(u.step, math.Floor(math.Log(v)/math.Log(u.step)))
	for _, top := range []float64{1, 2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600} {
		if top*prefix >= v {
			return top * prefix
		}
	}
	return u.step * prefix
}

// drawTraffic returns the charts of the hour up to now.
func drawTraffic(t *Traffic, now time.Time) []chart {
	slots, seconds := t.readHour(now)
	var hour slot
	var served, refused, failed, received, sent, median, slowest []float64
	for i := range slots {
		s, per := &slots[i], seconds[i]
		hour.add(s, 1)
		served, refused, failed = append(served, s.served()/per), append(refused, s.refused/per), append(failed, s.failed/per)
		received, sent = append(received, s.received/per), append(sent, s.sent/per)
		median, slowest = append(median, s.quantile(0.5)), append(slowest, s.quantile(0.99))
	}
	return []chart{
		drawChart("Requests", perSecond,
			line{Name: "Served", Class: "series-1", Total: humanize.Commaf(math.Round(hour.served())), values: served},
			line{Name: "Refused", Class: "series-3", Total: humanize.Commaf(math.Round(hour.refused)), values: refused},
			line{Name: "Failed", Class: "series-bad", Total: humanize.Commaf(math.Round(hour.failed)), values: failed}),
		drawChart("Throughput", bytesPerSecond,
			line{Name: "In", Class: "series-1", Total: text.Size(uint64(math.Round(hour.received))), values: received},
			line{Name: "Out", Class: "series-2", Total: text.Size(uint64(math.Round(hour.sent))), values: sent}),
		drawChart("Latency", inSeconds,
			line{Name: "Median", Class: "series-1", Total: formatSeconds(hour.quantile(0.5)), values: median},
			line{Name: "p99", Class: "series-3", Total: formatSeconds(hour.quantile(0.99)), values: slowest}),
	}
}

// drawChart leaves a gap where a value is NaN.
func drawChart(title string, u unit, lines ...line) chart {
	c, highest := chart{Title: title, Lines: lines, Tips: make([]string, trafficSlots)}, 0.0
	for _, l := range lines {
		for i, v := range l.values {
			if !math.IsNaN(v) {
				highest, c.Tips[i] = max(highest, v), strings.TrimPrefix(c.Tips[i]+" · "+l.Name+" "+u.format(v), " · ")
			}
		}
	}
	top := u.roundUp(highest)
	c.Top, c.Middle = u.format(top), u.format(top/2)
	for i := range lines {
		// Skip a secondary series that is always zero: an empty series of failures would only draw a red line on the x
		// axis.
		if i == 0 || slices.ContainsFunc(lines[i].values, func(v float64) bool { return v > 0 }) {
			lines[i].Line, lines[i].Area = drawPaths(lines[i].values, top)
		}
	}
	return c
}

func drawPaths(values []float64, top float64) (line, area string) {
	for end := 0; end < len(values); end++ {
		var points []string
		start := end
		for ; end < len(values) && !math.IsNaN(values[end]); end++ {
			points = append(points, fmt.Sprintf("%d.5 %.1f", end, chartHeight*(1-values[end]/top)))
		}
		if len(points) > 0 {
			run := strings.Join(points, "L") + "h0" // so that a single point is drawn
			line, area = line+"M"+run, area+fmt.Sprintf("M%d.5 %dL%sV%dZ", start, chartHeight, run, chartHeight)
		}
	}
	return line, area
}
