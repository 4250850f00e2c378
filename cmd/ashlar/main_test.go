package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"ashlar": main})
}

// TestScripts runs scripts with the command as a separate process, against one real
// cluster in the test's process. Each script has its own bucket.
func TestScripts(t *testing.T) { runScripts(t, "script", embedded.Config{}) }

// TestBlockScripts runs the script that stores a block without an object. Its leader reads no
// inventories, because it would delete the block.
func TestBlockScripts(t *testing.T) {
	tier.Need(t, tier.CI)
	runScripts(t, "block", embedded.Config{Timing: dispatch.Timing{RoundTick: time.Hour}})
}

// TestFleetScripts runs the scripts that add and remove servers. They have a cluster of
// their own.
func TestFleetScripts(t *testing.T) {
	tier.Need(t, tier.CI)
	runScripts(t, "fleet", embedded.Config{Blockservers: 4, Timing: dispatch.Timing{PingEvery: 100 * time.Millisecond, WriterWait: 50 * time.Millisecond}})
}

// TestTimeScripts runs the scripts that read every time in the output, which must not come from other scripts.
func TestTimeScripts(t *testing.T) {
	tier.Need(t, tier.CI)
	runScripts(t, "time", embedded.Config{})
}

func runScripts(t *testing.T, dir string, cfg embedded.Config) {
	t.Parallel()
	cfg.Dir, cfg.Logger = t.TempDir(), slog.New(slog.DiscardHandler)
	cfg.Replica = replica.InOneProcess()
	servers, err := embedded.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_ = servers.Close(ctx)
	})
	testscript.RunT(inOrder{t}, testscript.Params{
		Dir:                 filepath.Join("testdata", dir),
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("ASHLAR_ENDPOINTS", strings.Join(servers.Endpoints(), ","))
			env.Setenv("BUCKET", "b-"+strings.ToLower(filepath.Base(env.WorkDir)))
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, ".config"))
			return nil
		},
		Condition: func(name string) (bool, error) {
			switch name {
			case "ci":
				return tier.Includes(tier.CI), nil
			case "long":
				return tier.Includes(tier.Full) && !tier.Raced, nil
			}
			return false, fmt.Errorf("there is no condition %q", name)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"apply":    applyPlanned,
			"capture":  captureOutput,
			"random":   writeRandom,
			"exits":    expectExit,
			"waitfor":  waitFor,
			"sametree": sameTree,
			"fifo":     makeFIFO,
			"feedback": feedTimesBack,
			"ahead":    setTimeAhead,
		},
	})
}

// captureOutput is `capture NAME REGEXP`. It sets a variable to the first group that matches the last standard output.
func captureOutput(ts *testscript.TestScript, _ bool, args []string) {
	found := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(found) < 2 {
		ts.Fatalf("the output has no %s", args[1])
	}
	ts.Setenv(args[0], found[1])
}

// inOrder runs scripts one after the other, because they share a cluster.
type inOrder struct{ *testing.T }

func (inOrder) Parallel() {}

func (inOrder) Verbose() bool { return testing.Verbose() }

func (t inOrder) Run(name string, f func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) { f(inOrder{t}) })
}

func TestConfigNamesTheDefaultFile(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	if cfg := newConfig(); cfg.ConfigFile != filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "ashlar", "config.yaml") {
		t.Fatalf("got %s", cfg.ConfigFile)
	}
}
