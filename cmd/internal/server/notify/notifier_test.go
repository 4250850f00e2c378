package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

const day = 24 * time.Hour

var (
	noLeader = advice.NoLeader.New("", "there is no leader")
	silent   = advice.BlockserverSilent.New("node 1", "it does not respond")
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNotifier(t *testing.T, cfg Config) *Notifier {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	n, err := New(cfg)
	must(t, err)
	return n
}

// bed runs a notifier in simulated time, and keeps its messages.
type bed struct {
	*Notifier
	t   *testing.T
	got []message
}

func inBed(t *testing.T, test func(*bed)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{t: t}
		b.restart("")
		test(b)
	})
}

func (b *bed) restart(dir string) {
	b.Notifier = newNotifier(b.t, Config{Dir: dir})
	b.add("test", "test", func(_ context.Context, m message) error {
		b.got = append(b.got, m)
		return nil
	})
}

func (b *bed) run(d time.Duration, o Observation) {
	ctx, cancel := context.WithTimeout(b.t.Context(), d+time.Second)
	defer cancel()
	b.Run(ctx, func(context.Context) Observation { return o })
}

func led(found ...*pb.Finding) Observation { return Observation{Findings: found, IsComplete: true} }

// expect compares the messages since its last call.
func (b *bed) expect(want ...string) {
	b.t.Helper()
	var got []string
	for _, m := range b.got {
		var parts []string
		for _, f := range m.Findings {
			parts = append(parts, f.Event+" "+f.Code)
		}
		got = append(got, strings.Join(parts, ", "))
	}
	if !slices.Equal(got, want) {
		b.t.Fatalf("got %q, want %q", got, want)
	}
	b.got = nil
}

func TestAFindingBeginsLastsAndEnds(t *testing.T) {
	inBed(t, func(b *bed) {
		b.run(4*time.Minute, led(silent))
		b.run(time.Hour, led(advice.Paused.New("", "a note")))
		b.expect()
		b.run(6*time.Minute, led(silent))
		b.expect("began blockserver-silent")
		b.run(4*day, led(silent))
		b.expect("lasts blockserver-silent", "lasts blockserver-silent")
		b.run(5*time.Hour, Observation{Findings: []*pb.Finding{noLeader}})
		b.expect("began no-leader, lasts blockserver-silent", "lasts no-leader, lasts blockserver-silent")
		b.run(2*day, led())
		b.expect("ended no-leader, ended blockserver-silent")
		if left := b.receivers[0].ledger.Entries; len(left) > 0 {
			b.t.Error(left)
		}
	})
}

func TestAWarningThatTurnsCriticalIsNews(t *testing.T) {
	inBed(t, func(b *bed) {
		worse := advice.BlockserverSilent.New("node 1", "other words")
		b.run(time.Hour, led(silent))
		b.run(time.Hour, led(worse))
		b.expect("began blockserver-silent")
		worse.Severity = pb.Finding_CRITICAL
		b.run(2*time.Minute, led(worse))
		b.expect("began blockserver-silent")
	})
}

func TestCausesComeBeforeSymptoms(t *testing.T) {
	inBed(t, func(b *bed) {
		b.run(time.Hour, Observation{Findings: []*pb.Finding{advice.QuorumLost.New("", "the cause"), noLeader}})
		b.expect("began quorum-lost, began no-leader")
	})
}

func TestFlappingCalmsDown(t *testing.T) {
	inBed(t, func(b *bed) {
		for range 72 {
			b.run(10*time.Minute, led(silent))
			b.run(10*time.Minute, led())
		}
		b.run(day, led())
		b.expect(slices.Repeat([]string{"began blockserver-silent", "ended blockserver-silent"}, 3)...)
	})
}

