package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TraceLine is one finished request of a gateway.
type TraceLine struct {
	Time    time.Time `json:"time"`
	Request string    `json:"request"`
	Gateway string    `json:"gateway"`
	Address string    `json:"address"`
	Key     string    `json:"key,omitempty"`
	// ClaimedKey is an existing key that the request names without a valid signature.
	ClaimedKey string  `json:"claimed_key,omitempty"`
	Parent     string  `json:"parent,omitempty"`
	Session    string  `json:"session,omitempty"`
	Owner      string  `json:"owner,omitempty"`
	Operation  string  `json:"operation,omitempty"`
	Method     string  `json:"method"`
	Bucket     string  `json:"bucket,omitempty"`
	Name       string  `json:"name,omitempty"`
	Status     int     `json:"status"`
	Code       string  `json:"code,omitempty"`
	Reason     string  `json:"reason,omitempty"`
	Cut        string  `json:"cut,omitempty"`
	Received   uint64  `json:"received"`
	Sent       uint64  `json:"sent"`
	Seconds    float64 `json:"seconds"`
	// Phases has the seconds that the request has spent in each phase. Phases may overlap.
	Phases map[string]float64 `json:"phases"`
}

// TraceLineOf converts a line from the leader.
func TraceLineOf(l *pb.TraceLine) TraceLine {
	phases := map[string]float64{}
	for _, p := range l.Phases {
		phases[p.Name] = float64(p.TookUs) / 1e6
	}
	return TraceLine{
		Time: time.UnixMicro(l.UnixUs).UTC(), Request: l.Request, Gateway: l.Gateway, Address: l.Address,
		Key: l.Key, ClaimedKey: l.ClaimedKey, Parent: l.Parent, Session: l.Session, Owner: l.Owner,
		Operation: l.Operation, Method: l.Method, Bucket: l.Bucket, Name: l.Name,
		Status: int(l.Status), Code: l.Code, Reason: l.Reason, Cut: l.Cut,
		Received: l.ReceivedBytes, Sent: l.SentBytes, Seconds: float64(l.TookUs) / 1e6, Phases: phases,
	}
}

// Client names the sender of the request.
func (l TraceLine) Client() string {
	switch {
	case l.ClaimedKey != "":
		return "(claims " + l.ClaimedKey + ")"
	case l.Session != "" && l.Parent != "":
		return LoadRow{Name: l.Parent, KeyName: "session " + l.Session, Owner: l.Owner}.Label()
	}
	return LoadRow{Name: cmp.Or(l.Key, "-"), Parent: l.Parent, Owner: l.Owner}.Label()
}

// Describe returns the object, the error, and if withPhases is set the phases, the longest first.
func (l TraceLine) Describe(withPhases bool) string {
	parts := []string{text.QuoteIfNeeded(l.Bucket + "/" + l.Name)}
	if problem := strings.Trim(l.Code+": "+l.Reason, ": "); problem != "" {
		parts = append(parts, problem)
	}
	if l.Cut != "" {
		parts = append(parts, "response cut short ("+l.Cut+")")
	}
	if withPhases && len(l.Phases) > 0 {
		phases := slices.SortedFunc(maps.Keys(l.Phases), func(a, b string) int { return cmp.Compare(l.Phases[b], l.Phases[a]) })
		for i, name := range phases {
			phases[i] += " " + FormatLatency(l.Phases[name])
		}
		parts = append(parts, "["+strings.Join(phases, ", ")+"]")
	}
	return strings.Join(parts, "  ")
}
