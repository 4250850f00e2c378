package state_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUsageHasEveryKind(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(3, 3)
	b := bucketTest{m}
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}))
	b.setTrash("docs", 1000)
	first := b.mustApply(sizedCommit("docs", "a", 1)).GetCommit().VersionId
	b.apply(sizedCommit("docs", "a", 2), sizedCommit("docs", "b", 4), sizedCommit("other", "a", 8), removeObjectCommand("docs", "b"))
	b.wantUsage("docs", "current 1/2, noncurrent 2/5, markers 1/0")
	b.mustApply(&record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{{Name: "a", VersionId: first}}}}})

	b.apply(sizedCommit(protocol.GatewayBucket, multipartRecord("docs", "c", 1), 0), sizedCommit(protocol.GatewayBucket, multipartPart(1, 1), 16))
	b.mustApply(openSessionCommand("s"))
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: b.sessionCall("s", 1, 1), Upload: idOf("u"), Bucket: "docs"}}})
	b.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Upload: idOf("u"), Blocks: blocksOf("x"), Claims: claimsOf(1, b.Version(), 1, 2)}}})
	b.wantUsage("docs", "current 1/2, noncurrent 1/4, markers 1/0, trash 1/1, uploads 1/16, puts 1/100")
	if total := b.usageOf("docs").Total; total.Objects != 4 || total.Bytes != 23 {
		t.Errorf("the total is %v", total)
	}
	b.mustApply(removeObjectCommand("other", "a"))
	b.wantUsage("other", "")
}

func TestPartsCountWhileTheirUploadExists(t *testing.T) {
	b := newBucketTest(t)
	put := func(name string, size int) { b.mustApply(sizedCommit(protocol.GatewayBucket, name, size)) }
	put(multipartRecord("docs", "a", 1), 0)
	put(multipartPart(1, 1), 10)
	put(multipartPart(1, 2), 20)
	put(multipartPart(1, 2), 5)
	put(multipartPart(2, 1), 100) // of no upload
	put("part/short", 100)
	put("upload/docs/short", 100)
	b.wantUsage("docs", "uploads 1/15")

	put(multipartRecord("copy", "a", 1), 0)
	b.wantUsage("copy", "uploads 1/15")
	b.wantUsage("docs", "uploads 1/0")
	b.mustApply(removeObjectCommand(protocol.GatewayBucket, multipartRecord("copy", "a", 1)))

	completion := sizedRequest("docs", "a", 15)
	completion.Removes = b.currentVersion(protocol.GatewayBucket, multipartRecord("docs", "a", 1))
	b.store(completion)
	b.wantUsage("docs", "current 1/15")
	b.mustApply(removeObjectCommand(protocol.GatewayBucket, multipartPart(1, 1)))
	b.wantUsage("docs", "current 1/15")
	b.wantUsage("copy", "")
}

// TestCountDuringUpgrade counts in short steps between random commands. Check compares with a recount after each.
func TestCountDuringUpgrade(t *testing.T) {
	tier.Need(t, tier.CI)
	checkProperty(t, func(rt *rapid.T) {
		m := newMachine(t)
		m.bootstrapAt(2, someNodes)
		g := newGenerator(m, newDraw(rt))
		step := func() {
			c := g.anyCommand()
			g.learnResult(c, m.applyOne(c))
			name := []string{multipartRecord("random", "a", g.draw(2)), multipartPart(g.draw(2), g.draw(2))}[g.draw(2)]
			if g.chance(20) {
				c = []*record.Command{sizedCommit(protocol.GatewayBucket, name, g.draw(9)), removeObjectCommand(protocol.GatewayBucket, name)}[g.draw(3)/2]
				c.LedTerm = 1
				m.applyOne(c)
			}
		}
		for range rapid.IntRange(0, 50).Draw(rt, "steps") {
			step()
		}
		m.upgradeToUsage()
		for steps := 0; m.isCounting(); steps++ {
			if steps > 1000 {
				rt.Fatal("the count does not end")
			}
			step()
			c := countUsageCommand(uint32(1 + g.draw(2)))
			c.LedTerm = 1
			m.applyOne(c)
		}
	})
}

