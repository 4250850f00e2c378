//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// startRole runs `ashlar` with these arguments on m, until stop is called or the test ends.
func startRole(m *Machine, args ...string) (stop func()) {
	m.t.Helper()
	log, err := os.CreateTemp(m.Dir, args[0])
	must(m.t, err)
	cmd := m.Command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	must(m.t, cmd.Start())
	must(m.t, log.Close())
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	m.t.Cleanup(func() {
		stop()
		if text, _ := os.ReadFile(log.Name()); m.t.Failed() {
			m.t.Logf("%s on %s:\n%s", args[0], m.Address, text[max(0, len(text)-8<<10):])
		}
	})
	return stop
}

func createToken(m *Machine, role string) string {
	m.t.Helper()
	var created struct{ Token string }
	must(m.t, json.Unmarshal([]byte(m.Run("token", "create", "--role", role, "--uses", "2", "-o", "json")), &created))
	return created.Token
}

// A blockserver, a gateway and two metaservers join a `server`. The first two know only its address, and outlive it.
func TestRolesJoinAServer(t *testing.T) {
	all := newMachines(t, "one", "two", "three")
	t.Parallel()
	one, two, three := all[0], all[1], all[2]
	first := one.Start("disk", "--listen", one.Address, "--zone", "one")
	admin := one.Address + ":7430"
	blockserver := func(m *Machine) []string {
		return []string{"blockserver", "--data", "blocks", "--format", "--zone", m.Address, "--listen", m.Address, "--join", admin}
	}
	token := createToken(one, "block")
	stopBlocks := startRole(two, append(blockserver(two), "--token", token)...)
	startRole(three, append(blockserver(three), "--token", token)...)
	two.Run("login", admin, "--token", createToken(one, "admin"))
	startRole(two, "s3", "--listen", two.Address+":7480", "--allow-http")
	c := two.S3(Started{Endpoint: "http://" + two.Address + ":7480"}, first.Key())
	load := NewLoad(t, one.S3(first, first.Key()))
	wait.Until(t, "the gateway serves", func() bool { return load.put(t.Context(), c) == nil })
	load.Write(c, 8)

	token = createToken(one, "meta")
	for _, m := range all[1:] {
		startRole(m, "metaserver", "--dir", "meta", "--listen", m.Address, "--join", admin, "--token", token, "--require-keys")
	}
	awaitRoles(one, "- - one")
	awaitStatus(one, "three machines have all blocks", func(s status) bool { return s.hasCopies(3) })
	logins, err := filepath.Glob(filepath.Join(two.Dir, "home", "*", "ashlar", "login.pem"))
	must(t, err)
	for _, file := range []string{logins[0], filepath.Join(two.Dir, "blocks", join.FileName), filepath.Join(three.Dir, "blocks", join.FileName)} {
		wait.Until(t, file+" names another metaserver", func() bool {
			saved, _ := join.Load(file)
			return slices.ContainsFunc(saved.Servers.Client, func(addr string) bool { return !strings.HasPrefix(addr, one.Address+":") })
		})
	}

	one.Kill()
	stopBlocks()
	startRole(two, blockserver(two)...)
	load.Start(c)
	load.AwaitMore(8)
	load.Verify(c)
	awaitRoles(two, "- - one")
}

// A `server` joins three metaservers, and runs none of its own.
func TestAServerJoinsMetaservers(t *testing.T) {
	all := newMachines(t, "one", "two", "three", "four")
	t.Parallel()
	one, four := all[0], all[3]
	admin := one.Address + ":7430"
	startRole(one, "metaserver", "--dir", "meta", "--listen", one.Address, "--bootstrap", "--redundancy", "2")
	wait.Until(t, "the login", func() bool {
		_, err := one.Try("login", admin, "--dir", "meta")
		return err == nil
	})
	token := createToken(one, "meta")
	for _, m := range all[1:3] {
		startRole(m, "metaserver", "--dir", "meta", "--listen", m.Address, "--join", admin, "--token", token)
	}
	awaitRoles(one, "- - -")

	started := four.Start(append(one.JoinWords(), "disk1", "disk2", "--listen", four.Address)...)
	var key struct{ ID, Secret string }
	must(t, json.Unmarshal([]byte(four.Run("key", "create", "--allow", "all:*", "-o", "json")), &key))
	c := four.S3(started, Started{AccessKey: key.ID, SecretKey: key.Secret}.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)
	load.Verify(c)
	awaitRoles(four, "- - -")
	if folders, _ := filepath.Glob(filepath.Join(four.Dir, "disk?", "meta*")); len(folders) > 0 {
		t.Errorf("the machine has begun %v", folders)
	}
}