func TestTheRateLimitLeavesRoomForCriticalFindings(t *testing.T) {
	inBed(t, func(b *bed) {
		var found []*pb.Finding
		for i := range 50 {
			found = append(found, advice.BlockserverSilent.New(fmt.Sprint("node ", i), strings.Repeat("é", 900)))
			b.run(time.Minute, led(found...))
		}
		if len(b.got) != burst {
			b.t.Fatalf("%d messages", len(b.got))
		}
		b.run(2*time.Minute, led(append(found, noLeader)...))
		m := b.got[len(b.got)-1]
		if !strings.HasPrefix(m.Text, "BEGAN no-leader") || m.Omitted < 30 || len(m.Text) > 4096 || len(m.renderForChat()) > 2000 {
			b.t.Errorf("%+v", m)
		}
	})
}

func TestMachinesTakeTurns(t *testing.T) {
	members := []*pb.MetaMember{{Machine: "c"}, {Machine: "a", Silent: true}, {Machine: "b"}, {Machine: "b"}, {Id: "d"}}
	for self, want := range map[string]int{"a": 0, "b": 0, "c": 1, "d": 2, "another": 3} {
		if got := Rank(members, self); got != want {
			t.Errorf("%s has rank %d, want %d", self, got, want)
		}
	}
	inBed(t, func(b *bed) {
		o := led(silent, advice.DiskHung.New("machine c disk /a", "its own"))
		o.Machine, o.Rank = "c", 1
		b.run(55*time.Minute, o)
		b.expect("began disk-hung")
		b.run(10*time.Minute, o)
		b.expect("began blockserver-silent, lasts disk-hung")
		b.restart("")
		o.Rank = Senders
		b.run(day, o)
		b.expect("began disk-hung")
	})
}

func TestAHangingReceiverIsRetriedAndDelaysNoOther(t *testing.T) {
	inBed(t, func(b *bed) {
		attempts := 0
		r := b.add("slow", "slow", func(ctx context.Context, _ message) error {
			attempts++
			<-ctx.Done()
			return errors.New("canceled")
		})
		b.run(90*time.Second, led(noLeader))
		b.expect("began no-leader")
		b.run(5*time.Hour, led())
		b.expect("ended no-leader")
		if attempts < 20 || attempts > 30 || !slices.Equal(b.Failures(), []string{"slow: no response within 20s"}) {
			b.t.Fatal(attempts, b.Failures())
		}
		r.send = b.receivers[0].send
		b.run(time.Hour, led())
		b.expect("ended no-leader")
		if b.Failures() != nil {
			b.t.Error(b.Failures())
		}
	})
}

func TestARestartRepeatsNothing(t *testing.T) {
	inBed(t, func(b *bed) {
		dir := b.t.TempDir()
		for _, o := range []Observation{led(silent), led(silent), led(), led()} {
			b.restart(dir)
			b.run(time.Hour, o)
		}
		b.expect("began blockserver-silent", "ended blockserver-silent")
		must(b.t, os.WriteFile(b.receivers[0].file, []byte(`{"entries":{"x":null},"attempts":3,"last_attempt":"2100-01-01T00:00:00Z"}`), 0o600))
		b.restart(dir)
		b.run(time.Hour, led(silent))
		b.expect("began blockserver-silent")
	})
}

func TestACrashLoopDoesNotFlood(t *testing.T) {
	for name, c := range map[string]struct {
		dir, disk string
		want      int
	}{
		"with a ledger": {t.TempDir(), t.TempDir(), 1},
		"with a disk":   {"", t.TempDir(), 2},
		"with nothing":  {"", filepath.Join(t.TempDir(), "gone"), 2},
	} {
		inBed(t, func(b *bed) {
			for range 100 {
				b.restart(c.dir)
				b.ReportExit(b.t.Context(), "one", []*pb.Finding{noLeader}, []string{c.disk})
				b.run(40*time.Second, Observation{})
			}
			if len(b.got) != c.want {
				b.t.Errorf("%s: %d messages, want %d", name, len(b.got), c.want)
			}
		})
	}
}

