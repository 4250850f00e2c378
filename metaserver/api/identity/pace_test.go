package identity

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

func TestPace(t *testing.T) {
	var p pace
	now := time.Unix(1000, 0)
	takeAll := func(owner string) (n int) {
		for ; n <= 2*changeBurst; n++ {
			if err := p.take(owner, now); protocol.KindOf(err) == protocol.Busy {
				break
			}
		}
		return n
	}
	if a, b := takeAll("a"), takeAll("b"); a != changeBurst || b != changeBurst {
		t.Errorf("two owners make %d and %d changes at once", a, b)
	}
	if p.giveBack("a"); takeAll("a") != 1 {
		t.Error("a change that has ended nothing counts")
	}
	if now = now.Add(time.Second); takeAll("a") != changesPerSecond {
		t.Error("the rate is another one")
	}
	if now = now.Add(time.Hour); takeAll("c") != changeBurst || len(p.paid) != 1 {
		t.Errorf("%d owners are remembered after an hour", len(p.paid))
	}
}
