package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findingHistory is the output of `ashlar doctor --since TIME -o json`.
type findingHistory struct {
	// KnownSinceUnixMs is when the history begins, and IsCurrent says that a leader has confirmed it.
	KnownSinceUnixMs int64         `json:"known_since_unix_ms"`
	IsCurrent        bool          `json:"current"`
	Findings         []pastFinding `json:"findings"`
}

// pastFinding lacks its beginning if that is unknown, and its end if it lasts.
type pastFinding struct {
	Severity    string `json:"severity"`
	Code        string `json:"code"`
	Subject     string `json:"subject,omitempty"`
	What        string `json:"what"`
	BeganUnixMs int64  `json:"began_unix_ms,omitempty"`
	EndedUnixMs int64  `json:"ended_unix_ms,omitempty"`
	Returns     uint32 `json:"returns,omitempty"`
}

func showFindingHistory(ctx context.Context, a *app.App, input string) error {
	since, err := text.ParsePast(input, time.Now())
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--since: %w", err)
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	r := diagnosis.ReadCluster(ctx, c, readFindingHistory)
	if r.Err != nil {
		return r.Err
	}
	begins := cmp.Or(r.Value.GetSinceUnixMs(), time.Now().UnixMilli()) // A new cluster has none yet.
	h := findingHistory{KnownSinceUnixMs: begins, IsCurrent: r.IsCurrent, Findings: []pastFinding{}}
	for _, f := range r.Value.GetFindings() {
		if f.EndedUnixMs == 0 || f.EndedUnixMs >= since.UnixMilli() {
			h.Findings = append(h.Findings, pastFinding{
				Severity: strings.ToLower(f.Severity.String()), Code: f.Code, Subject: f.Subject, What: f.What,
				BeganUnixMs: f.BeganUnixMs, EndedUnixMs: f.EndedUnixMs, Returns: f.Returns,
			})
		}
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(h)
	}
	h.print(a, since)
	return nil
}

func readFindingHistory(ctx context.Context, c *client.Client, stale bool) (*pb.FindingHistory, error) {
	q, resp := &pb.FindingsRequest{History: true}, &pb.FindingsAnswer{}
	if stale {
		q.Level = pb.Level_LEVEL_STALE
	}
	err := c.Ask(ctx, protocol.PathFindings, q, resp)
	return resp.GetHistory(), err
}

func (h findingHistory) print(a *app.App, since time.Time) {
	describe := func(unixMs int64, otherwise string) string {
		if unixMs == 0 {
			return otherwise
		}
		return text.Time(time.UnixMilli(unixMs))
	}
	rows := a.Screen.NewRows(text.TimeWidth, text.TimeWidth, len("SEVERITY"))
	if len(h.Findings) == 0 {
		a.Screen.Printf("No problem was recorded since %s.\n", describe(max(since.UnixMilli(), h.KnownSinceUnixMs), ""))
	} else {
		rows.Print("BEGAN", "ENDED", "SEVERITY", "FINDING")
	}
	for _, f := range h.Findings {
		what := text.SafeName(f.What)
		if f.Returns > 0 {
			what += fmt.Sprintf(" (%d times in this period)", f.Returns+1)
		}
		rows.Print(describe(f.BeganUnixMs, "unknown"), describe(f.EndedUnixMs, "not yet"), f.Severity, what)
	}
	if since.UnixMilli() < h.KnownSinceUnixMs {
		a.Screen.Notef("the history reaches back only to %s", describe(h.KnownSinceUnixMs, ""))
	}
	if !h.IsCurrent {
		a.Screen.Notef("no leader responds, so nothing is being recorded; `ashlar doctor` says why")
	}
	a.Screen.Notef("wrong clocks, and problems that only one machine can see, are not recorded; see the logs of the servers")
}
