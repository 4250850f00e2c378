//go:build scenarios

package recovery_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/verdict"
)

func changesAnything(v verdict.Verdict) bool {
	return v.Action == verdict.Remove || v.Action == verdict.BeginGroup || v.Action == verdict.Rebuild
}

var (
	givingUp   = []verdict.Purpose{verdict.ToGiveUp, verdict.ToStart}
	rebuilding = []verdict.Purpose{verdict.ToRepair, verdict.ToRebuild}
	laterEnd   = positionAt(committed + 1)
	// The first value of each list is the best one.
	costs   = []*verdict.Cost{{}, {Damaged: 1}, {Unreachable: 1}, {Unconfirmed: 1}}
	backups = []*verdict.Backup{{}, {Version: laterEnd.Version}, {Version: laterEnd.Version, IsUnreadable: true}}
)

func TestNothingIsGivenUpWithoutConsent(t *testing.T) {
	t.Parallel()
	seen := map[verdict.Action]bool{}
	for w := range eachWorld() {
		for _, purpose := range givingUp {
			f, q := w.facts(purpose), w.request(purpose, false)
			v := verdict.Judge(f, q)
			seen[v.Action] = true
			if v.Action == verdict.BeginGroup && w.find(v.Source).fate != current {
				t.Fatalf("a committed entry is lost: %+v in %+v", v, w)
			}
			cutOff := f
			hideInLogs(func(m *verdict.Metaserver) { m.HasLogEnd = false })(&cutOff)
			if v := verdict.Judge(cutOff, q); v.Action == verdict.BeginGroup {
				t.Fatalf("%+v trusts a log that has lost its end in %+v", v, w)
			}
			for _, f.Cost = range costs[1:] {
				if v := verdict.Judge(f, q); changesAnything(v) {
					t.Fatalf("%+v costs %+v in %+v", v, f.Cost, w)
				}
			}
			f.Cost = costs[0]
			for _, f.Backup = range backups[1:] {
				if v := verdict.Judge(f, q); v.Action == verdict.BeginGroup {
					t.Fatalf("%+v skips a newer backup in %+v", v, w)
				}
			}
		}
	}
	if want := int(verdict.BeginGroup) + 1; len(seen) != want {
		t.Errorf("the worlds lead only to the actions %v", seen)
	}
}

func TestConsentHasLimits(t *testing.T) {
	t.Parallel()
	for w := range eachWorld() {
		for _, purpose := range givingUp {
			f, q := w.facts(purpose), w.request(purpose, true)
			v := verdict.Judge(f, q)
			if before := verdict.Judge(f, w.request(purpose, false)); before.Reason == verdict.NeedsConsent && !changesAnything(v) {
				t.Fatalf("consent is asked for, and leads to %+v in %+v", v, w)
			}
			if f.IsNamedAlive && v.Action != verdict.Refuse {
				t.Fatalf("a machine that responds is given up in %+v", w)
			}
			if v.Action != verdict.BeginGroup {
				continue
			}
			f.Backup = backups[1]
			isAwaited := func(s server) bool { return s.role == voter && s.fate == down && !s.isNamed }
			switch {
			case !w.find(v.Source).runs():
				t.Fatalf("a group begins from %s in %+v", v.Source, w)
			case w.isMajority(func(s server) bool { return !s.isGone() }):
				t.Fatalf("a group begins although the old one may return, in %+v", w)
			case slices.ContainsFunc(w.here, isAwaited):
				t.Fatalf("a voter is dropped that was not named, in %+v", w)
			case verdict.Judge(f, q).Reason != verdict.BackupIsNewer:
				t.Fatalf("a newer backup is skipped in %+v", w)
			}
		}
	}
}

func TestNothingIsRebuiltWithALossWithoutConsent(t *testing.T) {
	t.Parallel()
	rebuilds := 0
	for w := range eachWorld() {
		for _, purpose := range rebuilding {
			f, q := w.facts(purpose), w.request(purpose, purpose == verdict.ToRepair)
			if changesAnything(verdict.Judge(f, q)) {
				t.Fatalf("metadata is replaced without a draft in %+v", w)
			}
			f.Draft = w.draft()
			if !changesAnything(verdict.Judge(f, q)) {
				continue
			}
			rebuilds++
			if f.Draft.Index < committed || f.HasLeader {
				t.Fatalf("a rebuild loses an entry in %+v", w)
			}
			for _, f.Draft = range []*verdict.Draft{
				{Position: positionAt(committed - 1), HasCA: true},
				{Position: positionAt(committed), HasCA: true, IsBehindWitness: true},
				{Position: positionAt(committed), HasCA: true, Seen: laterEnd.Version},
				{Position: positionAt(committed)},
			} {
				if changesAnything(verdict.Judge(f, q)) {
					t.Fatalf("the draft %+v is taken in %+v", f.Draft, w)
				}
			}
		}
	}
	if rebuilds == 0 {
		t.Error("no world is rebuilt")
	}
}

