//go:build scenarios && linux

package soak

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/server"
)

const (
	alertsFile    = "../../deploy/monitoring/alerts.yaml"
	dashboardFile = "../../deploy/monitoring/dashboard.json"

	// alertTail is how long an alert may outlast its cause.
	alertTail = 2 * time.Minute
	// pointsPerLine is the resolution of the charts.
	pointsPerLine = 360
)

// watcher is a Prometheus that scrapes both sites, and the sizes of their folders.
type watcher struct {
	*server.Prometheus
	t *testing.T
	// rises has the findings of checkLevels, by the title of the gauge.
	rises map[string][]string
}

func startWatcher(t *testing.T, s *site) *watcher {
	first := s.hosts[0]
	config := "global: {scrape_interval: 5s, evaluation_interval: 5s}\nrule_files: [alerts.yaml]\nscrape_configs:\n"
	for job, hosts := range map[string][]*host{"first": s.hosts, "second": {s.second}} {
		token := strings.TrimSpace(hosts[0].Run("token", "create", "--role", "metrics"))
		first.Run("login", hosts[0].Address+":7430", "--role", "metrics", "--token", token, "--save", job+".pem")
		login := fmt.Sprintf("{ca_file: %[1]s.pem, cert_file: %[1]s.pem, key_file: %[1]s.pem}", job)
		config += fmt.Sprintf("- job_name: %s\n  scheme: https\n  tls_config: %s\n  http_sd_configs:\n", job, login)
		for _, h := range hosts {
			config += fmt.Sprintf("  - {url: 'https://%s:7430/metrics/targets', refresh_interval: 10s, tls_config: %s}\n", h.Address, login)
		}
	}
	folders := s.listen(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		for _, h := range append([]*host{s.second}, s.hosts...) {
			for _, kind := range []string{"meta", "blocks"} {
				dirs, _ := filepath.Glob(filepath.Join(h.Dir, "*", kind))
				for _, dir := range dirs {
					_, bytes := sumFiles(dir)
					fmt.Fprintf(w, "soak_folder_bytes{host=%q,kind=%q,folder=%q} %d\n", h.name, kind, dir, bytes)
				}
			}
		}
		if text, err := os.ReadFile("/proc/loadavg"); err == nil {
			fmt.Fprintln(w, "soak_load_average", strings.Fields(string(text))[0])
		}
	})
	config += fmt.Sprintf("- {job_name: folders, scrape_interval: 10s, static_configs: [{targets: ['%s']}]}\n", strings.TrimPrefix(folders, "http://"))
	return &watcher{server.StartPrometheus(first.Machine, config, alertsFile), t, map[string][]string{}}
}

// sumFiles leaves out the few files with fixed names, such as keys and journals.
func sumFiles(pattern string) (files, bytes int) {
	dirs, _ := filepath.Glob(pattern)
	for _, dir := range dirs {
		// Files come and go meanwhile.
		_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() && !strings.HasPrefix(e.Name(), "ashlar-") {
				if info, err := e.Info(); err == nil {
					files, bytes = files+1, bytes+int(info.Size())
				}
			}
			return nil
		})
	}
	return files, bytes
}

// fetch returns the lines of a query. NaN is no data.
func (w *watcher) fetch(query string, begin, end time.Time) (lines []line) {
	for _, sample := range w.QueryRange(query, begin, end, max(time.Second, (end.Sub(begin)/pointsPerLine).Round(time.Second))) {
		l := line{labels: sample.Metric}
		for _, label := range slices.Sorted(maps.Keys(l.labels)) {
			l.Name = strings.TrimPrefix(l.Name+"/"+l.labels[label], "/")
		}
		for _, pair := range sample.Values {
			if value, err := strconv.ParseFloat(pair[1].(string), 64); err == nil && !math.IsNaN(value) && !math.IsInf(value, 0) {
				l.points = append(l.points, point{time.Unix(int64(pair[0].(float64)), 0), value})
			}
		}
		if l.points != nil {
			lines = append(lines, l)
		}
	}
	return lines
}

