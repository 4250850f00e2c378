package rpc

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/protocol"
)

// TestShare: one busy client gets three quarters, and each further one still gets something. Servers may take
// the rest.
func TestShare(t *testing.T) {
	s := NewShare("places", 1000)
	takeAll := func(who Sender) (n int) {
		for s.Take(who, 1) == nil {
			n++
		}
		return n
	}
	hogs := []Sender{{key: "a"}, {certificate: protocol.ID{1}}, {key: "c"}}
	for i, want := range []int{750, 188, 47} {
		if got := takeAll(hogs[i]); got < want-1 || got > want+1 {
			t.Errorf("client %d gets %d places, want %d", i, got, want)
		}
	}
	wantKind(t, s.Take(hogs[0], 1), protocol.Busy)
	if err := s.Take(hogs[0], 1); !strings.Contains(err.Error(), "the key a has 750 of the server's 1000 places") {
		t.Errorf("refused with %v", err)
	}
	if err := s.Take(Sender{key: "d"}, 1); err != nil {
		t.Errorf("a new client: %v", err)
	}
	s.Give(Sender{key: "d"}, 1)
	if got, free := takeAll(Sender{}), 1000-750-188-47; got < free-2 || got > free+2 {
		t.Errorf("servers get %d of %d places", got, free)
	}
	wantKind(t, s.Take(Sender{}, 1), protocol.Busy)
}

// TestShareAdds: whatever clients take and give, never more than the limit is taken, and a client that has
// nothing gets one place while any is free.
func TestShareAdds(t *testing.T) {
	seed := chance.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	limit := 1 + r.Int64N(100)
	s, has := NewShare("places", limit), map[Sender]int64{}
	for range 10_000 {
		who, used := Sender{key: fmt.Sprint(r.IntN(8))}, int64(0)
		for _, n := range has {
			used += n
		}
		if n := r.Int64N(limit) + 1; r.IntN(2) == 0 {
			if err := s.Take(who, n); err == nil {
				has[who] += n
				used += n
			} else if n == 1 && has[who] == 0 && used < limit {
				t.Fatalf("seed %d: a client with nothing gets nothing at %d of %d: %v", seed, used, limit, err)
			}
		} else if has[who] > 0 {
			n = min(n, has[who])
			if to := (Sender{key: fmt.Sprint(r.IntN(8))}); r.IntN(2) == 0 && s.Move(who, to, n) == nil {
				has[who] -= n
				has[to] += n
				continue
			}
			s.Give(who, n)
			has[who] -= n
			used -= n
		}
		if used > limit || s.Used() != used {
			t.Fatalf("seed %d: %d of %d are taken, and Used says %d", seed, used, limit, s.Used())
		}
	}
}
