//go:build scenarios

package browser

import (
	"encoding/json"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	tools    = flag.String("tools", "", "the folder that `.ci/tools browser` prints")
	pictures = flag.String("pictures", "", "an absolute folder for screenshots of some steps of the story")
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	if flag.Parse(); *tools == "" {
		os.Exit(m.Run())
	}
	os.Exit(cluster.PlainMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func TestStory(t *testing.T) {
	runScript(t, "story.mjs", "FULL="+strconv.FormatBool(tier.Includes(tier.Full)), "PICTURES="+*pictures)
}

// runScript runs a file of scripts/ in an empty folder, and serves its requests until it ends.
func runScript(t *testing.T, name string, env ...string) {
	t.Helper()
	if *tools == "" {
		t.Skip("this needs a browser: make browser")
	}
	t.Setenv("PATH", filepath.Join(*tools, "bin")+string(filepath.ListSeparator)+os.Getenv("PATH"))
	chromium, err := exec.LookPath("chromium")
	must(t, err)
	script, err := filepath.Abs(filepath.Join("scripts", name))
	must(t, err)
	s := newSite(t)

	cmd := exec.CommandContext(t.Context(), "node", script)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"), "HOME="+cmd.Dir, "TMPDIR="+cmd.Dir,
		"NODE_PATH="+filepath.Join(*tools, "node_modules"), "CHROMIUM="+chromium, "NODE_EXTRA_CA_CERTS="+s.certificate)
	cluster.EndWithTest(cmd)
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // if a request fails the test

	for requests, answers := json.NewDecoder(out), json.NewEncoder(in); ; {
		var r request
		if err = requests.Decode(&r); err == io.EOF {
			break
		}
		must(t, err)
		must(t, answers.Encode(s.serve(r)))
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