func TestCountNeedsLevel3AndQuotasNeedTheCount(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(2, 0)
	b := bucketTest{m}
	b.apply(sizedCommit("docs", "a", 1), sizedCommit("docs", "b", 2))
	b.refuses(protocol.Unsupported, countUsageCommand(1))
	if _, err := state.BucketUsage(b.table, &pb.UsageRequest{Bucket: "docs"}); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("usage at level 2: %v", err)
	}
	b.upgradeToUsage()
	b.mustApply(countUsageCommand(1))
	b.wantUsage("docs", "current 1/1")
	b.refuses(protocol.PreconditionFailed, quotaCommand("docs", 10, 0))
	b.refuses(protocol.InvalidArgument, countUsageCommand(state.MaxCountStep+1))
	b.mustApply(countUsageCommand(1))
	b.wantUsage("docs", "current 2/3")
	b.mustApply(quotaCommand("docs", 10, 0))
	b.mustApply(countUsageCommand(1))
	b.wantUsage("docs", "current 2/3")
}

// TestCountStaysWithinAnEntry: each row here needs two more, so an entry is full before its second step ends.
func TestCountStaysWithinAnEntry(t *testing.T) {
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(2, 0)
	const first = state.MaxCountStep / 4 // leaves room for the estimate of the second step
	for i := range first + state.MaxCountStep {
		m.mustApply(sizedCommit(protocol.GatewayBucket, multipartRecord(fmt.Sprint("bucket", i), "a", i), 0))
	}
	m.upgradeToUsage()
	r := m.apply(countUsageCommand(first), countUsageCommand(state.MaxCountStep))[1]
	if e := r.GetEffect(); e.GetIgnored() == 0 || 2*(first+e.Applied) > protocol.MaxEntryRows || !m.isCounting() {
		t.Fatalf("the second step: %v", r)
	}
	m.mustApply(countUsageCommand(state.MaxCountStep))
	m.unchecked = false
	if m.check(); m.isCounting() {
		t.Error("still counting")
	}
}

// BenchmarkUsageCost compares a machine that keeps no usage because its count has not begun, one that does, and one whose
// bucket has a quota.
func BenchmarkUsageCost(b *testing.B) {
	compareCommits(b, "usage-ratio", "quota-ratio", func(machines [3]*machine) {
		machines[1].mustApply(countUsageCommand(1))
		machines[2].mustApply(countUsageCommand(1))
		machines[2].mustApply(quotaCommand("bench", 1<<60, 0))
	})
}

// compareCommits applies the commits of BenchmarkApply by turns to three machines. It reports the median times of the
// second and the third as ratios to that of the first.
func compareCommits(b *testing.B, second, third string, prepare func([3]*machine)) {
	for _, batch := range []int{1, 16} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			var machines [3]*machine
			for i := range machines {
				disk, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
				if err != nil {
					b.Fatal(err)
				}
				defer disk.Close()
				m := newMachineOn(b, disk)
				machines[i], m.unchecked = m, true
				m.bootstrapAt(2, 3)
				m.upgradeToUsage()
				m.mustApply(openSessionCommand("s"))
				m.mustApply(createBucketCommand("bench", nil))
			}
			prepare(machines)
			var took [3][]time.Duration
			for n := 0; n < b.N; n += batch {
				var commands []*record.Command
				for i := n; i < n+batch; i++ {
					q := sizedRequest("bench", fmt.Sprintf("some/where/object-%010d", i), 128)
					q.Call = machines[0].sessionCall("s", uint64(i+1), uint64(i+1))
					commands = append(commands, commitCommand(q))
				}
				entry := encodeEntry(b, commands...)
				for turn := range machines {
					i := (turn + n/batch) % len(machines)
					m, begun := machines[i], time.Now()
					m.index++
					if results, err := m.Apply(m.index, 1, entry); err != nil || results[0].Kind != 0 {
						b.Fatal(err, results)
					}
					took[i] = append(took[i], time.Since(begun))
				}
			}
			median := func(i int) float64 { slices.Sort(took[i]); return float64(took[i][len(took[i])/2]) }
			b.ReportMetric(median(0)/float64(batch), "ns/op")
			b.ReportMetric(median(1)/median(0), second)
			b.ReportMetric(median(2)/median(0), third)
		})
	}
}
