package cli

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestLifecycleCommands follows the manual: try a rule, set it, watch it work, and undo it.
func TestLifecycleCommands(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) { c.Timing.TrashTick = 20 * time.Millisecond })
	run := func(line, input string) string {
		t.Helper()
		var out, notes bytes.Buffer
		cfg := app.Config{In: strings.NewReader(input), Out: &out, Err: &notes, Env: func(string) (string, bool) { return "", false }}
		if code := Run(t.Context(), cfg, append(strings.Fields(line), "--endpoints", c.Endpoints()[0])); code != 0 {
			t.Fatalf("%s ends with %d: %s", line, code, &notes)
		}
		return strings.Join(strings.Fields(out.String()+notes.String()), " ")
	}
	expect := func(line, input, want string) {
		t.Helper()
		if got := run(line, input); !strings.Contains(got, want) {
			t.Errorf("%s printed %q, without %q", line, got, want)
		}
	}
	for _, name := range []string{"logs/a", "logs/b", "tmp/c"} {
		run("put - docs/"+name, "12345")
	}
	const rules = "- {id: past, prefix: logs/, expire-on: 2001-01-01}\n- {id: soon, prefix: tmp/, expire-after: 3d}\n"
	expect("lifecycle dry-run docs -", rules, "past logs/b RULE ACTION COUNT SIZE past object 2 10 B")
	expect("bucket set docs --feed 7d", "", "feed 7d")
	expect("feed hold docs site-b", "", "the whole bucket")
	expect("lifecycle dry-run docs - --totals", rules, "past held 2 10 B")
	expect("feed release docs site-b", "", "keeps 7d")
	expect("lifecycle dry-run docs - --in 5d --totals -o json", rules, `{"rule":"soon","action":"object","count":1,"bytes":5}]}`)
	expect("lifecycle pause", "", "paused lifecycle")
	expect("lifecycle set docs -", rules, "docs has no trash")
	expect("lifecycle dry-run docs", "", "docs has no trash")
	expect("lifecycle set docs -", run("lifecycle show docs -o json", ""), "past enabled prefix=logs/ expire-on=2001-01-01 soon enabled prefix=tmp/ expire-after=3d")
	wait.Until(t, "the job waits", func() bool { return strings.Contains(run("job list", ""), "`ashlar lifecycle resume`") })
	run("bucket set docs --trash 7d", "")
	expect("bucket show docs", "", "lifecycle")
	expect("lifecycle resume", "", "paused nothing")
	wait.Until(t, "the job has ended", func() bool { return strings.Contains(run("job list --ended", ""), "0 locked done") })
	expect("lifecycle dry-run docs", "", "nothing would expire")
	expect("lifecycle rm docs", "", "removed 2 lifecycle rules from bucket docs")
	expect("audit --kind expired", "", "by the rule past")
	expect("ls --deleted docs/logs/", "", "expired")
	run("undelete docs/logs/a", "")
	expect("get docs/logs/a -", "", "12345")
}
