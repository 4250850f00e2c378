//go:build scenarios

package exports_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

var (
	nightsFlag = flag.Int("nights", 0, "the number of nights of TestYear")
	eventsFlag = flag.String("events", "", "TestYear has only the events that match this regular expression")
)

const (
	// keepDays is above the default, so that a run without --keep could do harm.
	keepDays = 40
	// maxStepDays bounds the time between the nights of a short test. Two steps end between the default and keepDays.
	maxStepDays = 16
	// runsToVerifyAll follows from the least that a run verifies, which is over a quarter of this export.
	runsToVerifyAll = 4

	exitRefused, exitDamaged, exitFull, exitPartial = 4, 7, 8, 10
)

var nightlyFlags = fmt.Sprintf("--keep %dd", keepDays)

func TestYear(t *testing.T) {
	cluster.SkipRaced(t)
	tier.NeedLinux(t, "tmpfs and /proc")
	for _, c := range []struct {
		name      string
		open      func(*year) medium
		encrypted bool
		nights    int
	}{
		{"folder", newDisk, false, tier.Pick(4, 121, 365)},
		{"folder with age", newDisk, true, tier.Pick(4, 22, 365)},
		{"MinIO", newLockedBucket, false, tier.Pick(0, 12, 365)},
		{"MinIO with age", newLockedBucket, true, tier.Pick(0, 12, 365)},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.nights == 0 {
				tier.Need(t, tier.Full)
			}
			t.Parallel()
			y := newYear(t)
			y.medium = c.open(y)
			if c.encrypted {
				//lint:ignore SA1019 Most users have such a key.
				y.identity = must(age.GenerateX25519Identity())
				y.check(os.WriteFile(filepath.Join(y.dir, "export.key"), []byte(y.identity.String()), 0o600))
				y.target += " --age-identity export.key"
			}
			y.passNights(cmp.Or(*nightsFlag, c.nights))
		})
	}
}

// year is a cluster, its export, and the model of that export.
type year struct {
	*shell
	rand  *rand.Rand
	ca    *trusttest.Authority
	login trust.Files
	// drill is empty between restores.
	source, drill *site
	medium        medium
	// target has the arguments that name the export.
	target   string
	identity *age.X25519Identity

	day  int
	live map[string]bucketState
	runs []*modelRun
	// uncountedDays lie between the lost cluster's last run and the first of its successor. They delay expiry.
	uncountedDays int
	// damagedVersions may be missing, by version.key. damagedFiles has the first copy's name if either is damaged.
	damagedVersions, damagedFiles map[string]bool
	// hasFailed means that the last export has not ended normally.
	hasFailed bool
	// verifyingRuns counts the runs that have verified their share since the last damage.
	verifyingRuns int

	transcript []string
	counts     map[string]int
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func pick[T any](y *year, from ...T) T { return from[y.rand.IntN(len(from))] }

func newYear(t *testing.T) *year {
	y := &year{
		rand: chance.New(t), ca: trusttest.New(t), live: map[string]bucketState{},
		damagedVersions: map[string]bool{}, damagedFiles: map[string]bool{}, counts: map[string]int{},
	}
	y.login = y.ca.Issue(trust.Admin)
	y.source, y.drill = y.startSite(t), y.startSite(t)
	y.shell = newShellBeside(t, y.source.cluster)
	y.env = append(y.env, "ASHLAR_TLS_CERT="+y.login.Cert, "ASHLAR_TLS_KEY="+y.login.Key, "ASHLAR_TLS_CA="+y.login.CA)
	t.Cleanup(func() {
		if t.Failed() {
			const maxShown = 200
			t.Log(strings.Join(y.transcript[max(0, len(y.transcript)-maxShown):], "\n"))
		}
		t.Logf("%d days: %v", y.day, y.counts)
	})
	return y
}

func (y *year) notef(format string, args ...any) {
	y.transcript = append(y.transcript, fmt.Sprintf("day %d: ", y.day)+fmt.Sprintf(format, args...))
}

func (y *year) passNights(nights int) {
	hasArchive := tier.Includes(tier.Full)
	y.changeBuckets(20)
	y.export(nightlyFlags)
	for night, events := range y.planEvents(nights) {
		y.passDays(min(max(1, 365/nights), maxStepDays))
		y.restoreExpiring(keepDays)
		if hasArchive && night == nights/4 {
			y.createArchive()
			y.export(nightlyFlags) // Otherwise a total loss could take the archive with it.
		}
		y.changeBuckets(y.rand.IntN(4))
		for _, e := range events {
			y.notef("%s", e.name)
			y.counts[e.name]++
			e.happen(y)
		}
		// Without a good run in between, the next event meets what this one has left.
		if len(events) == 0 || y.rand.IntN(2) == 0 {
			y.export(nightlyFlags)
		}
		// A restore costs as much as two runs. `export verify` still reads the files of the runs in between.
		if len(events) == 0 && nights > 100 && !tier.Includes(tier.Release) {
			y.lastRun().skipsRestore = night%7 != 0
		}
		if night%30 == 29 {
			y.verify()
		}
	}
	y.export(nightlyFlags)
	y.verify()
	for _, run := range y.runs {
		if !run.skipsRestore {
			y.rehearse(run, run == y.lastRun())
		}
	}
	if hasArchive && y.counts["incremental runs"] == 0 {
		y.Error("no run was incremental")
	}
}

// outcome is the result of a command. Its code is -1 after a kill.
type outcome struct {
	code           int
	stdout, stderr string
}

// ashlar runs a command with JSON output, and calls meanwhile once it has started.
func (y *year) ashlar(at *site, args string, meanwhile ...func(*os.Process)) outcome {
	var stdout strings.Builder
	cmd := y.command("exec ashlar -o json --endpoints " + at.cluster.Endpoints()[0] + " " + args + " 2>stderr")
	cmd.Stdout = &stdout
	y.check(os.WriteFile(filepath.Join(y.dir, "stderr"), nil, 0o600))
	y.check(cmd.Start())
	for _, disturb := range meanwhile {
		disturb(cmd.Process)
	}
	_ = cmd.Wait() // Callers judge the exit code.
	out := outcome{cmd.ProcessState.ExitCode(), stdout.String(), y.readStderr()}
	if out.code != 0 || !strings.HasPrefix(args, "export runs") {
		y.notef("ashlar %s: exit code %d\n%s%s", args, out.code, out.stdout, out.stderr)
	}
	return out
}

func (y *year) readStderr() string {
	return string(must(os.ReadFile(filepath.Join(y.dir, "stderr"))))
}

func (y *year) requireCode(out outcome, allowed ...int) {
	y.Helper()
	if !slices.Contains(allowed, out.code) {
		y.Fatalf("the exit code is %d, and must be one of %v:\n%s%s", out.code, allowed, out.stdout, out.stderr)
	}
}

func decodeAll[T any](y *year, out outcome) (values []T) {
	for d := json.NewDecoder(strings.NewReader(out.stdout)); d.More(); {
		var v T
		y.check(d.Decode(&v))
		values = append(values, v)
	}
	return values
}
