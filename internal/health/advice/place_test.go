//go:build unix

package advice

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"
)

func runShell(t *testing.T, line string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-c", line).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
	return string(out)
}

func TestTheShellGetsEachWordUnchanged(t *testing.T) {
	words := []string{"", "a b", "it's", "$HOME", "`echo a`", "$(echo a)", "*", "~", "a;b", `\n`, "-a\nb%s7", "\x1b[2J", "\xff", "größe", "\u202e", "#"}
	line := Join(words...)
	if got := runShell(t, `printf '%s\0' `+line); got != strings.Join(words, "\x00")+"\x00" {
		t.Errorf("%s gives %q", line, got)
	}
	if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
		t.Errorf("%q has control characters", line)
	}
}

// newProcess returns a process of a user without a name. Names with a slash are files, and the others variables.
func newProcess(parent int, world map[string]string) process {
	root := fstest.MapFS{}
	for name, content := range world {
		root[name] = &fstest.MapFile{Data: []byte(content)}
	}
	env := func(name string) (string, bool) { return world[name], world[name] != "" }
	return process{root: root, env: env, pid: 9, parent: parent, uid: 54321, gid: 54321, host: "host1"}
}

func readShippedUnit(t *testing.T) string {
	unit, err := os.ReadFile(repository + "deploy/systemd/" + shippedUnit)
	if err != nil || !strings.Contains(string(unit), shippedCredential) {
		t.Fatalf("the unit lacks %s: %v", shippedCredential, err)
	}
	return string(unit)
}

func TestCommandsFitTheirPlace(t *testing.T) {
	const asUser = "setpriv --reuid 54321 --regid 54321 --clear-groups "
	steps := []Step{Run("", "gc", "run"), RunOnFolders("", "rebuild"), RestartServer("").On("host1"), RestartServer("", "--join", "new")}
	byHand := []string{"ashlar gc run", "ashlar rebuild", "ashlar server /d --join old", "ashlar server /d --join new"}
	for name, c := range map[string]struct {
		process
		keyFlags, want []string
	}{
		"by hand": {newProcess(5, nil), nil, byHand},
		"in a terminal that is a unit": {newProcess(5, map[string]string{
			"INVOCATION_ID": "1", "SYSTEMD_EXEC_PID": "4", "proc/self/cgroup": "0::/user.slice/terminal.service",
		}), nil, byHand},
		"in a shell in a pod": {newProcess(5, map[string]string{"KUBERNETES_SERVICE_HOST": "k"}), nil, byHand},
		"through runuser":     {newProcess(5, map[string]string{"proc/5/comm": "runuser\n"}), nil, []string{asUser + byHand[0], asUser + byHand[1]}},
		"with a credential": {newProcess(1, map[string]string{
			"CREDENTIALS_DIRECTORY":                               "/run/credentials/ashlar-server.service",
			"run/credentials/ashlar-server.service/root.key":      "",
			"usr/lib/systemd/system/ashlar-server.service":        readShippedUnit(t),
			"etc/systemd/system/ashlar-server.service.d/key.conf": "[Service]\nLoadCredentialEncrypted=root.key:/etc/sealed\n",
		}), []string{"--root-key-file", "/run/credentials/ashlar-server.service/root.key"}, []string{
			asUser + "ashlar gc run",
			"systemd-run --unit ashlar-repair.service --pty --pipe --wait --collect --uid 54321 -p LoadCredentialEncrypted=root.key:/etc/sealed " +
				"ashlar rebuild --root-key-file /run/credentials/ashlar-repair.service/root.key",
			"systemctl stop ashlar-server.service && ashlar service server",
			"ashlar service server --join new",
		}},
		"in a unit of another name": {newProcess(1, map[string]string{
			"SYSTEMD_EXEC_PID": "9", "proc/self/cgroup": "0::/system.slice/store.service\n",
			"etc/systemd/system/store.service": readShippedUnit(t),
		}), nil, []string{
			asUser + byHand[0], asUser + byHand[1], "systemctl restart store.service",
			`printf '\n%s\n' ASHLAR_SERVER_JOIN=new >>/etc/ashlar/server.env && systemctl restart store.service`,
		}},
		"in a trial of ashlar service": {newProcess(1, map[string]string{
			"SYSTEMD_EXEC_PID": "9", "proc/self/cgroup": "0::/system.slice/ashlar-server.service\n",
			"etc/systemd/system/ashlar-server.service":                  readShippedUnit(t),
			"run/systemd/system/ashlar-server.service.d/" + TrialDropIn: "[Service]\nEnvironmentFile=/run/trial.env\n",
		}), nil, []string{
			asUser + byHand[0], asUser + byHand[1], "systemctl stop ashlar-server.service && ashlar service server", "ashlar service server --join new",
		}},
		"in a user's unit": {newProcess(3, map[string]string{
			"SYSTEMD_EXEC_PID": "9", "proc/self/cgroup": "0::/user.slice/user@7.service/app.slice/store.service\n",
		}), nil, []string{byHand[0], byHand[1], "systemctl --user restart store.service", "systemctl --user stop store.service && " + byHand[3]}},
		"in docker": {newProcess(0, map[string]string{
			"proc/self/mountinfo": "7 6 8:1 /var/lib/docker/containers/" + strings.Repeat("ab", 32) + "/hostname /etc/hostname rw - ext4 /dev/sda1 rw",
		}), nil, []string{
			"docker exec abababababab ashlar gc run",
			`docker run --rm --volumes-from abababababab --user 54321:54321 --entrypoint ashlar "$(docker inspect -f '{{.Image}}' abababababab)" rebuild`,
			"docker restart abababababab", "",
		}},
		"in a pod": {newProcess(0, map[string]string{
			"KUBERNETES_SERVICE_HOST": "k", "etc/resolv.conf": "search store.svc.cluster.local svc.cluster.local\n",
		}), nil, []string{"kubectl -n store exec host1 -- ashlar gc run"}},
	} {
		p := c.serverPlace()
		p.KeyFlags, p.ServerArgs = c.keyFlags, []string{"server", "/d", "--join", "old"}
		got := p.Complete(p.Complete(NoLeader.New("", "", steps...))).Steps
		for i, want := range c.want {
			if got[i].Command != want {
				t.Errorf("%s:\n got %s\nwant %s", name, got[i].Command, want)
			}
		}
		if remote := p.CompleteSteps(StopServer("").On("host2"), steps[1].On("host2")); remote[0].Command != "" || remote[1].Command != byHand[1] {
			t.Errorf("%s: another machine gets %v", name, remote)
		}
	}
}

