package report

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Load is what all gateways have served in the last seconds.
type Load struct {
	WindowSeconds float64   `json:"window_seconds"`
	Total         LoadRow   `json:"total"`
	Keys          []LoadRow `json:"keys"`
	Users         []LoadRow `json:"users"`
	Buckets       []LoadRow `json:"buckets"`
	Addresses     []LoadRow `json:"addresses"`
	Operations    []LoadRow `json:"operations"`
	// Disks begins with the slowest.
	Disks    []DiskLoad    `json:"disks"`
	Gateways []GatewayLoad `json:"gateways"`
	// Warnings say which requests are missing from the counts.
	Warnings []string `json:"warnings"`
	// NotCounted names the requests that the counts never include.
	NotCounted string `json:"not_counted"`
}

// uncountedLoad names the requests that no gateway reports.
const uncountedLoad = "the ashlar command, the Go SDK, console pages, and transfers through `ashlar console`"

// LoadRow has the rates of one key, user, bucket, address or operation.
type LoadRow struct {
	// Name is in parentheses for a class of requests, such as (anonymous) or (others).
	Name string `json:"name"`
	// KeyName is the name given to an access key. Parent is its user, or the user or role of STS sessions.
	KeyName   string  `json:"key_name,omitempty"`
	Parent    string  `json:"parent,omitempty"`
	Owner     string  `json:"owner,omitempty"`
	Requests  float64 `json:"requests_per_second"`
	Refused   float64 `json:"refused_per_second"`
	Failed    float64 `json:"failed_per_second"`
	Throttled float64 `json:"throttled_per_second"`
	Received  float64 `json:"received_bytes_per_second"`
	Sent      float64 `json:"sent_bytes_per_second"`
	Running   int     `json:"running"`
	P50       float64 `json:"p50_seconds"`
	P99       float64 `json:"p99_seconds"`
}

// DiskLoad has the rate and the mean latency of the block reads and writes of a disk.
type DiskLoad struct {
	Node       uint32  `json:"node"`
	Address    string  `json:"address"`
	Zone       string  `json:"zone"`
	Path       string  `json:"path"`
	Operations float64 `json:"operations_per_second"`
	Mean       float64 `json:"mean_seconds"`
	// Slow means that the disk's load does not explain its latency.
	Slow bool `json:"slow"`
}

// GatewayLoad is one gateway. Its State is reporting, missing or too-old.
type GatewayLoad struct {
	Name     string  `json:"name"`
	Address  string  `json:"address"`
	Key      string  `json:"key,omitempty"`
	State    string  `json:"state"`
	Requests float64 `json:"requests_per_second"`
}

// ReadLoad returns up to limit rows of each table. order is requests, bytes, errors or latency. Their zero values mean
// 10 rows, by requests. It needs the rights of an operator.
func ReadLoad(ctx context.Context, c *client.Client, order string, limit int) (Load, error) {
	by, isKnown := pb.LoadRequest_Order_value[strings.ToUpper(cmp.Or(order, "requests"))]
	if !isKnown {
		return Load{}, protocol.Errorf(protocol.InvalidArgument,
			"the sort order must be requests, bytes, errors or latency, not %s", protocol.Quote(order))
	}
	var resp pb.LoadAnswer
	if err := c.Ask(ctx, protocol.PathLoad, &pb.LoadRequest{Order: pb.LoadRequest_Order(by), Limit: uint32(limit)}, &resp); err != nil {
		return Load{}, err
	}
	return loadOf(&resp), nil
}

