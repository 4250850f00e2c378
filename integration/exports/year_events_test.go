//go:build scenarios

package exports_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
)

type event struct {
	name   string
	happen func(*year)
}

var recurringEvents = []event{
	{"bit rot", (*year).rotFiles},
	{"run without flags", func(y *year) { y.export("") }},
	{"run with other flags", (*year).exportByHand},
	{"tenant's policy", (*year).changePolicy},
	{"deleted bucket", (*year).deleteInbox},
	{"full target", (*year).fillTarget},
	{"outage of the target", func(y *year) { y.medium.exportDuringOutage() }},
	{"outage of the cluster", (*year).restartBlockserver},
	{"killed run", (*year).killExport},
}

// planEvents returns the events of each night. Each kind happens at least once. They crowd into some of the nights, so
// that they meet.
func (y *year) planEvents(nights int) [][]event {
	plan, chosen := make([][]event, nights), regexp.MustCompile(*eventsFlag)
	events := slices.Repeat(recurringEvents, max(1, min(nights/10, 4), nights/60))
	events = append(events, event{"total loss", (*year).loseCluster})
	busyNights := y.rand.Perm(nights)[:min(nights, len(events)/2)]
	for _, i := range y.rand.Perm(len(events)) {
		night := pick(y, busyNights...)
		if chosen.MatchString(events[i].name) {
			plan[night] = append(plan[night], events[i])
		}
	}
	return plan
}

func (y *year) exportByHand() {
	y.changeBuckets(2)
	bucket := pick(y, slices.Sorted(maps.Keys(y.live))...)
	y.export(pick(y, "--keep 1d", "--verify 0", "--verify 100", "--rebuild-catalog", "--parallel 1 --keys --allow-unencrypted", "--bucket "+bucket))
	flags := pick(y, "--prune-only", "--prune-only --keep 1d", "--dry-run --keep 0 --accept-shorter-keep", "--keep 12m")
	y.ashlar(y.source, "export "+y.target+" "+flags) // Whether it is refused or not, it must cost no run.
	y.compareRuns(keepDays)
}

func (y *year) changePolicy() {
	bucket := pick(y, "docs", "photos")
	rule := pick(y,
		`"Action":"s3:Delete*","Resource":["ARN","ARN/*"]`,
		`"Action":"s3:GetObject*","Resource":"ARN/invoice/*"`,
		`"Action":"s3:GetObject*","Resource":"ARN/*","Condition":{"StringNotLike":{"aws:Referer":"https://example.com/*"}}`,
		`"Action":"s3:*","Resource":["ARN","ARN/*"]`,
	)
	policy := `{"Statement":[{"Effect":"Deny","Principal":"*",` + strings.ReplaceAll(rule, "ARN", "arn:aws:s3:::"+bucket) + `}]}`
	y.notef("%s", policy)
	y.edit(bucket, func() { y.putObject(bucket, 100) })
	y.check(y.source.SetBucketPolicy(y.Context(), bucket, policy))
	y.live[bucket] = y.readBucket(y.source, bucket)
}

func (y *year) deleteInbox() {
	state, exists := y.live["inbox"]
	if !exists {
		return
	}
	for _, left := range must(y.source.Past(y.Context(), "inbox")).Snapshots { // of a killed run
		must(y.source.DeleteSnapshot(y.Context(), "inbox", left.Name))
	}
	y.deleteBucket(y.source, "inbox", state)
	delete(y.live, "inbox")
}

// fillTarget follows the advice of a run that does not fit.
func (y *year) fillTarget() {
	y.changeBuckets(3)
	bucket := pick(y, "docs", "photos")
	y.edit(bucket, func() { y.putObject(bucket, 200_000) })
	y.medium.whileFull(pick(y, 1, 20_000, 150_000), func(canPrune bool) {
		out := y.tryExport(nightlyFlags)
		y.requireCode(out, exitFull, 0, exitPartial) // It fits if it can delete enough that an interrupted run has left.
		if canPrune {
			const shorter = keepDays - 5
			y.restoreExpiring(shorter)
			y.requireCode(y.ashlar(y.source, fmt.Sprintf("export %s --prune-only --keep %dd --accept-shorter-keep", y.target, shorter)), 0)
			y.compareRuns(shorter)
			y.requireExpiry(shorter)
		}
		y.verify()
	})
}

// awaitProcess waits until reached returns true, or the process has ended.
func (y *year) awaitProcess(p *os.Process, what string, reached func() bool) {
	wait.Until(y, what, func() bool { return reached() || strings.Contains(readProcFile(p, "stat"), ") Z ") })
}

func readProcFile(p *os.Process, name string) string {
	data, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Pid, name)) // Some go when the process ends.
	return string(data)
}

// killExport measures a run's progress in system calls, which do not depend on the machine's load.
func (y *year) killExport() {
	y.changeBuckets(6)
	killAt := 20 + y.rand.IntN(150)
	out := y.tryExport(nightlyFlags, func(p *os.Process) {
		y.awaitProcess(p, "the export makes progress", func() bool {
			var writes int
			_, value, _ := strings.Cut(readProcFile(p, "io"), "syscw:")
			_, err := fmt.Sscan(value, &writes)
			return err != nil || writes >= killAt
		})
		y.check(p.Kill())
	})
	y.requireCode(out, -1, 0, exitPartial)
	y.verify()
}

func (y *year) restartBlockserver() {
	y.edit("docs", func() { y.putObject("docs", 70_000) })
	y.check(y.source.cluster.KillBlockserver(0))
	y.export(nightlyFlags+" --retry-for 1m", func(p *os.Process) {
		y.awaitProcess(p, "the export notices the outage", func() bool { return strings.Contains(y.readStderr(), "is unavailable; waiting") })
		y.check(y.source.cluster.RestartBlockserver(y.Context(), 0))
	})
}

func (y *year) loseCluster() {
	y.check(y.source.Close())
	y.check(errors.Join(y.source.cluster.KillBlockserver(0), y.source.cluster.KillMetaserver(0)))
	y.source = y.startSite(y.T)
	y.requireCode(y.tryExport(nightlyFlags), exitRefused)
	y.live = y.restore(y.source, y.lastRun(), "")
	if d, isDisk := y.medium.(*disk); isDisk {
		d.exportDuringOutage()
	}
	y.requireCode(y.tryExport(nightlyFlags), exitRefused)
	y.uncountedDays += y.day - y.lastRun().day
	y.export("--accept-rollback")
	y.verify()
}
