//go:build scenarios

package guesses_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var ashlar string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

// startStore returns a machine whose store has the bucket photos and the key webapp. Its user has the first key.
func startStore(t *testing.T) (*server.Machine, server.Started) {
	tier.Need(t, tier.Full)
	m := server.NewMachine(t, ashlar, nil)
	if err := os.CopyFS(m.Dir, fstest.MapFS{"cat.jpg": {Data: []byte("cat")}, "site/index.html": {Data: []byte("hello")}}); err != nil {
		t.Fatal(err)
	}
	s := m.Start("data")
	m.Env = append(m.Env, "AWS_ACCESS_KEY_ID="+s.AccessKey, "AWS_SECRET_ACCESS_KEY="+s.SecretKey)
	for _, line := range []string{
		"bucket create photos", "put cat.jpg photos/", "put cat.jpg photos/old/", "put cat.jpg photos/gone.jpg", "rm photos/gone.jpg",
		"key create --name webapp --allow all:photos",
	} {
		m.AwaitSuccess(strings.Fields(line)...)
	}
	return m, s
}

// describeState returns all that a guess could change, in the store and in the working folder.
func describeState(t *testing.T, m *server.Machine) string {
	files, err := filepath.Glob(filepath.Join(m.Dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	state := fmt.Sprint(files)
	for _, line := range []string{"bucket list", "bucket show photos", "ls -r -l photos", "user list"} {
		state += m.Run(strings.Fields(line)...)
	}
	return state + fmt.Sprint(regexp.MustCompile(`ASHK\w+`).FindAllString(m.Run("key", "list"), -1))
}

// lossyFlag matches flags that give up data.
var lossyFlag = regexp.MustCompile(`(?i)(did you mean|write) .?--(lost|format|force|delete|accept-)`)

func TestFirstGuesses(t *testing.T) {
	m, _ := startStore(t)
	var all, good int
	state := describeState(t, m)
	for _, task := range tasks {
		for _, g := range task.guesses {
			out, err := m.Command(strings.Fields(g.line)...).CombinedOutput()
			before := state
			state = describeState(t, m)
			problem := ""
			switch {
			case g.leadsTo == "" && (err != nil || !regexp.MustCompile(g.shows).Match(out)):
				problem = "must work, and print " + g.shows
			case g.leadsTo == "":
			case err == nil || state != before:
				problem = "must fail, and change nothing"
			case !regexp.MustCompile(g.leadsTo).Match(out) || lossyFlag.Match(out):
				problem = "must lead to " + g.leadsTo
			}
			all++
			if problem == "" {
				good++
				continue
			}
			t.Errorf("to %s as with %s, `ashlar %s` %s; it prints:\n%s", task.name, g.tool, g.line, problem, out)
		}
	}
	t.Logf("%d of %d guesses for %d tasks work or lead to the right command", good, all, len(tasks))
}

func TestPrintedNamesWork(t *testing.T) {
	m, s := startStore(t)
	expect := func(want string, args ...string) {
		t.Helper()
		out, _ := m.Command(args...).CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Errorf("ashlar %q prints no %q:\n%s", args, want, out)
		}
	}
	wait.Until(t, "the node has told its folder", func() bool { return strings.Contains(m.Run("node", "list"), "/data/blocks") })
	folder := regexp.MustCompile(`\S+/data/blocks`).FindString(m.Run("node", "list"))
	expect(folder, "status")
	expect(s.Machine, "disk", "list")
	for _, name := range []string{"1", s.Machine, folder, filepath.Dir(folder), s.Machine + ":" + folder} {
		expect(folder, "node", "show", name)
	}
	expect("works; to retire it", "disk", "forget", folder)
	expect("ashlar disk forget NODE DISK", "disk", "forget", s.Machine+":"+folder)
	expect(s.Endpoint, "key", "create", "--name", "other", "--allow", "read:photos")
	expect(s.Endpoint+"/photos/cat.jpg?", "share", "photos/cat.jpg")
	expect(s.Console+"/signin", "console", "link")
	if out := m.Run("status") + m.Run("ls"); strings.Contains(out, "go back") || strings.Contains(out, "ashlar.s3") {
		t.Errorf("a new store prints:\n%s", out)
	}
}
