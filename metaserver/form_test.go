package metaserver_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
)

func TestServerThatIsElectedWhileItJoinsFinishesJoining(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	g.stop(0)
	dir := g.configs[0].Dir
	path := filepath.Join(dir, "ashlar-meta.json")
	identity, err := os.ReadFile(path)
	mustDo(t, err)
	write(t, path, bytes.ReplaceAll(identity, []byte("true"), []byte("false")))
	if metaserver.IsFormed(dir) {
		t.Fatal("the server has joined already")
	}
	g.start(0)
	wait.Until(t, "the end of the join", func() bool { return metaserver.IsFormed(dir) })
}
