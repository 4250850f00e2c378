package app

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// logIn stores a login in a new configuration folder, and returns the configuration file.
func logIn(t *testing.T, r trusttest.Request, metaservers ...string) string {
	t.Helper()
	config := filepath.Join(t.TempDir(), "config.yaml")
	login := filepath.Join(filepath.Dir(config), "login.pem")
	if err := join.WriteSecret(login, trusttest.Join(t, trusttest.New(t).IssueAs(trust.Admin, r))); err != nil {
		t.Fatal(err)
	}
	if err := join.SetServers(login, join.Servers{Client: metaservers}); err != nil {
		t.Fatal(err)
	}
	return config
}

func startCommand(t *testing.T, config string, args ...string) *App {
	t.Helper()
	a := New(Config{ConfigFile: config, Env: func(string) (string, bool) { return "", false }})
	root := &cobra.Command{Use: "ashlar"}
	a.BindFlags(root)
	if err := root.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	if err := a.ApplySettings(root); err != nil {
		t.Fatal(err)
	}
	return a
}

// TestLogin: commands use the stored certificate for its own cluster, and for no other. They store where
// the metaservers are now.
func TestLogin(t *testing.T) {
	config := logIn(t, trusttest.Request{}, "a:1", "b:1")
	run := func(args ...string) *App { return startCommand(t, config, args...) }
	for _, c := range []struct {
		args      []string
		endpoints []string
		loggedIn  bool
	}{
		{nil, []string{"a:1", "b:1"}, true},
		{[]string{"--endpoints", "b:1"}, []string{"b:1"}, true},
		{[]string{"--endpoints", "b:1,c:1"}, []string{"b:1", "c:1"}, false},
		{[]string{"--tls-cert", "x"}, []string{DefaultEndpoint}, false},
	} {
		if a := run(c.args...); !reflect.DeepEqual(a.Endpoints, c.endpoints) || a.isLoggedIn() != c.loggedIn {
			t.Errorf("%q uses %q, logged in: %v", c.args, a.Endpoints, a.isLoggedIn())
		}
	}
	run().updateLogin([]string{"b:1", "c:1"})
	a := run()
	if want := []string{"b:1", "c:1"}; !reflect.DeepEqual(a.Endpoints, want) {
		t.Errorf("the next command uses %q, not %q", a.Endpoints, want)
	}
	if source, err := a.Trust(); err != nil || source == nil {
		t.Errorf("the certificate was lost: %v", err)
	}
}

// TestEndedLogin: the error says how to continue.
func TestEndedLogin(t *testing.T) {
	a := New(Config{ConfigFile: logIn(t, trusttest.Request{From: -2 * time.Hour, To: -time.Hour}, "a:1"), Env: func(string) (string, bool) { return "", false }})
	a.TLS = join.Names(a.loginFile())
	if _, err := a.OpenClient(t.Context()); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "`ashlar login`") {
		t.Error(err)
	}
}
