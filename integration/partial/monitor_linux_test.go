//go:build scenarios

package partial

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/server"
)

const (
	monitoringPage = "../../docs/operate/monitor.md"
	alertsFile     = "../../deploy/monitoring/alerts.yaml"
	dashboardFile  = "../../deploy/monitoring/dashboard.json"
	// siteJob is the job of the manual's configuration.
	siteJob = "ashlar"
)

// shortWait matches the waits of up to five minutes, which the test shortens to a tenth. Longer ones stay as they are.
var shortWait = regexp.MustCompile(`for: ([1-5])m\n`)

// monitor is a machine on which a real Prometheus watches a site, with the configuration of the manual.
type monitor struct {
	*server.Machine
	t          *testing.T
	site       *Site
	prometheus *server.Prometheus
	// authority is the CA of its login. config is what it runs with, and otherJobs is added to that.
	authority, config, otherJobs string
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func newMonitor(t *testing.T, s *Site) *monitor {
	port, err := s.Network.Add("monitor")
	must(t, err)
	resolvers, err := s.Network.StartResolvers(port)
	must(t, err)
	t.Cleanup(func() {
		for _, r := range resolvers {
			_ = r.Close()
		}
	})
	m := &monitor{Machine: server.NewMachine(t, ashlar, port), t: t, site: s}
	m.Env = append(m.Env, "GODEBUG=netdns=go")
	rules := shortWait.ReplaceAllStringFunc(readFile(t, alertsFile), func(wait string) string {
		minutes, _ := strconv.Atoi(shortWait.FindStringSubmatch(wait)[1])
		return fmt.Sprintf("for: %ds\n", 6*minutes)
	})
	must(t, os.WriteFile(filepath.Join(m.Dir, "alerts.yaml"), []byte(rules), 0o600))
	return m
}

// describeJob returns the manual's job with another name and other hosts.
func (m *monitor) describeJob(name string, hosts ...string) (job string) {
	section := manual.Section(m.t, manual.Read(m.t, monitoringPage), "Scrape the metrics")
	_, shown, _ := strings.Cut(manual.FirstBlockIn(m.t, section, "yaml"), "\nscrape_configs:\n")
	for line := range strings.Lines(shown) {
		if strings.Contains(line, "//host") {
			if len(hosts) == 0 {
				continue
			}
			line, hosts = regexp.MustCompile(`host\d`).ReplaceAllString(line, hosts[0]), hosts[1:]
		}
		job += line
	}
	return strings.NewReplacer("ashlar", name, "login", name).Replace(job)
}

// follow starts Prometheus. Later it does what the manual asks for if the machines or the CA have changed.
func (m *monitor) follow(hosts []*Host) {
	var names []string
	for _, h := range hosts {
		if h.program.includes(metaserver) {
			names = append(names, h.Args[slices.Index(h.Args, "--listen")+1])
		}
	}
	config := "global: {scrape_interval: 5s, evaluation_interval: 3s}\nrule_files: [alerts.yaml]\nscrape_configs:\n" +
		m.describeJob(siteJob, names...) + m.otherJobs
	if hasNewLogin := m.logIn(); !hasNewLogin && config == m.config {
		return
	}
	m.config = config
	must(m.t, os.WriteFile(filepath.Join(m.Dir, "prometheus.yml"), []byte(config), 0o600))
	if m.prometheus == nil {
		// By default, the samples from before a restart would count for five minutes.
		m.prometheus = server.StartPrometheusOn(m.Machine, "--query.lookback-delta=20s")
	} else {
		m.t.Log("Prometheus restarts with the new names or the new login")
		m.prometheus.Restart()
	}
}

// logIn gives Prometheus a login, unless it has one from the cluster's present CA. It reports whether it has done so.
func (m *monitor) logIn() bool {
	authority, err := m.site.Command("certificate", "ca")
	must(m.t, err)
	if authority == m.authority {
		return false
	}
	m.authority = authority
	_ = os.Remove(filepath.Join(m.Dir, siteJob+".pem")) // only a second login finds one
	_, err = m.site.AwaitStatus("the login of Prometheus", func(st Status) error {
		token, err := m.site.Command("token", "create", "--role", "metrics")
		if err == nil {
			err = m.Command("login", st.findLeadersAdminAddress(), "--role", "metrics", "--token", strings.TrimSpace(token), "--save", siteJob+".pem").Run()
		}
		return err
	})
	must(m.t, err)
	return true
}

func (m *monitor) listFiring(job string) []server.Sample {
	// Bit rot is reported for six hours, by design.
	return m.prometheus.Query(`ALERTS{alertstate="firing",alertname!="AshlarBitRot",job=~"` + job + `|"}`)
}

func nameAlerts(alerts []server.Sample) (names []string) {
	for _, a := range alerts {
		names = append(names, strings.TrimSpace(a.Metric["alertname"]+" "+a.Metric["code"]))
	}
	slices.Sort(names)
	return names
}

// checkQuiet returns nil if Prometheus scrapes a leader and all other servers, and no alert fires or is about to.
func (m *monitor) checkQuiet() error {
	job := `{job="` + siteJob + `"}`
	if len(m.prometheus.Query(`min(up`+job+`) == 1 and on () ashlar_meta_raft_is_leader`+job+` == 1`)) == 0 {
		return fmt.Errorf("the targets are %v, and these are down: %v", m.prometheus.Query("up"), m.prometheus.Query("up == 0"))
	}
	if active := slices.Concat(m.listFiring(siteJob), m.prometheus.Query(`ALERTS{alertname="AshlarFinding"}`)); len(active) > 0 {
		return fmt.Errorf("the alerts are %v", active)
	}
	return nil
}

// awaitPending returns the alerts that fire, once AshlarFinding has had its time. So a second page for the fault shows.
func (m *monitor) awaitPending() (fired []server.Sample) {
	must(m.t, m.site.Await("the alerts to settle", func() error {
		fired = m.listFiring(siteJob)
		if pending := m.prometheus.Query(`ALERTS{alertname="AshlarFinding",alertstate="pending"}`); len(pending) > 0 {
			return fmt.Errorf("these are pending: %v", pending)
		}
		return nil
	}))
	return fired
}

// checkPagesOnce fails if AshlarFinding repeats what another alert of the same severity says.
func (m *monitor) checkPagesOnce(fired []server.Sample) {
	for i, a := range fired {
		for k, other := range fired {
			if i != k && a.Metric["alertname"] == "AshlarFinding" && a.Metric["severity"] == other.Metric["severity"] {
				m.t.Errorf("one fault pages twice, with %v and %v", a, other)
			}
		}
	}
}

// readTiles returns the color that Grafana gives each tile of the dashboard. A tile without data has its base color.
func (m *monitor) readTiles() map[string]string {
	var dashboard struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
			FieldConfig struct {
				Defaults struct {
					Thresholds struct {
						Steps []struct {
							Color string
							Value float64
						}
					}
				}
			}
		}
	}
	must(m.t, json.Unmarshal([]byte(readFile(m.t, dashboardFile)), &dashboard))
	colors := map[string]string{}
	for _, panel := range dashboard.Panels {
		if panel.Type != "stat" {
			continue
		}
		steps := panel.FieldConfig.Defaults.Thresholds.Steps
		colors[panel.Title] = steps[0].Color
		for _, sample := range m.prometheus.Query(strings.ReplaceAll(panel.Targets[0].Expr, "$job", siteJob)) {
			value, err := strconv.ParseFloat(sample.Value[1].(string), 64)
			must(m.t, err)
			for _, step := range steps[1:] {
				if value >= step.Value {
					colors[panel.Title] = step.Color
				}
			}
		}
	}
	return colors
}

