//go:build scenarios

package partial

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

// alertLimit lets a gateway be missed, an alert wait, and Prometheus refresh its targets.
const alertLimit = 3 * time.Minute

// alertIncidents are those in which doctor's advice is plain and the alert is not.
var alertIncidents = []incident{
	after(smallRoles, Killed.At(Gateway)),
	after(smallRoles, LooseCable.At(Blockserver)),
	after(ThreeMachines, PowerOff),
	after(ThreeMachines, WrongClock),
	after(OneDisk, FullDisk),
}

func needPrometheus(t *testing.T) {
	needSites(t)
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "prometheus")
}

// TestAlerts checks the alerts of faults that TestOperator lacks.
func TestAlerts(t *testing.T) {
	needPrometheus(t)
	seed := cmp.Or(*firstSeed, chance.New(t).Uint64N(1<<32))
	choose := func(i int) (incident, uint64) { return alertIncidents[i].waitingForAlert(), seed }
	attendAll(t, len(alertIncidents), choose, incident.runMonitored)
}

// runMonitored is run with Prometheus beside the site. All alerts must end after the mend. One must fire only if the
// operator waits for it, because a quick mend rightly raises none.
func (in incident) runMonitored(t *testing.T, o *Operator) {
	s := o.Scene
	allowForAlerts := func() { s.cfg.Limit = max(s.cfg.Limit, alertLimit) }
	if in.waitsForAlert {
		allowForAlerts()
	}
	parts := in.prepare(t, s)
	m := newMonitor(t, s.Site)
	m.follow(s.listReachable())
	must(t, s.Await("a quiet Prometheus", m.checkQuiet))
	m.awaitGreen()

	in.strike(t, s, parts)
	if in.waitsForAlert {
		awaitAlert(t, o, m)
	}
	in.mend(t, o)

	allowForAlerts()
	m.follow(s.listReachable())
	must(t, s.Await("the end of the alerts", m.checkQuiet))
}

// awaitAlert requires an alert that pages once and shows on the dashboard, unless the cluster mends itself.
func awaitAlert(t *testing.T, o *Operator, m *monitor) {
	s := o.Scene
	stopWriting := s.keepWriting()
	defer stopWriting()
	var fired []server.Sample
	must(t, s.Await("an alert, or a cluster that has mended itself", func() error {
		if fired = m.listFiring(siteJob); len(fired) > 0 {
			return nil
		}
		if wrong, err := o.askDoctors(); err != nil || len(wrong) > 0 {
			return errors.Join(fmt.Errorf("doctor says %+v", wrong), err)
		}
		return s.checkService()
	}))
	if len(fired) > 0 {
		fired = m.awaitPending()
		m.checkPagesOnce(fired)
		must(t, s.Await("the dashboard to show it", func() error { return m.checkTiles(fired) }))
	}
	t.Logf("the alerts are %v", nameAlerts(fired))
}

// TestAlertsOutlastARestartOfPrometheus watches two clusters, of which one dies.
func TestAlertsOutlastARestartOfPrometheus(t *testing.T) {
	needPrometheus(t)
	s := NewSite(t, Config{Layout: smallRoles, Binary: ashlar, Limit: alertLimit, WithoutClients: true, NewDrive: machines.NewQuickDrive})
	defer func() { closeSite(t, s, t.Failed()) }()
	must(t, s.Start())
	m := newMonitor(t, s)
	m.Start("disk")
	m.Run("login", "127.0.0.1:"+adminPort, "--role", "metrics", "--save", "other.pem",
		"--token", strings.TrimSpace(m.Run("token", "create", "--role", "metrics")))
	m.otherJobs = m.describeJob("other", "127.0.0.1")
	m.follow(s.Hosts)
	must(t, s.Await("a quiet Prometheus", m.checkQuiet))
	m.prometheus.Await(`ashlar_s3_requests_total{job="` + siteJob + `",operation="PutObject",gateway!=""}`)
	m.awaitGreen()

	for _, h := range s.Servers() {
		h.SwitchOff()
	}
	want := slices.Concat([]string{"AshlarAllMetaserversDown"},
		slices.Repeat([]string{"AshlarBlockserverDown blockserver-silent"}, 3), slices.Repeat([]string{"AshlarMetaserverDown metaserver-silent"}, 3))
	showsOutage := func() error {
		fired := m.listFiring(siteJob)
		if got := nameAlerts(fired); !slices.Equal(got, want) {
			return fmt.Errorf("the alerts are %q", got)
		}
		return m.checkTiles(fired)
	}
	must(t, s.Await("the alerts", showsOutage))
	m.prometheus.Restart()
	m.prometheus.Await(`absent(up{job="` + siteJob + `"}) and on () up{job="other"} == 1`)
	m.prometheus.Await(`timestamp(ALERTS{alertname="AshlarAllMetaserversDown",alertstate="firing"}) > time() - 10`)
	must(t, s.Await("the alerts after the restart", showsOutage))
	if fired := m.listFiring("other"); len(fired) > 0 {
		t.Errorf("the other cluster has the alerts %v", fired)
	}

	for _, h := range s.Servers() {
		h.SwitchOn()
	}
	must(t, s.Await("the end of the alerts", m.checkQuiet))
	m.Kill()
}
