package serve

import (
	"io"
	"math"
	"runtime/debug"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

// A client sizes its codecs when it opens, so the limit must be known even if that fails.
func TestConsoleLimitsItsMemoryBeforeItConnects(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer memlimit.Set(memlimit.Current())
	memlimit.Set(math.MaxInt64)
	a := app.New(app.Config{Out: io.Discard, Err: io.Discard, Env: func(string) (string, bool) { return "", false }})
	if _, err := (&consoleFlags{}).connect(t.Context(), a); err == nil {
		t.Fatal("the console has connected without endpoints")
	}
	if limit := memlimit.Current(); limit > consoleMemory {
		t.Errorf("the client was opened with a limit of %d bytes", limit)
	}
}