func loadOf(resp *pb.LoadAnswer) Load {
	l := Load{
		WindowSeconds: float64(max(resp.GetWindowMs(), 1)) / 1000,
		Disks:         []DiskLoad{}, Gateways: []GatewayLoad{}, Warnings: LoadWarnings(resp.GetSources()), NotCounted: uncountedLoad,
	}
	rate := func(n uint64) float64 { return float64(n) / l.WindowSeconds }
	table := func(t pb.LoadRow_Table) []LoadRow {
		rows := []LoadRow{}
		for _, r := range resp.GetRows() {
			if r.GetTable() == t {
				rows = append(rows, LoadRow{
					Name: r.Name, KeyName: r.KeyName, Parent: r.Parent, Owner: r.Owner,
					Requests: rate(r.Requests), Refused: rate(r.Refused), Failed: rate(r.Failed), Throttled: rate(r.Throttled),
					Received: rate(r.ReceivedBytes), Sent: rate(r.SentBytes), Running: int(r.Running),
					P50: float64(r.P50Us) / 1e6, P99: float64(r.P99Us) / 1e6,
				})
			}
		}
		return rows
	}
	if total := table(pb.LoadRow_TOTAL); len(total) > 0 {
		l.Total = total[0]
	}
	l.Total.Name = "total"
	l.Keys, l.Users, l.Buckets = table(pb.LoadRow_KEY), table(pb.LoadRow_USER), table(pb.LoadRow_BUCKET)
	l.Addresses, l.Operations = table(pb.LoadRow_ADDRESS), table(pb.LoadRow_OPERATION)
	for _, d := range resp.GetDisks() {
		l.Disks = append(l.Disks, DiskLoad{d.Node, d.Address, d.Zone, d.Path, rate(d.Operations), float64(d.MeanUs) / 1e6, d.IsSlow})
	}
	for _, g := range resp.GetSources().GetGateways() {
		state := strings.ReplaceAll(strings.ToLower(g.State.String()), "_", "-")
		l.Gateways = append(l.Gateways, GatewayLoad{g.Name, g.Address, g.Key, state, rate(g.Requests)})
	}
	return l
}

// LoadWarnings returns a sentence for each reason why requests may be missing.
func LoadWarnings(s *pb.LoadSources) []string {
	warnings := []string{}
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if s.GetIsNewLeader() {
		warn("the leader was just elected, so some gateways may be missing for a few seconds")
	} else if len(s.GetGateways()) == 0 {
		warn("no gateway reports its load; a gateway needs the grant gateway or the rights of an operator")
	}
	for _, g := range s.GetGateways() {
		switch g.GetState() {
		case pb.GatewayLoad_MISSING:
			warn("the gateway %s at %s has stopped reporting, so its requests are missing; check that it runs and reaches the leader",
				text.SafeName(g.Name), text.SafeName(g.Address))
		case pb.GatewayLoad_TOO_OLD:
			warn("a gateway at %s does not report its load, so its requests are missing; check that it runs this release", g.Address)
		}
	}
	for _, zone := range s.GetUnreachableZones() {
		warn("a node in zone %s does not respond, so its disks are missing, and a gateway on its machine may be; see `ashlar status`",
			protocol.Quote(zone))
	}
	return warnings
}

// Label returns the name of the row with what else identifies it, as in "AKIA... (backup, user/ann, owner acme)".
func (r LoadRow) Label() string {
	var notes []string
	for _, note := range []string{r.KeyName, r.Parent} {
		if note != "" {
			notes = append(notes, note)
		}
	}
	if r.Owner != "" && r.Owner != protocol.DefaultOwner {
		notes = append(notes, "owner "+r.Owner)
	}
	if len(notes) == 0 {
		return r.Name
	}
	return r.Name + " (" + strings.Join(notes, ", ") + ")"
}

// LoadColumns are the headings for LoadRow.Cells.
var LoadColumns = []string{"Req/s", "Refused/s", "Failed/s", "Throttled/s", "In/s", "Out/s", "Running", "p50", "p99"}

// Cells returns the figures of the row for people.
func (r LoadRow) Cells() []string {
	return []string{
		FormatRate(r.Requests), FormatRate(r.Refused), FormatRate(r.Failed), FormatRate(r.Throttled),
		text.Size(uint64(r.Received)), text.Size(uint64(r.Sent)), fmt.Sprint(r.Running), FormatLatency(r.P50), FormatLatency(r.P99),
	}
}

// FormatRate prints a rate, with a decimal only if it is small.
func FormatRate(perSecond float64) string {
	if perSecond == 0 || perSecond >= 10 {
		return fmt.Sprintf("%.0f", perSecond)
	}
	return fmt.Sprintf("%.1f", perSecond)
}

// FormatLatency prints a rounded duration, or "-" for 0.
func FormatLatency(seconds float64) string {
	switch {
	case seconds == 0:
		return "-"
	case seconds < 0.001:
		return fmt.Sprintf("%.2fms", seconds*1000)
	case seconds < 1:
		return FormatRate(seconds*1000) + "ms"
	}
	return time.Duration(seconds * float64(time.Second)).Round(100 * time.Millisecond).String()
}
