package reservation

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const mib = 1 << 20

func TestReserve(t *testing.T) {
	const full, garbage = "have reserved the rest", "more than the whole quota"
	// Sizes are in MiB. The quota is 100, of which 50 are used. The first letter of a put is its object's name.
	type step struct {
		after               time.Duration
		put                 string
		held, wanted, freed uint64
		ended               bool
		conflict            string
	}
	for name, steps := range map[string][]step{
		"running puts fit together": {{put: "a", wanted: 40}, {put: "b", wanted: 11, conflict: full}, {put: "b", wanted: 10}},
		"a stream grows": {
			{put: "a", wanted: 20}, {put: "b", wanted: 20}, {put: "a", held: 20, wanted: 31, conflict: full}, {put: "b", held: 20, wanted: 30},
		},
		"an overwrite needs only its growth": {{put: "a", wanted: 50}, {put: "b", wanted: 30, freed: 30}, {put: "c", wanted: 9, freed: 8, conflict: full}},
		"puts of one name are bounded": {
			{put: "a1", wanted: 40}, {put: "a2", wanted: 40}, {put: "a3", wanted: 40}, {put: "a4", wanted: 40, conflict: garbage},
		},
		"a failed put frees the quota": {{put: "a", wanted: 50}, {put: "a", held: 45, ended: true}, {put: "a", held: 50}, {put: "b", wanted: 50}},
		"garbage counts for a while": {
			{put: "a", held: 50, ended: true},
			{put: "b", held: 51, ended: true},
			{after: garbageLifetime - 1, put: "c", wanted: 1, conflict: garbage},
			{after: 1, put: "c", wanted: 1},
		},
		"a new leader learns from renewals": {{put: "a", held: 50}, {put: "b", wanted: 1, conflict: full}},
		"a killed client": {
			{put: "a", wanted: 50},
			{after: lease - 1, put: "a", held: 50},
			{after: lease - 1, put: "b", wanted: 1, conflict: full},
			{after: 1, put: "b", wanted: 50},
		},
	} {
		var l Ledger
		var now time.Time
		for i, s := range steps {
			now = now.Add(s.after)
			p := Put{Object: s.put[:1], Quotas: []Quota{{"one", 100 * mib, 50 * mib}}, Freed: s.freed * mib, Held: s.held * mib, Ended: s.ended}
			copy(p.ID[:], s.put)
			if got := l.Reserve(now, p, s.wanted*mib); !strings.Contains(got, s.conflict) || s.conflict == "" && got != "" {
				t.Errorf("%s, step %d: %q, want %q", name, i, got, s.conflict)
			}
		}
		if got := l.Reserve(now, Put{Quotas: []Quota{{"another", mib, 0}}}, mib); got != "" {
			t.Errorf("%s: another quota is affected: %s", name, got)
		}
		l.expire(now.Add(lease + garbageLifetime))
		if len(l.entries)+len(l.sums) > 0 {
			t.Errorf("%s: %d entries and the sums %v are left", name, len(l.entries), l.sums)
		}
	}
}

func TestTheLedgerIsBounded(t *testing.T) {
	var l Ledger
	for i := range uint32(maxPuts + 10) {
		var id protocol.ID
		binary.BigEndian.PutUint32(id[:], i)
		l.Reserve(time.Time{}, Put{ID: id, Quotas: []Quota{{Of: "one"}}, Held: 1 << 63, Ended: i < 5}, 0)
	}
	if got := l.sums[account{quota: "one"}].bytes; len(l.entries) != maxPuts || got != maxPuts*maxBytes {
		t.Errorf("%d entries with %d bytes", len(l.entries), got)
	}
}
