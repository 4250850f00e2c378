//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// day is a real scrape of a healthy cluster, with some changes.
type day struct {
	name    string
	lasts   time.Duration
	changes []change
	// alerts are all that fire.
	alerts string
}

// change gives other values to the series whose text matches a regular expression. values is in promtool's notation,
// with N for the number of minutes. If there is no such series, the expression is a new one.
type change struct{ series, values string }

const (
	minutes = 20 * time.Minute
	hours   = 2 * time.Hour
	longDay = 25 * time.Hour
	gone    = "_xN"
)

// finding is one of the leader, with the usual severity of its code.
func finding(code string) change { return symptom(code, "") }

func symptom(code, cause string) change {
	severity := "warning"
	for _, kind := range advice.Kinds() {
		if kind.Code() == code {
			severity = strings.ToLower(kind.New("", "").GetSeverity().String())
		}
	}
	return change{fmt.Sprintf(`ashlar_meta_findings{code=%q,cause=%q,severity=%q,job="ashlar"}`, code, cause, severity), "1xN"}
}

func ofMachine(code, scope string) change {
	return change{fmt.Sprintf(`ashlar_machine_findings{code=%q,scope=%q,severity="warning",machine="a",job="ashlar"}`, code, scope), "1xN"}
}

// down switches off the machines whose addresses match.
func down(address string) []change {
	return []change{{`^ashlar_.*instance="` + address, gone}, {`^up.*instance="` + address, "0xN"}}
}