// awaitGreen waits until the tiles that checkTiles looks at are green.
func (m *monitor) awaitGreen() {
	must(m.t, m.site.Await("a green dashboard", func() error {
		now := m.readTiles()
		for _, title := range []string{"Leader", "Servers down", "Critical findings", "Warnings", "Free space"} {
			if now[title] != "green" {
				return fmt.Errorf("the tiles are %v", now)
			}
		}
		return nil
	}))
}

// checkTiles returns nil if the dashboard shows what the alerts say.
func (m *monitor) checkTiles(fired []server.Sample) error {
	if len(m.listFiring(siteJob)) == 0 {
		return nil // The cluster has mended itself meanwhile.
	}
	now := m.readTiles()
	isCritical := slices.ContainsFunc(fired, func(a server.Sample) bool { return a.Metric["severity"] == "critical" })
	isFull := slices.ContainsFunc(fired, func(a server.Sample) bool { return a.Metric["code"] == "metadata-full" })
	isAllGreen := now["Servers down"] == "green" && now["Critical findings"] == "green" && now["Warnings"] == "green"
	hidesOutage, hidesFullStore := isCritical && now["Critical findings"] != "red", isFull && now["Free space"] != "red"
	if isAllGreen || hidesOutage || hidesFullStore {
		return fmt.Errorf("with the alerts %q, the tiles are %v", nameAlerts(fired), now)
	}
	return nil
}
