package metaserver

import (
	"iter"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
)

// eachLoss yields every combination of what a survivor can learn, in groups of up to five voters.
func eachLoss() iter.Seq[loss] {
	own, later := protocol.Version{Generation: 1, Counter: 7}, protocol.Version{Generation: 1, Counter: 8}
	findings := []func(*loss){
		func(l *loss) { l.survivor.Members[0].Voter = false },
		func(l *loss) { l.survivor.MayBeUndone = true },
		func(l *loss) { l.survivor.Version = protocol.Version{} },
		func(l *loss) { l.survivor.Members = append(l.survivor.Members, replica.Member{ID: "spare"}) },
		func(l *loss) { l.unpromoted = map[string]bool{"spare": true} },
		func(l *loss) { l.responding = map[string]string{"b": "there"} },
		func(l *loss) { l.votingMachines = []string{"here", "there"} },
		func(l *loss) { l.running = "there" },
		func(l *loss) { l.witness = "a blockserver" },
		func(l *loss) { l.ahead = "there" },
		func(l *loss) { l.isBehindMachine = true },
		func(l *loss) { l.replaces = true },
		func(l *loss) { l.met = later },
	}
	return func(yield func(loss) bool) {
		for size := 1; size <= 5; size++ {
			for chosen := range 1 << len(findings) {
				l := loss{survivor: replica.Survivor{ID: "a", Version: own}}
				for _, id := range "abcde"[:size] {
					l.survivor.Members = append(l.survivor.Members, replica.Member{ID: string(id), Voter: true})
				}
				for i, find := range findings {
					if chosen>>i&1 == 1 {
						find(&l)
					}
				}
				if !yield(l) {
					return
				}
			}
		}
	}
}

// judgeAsReleased is the rule of release 0.7.
func judgeAsReleased(l loss, accepted bool) (refusal protocol.Kind, isLossless bool) {
	s, runs := l.survivor, l.refuseIfRunning() != nil
	isOneOfTwo := l.isVoter(s.ID) && s.Voters() <= 2 && !s.MayBeUndone && len(l.votingMachines) <= 1
	isCurrent := !s.Version.Less(l.met) && !l.isBehindMachine
	isLossless = !runs && isOneOfTwo && isCurrent
	for _, m := range s.Members {
		isLossless = isLossless && (m.Voter || l.unpromoted[m.ID])
	}
	switch {
	case runs && !l.replaces:
		return protocol.PreconditionFailed, false
	case l.ahead != "" && !l.replaces, !accepted && !isLossless:
		return protocol.InvalidArgument, isLossless
	}
	return 0, isLossless
}

func TestWithoutANewerBackupARecoveryIsJudgedAsReleased(t *testing.T) {
	t.Parallel()
	for l := range eachLoss() {
		for _, accepted := range []bool{false, true} {
			want, isLossless := judgeAsReleased(l, accepted)
			if err := l.refuseRecovery(accepted); protocol.KindOf(err) != want {
				t.Fatalf("with consent %t, %+v gets %v instead of %v", accepted, l, err, want)
			}
			if want == 0 && l.mayCollectGarbage() != isLossless {
				t.Fatalf("%+v collects garbage: %t", l, !isLossless)
			}
		}
	}
}

func TestARecoverySkipsOnlyAnUnreadableBackup(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for l := range eachLoss() {
		l.backup.Version = protocol.Version{Generation: 1, Counter: 9}
		replacesLeader := l.replaces && l.refuseIfRunning() != nil
		before, _ := judgeAsReleased(l, true)
		for _, l.isBackupUnreadable = range []bool{false, true} {
			isAllowed := before == 0 && (l.isBackupUnreadable || replacesLeader)
			if err := l.refuseRecovery(true); (err == nil) != isAllowed {
				t.Fatalf("with consent, %+v gets %v", l, err)
			}
			if l.refuseRecovery(false) == nil || l.mayCollectGarbage() {
				t.Fatalf("%+v counts as lossless", l)
			}
		}
	}
}