func selectAlerts(state string) string {
	return `group by (alertname, job, severity, code) (ALERTS{alertstate="` + state + `"})`
}

func (w *watcher) checkTargets() error {
	if down := w.Query("up == 0"); len(down) > 0 {
		return fmt.Errorf("these do not respond: %v", down)
	}
	return nil
}

// checkActive returns an error unless an alert of the cluster is pending or fires.
func (w *watcher) checkActive(alert string) error {
	if len(w.Query(fmt.Sprintf(`ALERTS{job="first",alertname=%q}`, alert))) == 0 {
		return fmt.Errorf("the alerts are %v", w.Query("ALERTS"))
	}
	return nil
}

// checkAlerts sees that each outage has fired its alerts, and that none has fired at another time.
// In a short soak, the alerts of an outage only become pending.
func (w *watcher) checkAlerts(s *soak) {
	fired := w.fetch(selectAlerts("firing"), s.begin, s.end)
	for _, l := range fired {
		if l.labels["alertname"] == "AshlarSpaceLow" {
			s.Logf("%s fires: the file system of the test is nearly full", l.Name)
			continue
		}
		if l.labels["severity"] == "critical" {
			s.Errorf("%s fires, although the cluster should survive each outage", l.Name)
		}
		for _, at := range l.points {
			isRot := l.labels["alertname"] == "AshlarBitRot" && at.time.After(s.rotted)
			isHalfEncrypted := l.labels["code"] == "plain-folders" && at.time.Before(s.encrypted)
			if !isRot && !isHalfEncrypted && !slices.ContainsFunc(s.periods, func(p period) bool { return p.isOutage && p.covers(at) }) {
				s.Errorf("%s fires after %v, without an outage", l.Name, at.time.Sub(s.begin).Round(time.Second))
				break
			}
		}
	}
	if *length < shortestJudged {
		fired = w.fetch(selectAlerts("pending"), s.begin, s.end)
		// These may fire in a long soak.
		for _, l := range fired {
			first, last := l.points[0].time.Sub(s.begin), l.points[len(l.points)-1].time.Sub(s.begin)
			s.Logf("%s is pending at %d points from %v to %v", l.Name, len(l.points), first.Round(time.Second), last.Round(time.Second))
		}
	}
	for _, p := range s.periods {
		for _, name := range p.alerts {
			if !slices.ContainsFunc(fired, func(l line) bool {
				return l.labels["alertname"] == name && slices.ContainsFunc(l.points, p.covers)
			}) {
				s.Errorf("%s: %s has not fired", p.Name, name)
			}
		}
	}
}

func (p period) covers(at point) bool {
	return at.time.After(p.Begin) && at.time.Before(p.End.Add(alertTail))
}

func (w *watcher) checkDashboard(s *soak) {
	for _, c := range w.fetchDashboard(s.begin, s.end) {
		for _, fault := range c.Faults {
			s.Errorf("the panel %q has %s", c.Title, fault)
		}
	}
}

// fetchDashboard returns every panel of the shipped dashboard. Each query must have data at one of the sites.
func (w *watcher) fetchDashboard(begin, end time.Time) (charts []chart) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	text, err := os.ReadFile(dashboardFile)
	must(w.t, err)
	must(w.t, json.Unmarshal(text, &dashboard))
	for _, panel := range dashboard.Panels {
		c := chart{Title: panel.Title}
		for _, target := range panel.Targets {
			var lines []line
			for _, job := range []string{"first", "second"} {
				if lines == nil {
					lines = w.fetch(strings.NewReplacer("$job", job, "$__rate_interval", "1m").Replace(target.Expr), begin, end)
				}
			}
			if lines == nil {
				c.Faults = append(c.Faults, "no data for "+target.Expr)
			}
			for _, l := range lines {
				l.Name = target.LegendFormat
				for name, value := range l.labels {
					l.Name = strings.ReplaceAll(l.Name, "{{"+name+"}}", value)
				}
				c.Lines = append(c.Lines, l)
			}
		}
		if panel.Targets != nil {
			charts = append(charts, c)
		}
	}
	return charts
}
