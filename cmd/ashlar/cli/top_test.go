package cli

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestTopAndTrace(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	g, err := s3.New(s3.Config{Client: c.Client(), Keys: s3.OneKey{ID: "unused", Secret: "unused"}})
	if err != nil {
		t.Fatal(err)
	}
	const escapes = "\x1b[2J\u009b\u202e\r\nforged"
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { g.ReportLoad(t.Context(), escapes) })
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); t.Context().Err() == nil; <-tick {
			_, end := g.TrackLoad(s3.Served{KeyID: "busy" + escapes, Operation: "GetObject", Bucket: "docs", Path: "/docs/a" + escapes})
			end(s3.Served{Status: 200})
		}
	})
	run := func(want int, line string) string {
		code, out, notes := runCommand(t, nil, append(strings.Fields(line), "--endpoints", c.Endpoints()[0])...)
		if code != want || strings.ContainsAny(out+notes, "\x1b\u009b\u202e\r") || strings.Contains(out+notes, "\nforged") {
			t.Fatalf("%s: exit code %d: %q %q", line, code, out, notes)
		}
		return out
	}
	if out := run(0, "trace docs/a --count 2"); strings.Count(out, "GetObject") != 2 {
		t.Errorf("trace printed %s", out)
	}
	var line report.TraceLine
	if err := json.Unmarshal([]byte(run(0, "trace --count 1 -o json")), &line); err != nil || line.Name != "a"+escapes {
		t.Errorf("trace printed %+v: %v", line, err)
	}
	wait.Until(t, "top names the key", func() bool { return strings.Contains(run(0, "top --once"), "busy") })
	for _, line := range []string{"top --once --by gateway", "top --once -o json"} {
		if out := run(0, line); !strings.Contains(out, "the Go SDK") {
			t.Errorf("%s does not say which requests are not counted: %s", line, out)
		}
	}
	for _, wrong := range []string{"top --by name", "top --sort size", "top --limit 0", "trace --address host", "trace --slower-than -1s"} {
		run(app.ExitUsage, wrong)
	}
}
