package coverage

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestAKilledProcessLeavesItsCoverage(t *testing.T) {
	tier.Need(t, tier.CI)
	tier.NeedLinux(t, "a shared mapping")
	dir := t.TempDir()
	overlay, binary := must(WriteOverlay(dir, []string{"testdata/killed"})), filepath.Join(dir, "killed")
	if out, err := exec.Command("go", "build", overlay.Flag, "-o", binary, "./testdata/killed").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	measure := func(cpu float64, args ...string) Run {
		file := filepath.Join(dir, "hits")
		cmd := exec.Command(must(Prepare(file, binary, t.TempDir())), args...)
		if len(args) == 1 {
			cmd.Path, cmd.Env = binary, []string{Variable + "=" + file}
		}
		if cmd.Run() == nil || cmd.ProcessState.Exited() {
			t.Fatal("the process was not killed")
		}
		return must(ReadRun(file, fmt.Sprint(args), cpu))
	}
	none, one, two := measure(1), measure(1, "a"), measure(9, "a", "b")
	if least, all := overlay.Count([]Run{none}), overlay.Count([]Run{none, one, two}); least != 3 || all != 6 {
		t.Errorf("the runs cover %d and %d statements, want 3 and 6", least, all)
	}
	var proposed string
	for _, gain := range overlay.Propose([]Run{none}, []Run{two, none, one}, 5) {
		proposed += fmt.Sprint(gain.Name, gain.Statements)
	}
	if proposed != "[a]1[a b]2" {
		t.Errorf("the proposal is %s", proposed)
	}
}
