package cluster

import (
	"flag"
	"os"
	"strings"
	"testing"
)

// SkipLong skips a long scenario unless somebody asked for it (WantsLong).
func SkipLong(t *testing.T) {
	t.Helper()
	if !WantsLong() {
		t.Skip("takes long; `make integration` runs it, and so does CI")
	}
}

// WantsLong reports whether somebody asked for long scenarios: by -run, by a flag of the test
// itself, or by ASHLAR_CI=1, which `make integration` and CI set.
func WantsLong() bool {
	asked := os.Getenv("ASHLAR_CI") != "" || os.Getenv("ASHLAR_LONG") != ""
	flag.Visit(func(f *flag.Flag) {
		asked = asked || f.Name == "test.run" || !strings.HasPrefix(f.Name, "test.")
	})
	return asked
}

// SkipRaced skips a scenario with real processes if the race detector is on (Raced).
func SkipRaced(t *testing.T) {
	t.Helper()
	if Raced {
		t.Skip("the race detector does not see processes of their own")
	}
}

// WantsFullSize reports whether tests of scale take their full sizes, which need minutes. `make scale` asks for
// that with ASHLAR_FULL_SIZE=1.
func WantsFullSize() bool { return os.Getenv("ASHLAR_FULL_SIZE") != "" }