func TestFlagsStandBeforeANameWithADash(t *testing.T) {
	p := Place{ClientFlags: []string{"--endpoints", "h:1"}, ClientUser: "ashlar"}
	got := p.CompleteSteps(Run("", WithName("-k", "key", "revoke")...))[0].Command
	if got != "runuser -u ashlar -- ashlar key revoke --endpoints h:1 -- -k" {
		t.Error(got)
	}
}

func TestOnlyItsOwnFoldersBelongToTheUnit(t *testing.T) {
	root := newProcess(1, map[string]string{
		"etc/systemd/system/" + shippedUnit: readShippedUnit(t), "etc/ashlar/server.env": "#ASHLAR_DISKS=/old\nASHLAR_DISKS=\"/srv/a /srv/b\"\n",
	}).root
	for dir, want := range map[string]bool{"/srv/a": true, "/srv/b/": true, "/srv": false, "/old": false} {
		if got := findUnitOf(root, []string{dir}); (got != nil) != want {
			t.Errorf("%s: %v", dir, got)
		}
	}
}

func TestRootRunsCommandsAsTheOwner(t *testing.T) {
	for tool, uid := range map[string]int{"runuser": 1, "setpriv": 54321} {
		dir := t.TempDir()
		if _, err := exec.LookPath(tool); err != nil || os.Chown(dir, uid, uid) != nil {
			t.Skip("needs root and " + tool)
		}
		p := Place{Program: "id"}.WithFolders(filepath.Join(dir, "missing"), dir)
		command := p.CompleteSteps(RunOnFolders("", "-u"))[0].Command
		if got := runShell(t, command); got != fmt.Sprintln(uid) {
			t.Errorf("%s runs as %s", command, got)
		}
	}
}

func TestExplainSilence(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, late := net.DialTimeout("tcp", l.Addr().String(), 1)
	_ = l.Close()
	_, refused := net.Dial("tcp", l.Addr().String())
	for want, err := range map[string]error{
		SilenceTimeout: late, SilenceRefused: refused, SilenceUnresolved: &net.OpError{Err: &net.DNSError{IsTimeout: true}}, "": net.ErrClosed,
	} {
		if got := ExplainSilence(err); got != want {
			t.Errorf("%v: %q", err, got)
		}
	}
}

func TestPathsOfAContainerAreNotChangedOnItsHost(t *testing.T) {
	for tool, want := range map[string]string{"docker": "docker run --rm --volumes-from c busybox chown -R 7:7 /data", kubectl: ""} {
		p := Place{Container: &Container{Tool: tool, Name: "c"}}
		f := p.Complete(p.Complete(WrongOwner.New("", "", RunProgram("", "chown", "-R", "7:7", "/data"))))
		if f.Steps[0].Command != want || strings.Count(f.Next, "chown -R 7:7 /data") != 1 {
			t.Errorf("%s: %s", tool, f.Next)
		}
	}
}

// Doctor gets the server's place as JSON.
func TestNoVariableIsAdvisedForAFlagOfTheUnit(t *testing.T) {
	u := &Unit{Name: "store.service", EnvironmentFile: "/etc/store.env"}
	u.set("ExecStart", "ashlar server /d --listen=old --token secret")
	text, _ := json.Marshal(u)
	var read Unit
	err := json.Unmarshal(text, &read)
	if err != nil || strings.Contains(string(text), "secret") || read.takes([]string{"--listen", "new"}) || !read.takes([]string{"--join", "new"}) {
		t.Errorf("%s: %v", text, err)
	}
}

func TestACommandDoesNotAdviseItself(t *testing.T) {
	f := NoLeader.New("", "what", Show("here", "doctor").On("a"), Show("there", "doctor").On("b"), Show("other", "status"), Show("anywhere", "doctor"))
	Place{Hosts: []string{"a"}}.OmitCall(f, "doctor")
	if f.Next != "there: `ashlar doctor`; other: `ashlar status`" {
		t.Error(f.Next)
	}
}
