package logstore

import (
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestAHealthyLogIsNeverCalledDamaged(t *testing.T) {
	tier.Need(t, tier.CI)
	seed := chance.Seed(t)
	draw, cfg := rand.New(rand.NewPCG(seed, 0)), checkedConfig(t.TempDir(), true)
	for term := range uint64(tier.Sample(12, 60, 300)) {
		s, err := Open(cfg)
		must(t, err)
		_, err = s.FindDamage()
		must(t, err)
		switch some := s.first + draw.Uint64N(s.last-s.first+1); draw.IntN(9) {
		case 0:
			must(t, s.Clear())
		case 1, 2:
			must(t, s.DeleteRange(s.first, some))
		case 3:
			must(t, s.DeleteRange(some, s.last))
		default:
			logs := entries(s.last+1, s.last+1+draw.Uint64N(400), term+1)
			for _, l := range logs {
				l.Data = make([]byte, draw.IntN(1<<draw.IntN(15)))
			}
			mustStore(t, s, logs)
			storeVote(t, s, term+1)
		}
		must(t, s.Close())
	}
}
