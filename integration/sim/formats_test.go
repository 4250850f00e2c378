package sim_test

import (
	"cmp"
	"testing"
	"testing/cryptotest"

	"github.com/ashlar/ashlar/integration/sim"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestMixedBlockFormats(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, kind := range map[string]sim.Options{
		"copies": {}, "encrypted copies": {Encrypted: true},
		"stripes": {Checksums: true}, "encrypted stripes": {Checksums: true, Encrypted: true},
	} {
		t.Run(name, func(t *testing.T) {
			count, mixed := tier.Pick(3, 8, 100), 0
			if kind.Checksums {
				tier.Need(t, tier.Full)
				count = tier.Pick(1, 1, 10)
			}
			for n := range uint64(cmp.Or(*seeds, count)) {
				o := kind
				o.Seed, o.Steps, o.MixedFormats = *first+n, *steps, true
				// The keys determine the file names, so they must follow from the seed too.
				cryptotest.SetGlobalRandom(t, o.Seed)
				r := sim.Run(o)
				if r.Failure != nil {
					t.Fatalf("seed %d: %v", o.Seed, r.Failure)
				}
				t.Logf("seed %d: %+v", o.Seed, r.Formats)
				if r.Formats[sim.Format{Encrypted: o.Encrypted}] > 0 && r.Formats[sim.Format{Indexed: true, Encrypted: o.Encrypted}] > 0 {
					mixed++
				}
			}
			if mixed == 0 {
				t.Error("no seed wrote block files both with and without an index")
			}
		})
	}
}
