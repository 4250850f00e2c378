package app

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestServerLoginAvoidsEncryptedDisks(t *testing.T) {
	home, data := t.TempDir(), t.TempDir()
	memory, err := os.MkdirTemp("/dev/shm", "test-")
	if err != nil {
		t.Skip("there is no second file system:", err)
	}
	defer os.RemoveAll(memory)
	if sharesDisk(memory, []string{data}) {
		t.Skip("temporary folders are in /dev/shm")
	}
	a := New(Config{ConfigFile: filepath.Join(home, "not", "made", "config.yaml"), Env: func(name string) (string, bool) { return memory, name == "TMPDIR" }})
	defer os.RemoveAll(a.temporaryFolders(a.homeScope())[0].dir)
	for _, c := range []struct {
		encrypted []string
		in        string
		isExposed bool
	}{
		{nil, home, false},
		{[]string{data}, "/dev/shm", false},
		{[]string{memory}, home, false},
		{[]string{data, memory, "/tmp"}, home, true},
	} {
		path, isExposed, err := a.SaveServerLogin(7400, []byte("login"), c.encrypted)
		if below, _ := filepath.Rel(c.in, path); err != nil || !filepath.IsLocal(below) || isExposed != c.isExposed {
			t.Errorf("beside %q: %s, exposed: %v, %v", c.encrypted, path, isExposed, err)
		}
		if found := a.serverLogins(); !slices.Equal(found, []string{path}) {
			t.Errorf("beside %q, commands find %q", c.encrypted, found)
		}
	}
}

func TestServerLoginsStayApart(t *testing.T) {
	home := t.TempDir()
	if sharesDisk("/dev/shm", []string{home}) {
		t.Skip("temporary folders are in /dev/shm")
	}
	process := func(home string) *App {
		own := t.TempDir()
		return New(Config{ConfigFile: filepath.Join(home, "config.yaml"), Env: func(name string) (string, bool) { return own, name == "TMPDIR" }})
	}
	servers, paths := []*App{process(home), process(home)}, []string{}
	for _, a := range servers {
		path, _, err := a.SaveServerLogin(7400, []byte("login"), []string{home})
		if err != nil || slices.Contains(paths, path) {
			t.Fatalf("%s beside %q: %v", path, paths, err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(filepath.Dir(path)) })
		paths = append(paths, path)
	}
	expect := func(when, home string, want ...string) {
		t.Helper()
		found := slices.DeleteFunc(process(home).serverLogins(), func(path string) bool { return !slices.Contains(paths, path) })
		if !slices.Equal(found, want) {
			t.Errorf("%s, commands find %q, not %q", when, found, want)
		}
	}
	expect("with another TMPDIR", home, paths...)
	expect("with another home", t.TempDir())
	servers[0].RemoveServerLogin(7400)
	expect("after one server has stopped", home, paths[1])
	servers[1].serverLogin.release()
	expect("after the other was killed", home)
}

func TestCommandsDoNotChooseBetweenTwoStores(t *testing.T) {
	config := filepath.Join(t.TempDir(), "config.yaml")
	startServer := func(port int, certificate []byte, metaserver string) *App {
		t.Helper()
		server := startCommand(t, config)
		path, _, err := server.SaveServerLogin(port, certificate, nil)
		if err == nil {
			err = join.SetServers(path, join.Servers{Client: []string{metaserver}})
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(server.serverLogin.release)
		return server
	}
	newCluster := func() []byte { return trusttest.Join(t, trusttest.New(t).IssueAs(trust.Admin, trusttest.Request{})) }
	expectEndpoint := func(when, want string, args ...string) {
		t.Helper()
		a := startCommand(t, config, args...)
		if source, err := a.Trust(); err != nil || source == nil || a.Endpoints[0] != want {
			t.Errorf("%s, a command uses %q: %v", when, a.Endpoints, err)
		}
	}
	first := newCluster()
	startServer(7400, first, "a:7400")
	startServer(7500, first, "a:7500")
	expectEndpoint("with two servers of one cluster", "a:7400")

	drill := startServer(8400, newCluster(), "a:8400")
	if _, err := startCommand(t, config).Trust(); err == nil || !strings.Contains(err.Error(), "--endpoints a:7400 or --endpoints a:8400") {
		t.Errorf("with two stores: %v", err)
	}
	expectEndpoint("with the first choice", "a:7400", "--endpoints", "a:7400")
	expectEndpoint("with the second choice", "a:8400", "--endpoints", "a:8400")
	drill.serverLogin.release()
	expectEndpoint("after the second store has stopped", "a:7400")
}