func TestAFindingThatTurnsCriticalAgainIsNews(t *testing.T) {
	inBed(t, func(b *bed) {
		worse := advice.BlockserverSilent.New("node 1", "other words")
		worse.Severity = pb.Finding_CRITICAL
		for range 3 {
			b.run(10*time.Minute, led(worse))
			b.run(3*time.Minute, led(silent))
		}
		b.run(3*time.Minute, led(silent))
		b.expect("began blockserver-silent")
		b.run(2*time.Minute, led(worse))
		b.expect("began blockserver-silent")
	})
}

func TestAFailedStartIsReportedUntilAReceiverAccepts(t *testing.T) {
	inBed(t, func(b *bed) {
		disks := []string{b.t.TempDir()}
		refuse := func(context.Context, message) error { return errors.New("refused") }
		for i := range 4 {
			b.restart("")
			b.add("broken", "broken", refuse)
			if i == 0 {
				b.receivers[0].send = refuse
			}
			b.ReportExit(b.t.Context(), "one", []*pb.Finding{noLeader}, disks)
		}
		b.expect("began no-leader")
	})
}

func TestOnlyRepeatedShortUncleanRunsAreReported(t *testing.T) {
	inBed(t, func(b *bed) {
		dir := b.t.TempDir()
		start := func(times int, d time.Duration) {
			for range times {
				b.restart(dir)
				b.RecordStart(b.t.Context())
				b.run(d, led())
			}
		}
		for range minCrashes {
			start(2, 0)
			b.RecordStop()
		}
		start(minCrashes+1, time.Hour)
		start(minCrashes, 0)
		b.expect()
		start(1, 0)
		b.expect("began server-stopped")
		start(10, 5*time.Minute)
		b.expect()
		start(1, time.Hour)
		b.expect("ended server-stopped")
	})
}

func symptomOf(cause *pb.Finding, kind *advice.Kind) *pb.Finding {
	f := kind.New("", "a symptom", advice.Wait("this ends with its cause"))
	advice.AddSymptom(cause, f)
	return f
}

func TestASymptomBeginsAndEndsWithItsCause(t *testing.T) {
	inBed(t, func(b *bed) {
		// The symptom is older than the cause that is known last, and has flapped before.
		for range 2 {
			b.run(10*time.Minute, led(advice.BlocksAtRisk.New("", "alone")))
			b.run(time.Hour, led())
		}
		b.got = nil
		cause := advice.MachineUnreachable.New("machine b", "the cause")
		b.run(4*time.Minute, led(silent, symptomOf(silent, advice.BlocksAtRisk)))
		b.run(2*time.Minute, led(cause, symptomOf(cause, advice.BlocksAtRisk)))
		if text := b.got[0].Text; !strings.Contains(text, "the cause\n  also BEGAN blocks-at-risk") || strings.Contains(text, "ends with") {
			b.t.Error(text)
		}
		b.expect("began machine-unreachable, began blocks-at-risk")
		b.run(time.Hour, led(cause, symptomOf(cause, advice.BlocksAtRisk), symptomOf(cause, advice.NoSpareMetaserver)))
		b.expect()
		b.run(3*time.Minute, led())
		b.expect("ended machine-unreachable, ended blocks-at-risk, ended no-spare-metaserver")
	})
}

func TestASymptomThatOutlastsItsCauseIsNotEnded(t *testing.T) {
	inBed(t, func(b *bed) {
		b.run(time.Hour, led(silent, symptomOf(silent, advice.BlocksAtRisk)))
		b.run(time.Hour, led(advice.BlocksAtRisk.New("", "the repair runs")))
		b.expect("began blockserver-silent, began blocks-at-risk", "ended blockserver-silent, lasts blocks-at-risk")
	})
}

func TestRepairedMetadataIsNews(t *testing.T) {
	inBed(t, func(b *bed) {
		b.run(time.Hour, led(advice.MetadataRepaired.New("metaserver 1", "the disk may be failing")))
		b.expect("began metadata-repaired")
	})
}
