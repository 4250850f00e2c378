package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// failedTest keeps what is printed for a test that has failed.
type failedTest struct {
	testing.TB
	printed string
	cleanup func()
}

func (f *failedTest) Failed() bool      { return true }
func (f *failedTest) Log(args ...any)   { f.printed += fmt.Sprint(args...) }
func (f *failedTest) Cleanup(do func()) { f.cleanup = do }

func TestAFailedTestShowsHowItsServersHaveEnded(t *testing.T) {
	dir := t.TempDir()
	server := filepath.Join(dir, "server")
	if err := os.WriteFile(server, []byte("#!/bin/sh\necho last words\nkill -KILL $$\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	gateway := &Member{Name: "s3-1", dir: dir, binary: server}
	if err := gateway.Start(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the server has ended", func() bool { return !gateway.Running() })
	test, c := &failedTest{TB: t}, &Cluster{Gateways: []*Member{gateway}}
	c.StopAfter(test)
	test.cleanup()
	if want := "s3-1, ended with signal: killed ---\nlast words"; !strings.Contains(test.printed, want) {
		t.Errorf("%q lacks %q", test.printed, want)
	}
}
