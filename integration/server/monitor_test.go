//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	monitoringPage = "../../docs/operate/monitor.md"
	alertsFile     = "../../deploy/monitoring/alerts.yaml"
	dashboardFile  = "../../deploy/monitoring/dashboard.json"
)

var metricName = regexp.MustCompile(`\bashlar_(meta|blockserver|s3)_\w+`)

// A real Prometheus watches three machines, with the commands and the configuration of the manual.
func TestPrometheus(t *testing.T) {
	all := newMachines(t, "host1", "host2", "host3", "source")
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "prometheus")
	tier.NeedProgram(t, "promtool")
	one, source := all[0], all[3]
	source.Launch("disk", "--listen", source.Address)
	first := one.Start("disk", "--listen", one.Address, "--zone", "host1")
	for i, m := range all[1:3] {
		m.Start(slices.Concat([]string{"disk", "--listen", m.Address, "--zone", fmt.Sprint("host", i+2)}, one.JoinWords())...)
	}
	awaitStatus(one, "three voters and copies", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	p := startPrometheus(t, all[:3])
	gateway := one.S3(first, first.Key())
	NewLoad(t, gateway).Start(gateway)
	useEveryFeature(one, source)
	one.Run("export", t.TempDir())
	p.Await("time() - ashlar_meta_last_export_timestamp_seconds < 3600")
	p.Await("count(up == 1) == 6 and count(up) == 6")

	t.Run("every metric exists and is documented", func(t *testing.T) {
		reference := readFile(t, "../../docs/reference/metrics.md")
		p.Await(`count(ashlar_s3_connections) == 3`)
		for _, name := range metricName.FindAllString(readFile(t, alertsFile)+readFile(t, dashboardFile), -1) {
			p.Await(name)
		}
		for _, s := range p.Query(`count by (__name__) ({__name__=~"ashlar_.+"})`) {
			name := s.Metric["__name__"]
			if family := regexp.MustCompile(`_seconds_(bucket|sum|count)$`).ReplaceAllString(name, "_seconds"); !strings.Contains(reference, "`"+family+"`") {
				t.Errorf("%s is not in the reference", name)
			}
		}
	})
	t.Run("every query of the dashboard returns data", func(t *testing.T) {
		var dashboard struct {
			Panels []struct{ Targets []struct{ Expr string } }
		}
		must(t, json.Unmarshal([]byte(readFile(t, dashboardFile)), &dashboard))
		_, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/load", Query: url.Values{"max-keys": {"many"}}})
		must(t, err)
		queries := 0
		for _, panel := range dashboard.Panels {
			for _, target := range panel.Targets {
				queries++
				// NaN is no data either.
				p.Await("(" + strings.NewReplacer("$job", "ashlar", "$__rate_interval", "5m").Replace(target.Expr) + ") > -Inf")
			}
		}
		if t.Logf("%d queries", queries); queries == 0 {
			t.Error("the dashboard has no queries")
		}
	})
	t.Run("bad days", func(t *testing.T) {
		var scraped []Sample
		wait.Until(t, "the cluster is well", func() bool {
			scraped = p.Query(`{__name__=~"up|` + strings.Join(metricName.FindAllString(readFile(t, alertsFile), -1), "|") + `"}`)
			return isGoodDay(scraped)
		})
		checkDays(t, scraped)
	})
	t.Run("the login reads only metrics", func(t *testing.T) { checkMetricsRole(t, one, filepath.Join(one.Dir, "ashlar.pem")) })

	// The alerts wait for minutes before they fire. Until then they are pending.
	all[2].Kill()
	p.Await(`ALERTS{alertname="AshlarBlockserverDown",ashlar_zone="host3"} unless on () ALERTS{alertname="AshlarMetaserverDown"}`)
	p.Await(`ALERTS{alertname="AshlarRedundancyLow"}`)
	all[1].Kill()
	p.Await(`ALERTS{alertname="AshlarQuorumLost"}`)
	one.Kill()
	p.Await(`ALERTS{alertname="AshlarAllMetaserversDown"}`)
}

// useEveryFeature gives the cluster of m what has metrics only while it is in use.
func useEveryFeature(m, source *Machine) {
	m.Run("bucket", "set", loadBucket, "--quota", "1GiB")
	m.Run("limit", "set", "--owner", "ashlar", "--quota", "1TiB")
	m.Run("webhook", "set", "idle", "http://127.0.0.1:9/events") // no bucket subscribes
	m.Run("cluster", "recovery-key")
	m.Run("cluster", "backup", "--into-blocks")
	source.Await()
	source.Run("put", "start1.out", "photos/one")
	source.Run("bucket", "set", "photos", "--feed", "7d")
	source.Run("key", "create", "--name", "site", "--allow", "read,list:*", "--save", filepath.Join(m.Dir, "source.key"))
	token := strings.TrimSpace(source.Run("token", "create", "--role", "client"))
	m.Run("login", source.Address+":7430", "--role", "client", "--token", token, "--save", "source.pem")
	m.Run("replicate", "--from-login", "source.pem", "--from-key", "source.key")
}

// checkMetricsRole tries every path of every port with the login in file, and then revokes it.
func checkMetricsRole(t *testing.T, m *Machine, file string) {
	c := newHTTPClient(t, file)
	isRefused := func(port, path string) bool {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			r, err := http.NewRequestWithContext(t.Context(), method, "https://"+m.Address+port+path, nil)
			must(t, err)
			a, err := c.Do(r)
			must(t, err)
			if _ = a.Body.Close(); a.StatusCode != http.StatusMethodNotAllowed {
				return a.StatusCode == http.StatusUnauthorized
			}
		}
		return false
	}
	for port, paths := range map[string]trust.Table{":7400": api.Roles, ":7420": blockserver.Roles, ":7430": admin.Roles} {
		for path, roles := range paths {
			if want := !strings.HasPrefix(path, "/metrics"); roles != trust.Open && isRefused(port, path) != want {
				t.Errorf("%s%s: refused is not %v", port, path, want)
			}
		}
	}
	other := filepath.Join(m.Dir, "other.pem")
	m.Run("login", m.Address+":7430", "--role", "metrics", "--token", strings.TrimSpace(m.Run("token", "create", "--role", "metrics")), "--save", other)
	c = newHTTPClient(t, other)
	m.Run("certificate", "revoke", other)
	wait.Until(t, "a revoked login is refused", func() bool { return isRefused(":7420", "/metrics") && isRefused(":7430", "/metrics") })
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// startPrometheus follows the manual on the first machine. It only puts in the addresses and the token, and scrapes more often.
func startPrometheus(t *testing.T, hosts []*Machine) *Prometheus {
	m := hosts[0]
	section := manual.Section(t, manual.Read(t, monitoringPage), "Scrape the metrics")
	for i, host := range hosts {
		section = strings.ReplaceAll(section, fmt.Sprint("host", i+1), host.Address)
	}
	printed := ""
	for line := range strings.Lines(manual.FirstBlockIn(t, section, "sh")) {
		printed = strings.TrimSpace(m.Run(strings.Fields(strings.Replace(line, "TOKEN", printed, 1))[1:]...))
	}
	config := "global: {scrape_interval: 2s, evaluation_interval: 2s}\n" + manual.FirstBlockIn(t, section, "yaml")
	return StartPrometheus(m, config, alertsFile)
}
