//go:build scenarios

package dist_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
)

const clusterPage = "start/cluster"

// serverChapters follow the pages with `ashlar server`. The clients use host2, which outlives all the others.
var serverChapters = []chapter{
	{"deploy", deployServers},
	{"deploy-again", deployServersAgain},
	{"disk", replaceDiskOfServer},
	{"restore", restoreServers},
	{"machine", replaceMachine},
	{"quorum", recoverQuorumOfServers},
	{"power-cut", cutPower},
}

// readAsService returns the lines of a page as root types them on machines with systemd.
func (o *operator) readAsService(page, heading string) []line {
	o.t.Helper()
	lines := rewrite(o.read(page, heading), "ashlar server ", "ashlar service server ")
	for i, l := range lines {
		// Slips vary flags, and not variables.
		if command, hasToken := strings.CutPrefix(l.command, "ASHLAR_SERVER_TOKEN=TOKEN "); hasToken {
			lines[i].command = command + " --token TOKEN"
		}
		if strings.HasPrefix(l.prompt, "host") {
			lines[i].prompt = l.host() + "#"
		}
	}
	return slices.Compact(lines)
}

func (o *operator) addMachine(name string, disks ...string) {
	o.t.Helper()
	o.addHost(name, "server", disks...).folders = disks
	o.makeRootKeys()
}

// joinMachine adds a machine with a token from another one.
func (o *operator) joinMachine(name, inviter string) {
	o.t.Helper()
	o.addMachine(name, "/srv/disk1")
	o.typeLines(rewrite(o.readAsService(clusterPage, "Add a machine"), "host1", inviter, "host2", name)...)
}

func deployServers(o *operator) {
	o.addMachine("host1", "/srv/disk1", "/srv/disk2")
	o.typeLines(o.readAsService(clusterPage, "Start the first machine")...)
	o.joinMachine("host2", "host1")
	o.joinMachine("host3", "host1")
	o.typeLines(o.readAsService(clusterPage, "Log in from another machine")...)
	o.follow(restorePage, "Keep the recovery key")
	o.prepareClient("host2")
}

func deployServersAgain(o *operator) {
	o.typeLines(o.readAsService(clusterPage, "Start the first machine")...)
	o.typeLines(o.readAsService(clusterPage, "Add a machine")...)
}

func replaceDiskOfServer(o *operator) {
	const disk = "/srv/disk2"
	h := o.hosts["host1"]
	h.kill()
	h.must("umount " + disk)
	h.startAsAtBoot()
	h.awaitServing(h.unit())
	o.typeLines(o.readAsService(diskPage, "Replace a disk")...)
	h.mountEmpty(disk)
	h.must("chown ashlar: " + disk)
}

func restoreServers(o *operator) {
	generation := o.chooseGeneration()
	o.you.must("ashlar cluster backup --into-blocks")
	lines := rewrite(o.readAsService(restorePage, "Restore with ashlar server"), "--restore-generation 2", generation)
	fetch, moveAway, restore := lines[0], lines[1:len(lines)-1], lines[len(lines)-1]
	o.typeLines(fetch)
	for _, h := range o.listHosts() {
		h.must("systemctl stop " + h.unit())
	}
	for _, h := range o.listHosts() {
		for disk := range strings.FieldsSeq(h.must(`for disk; do test ! -d $disk/meta || echo $disk; done`, h.folders...)) {
			o.typeLines(rewrite(moveAway, "host1", h.name, "/srv/disk1", disk)...)
		}
	}
	o.typeLines(restore, line{prompt: "host2#", command: "ashlar service server"}, line{prompt: "host3#", command: "ashlar service server"})
	o.follow(restorePage, "Check, then resume garbage collection")
	for _, h := range o.listHosts() {
		h.must("rm -rf /srv/disk?/.meta-old")
	}
}

func replaceMachine(o *operator) {
	lost := o.hosts["host3"]
	o.lose(lost.name)
	o.joinMachine("host4", "host1")
	wait.Until(o.t, "the cluster misses the machine", func() bool { return len(o.findNodes(lost, false)) > 0 })
	o.typeLines(o.readAsService(machinePage, "Replace a machine")...)
}

func recoverQuorumOfServers(o *operator) {
	third := o.listHosts()[2].name
	o.awaitLastObject("host2")
	o.lose("host1", third)
	o.hosts["host2"].await("{ ashlar doctor || true; } | grep -F -- --accept-loss")
	o.typeLines(rewrite(o.readAsService(quorumPage, "Recover with ashlar server"), "host3", third)...)
	o.hosts["host2"].await("ashlar member list")
	for i := range 2 {
		o.joinMachine(fmt.Sprint("host", 5+i), "host2")
	}
	o.follow(restorePage, "Check, then resume garbage collection")
}
