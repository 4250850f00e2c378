//go:build scenarios

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// Before the finalization, the last release replays a journal with blocks that are larger than those it writes there.
func TestLastReleaseReplaysTheJournal(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	m := NewMachine(t, released, nil)
	m.Start("data", "--buckets", "docs")
	m.Stop()

	m.SetBinary(ashlar)
	m.Start("data")
	random, contents := chance.New(t), map[string]string{}
	must(t, os.Mkdir(filepath.Join(m.Dir, "files"), 0o700))
	for i := range 48 {
		name, content := fmt.Sprint(i), make([]byte, 81<<10+i*5<<10)
		for at := range content {
			content[at] = byte(random.Uint32())
		}
		contents[name] = string(content)
		must(t, os.WriteFile(filepath.Join(m.Dir, "files", name), content, 0o600))
	}
	m.Run("sync", "files", "ashlar://docs")
	m.Kill()

	// No file of a journaled block was synced, so a power cut may take them all.
	files, err := filepath.Glob(filepath.Join(m.Dir, "data", "blocks", "data", "??", "??", "*"))
	must(t, err)
	removed := 0
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > 80<<10 && info.Size() < 320<<10 {
			must(t, os.Remove(file))
			removed++
		}
	}
	if removed != len(contents) {
		t.Fatalf("found the files of %d blocks, not of %d", removed, len(contents))
	}

	m.SetBinary(released)
	m.Start("data")
	for name, content := range contents {
		if m.Run("get", "docs/"+name, "-") != content {
			t.Errorf("%s has changed", name)
		}
	}
	m.AwaitSuccess("verify")
}
