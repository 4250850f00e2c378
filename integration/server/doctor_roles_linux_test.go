//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
)

// singleRole is a machine with one role and no login.
type singleRole struct {
	*Machine
	host *machines.Machine
	// line is the command line of every start but the first.
	line []string
}

// singleRoles is a cluster of them. Only operator has a login.
type singleRoles struct {
	t        *testing.T
	network  *machines.Network
	operator *Machine
	metas    []*singleRole
}

var joinToken = regexp.MustCompile(`ashlar-join\S+`)

func newSingleRoles(t *testing.T) *singleRoles {
	needMachines(t)
	t.Parallel()
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	c := &singleRoles{t: t, network: network}
	c.operator = c.addMachine("operator").Machine
	return c
}

func (c *singleRoles) addMachine(name string) *singleRole {
	host, err := c.network.Add(name)
	must(c.t, err)
	return &singleRole{Machine: NewMachine(c.t, ashlar, host), host: host}
}

func (c *singleRoles) admin() string { return c.metas[0].Address + ":7430" }

func (c *singleRoles) createToken(role string) string {
	return joinToken.FindString(c.operator.AwaitSuccess("token", "create", "--role", role))
}

func (c *singleRoles) startMetaserver(m *singleRole, dir string, more ...string) {
	m.line = append([]string{"metaserver", "--dir", dir, "--listen", m.Address, "--require-keys"}, more...)
	c.metas = append(c.metas, m)
	if len(c.metas) > 1 {
		m.launch("--join", c.admin(), "--token", c.createToken("meta"))
		awaitStatus(c.operator, "its vote", func(s status) bool { return s.voters() == len(c.metas) })
		return
	}
	m.launch("--bootstrap")
	c.operator.AwaitSuccess("login", c.admin(), "--dir", filepath.Join(m.Dir, dir))
}

func (c *singleRoles) startBlockserver(m *singleRole, more ...string) {
	m.line = append([]string{"blockserver", "--listen", m.Address, "--join", c.admin()}, more...)
	m.launch("--token", c.createToken("block"))
	m.AwaitSuccess("doctor")
}

func (m *singleRole) launch(more ...string) {
	m.LaunchRole(m.line[0], slices.Concat(m.line[1:], more)...)
}

func (m *singleRole) mountDrive(name string) *machines.Drive {
	if err := machines.MissingDrives(); err != nil {
		m.t.Skip(err)
	}
	drive, err := machines.NewDrive(filepath.Join(m.Dir, name), 1<<30)
	must(m.t, err)
	m.t.Cleanup(func() {
		_ = drive.Resume()
		m.Kill()
		_ = drive.Close()
	})
	return drive
}

type printedFinding struct {
	Code, What string
	Evidence   []string
	Steps      []advice.Step
}

func readFindings(m *Machine, folders ...string) (found []printedFinding, text string) {
	var report struct{ Findings []printedFinding }
	text, _ = m.Try(append([]string{"doctor", "-o", "json"}, folders...)...)
	_ = json.Unmarshal([]byte(text), &report)
	return report.Findings, text
}

// awaitCause waits until doctor's first finding has this code, and its first step this action.
func awaitCause(m *Machine, code string, action advice.Action, folders ...string) printedFinding {
	m.t.Helper()
	var found []printedFinding
	var text string
	isNamed := wait.For(func() bool {
		found, text = readFindings(m, folders...)
		return len(found) > 0 && found[0].Code == code && found[0].Steps[0].Action == action
	})
	if !isNamed {
		m.t.Fatalf("doctor does not begin with %s and %s:\n%s", code, action, text)
	}
	m.t.Logf("%s: %s %q: %s", m.Address, found[0].What, found[0].Evidence, advice.Line(found[0].Steps...))
	return found[0]
}

// pasteStart runs the command of a step as the machine's server.
func (m *singleRole) pasteStart(step advice.Step) {
	m.t.Helper()
	words := strings.Fields(step.Command)
	if len(words) < 2 {
		m.t.Fatalf("no command: %+v", step)
	}
	m.LaunchRole(words[1], words[2:]...)
}