// listDays returns the days of docs/recover, and the other causes of alerts. a, b and c are the machines.
func listDays(a, b, c string) []day {
	oneOfTwoDisks := append(down(c), change{`up{ashlar_role="blockserver",instance="` + c + `7421",job="ashlar"}`, "1xN"},
		finding("blockserver-silent"), symptom("metaserver-silent", "blockserver-silent"))
	return []day{
		{name: "a good day", lasts: longDay},
		{name: "a machine restarts", lasts: 4 * time.Minute, changes: append(down(c), change{"at_risk", "7xN"}, finding("blocks-at-risk"), finding("blockserver-silent"))},
		{name: "clients write all day", lasts: longDay, changes: []change{{"at_risk", "7xN"}}},
		{name: "an election", lasts: time.Minute, changes: []change{{"has_leader", "1 0"}}},

		{"disk.md: a disk has failed", minutes, []change{{"disk_failed.*" + a, "1xN"}}, "DiskFailed"},
		{"disk.md: a disk is not mounted", minutes, []change{{"missing_disks.*" + a, "1xN"}}, "DiskFailed"},
		{"disk.md: a disk of ashlar server has failed", minutes, down(c + "7420"), "BlockserverDown"},
		{"disk.md: a disk is slow", minutes, []change{{"disk_slow.*" + a, "0.8xN"}}, "DiskSlow"},
		{"disk.md: bit rot", minutes, []change{{"scrub_bad.*" + a, "0 0 1xN"}}, "BitRot"},
		{"heal.md: no good copy", minutes, []change{finding("blocks-lost")}, "ObjectsUnreadable"},
		{"disk.md: no scrub", hours, []change{finding("scrub-late")}, "ScrubLate"},
		{"disk.md: a disk is full", minutes, []change{{"disk_full.*" + a, "1xN"}}, "DiskFull"},
		{"disk.md: all disks are full", hours, []change{{"disk_full", "1xN"}, {"blockserver_disk_free", "5e10xN"}, finding("no-write-quorum")}, "CannotWrite DiskFull SpaceLow"},
		{"disk.md: a metaserver's disk fills", minutes, []change{{"meta_disk_free.*" + a, "1e9xN"}}, "MetadataDiskLow"},
		{"disk.md: a metaserver's disk is full", minutes, []change{{"meta_disk_free.*" + a, "1e8xN"}, {"disk_short.*" + a, "1xN"}}, "MetadataDiskLow"},
		{"disk.md: a metaserver has no inodes", minutes, []change{{"disk_short.*" + a, "1xN"}}, "MetadataDiskLow"},
		{"disk.md: no quorum has space", minutes, []change{{"meta_disk_free", "1e8xN"}, {"disk_short", "1xN"}, finding("metadata-full")}, "MetadataDiskFull"},
		{"machine.md: a machine has failed", hours, append([]change{{"at_risk", "7xN"}, finding("blocks-at-risk"), finding("blockserver-silent")}, down(c)...), "BlockserverDown RedundancyLow"},
		{"machine.md: a metaserver is lost", minutes, down(c + "7430"), "MetaserverDown"},
		{"machine.md: the leader has an old address", minutes, []change{finding("blockserver-silent")}, "ServerUnreachable"},
		{"quorum.md: two machines are lost", minutes, slices.Concat([]change{{"has_leader", "0xN"}}, down(b), down(c)), "BlockserverDown QuorumLost"},
		{"restore.md: all metaservers are lost", minutes, down(".*:7430"), "AllMetaserversDown MetaserverDown"},
		{"restore.md: no backup", minutes, []change{finding("backup-old")}, "BackupLate"},
		{"restore.md: no recovery key", longDay, []change{finding("no-recovery-key")}, "NoRecoveryKey"},
		{"restore.md: nobody has resumed", longDay, []change{finding("paused")}, "WorkPaused"},
		{"restore.md: VM snapshots", minutes, []change{finding("not-serving")}, "NotServing"},

		{"a later release has a new finding", minutes, []change{finding("not-yet-known")}, "Finding"},
		{"a move is blocked", minutes, []change{ofMachine("move-blocked", "other")}, "Finding"},
		{"a gateway's clock is wrong", minutes, []change{ofMachine("clock-wrong", "server")}, "Finding"},
		{"a machine explains a lost disk", minutes, append(down(c+"7420"), finding("blockserver-silent"), ofMachine("disk-missing", "server")), "BlockserverDown"},
		{"the leader sums up a dead machine", minutes, append(down(c), finding("machine-silent"), symptom("blockserver-silent", "machine-silent"),
			symptom("metaserver-silent", "machine-silent"), symptom("no-spare-metaserver", "machine-silent")), "BlockserverDown"},
		{"a link hinders the repair", minutes, []change{{"at_risk", "7xN"}, finding("blockserver-unreachable"), symptom("blocks-at-risk", "blockserver-unreachable")}, "Finding"},
		{"a gateway cannot store", minutes, []change{finding("gateway-cut-off"), {`ashlar_s3_requests_total{code="ServiceUnavailable",job="ashlar"}`, "0+600xN"}}, "Finding"},
		{"a node is full", minutes, []change{{"disk_full.*" + a, "1xN"}, finding("blockserver-full"), finding("work-waits-for-space")}, "DiskFull"},
		{"all disks run full", hours, []change{{"blockserver_disk_free", "1e11xN"}, finding("work-waits-for-space")}, "SpaceLow"},
		{"a move is paused", longDay, []change{{`ashlar_machine_findings{code="move-running",scope="paused",severity="note",job="ashlar"}`, "1xN"}}, "WorkPaused"},
		{"the metaserver's disk is one of two", minutes, oneOfTwoDisks, "BlockserverDown"},
		{"another metaserver is down too", minutes, slices.Concat(oneOfTwoDisks, down(b+"7430"), []change{finding("metaserver-silent")}), "BlockserverDown MetaserverDown"},
		{"Prometheus restarts beside a dead cluster", hours, []change{{"^ashlar_", gone}, {"^up", "1 _xN"}}, "AllMetaserversDown"},

		{"no targets", minutes, []change{{".", gone}}, "NotScraped"},
		{"a metaserver's certificate", minutes, []change{{"meta_certificate.*server.*" + a, "5e5xN"}}, "CertificateExpires"},
		{"a blockserver's CA", minutes, []change{{`blockserver_certificate.*"ca"`, "5e5xN"}}, "CertificateExpires"},
		{"the gateway's certificate", minutes, []change{{"s3_certificate", "5e5xN"}}, "CertificateExpires"},
		{"S3 fails", minutes, []change{{`ashlar_s3_requests_total{code="ServiceUnavailable",job="ashlar"}`, "0+600xN"}}, "S3Errors"},
		{"stripes are not rebuilt", hours, []change{{"degraded_stripes", "7xN"}}, "StripesDegraded"},
		{"too few nodes for a code", hours, []change{finding("code-needs-nodes")}, "CodeDoesNotFit"},
		{"a quota", minutes, []change{{"quota_used", "0.95xN"}}, "BucketNearlyFull OwnerNearlyFull"},
		{"the replicator has ended", hours, []change{{"second_site_current", "1xN"}}, "ReplicationLag"},
		{"the first copy stalls", hours, []change{{"second_site_current", "0xN"}, {"second_site_pending", "9xN"}}, "FirstCopyStalled"},
		{name: "the first copy goes on", lasts: hours, changes: []change{{"second_site_current", "0xN"}, {"second_site_pending_bytes", "1e9-1000xN"}}},
		{"the replicator is stuck", minutes, []change{{"second_site_failed", "1xN"}}, "ReplicationFailed"},
		{"an export has failed", minutes, []change{finding("export-failed")}, "ExportProblem"},
		{"exports have stopped", minutes, []change{finding("export-old")}, "ExportLate"},
		{"a receiver is down", hours, []change{{"webhook_lag", "0+60xN"}}, "WebhookBehind"},
	}
}