// hideInLogs returns a function that makes a fact of all metaservers unknown.
func hideInLogs(hide func(*verdict.Metaserver)) func(*verdict.Facts) {
	return func(f *verdict.Facts) {
		f.Disks = slices.Clone(f.Disks)
		for i, d := range f.Disks {
			if d.Meta != nil {
				hidden := *d.Meta
				hide(&hidden)
				f.Disks[i].Meta = &hidden
			}
		}
	}
}

func TestAnUnknownFactPermitsNoMoreThanAKnownOne(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	hiding := map[string]func(*verdict.Facts){
		"cost":     func(f *verdict.Facts) { f.Cost = nil },
		"backup":   func(f *verdict.Facts) { f.Backup = nil },
		"members":  func(f *verdict.Facts) { f.Members = nil },
		"witness":  func(f *verdict.Facts) { f.HasWitness = false },
		"voters":   hideInLogs(func(m *verdict.Metaserver) { m.Voters = nil }),
		"position": hideInLogs(func(m *verdict.Metaserver) { m.Position, m.HasLogEnd = verdict.Position{}, false }),
	}
	for w := range eachWorld() {
		for _, purpose := range slices.Concat(givingUp, rebuilding) {
			known := w.facts(purpose)
			known.Draft = w.draft()
			for _, acceptsLoss := range []bool{false, true} {
				q := w.request(purpose, acceptsLoss)
				want := verdict.Judge(known, q)
				for name, hide := range hiding {
					f := known
					hide(&f)
					if got := verdict.Judge(f, q); permitsMore(got, want, q) {
						t.Fatalf("without the %s, %+v gets %+v instead of %+v in %+v", name, q, got, want, w)
					}
				}
			}
		}
	}
}

// permitsMore reports whether got goes further than want.
func permitsMore(got, want verdict.Verdict, q verdict.Request) bool {
	switch {
	case got.Action == want.Action:
		return false
	case got.Action == verdict.Remove:
		// With consent, a start that cannot tell whether the quorum is lost waits for a leader, and begins no group.
		awaitsQuorum := want.NeedsNewGroup || want.Reason == verdict.AwaitsDisk
		return q.Purpose != verdict.ToStart || !q.AcceptLoss || !awaitsQuorum
	case got.Action == verdict.Rebuild:
		// If no log can be read, consent is the only way to a rebuild.
		return q.Purpose != verdict.ToRebuild || !q.AcceptLoss || !got.Risks.Has(verdict.MayLoseChanges)
	}
	return got.Action == verdict.BeginGroup || got.Action == verdict.ServeReads
}

func TestVerdicts(t *testing.T) {
	up, lost, away := server{role: voter, fate: current}, server{role: voter, fate: down, isNamed: true}, server{role: voter, fate: down}
	spare, behind := server{role: nonVoter, fate: current}, server{role: voter, fate: stale}
	const start, giveUp = verdict.ToStart, verdict.ToGiveUp
	refusal := func(why verdict.Reason, risks verdict.Risks) verdict.Verdict {
		return verdict.Verdict{Reason: why, Risks: risks, Source: "/d1", NeedsNewGroup: true}
	}
	for name, c := range map[string]struct {
		here, others []server
		purpose      verdict.Purpose
		want         verdict.Verdict
	}{
		"one of three disks":  {[]server{up, up, lost}, nil, giveUp, verdict.Verdict{Action: verdict.Remove, Source: "/d1"}},
		"one of two disks":    {[]server{up, lost}, nil, start, verdict.Verdict{Action: verdict.BeginGroup, Source: "/d1", NeedsNewGroup: true}},
		"the other is away":   {[]server{up, away}, nil, start, verdict.Verdict{Action: verdict.ServeReads, Source: "/d1"}},
		"an older copy":       {[]server{behind, lost}, nil, start, refusal(verdict.NeedsConsent, verdict.MayBeOlderCopy)},
		"two of three disks":  {[]server{up, lost, lost}, nil, giveUp, refusal(verdict.NeedsConsent, verdict.MayLoseChanges)},
		"only a non-voter":    {[]server{spare, lost}, nil, giveUp, refusal(verdict.NeedsConsent, verdict.MayLoseChanges)},
		"a voter is unnamed":  {[]server{spare, lost, away}, nil, giveUp, refusal(verdict.AwaitsDisk, 0)},
		"a machine is silent": {[]server{up}, []server{lost, away}, giveUp, verdict.Verdict{Action: verdict.Wait, Reason: verdict.QuorumIsPossible, Source: "/d1"}},
		"the newer voter": {
			[]server{behind, up, lost, lost},
			nil, start,
			verdict.Verdict{Reason: verdict.NeedsConsent, Risks: verdict.MayLoseChanges, Source: "/d2", NeedsNewGroup: true},
		},
		"a damaged table": {
			[]server{{role: voter, fate: damagedTable}, lost},
			nil, start,
			verdict.Verdict{Reason: verdict.SourceIsDamaged, NeedsNewGroup: true},
		},
	} {
		w := world{nameAll(c.here, "/d"), nameAll(c.others, "h")}
		if got := verdict.Judge(w.facts(c.purpose), w.request(c.purpose, false)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