func awaitNoCause(m *Machine, code string) {
	m.t.Helper()
	var text string
	isGone := wait.For(func() bool {
		var found []printedFinding
		found, text = readFindings(m)
		return text != "" && !slices.ContainsFunc(found, func(f printedFinding) bool { return f.Code == code || f.Code == "server-waits" })
	})
	if !isGone {
		m.t.Fatal(text)
	}
}

func TestDoctorOnTheMachinesOfMetaservers(t *testing.T) {
	c := newSingleRoles(t)
	a, b, last := c.addMachine("a"), c.addMachine("b"), c.addMachine("c")
	drive := last.mountDrive("ssd")
	c.startMetaserver(a, "meta")
	c.startMetaserver(b, "meta")
	c.startMetaserver(last, "ssd/meta")
	// It has no login, yet it shows the findings of the cluster.
	awaitCause(a.Machine, "no-write-quorum", advice.ActionInsertDisk)

	a.Stop()
	stopped := awaitCause(a.Machine, "server-stopped", advice.ActionStartServer)
	awaitCause(a.Machine, "server-stopped", advice.ActionStartServer, "meta")
	a.pasteStart(stopped.Steps[0])
	awaitNoCause(a.Machine, "metaserver-silent")

	must(t, drive.Hang())
	c.operator.AwaitSuccess("bucket", "create", "one")
	awaitCause(last.Machine, "disk-hung", advice.ActionCheckDisk)
	remote, _ := c.operator.Try("doctor")
	expect(t, remote, "if "+last.Address+" is up, find the cause there: a disk that hangs")
	must(t, drive.Resume())
	awaitNoCause(last.Machine, "disk-hung")
	awaitNoCause(c.operator, "metaserver-silent")

	last.Stop()
	must(t, drive.Unmount())
	missing := awaitCause(last.Machine, "disk-missing", advice.ActionCheckDisk)
	must(t, drive.Mount())
	must(t, drive.Fill(0))
	awaitCause(last.Machine, "disk-out-of-space", advice.ActionFreeSpace)
	must(t, drive.Free())

	b.Kill()
	lost := awaitCause(a.Machine, "quorum-lost", advice.ActionStartServer)
	expect(t, lost.What, b.Address, last.Address)
	last.pasteStart(missing.Steps[1])
	b.launch()
	awaitNoCause(a.Machine, "metaserver-silent")

	must(t, c.network.Drop(b.host, "tcp dport { 7400, 7410, 7430 }"))
	c.operator.AwaitSuccess("bucket", "create", "two")
	awaitCause(b.Machine, "link-blocked", advice.ActionOpenLink)
}