// everyDay has what depends on the disks of the test's machine, and what moves on: promtool's clock begins at 0.
var everyDay = []change{
	{"_free_bytes", "5e11xN"}, {"_capacity_bytes", "1e12xN"}, {"second_site_current", "1+60xN"}, {"s3_requests_total", "0+60xN"},
}

// isGoodDay reports whether a scrape has nothing of the troubles that a new or busy cluster has for a moment.
func isGoodDay(scraped []Sample) bool {
	return len(scraped) > 0 && !slices.ContainsFunc(scraped, func(s Sample) bool {
		switch s.Metric["__name__"] {
		case "up", "ashlar_meta_raft_has_leader":
			return s.Value[1] != "1"
		case "ashlar_meta_at_risk_blocks":
			return s.Value[1] != "0"
		}
		return s.Metric["severity"] == "warning" || s.Metric["severity"] == "critical" || strings.Contains(s.String(), "recovery-key") || strings.Contains(s.String(), "without-secrets")
	})
}

// describe returns d as a test of promtool.
func (d day) describe(t *testing.T, scraped []Sample) map[string]any {
	values := map[string]string{}
	for _, s := range scraped {
		// A request that a busy machine has failed must not go on failing all day.
		if s.Metric["__name__"] == "ashlar_s3_requests_total" && s.Metric["code"] != "ok" {
			continue
		}
		value, err := strconv.ParseFloat(s.Value[1].(string), 64)
		must(t, err)
		if strings.HasSuffix(s.Metric["__name__"], "_timestamp_seconds") {
			value -= s.Value[0].(float64)
		}
		values[s.String()] = strconv.FormatFloat(value, 'f', -1, 64) + "xN"
	}
	for _, c := range slices.Concat(everyDay, d.changes) {
		pattern, found := regexp.MustCompile(c.series), false
		for series := range values {
			if pattern.MatchString(series) {
				values[series], found = c.values, true
			}
		}
		if !found {
			values[c.series] = c.values
		}
	}
	var input, firing []map[string]any
	for series, v := range values {
		input = append(input, map[string]any{"series": series, "values": strings.Replace(v, "N", fmt.Sprint(d.lasts.Minutes()), 1)})
	}
	for name := range strings.FieldsSeq(d.alerts) {
		firing = append(firing, map[string]any{"labels": `{alertname="Ashlar` + name + `"}`, "value": 1})
	}
	// An alert that has ended again counts too.
	expression := fmt.Sprintf(`group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[%.0fm]))`, d.lasts.Minutes())
	return map[string]any{
		"name": d.name, "interval": "1m", "input_series": input,
		"promql_expr_test": []any{map[string]any{"expr": expression, "eval_time": fmt.Sprint(d.lasts.Minutes(), "m"), "exp_samples": firing}},
	}
}

// checkDays has promtool evaluate the rules for each day.
func checkDays(t *testing.T, scraped []Sample) {
	var hosts []string
	for _, s := range scraped {
		if s.Metric["__name__"] == "up" && s.Metric["ashlar_role"] == "metaserver" {
			hosts = append(hosts, strings.TrimSuffix(s.Metric["instance"], "7430"))
		}
	}
	for _, d := range listDays(hosts[0], hosts[1], hosts[2]) {
		checkRules(t, d.lasts, d.describe(t, scraped))
	}
}

func checkRules(t *testing.T, lasts time.Duration, test map[string]any) {
	rules, err := filepath.Abs(alertsFile)
	must(t, err)
	text, err := json.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": fmt.Sprint(min(1+int(lasts.Hours()), 10), "m"), "tests": []any{test}})
	must(t, err)
	file := filepath.Join(t.TempDir(), "day.yaml")
	must(t, os.WriteFile(file, text, 0o600))
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", test["name"], err, out)
	}
}

func TestTheAlertOfADeadClusterLastsBesideALiveOne(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "promtool")
	checkRules(t, longDay, map[string]any{"name": "a week", "interval": "5m", "input_series": []any{
		map[string]any{"series": `up{ashlar_role="metaserver",job="dead"}`, "values": "1 _x2016"},
		map[string]any{"series": `up{ashlar_role="metaserver",job="live"}`, "values": "1x2016"},
	}, "promql_expr_test": []any{map[string]any{
		"expr": `group by (job) (ALERTS{alertname="AshlarAllMetaserversDown",alertstate="firing"})`, "eval_time": "7d",
		"exp_samples": []any{map[string]any{"labels": `{job="dead"}`, "value": 1}},
	}}})
}

