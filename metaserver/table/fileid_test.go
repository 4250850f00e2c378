package table

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// checkpointAfterFlushes returns the files of a checkpoint, made after several logs of the same rows were flushed.
func checkpointAfterFlushes(t *testing.T, key *atrest.Key, pattern string) []string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	p, err := openDatabase(PebbleConfig{Dir: filepath.Join(dir, "db"), Create: true, Key: key})
	must(err)
	for round := range byte(4) {
		must(p.Write([]state.Mutation{{Key: []byte{round}, Value: bytes.Repeat([]byte{1}, longLog)}}))
		must(p.ShortenLog(t.Context()))
	}
	must(p.Checkpoint(filepath.Join(dir, "checkpoint")))
	must(p.Close())
	files, err := filepath.Glob(filepath.Join(dir, "checkpoint", pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("no file %s: %v", pattern, err)
	}
	return files
}

func TestFileIDsDoNotRepeat(t *testing.T) {
	tier.Need(t, tier.CI)
	seen := map[protocol.ID]bool{}
	for _, key := range []*atrest.Key{nil, nil, atrest.NewKey()} {
		for _, file := range checkpointAfterFlushes(t, key, "*.sst") {
			id, err := ReadFileID(file, key)
			if err != nil || id.IsZero() || seen[id] {
				t.Errorf("%s has the id %s: %v", file, id, err)
			}
			seen[id] = true
			if again, err := ReadFileID(file, key); err != nil || again != id {
				t.Errorf("%s had the id %s, and now has %s: %v", file, id, again, err)
			}
		}
	}
}

func TestCheckpointHasNoOldLog(t *testing.T) {
	for _, file := range checkpointAfterFlushes(t, nil, "*.log") {
		if info, err := os.Stat(file); err != nil || info.Size() > 1<<10 {
			t.Errorf("%s is not empty: %v", file, err)
		}
	}
}