// damageMetadata overwrites a part of each file of a stopped metaserver's table.
func damageMetadata(t *testing.T, dir string) {
	out, err := exec.Command("find", dir, "-name", "MANIFEST*", "-exec", "dd", "if=/dev/zero", "of={}", "bs=1", "count=20", "seek=8", "conv=notrunc", ";").CombinedOutput()
	if err != nil || len(out) == 0 {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestDoctorLeadsSeparateMetaserversOutOfTheirLosses(t *testing.T) {
	c := newSingleRoles(t)
	a, b, last := c.addMachine("a"), c.addMachine("b"), c.addMachine("c")
	for _, m := range []*singleRole{a, b, last} {
		c.startMetaserver(m, "meta")
	}
	c.operator.AwaitSuccess("bucket", "create", "kept")

	b.Stop()
	damageMetadata(t, filepath.Join(b.Dir, "meta"))
	b.pasteStart(awaitCause(b.Machine, "files-damaged", advice.ActionStartServer).Steps[0])
	awaitNoCause(b.Machine, "files-damaged")
	awaitStatus(c.operator, "three voters", func(s status) bool { return s.voters() == 3 })
	awaitNoCause(c.operator, "metaserver-silent")

	last.Kill()
	must(t, os.RemoveAll(filepath.Join(last.Dir, "meta")))
	steps := awaitCause(last.Machine, "disk-missing", advice.ActionCheckDisk).Steps
	at := slices.IndexFunc(steps, func(s advice.Step) bool { return strings.Contains(s.Command, "token create") })
	start := steps[len(steps)-1]
	start.Command += " --token " + joinToken.FindString(c.operator.Run(strings.Fields(steps[at].Command)[1:]...))
	last.pasteStart(start)
	awaitNoCause(last.Machine, "disk-missing")
	awaitStatus(c.operator, "three voters", func(s status) bool { return s.voters() == 3 })

	b.Kill()
	last.Kill()
	steps = awaitCause(a.Machine, "quorum-lost", advice.ActionStartServer).Steps
	try, accept := steps[len(steps)-2], steps[len(steps)-1]
	a.Stop()
	expect(t, a.RefusedRole("metaserver", strings.Fields(try.Command)[2:]...), "nothing was done")
	a.pasteStart(accept)
	c.operator.AwaitSuccess("bucket", "create", "later")
	c.operator.Run("bucket", "show", "kept")
}

func TestAMistypedFolderDoesNotReplaceAMetaserver(t *testing.T) {
	c := newSingleRoles(t)
	for _, name := range []string{"one", "two", "three"} {
		c.startMetaserver(c.addMachine(name), "meta")
	}
	last := c.metas[2]
	awaitNoCause(last.Machine, "server-waits")
	hasThree := func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 }
	typo := []string{"--dir", "mta", "--listen", last.Address, "--join", c.admin(), "--token", c.createToken("meta")}

	last.Stop()
	expect(t, last.RefusedRole("metaserver", typo...), filepath.Join(last.Dir, "meta"), "--format")
	last.pasteStart(awaitCause(last.Machine, "server-stopped", advice.ActionRestartServer).Steps[0])
	awaitStatus(c.operator, "the member is back", hasThree)

	last.Stop()
	awaitStatus(c.operator, "the member is missed", func(s status) bool { return s.voters() == 2 })
	last.LaunchRole("metaserver", append(typo, "--format")...)
	awaitStatus(c.operator, "the new folder has replaced the old one", hasThree)
}

func TestDoctorExaminesAMetaserverWithoutTLSOrPeers(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	m.LaunchRole("metaserver", "--dir", "meta", "--bootstrap")
	m.AwaitSuccess("bucket", "create", "one")
	awaitNoCause(m, "server-waits") // It takes writes before it has recorded that it serves.
	m.Stop()
	awaitCause(m, "server-stopped", advice.ActionStartServer)
	damageMetadata(t, filepath.Join(m.Dir, "meta"))
	expect(t, m.RefusedRole("metaserver", "--dir", "meta"), "`ashlar doctor` finds", "docs/recover/restore.md")
	awaitCause(m, "needs-rebuild", advice.ActionRead)
}

// The shipped unit has the record and the control socket on the disk of the metadata.
func TestDoctorNamesAHungDiskThatHasTheHomeFolder(t *testing.T) {
	c := newSingleRoles(t)
	m := c.addMachine("meta")
	drive := m.mountDrive("home")
	c.startMetaserver(m, "home/data")
	must(t, drive.Hang())
	awaitCause(m.Machine, "disk-hung", advice.ActionCheckDisk)
	go func() { _, _ = c.operator.Try("bucket", "create", "one") }()
	wait.For(func() bool { return strings.Contains(m.Log(), "code=disk-hung") })
	expect(t, m.Log(), "code=disk-hung")
}

func TestDoctorOnTheMachineOfABlockserver(t *testing.T) {
	c := newSingleRoles(t)
	meta, m := c.addMachine("meta"), c.addMachine("block")
	one, two := m.mountDrive("one"), m.mountDrive("two")
	c.startMetaserver(meta, "meta", "--redundancy", "1", "--quorum", "1")

	m.line = []string{"blockserver", "--listen", m.Address, "--join", c.admin(), "--data", "one/blocks", "--data", "two/blocks"}
	m.RefusedRole(m.line[0], append(m.line[1:], "--token", c.createToken("meta"))...)
	refused := awaitCause(m.Machine, "token-needed", advice.ActionRun)
	m.launch("--token", joinToken.FindString(c.operator.Run(strings.Fields(refused.Steps[0].Command)[1:]...)))
	expect(t, m.AwaitSuccess("doctor"), "only this machine was checked", "The servers of this machine are well")
	m.Run("doctor", "one", "two/blocks")

	must(t, two.Hang())
	expect(t, awaitCause(m.Machine, "disk-hung", advice.ActionCheckDisk).What, two.Dir)
	must(t, two.Resume())
	m.AwaitSuccess("doctor")

	must(t, c.network.Drop(m.host, "tcp dport 7420"))
	expect(t, awaitCause(m.Machine, "link-blocked", advice.ActionOpenLink).What, "the leader cannot connect")
	must(t, c.network.Heal())
	must(t, c.network.Drop(meta.host, "tcp dport 7400"))
	expect(t, awaitCause(m.Machine, "link-blocked", advice.ActionOpenLink).What, meta.Address+":7400")
	must(t, c.network.Heal())

	// Somebody without the server's record names the mount points.
	m.Stop()
	stranger := NewMachine(t, ashlar, m.host)
	awaitCause(stranger, "server-stopped", advice.ActionStartServer, one.Dir, two.Dir)
	awaitCause(stranger, "server-stopped", advice.ActionStartServer, one.Dir)
	if _, text := readFindings(stranger, one.Dir, two.Dir); strings.Contains(text, "damaged") || strings.Contains(text, "rebuild") {
		t.Error(text)
	}

	_, err := stranger.Try("rebuild", "--data", one.Dir)
	expect(t, fmt.Sprint(err), "is a folder of `ashlar blockserver`", "ashlar doctor "+one.Dir)

	must(t, two.TurnReadOnly())
	readOnly := awaitCause(m.Machine, "disk-read-only", advice.ActionCheckDisk)
	must(t, two.Unmount())
	awaitCause(m.Machine, "disk-missing", advice.ActionCheckDisk)
	must(t, two.Mount())
	m.pasteStart(readOnly.Steps[1])
	m.AwaitSuccess("doctor")

	must(t, two.Die())
	awaitForget := func() bool {
		found, _ := readFindings(m.Machine)
		if len(found) == 0 || len(found[0].Steps) < 2 || found[0].Steps[1].Action != advice.ActionRun {
			return false
		}
		_, err = m.Try(strings.Fields(found[0].Steps[1].Command)[1:]...)
		return err == nil
	}
	if !wait.For(awaitForget) {
		t.Fatal("the dead disk was not forgotten: ", err)
	}
	awaitCause(m.Machine, "disk-error", advice.ActionInsertDisk)
	must(t, two.Replace(1<<30))
	wait.For(func() bool { return strings.Contains(c.operator.Run("disk", "list"), "two/blocks") })
	expect(t, c.operator.Run("disk", "list"), "two/blocks")
	m.AwaitSuccess("doctor")

	m.Stop()
	m.RefusedRole("blockserver", "--listen", m.Address, "--join", c.admin(), "--data", "typo")
	mistyped := awaitCause(m.Machine, "server-stopped", advice.ActionRestartServer)
	expect(t, mistyped.What, one.Dir, "typo")
	m.pasteStart(mistyped.Steps[0])
	m.AwaitSuccess("doctor")
}

func TestDoctorNamesTheDamagedFileOfABlockserver(t *testing.T) {
	c := newSingleRoles(t)
	m := c.addMachine("block")
	c.startMetaserver(c.addMachine("meta"), "meta", "--redundancy", "1", "--quorum", "1")
	c.startBlockserver(m, "--data", "blocks")
	m.Stop()
	marker := filepath.Join(m.Dir, "blocks/data/ashlar-disk.json")
	intact, err := os.ReadFile(marker)
	must(t, err)
	must(t, os.WriteFile(marker, []byte(strings.Replace(string(intact), `"identity": "`, `"identity": "x`, 1)), 0o600))
	m.RefusedRole(m.line[0], m.line[1:]...)
	expect(t, advice.Line(awaitCause(m.Machine, "files-damaged", advice.ActionRead).Steps...), "disk forget --node 1")
}

func TestDoctorOnTheMachineOfAGateway(t *testing.T) {
	c := newSingleRoles(t)
	meta, block, m := c.addMachine("meta"), c.addMachine("block"), c.addMachine("gateway")
	c.startMetaserver(meta, "meta", "--redundancy", "1", "--quorum", "1")
	c.startBlockserver(block, "--data", "blocks")

	m.line = []string{"s3", "--listen", m.Address, "--join", c.admin()}
	m.RefusedRole(m.line[0], m.line[1:]...)
	refused := awaitCause(m.Machine, "token-needed", advice.ActionRun)
	token := joinToken.FindString(c.operator.Run(strings.Fields(refused.Steps[0].Command)[1:]...))
	m.launch("--token", token)
	m.AwaitSuccess("doctor")

	must(t, c.network.Cut(m.host, block.host))
	expect(t, awaitCause(m.Machine, "link-blocked", advice.ActionOpenLink).What, block.Address+":7420")
	must(t, c.network.Heal())
	meta.Stop()
	expect(t, awaitCause(m.Machine, "server-stopped", advice.ActionStartServer).What, meta.Address)
	meta.launch()

	m.Kill()
	m.pasteStart(awaitCause(m.Machine, "server-stopped", advice.ActionStartServer).Steps[0])
	m.AwaitSuccess("doctor")
	m.Stop()
	m.launch(notifyIntoFile...)
	expect(t, m.AwaitSuccess("notify", "test"), "sent", "from s3")
}

func TestDoctorNamesThePortOfABlockserverThatIsInUse(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := &singleRole{Machine: NewMachine(t, ashlar, nil)}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	// Nothing responds there, so no other cluster of this machine is asked.
	m.Env = append(m.Env, "ASHLAR_ENDPOINTS="+taken.Addr().String(), "ASHLAR_CONNECT_TIMEOUT=100ms")
	m.RefusedRole("blockserver", "--data", "disk", "--metaservers", taken.Addr().String(), "--listen", taken.Addr().String())
	stopped := awaitCause(m.Machine, "server-stopped", advice.ActionStartServer)
	expect(t, fmt.Sprint(stopped.Evidence), "is in use")
	must(t, exec.Command("sh", "-c", stopped.Steps[1].Command).Run())
	if _, text := readFindings(m.Machine); strings.Contains(text, "`ashlar blockserver`") {
		t.Error(text)
	}
}

func TestOnlyTwoBlockserversReportThatNoLeaderResponds(t *testing.T) {
	c := newSingleRoles(t)
	often := []string{"--notify-every", "100ms", "--notify-command", "sh -c 'cat >>messages'"}
	meta := c.addMachine("meta")
	c.startMetaserver(meta, "meta", often...)
	var nodes []*singleRole
	for i := range 4 {
		nodes = append(nodes, c.addMachine(fmt.Sprint("block", i)))
	}
	drive := nodes[3].mountDrive("second")
	for _, m := range nodes[:3] {
		c.startBlockserver(m, append([]string{"--data", "blocks"}, often...)...)
	}
	c.startBlockserver(nodes[3], append([]string{"--data", "blocks", "--data", "second/blocks"}, often...)...)
	expect(t, nodes[2].Run("notify", "test"), "sent", "from blockserver")

	must(t, drive.TurnReadOnly())
	awaitMessage(nodes[3].Machine, "BEGAN disk-read-only")
	awaitMessage(meta.Machine, "BEGAN disk-failed")
	meta.Kill()
	awaitMessage(nodes[0].Machine, "BEGAN server-stopped")
	awaitMessage(nodes[1].Machine, "BEGAN server-stopped")
	meta.launch()
	awaitMessage(nodes[1].Machine, "ENDED server-stopped")
	if third := readMessages(nodes[2].Machine); strings.Contains(third, "BEGAN") {
		t.Error(third)
	}
}

// unitsScript installs the shipped units of two roles, in namespaces of its own. Its systemctl runs them as systemd would,
// also in place of `ashlar service`.
const unitsScript = `
set -eu
exec 3<"$0"
ip link set lo up; ip address add 10.9.0.1/32 dev lo
cd "$1"
for folder in /var/lib ~root /dev/shm /mnt /srv; do mount -t tmpfs -o mode=755,size=8g none $folder; done
mkdir /mnt/upper /mnt/work; mount -t overlay none -o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work /etc
mkdir -p /etc/ashlar /etc/systemd/system; cp *.env /etc/ashlar; cp *.service /etc/systemd/system
cat <&3 >/mnt/ashlar
cat >/mnt/systemctl <<'END'
#!/bin/sh
unit=/etc/systemd/system/$2; get() { sed -n "s/^$1=//p" $unit; }
if [ $1 != start ] && kill $(cat /mnt/$2.pid) 2>/dev/null; then flock /mnt/$2.lock true; fi
[ $1 = stop ] && exit
user=$(get User); install -d -m 700 -o $user -g $user /var/lib/$user
set -a; . $(get EnvironmentFile); exec 4>/mnt/$2.lock; flock 4
HOME=/var/lib/$user setpriv --reuid $user --regid $user --clear-groups $(get ExecStart | sed s,/usr/local/bin,/mnt,) >/mnt/$2.log 2>&1 &
echo $! >/mnt/$2.pid
END
chmod 755 /mnt/ashlar /mnt/systemctl
export HOME=~root PATH=/mnt:$PATH
cd /mnt
for user in ashlar-meta ashlar-block; do id $user || useradd --system --user-group --home-dir /var/lib/$user $user; done
await() { part=$1; shift; until "$@" ashlar doctor >said 2>&1 || true; grep -q -- "$part" said; do sleep 0.1; done; echo "== $part"; cat said; }
follow() { grep -E '^ *(chown|systemctl|ashlar service) ' said | head -n $1 | sed -E 's/ashlar service (\w+)$/systemctl start ashlar-\1.service/' | sh -ex; }

printf 'ASHLAR_METASERVER_%s\n' LISTEN=10.9.0.1 BOOTSTRAP=true REDUNDANCY=1 QUORUM=1 >>/etc/ashlar/metaserver.env
systemctl start ashlar-metaserver.service
until grep -qs 'ashlar login' ashlar-metaserver.service.log; do sleep 0.1; done
token=$(grep 'ashlar blockserver' ashlar-metaserver.service.log | grep -o 'ashlar-join[^ ]*')
mkdir -p /srv/ashlar/disk1; mount -t tmpfs -o mode=755,size=8g none /srv/ashlar/disk1
printf 'ASHLAR_BLOCKSERVER_%s\n' LISTEN=10.9.0.1 JOIN=10.9.0.1:7430 TOKEN=$token DATA=/srv/ashlar/disk1/blocks >>/etc/ashlar/blockserver.env
systemctl start ashlar-blockserver.service
await 'chown [0-9:]* /srv/ashlar/disk1$'; follow 2
await 'servers of this machine are well' runuser -u ashlar-block --

systemctl stop ashlar-metaserver.service; chown root /var/lib/ashlar-meta/data/ashlar-meta.json
await 'chown -R'; follow 2
await 'servers of this machine are well' runuser -u ashlar-block --

ashlar metaserver --dir /var/lib/ashlar-meta/data 2>&1 | grep 'ashlar service metaserver'

# A server starts even if it cannot write its record.
systemctl stop ashlar-blockserver.service; rm -r /var/lib/ashlar-block/.config
await 'ashlar service blockserver'; follow 1
await 'servers of this machine are well' runuser -u ashlar-block --
`

func TestRootFindsTheUnitsOfSingleRoles(t *testing.T) {
	needMachines(t)
	t.Parallel()
	if exec.Command("setpriv", "--reuid", "990", "true").Run() != nil {
		t.Skip("this test needs a second user")
	}
	cmd := exec.Command("timeout", "-s", "KILL", "120", "unshare", "--net", "--mount", "--pid", "--kill-child", "sh", "-c", unitsScript, ashlar, "../../deploy/systemd")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cluster.EndWithTest(cmd)
	out, err := cmd.CombinedOutput()
	t.Log(string(out))
	must(t, err)
}
