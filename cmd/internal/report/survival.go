package report

import "github.com/ashlar/ashlar/protocol/pb"

// Survivals is the cluster's fault tolerance with all servers running, and at present. Both are absent unless the
// leader responds. Survives is also absent if the leader has never seen the disk of a server that is down.
type Survivals struct {
	Survives    *Survival `json:"survives,omitempty"`
	SurvivesNow *Survival `json:"survives_now,omitempty"`
}

// Survival describes the effect of losing one failure domain.
type Survival struct {
	// Text is the human-readable summary for the "survives" line of the status output.
	Text string `json:"text"`
	// Disk, Machine and Zone are the worst outcomes of losing any one disk, machine or zone. Zone is absent if zones
	// merely correspond to machines.
	Disk    *Outcome `json:"disk"`
	Machine *Outcome `json:"machine"`
	Zone    *Outcome `json:"zone,omitempty"`
	// Machines has the outcome for each machine.
	Machines []*Outcome `json:"machines"`
}

// Outcome is the effect of one failure on data and availability.
type Outcome struct {
	Name string `json:"name,omitempty"`
	// Data is "kept", "all-but-newest" or "lost".
	Data string `json:"data"`
	// KeepsRunning: reads and writes continue without an operator.
	KeepsRunning bool `json:"keeps_running"`
}

// SurvivalsOf converts from the wire format.
func SurvivalsOf(resp *pb.FindingsAnswer) Survivals {
	return Survivals{survivalOf(resp.GetSurvives()), survivalOf(resp.GetSurvivesNow())}
}

func survivalOf(s *pb.Survival) *Survival {
	if s == nil {
		return nil
	}
	out := &Survival{
		Text: s.GetText(), Disk: outcomeOf(s.GetDisk()), Machine: outcomeOf(s.GetMachine()),
		Zone: outcomeOf(s.GetZone()), Machines: []*Outcome{},
	}
	for _, m := range s.GetMachines() {
		out.Machines = append(out.Machines, outcomeOf(m))
	}
	return out
}

func outcomeOf(o *pb.LossOutcome) *Outcome {
	if o == nil {
		return nil
	}
	data := "lost"
	switch o.GetData() {
	case pb.LossOutcome_KEPT:
		data = "kept"
	case pb.LossOutcome_ALL_BUT_NEWEST:
		data = "all-but-newest"
	}
	return &Outcome{Name: o.GetName(), Data: data, KeepsRunning: o.GetKeepsRunning()}
}
