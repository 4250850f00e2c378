package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// Prometheus is a real Prometheus server. It runs until the test ends.
type Prometheus struct {
	t       *testing.T
	machine *Machine
	address string
	words   []string
	process *exec.Cmd
	log     strings.Builder
}

// StartPrometheus starts Prometheus from PATH, on loopback. It runs in the folder of m, where it finds the rules as
// alerts.yaml.
func StartPrometheus(m *Machine, config, rulesFile string) *Prometheus {
	rules, err := os.ReadFile(rulesFile)
	err = errors.Join(err, os.WriteFile(filepath.Join(m.Dir, "alerts.yaml"), rules, 0o600),
		os.WriteFile(filepath.Join(m.Dir, "prometheus.yml"), []byte(config), 0o600))
	if err != nil {
		m.t.Fatal(err)
	}
	return launchPrometheus(m, fmt.Sprint("127.0.0.1:", cluster.ReserveBasePort(m.t)), []string{"prometheus"})
}

// StartPrometheusOn starts Prometheus in the network namespace of m, whose folder must have prometheus.yml.
func StartPrometheusOn(m *Machine, flags ...string) *Prometheus {
	return launchPrometheus(m, m.Address+":9090", slices.Concat(m.enter, []string{"prometheus"}, flags))
}

func launchPrometheus(m *Machine, address string, words []string) *Prometheus {
	words = append(words, "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--web.listen-address="+address)
	p := &Prometheus{t: m.t, machine: m, address: address, words: words}
	p.start()
	m.t.Cleanup(func() {
		if _ = p.process.Wait(); m.t.Failed() {
			m.t.Log(&p.log)
		}
	})
	return p
}

func (p *Prometheus) start() {
	p.process = exec.CommandContext(p.t.Context(), p.words[0], p.words[1:]...)
	p.process.Dir, p.process.Env, p.process.Stderr = p.machine.Dir, p.machine.Env, &p.log
	cluster.EndWithTest(p.process)
	if err := p.process.Start(); err != nil {
		p.t.Fatal(err)
	}
}

// Restart kills Prometheus, and starts it again with its stored series.
func (p *Prometheus) Restart() {
	_ = p.process.Process.Kill()
	_ = p.process.Wait()
	p.start()
}

// queryClient uses no proxy.
var queryClient = &http.Client{Transport: &http.Transport{}, Timeout: wait.Limit}

// Sample is one series in the response to a query.
type Sample struct {
	Metric map[string]string
	// Value has the time, and the value as a string. The response to QueryRange has Values instead.
	Value  [2]any
	Values [][2]any
}

// String names the series as a query does.
func (s Sample) String() string {
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(s.Metric)) {
		if name != "__name__" {
			labels = append(labels, name+"="+strconv.Quote(s.Metric[name]))
		}
	}
	return s.Metric["__name__"] + "{" + strings.Join(labels, ",") + "}"
}

// Query returns nothing while Prometheus starts.
func (p *Prometheus) Query(expression string) []Sample {
	return p.ask("query", url.Values{"query": {expression}})
}

// QueryRange evaluates an expression at every step from begin to end.
func (p *Prometheus) QueryRange(expression string, begin, end time.Time, step time.Duration) []Sample {
	return p.ask("query_range", url.Values{
		"query": {expression}, "start": {fmt.Sprint(begin.Unix())}, "end": {fmt.Sprint(end.Unix())}, "step": {fmt.Sprint(step.Seconds())},
	})
}

func (p *Prometheus) ask(path string, form url.Values) []Sample {
	a, err := queryClient.PostForm("http://"+p.address+"/api/v1/"+path, form)
	if err != nil {
		return nil
	}
	defer func() { _ = a.Body.Close() }()
	var answer struct {
		Error string
		Data  struct{ Result []Sample }
	}
	if _ = json.NewDecoder(a.Body).Decode(&answer); answer.Error != "" {
		p.t.Errorf("%s: %s", form.Get("query"), answer.Error)
	}
	return answer.Data.Result
}

// Await waits until a query returns data.
func (p *Prometheus) Await(expression string) {
	p.t.Helper()
	if !wait.For(func() bool { return p.t.Failed() || len(p.Query(expression)) > 0 }) {
		p.t.Errorf("no data for %s; targets: %v", expression, p.Query("up"))
	}
}
