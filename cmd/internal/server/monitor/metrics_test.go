package monitor

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
)

// diagnosedServer has no state of interest, because its monitor has a recent diagnosis.
type diagnosedServer struct{ Server }

func (diagnosedServer) ReadState() State { return State{} }

func TestOnlyAPausedMoveHasTheScopePaused(t *testing.T) {
	for state, want := range map[movestatus.State]string{movestatus.Paused: "paused", movestatus.Copying: "other"} {
		m := New(diagnosedServer{}, nil, nil)
		m.last.Store(&lastDiagnosis{at: time.Now()})
		registry := prometheus.NewRegistry()
		registry.MustRegister(m.NewCollector(func(m *diagnosis.Machine) { m.Move = &movestatus.Status{State: state} }))
		families, err := registry.Gather()
		if err != nil || len(families) != 1 {
			t.Fatalf("the metrics are %v; %v", families, err)
		}
		if scope := families[0].Metric[0].Label[2]; scope.GetValue() != want {
			t.Errorf("a move that is %s has the label %v", state, scope)
		}
	}
}