// Each kind of warning and critical finding has a cluster of its own here, and must raise one alert with its code.
func TestEachFindingRaisesOneAlert(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "promtool")
	var input, firing []map[string]any
	for _, kind := range advice.Kinds() {
		if code := kind.Code(); kind.New("", "").GetSeverity() != pb.Finding_NOTE {
			series := strings.Replace(finding(code).series, `job="ashlar"`, fmt.Sprintf("job=%q", code), 1)
			input = append(input, map[string]any{"series": series, "values": "1x1500"})
			firing = append(firing, map[string]any{"labels": fmt.Sprintf("{job=%q,code=%[1]q}", code), "value": 1})
		}
	}
	checkRules(t, longDay, map[string]any{"name": "every finding", "interval": "1m", "input_series": input, "promql_expr_test": []any{
		map[string]any{"expr": `count by (job, code) (ALERTS{alertstate="firing",job!=""})`, "eval_time": "25h", "exp_samples": firing},
	}})
}

// Each alert has a day, and a link to a heading of the manual. Each page of docs/recover has an alert.
func TestAlertsLeadToHelp(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	must(t, yaml.Unmarshal([]byte(readFile(t, alertsFile)), &file))
	days, linked := listDays("a", "b", "c"), map[string]bool{}
	for _, rule := range file.Groups[0].Rules {
		if rule.Alert == "" {
			continue // It records a series.
		}
		if !slices.ContainsFunc(days, func(d day) bool {
			return slices.Contains(strings.Fields(d.alerts), strings.TrimPrefix(rule.Alert, "Ashlar"))
		}) {
			t.Errorf("%s fires on no day", rule.Alert)
		}
		_, link, _ := strings.Cut(rule.Annotations["runbook_url"], "/blob/main/")
		page, anchor, _ := strings.Cut("../../"+link, "#")
		linked[page] = true
		headings := strings.NewReplacer(" ", "-", ",", "", "'", "").Replace(strings.ToLower(readFile(t, page)))
		if anchor != "" && !strings.Contains(headings, "#-"+anchor+"\n") {
			t.Errorf("%s links to %s, which has no such heading", rule.Alert, link)
		}
	}
	// No alert says that a whole cluster is lost. The page on restores leads on to that on exports.
	linked["../../docs/recover/export.md"] = strings.Contains(readFile(t, "../../docs/recover/restore.md"), "](export.md")
	// The alert for all other findings leads to their list, and that of a blocked move leads on.
	linked["../../docs/recover/minio.md"] = strings.Contains(readFile(t, "../../docs/reference/findings.md"), "](../recover/minio.md")
	linked["../../docs/recover/attack.md"] = true // To the cluster, an attack with a valid key is no fault.
	pages, _ := filepath.Glob("../../docs/recover/*.md")
	for _, page := range pages {
		if !linked[filepath.ToSlash(page)] {
			t.Errorf("no alert leads to %s", page)
		}
	}
}

// The chart has no copy of its own, and Helm must leave the templates of Prometheus and Grafana as they are.
func TestChartHasAlertsAndDashboard(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip(err)
	}
	helm := exec.CommandContext(t.Context(), "helm", "template", "store", "../../deploy/helm/ashlar", "--show-only", "templates/monitoring.yaml",
		"--set", "image.repository=ashlar,monitoring.loginSecret=login,monitoring.dashboard=true")
	helm.Env = []string{"HOME=" + t.TempDir()}
	out, err := helm.Output()
	must(t, err)
	var scrape, rules, dashboard struct{ Spec, Data map[string]any }
	var want map[string]any
	documents := yaml.NewDecoder(bytes.NewReader(out))
	must(t, errors.Join(documents.Decode(&dashboard), documents.Decode(&rules), documents.Decode(&scrape), yaml.Unmarshal([]byte(readFile(t, alertsFile)), &want)))
	if diff := cmp.Diff(want, rules.Spec); diff != "" {
		t.Error(diff)
	}
	if dashboard.Data["ashlar.json"] != readFile(t, dashboardFile) {
		t.Errorf("the dashboard is %v", dashboard.Data)
	}
	expect(t, fmt.Sprint(scrape.Spec["httpSDConfigs"]), "https://store-ashlar-2.store-ashlar-pods.default.svc.cluster.local:7430/metrics/targets")
}
