//go:build scenarios

package dist_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/wait"
)

const (
	diskPage    = "recover/disk"
	machinePage = "recover/machine"
	quorumPage  = "recover/quorum"
	restorePage = "recover/restore"
	rootKeyFile = "/etc/ashlar/root.key"
)

// roleChapters follow the pages with separate roles. The last ones change names and addresses that the pages rely on.
var roleChapters = []chapter{
	{"deploy", deployRoles},
	{"deploy-again", deployAgain},
	{"root-key", replaceRootKeys},
	{"disk", replaceDisk},
	{"larger-disk", moveToLargerDisk},
	{"blockserver", replaceBlockserver},
	{"reinstall", reinstallSystem},
	{"meta-folder", replaceMetaFolder},
	{"quorum", recoverQuorum},
	{"restore", restoreWithRecoveryKey},
	{"restore-without-key", restoreWithoutRecoveryKey},
	{"export", restoreFromExport},
	{"meta-machine", replaceMetaMachine},
	{"addresses", changeAddresses},
	{"power-cut", cutPower},
}

// addServer prepares a new machine for a role, with so many disks for blocks.
func (o *operator) addServer(name, role string, disks int) {
	o.t.Helper()
	h := o.addHost(name, role)
	if role == "metaserver" {
		h.mountEmpty(metaDisk)
	}
	for i := range disks {
		disk := fmt.Sprint("/srv/ashlar/disk", i+1)
		h.mountEmpty(disk)
		h.folders = append(h.folders, disk+"/blocks")
	}
}

// makeRootKeys leaves out the machines that have a key, be it from a line that was meant for another one.
func (o *operator) makeRootKeys() {
	o.t.Helper()
	for _, h := range o.listHosts("metaserver", "blockserver", "server") {
		if o.isEncrypted && !h.succeeds("test -e "+rootKeyFile) {
			o.typeLines(rewrite(o.read(deployPage, "Make root keys"), "host1", h.name)[0])
		}
	}
}

// addRootKey adds the flag where the pages ask for it in their text.
func (o *operator) addRootKey(l line) line {
	storesData := l.startedRole() != "" && l.startedRole() != "s3"
	isFirstStart := storesData && o.hostOf(l).flags["root-key-file"] == ""
	opensFolder := strings.HasPrefix(l.command, "ashlar login ") && strings.Contains(l.command, " --dir ")
	if o.isEncrypted && (isFirstStart || opensFolder) {
		l.command += " --root-key-file " + rootKeyFile
	}
	return l
}

func deployRoles(o *operator) {
	for i, role := range roles {
		name := fmt.Sprint("host", i+1)
		o.addServer(name, role, map[string]int{"host4": 1, "host5": 1, "host6": 2}[name])
	}
	o.makeRootKeys()
	o.follow(deployPage, "Start the first metaserver", "Start the other metaservers", "Start the blockservers", "Start the gateway", "Log in")
	o.prepareClient("10.0.0.7")
}

// prepareClient makes a key and a bucket, for the gateway at an address.
func (o *operator) prepareClient(gateway string) {
	o.t.Helper()
	for _, l := range rewrite(o.read(deployPage, "Use the cluster"), "10.0.0.7", gateway) {
		// The console would run until it is ended.
		if l.command != "ashlar console" {
			o.typeLines(l)
		}
	}
	o.you.must("ashlar bucket create kept")
}

// deployAgain types the lines of the deployment on a cluster that has data, as a playbook does.
func deployAgain(o *operator) {
	o.follow(deployPage, "Start the other metaservers", "Start the blockservers", "Start the gateway", "Change a setting")
}

// replaceRootKeys rotates the key of one machine, and replaces the lost key of another, as operate/encryption says.
func replaceRootKeys(o *operator) {
	if !o.isEncrypted {
		return
	}
	const newKey = "/etc/ashlar/new.key"
	rotated, unlocked := o.hosts["host2"], o.hosts["host5"]
	rotated.must("ashlar root-key new " + newKey)
	o.typeLines(line{prompt: "host2#", command: "ashlar service metaserver --root-key-file " + newKey + " --old-root-key-file " + rootKeyFile})
	rotated.must("mv $1 ~/destroyed.key; cp -p $2 $1; systemctl restart ashlar-metaserver", rootKeyFile, newKey)
	o.judge()

	unlocked.must("systemctl stop ashlar-blockserver; rm $1; ashlar root-key new $2", rootKeyFile, newKey)
	o.typeLines(
		line{prompt: "host5#", command: "ashlar disk unlock /srv/ashlar/disk1/blocks --root-key-file " + newKey + " --recovery-key-file -"},
		line{prompt: "host5#", command: "ashlar service blockserver --root-key-file " + newKey},
	)
	unlocked.must("cp -p $2 $1", rootKeyFile, newKey)
}

func replaceDisk(o *operator) {
	const disk = "/srv/ashlar/disk2"
	h := o.hosts["host6"]
	h.kill()
	h.must("umount " + disk)
	h.startAsAtBoot()
	var missing listedDisk
	wait.Until(o.t, "the disk is missing", func() bool {
		var disks []listedDisk
		_ = o.ask("disk list", &disks)
		for _, d := range disks {
			if d.State == "missing" {
				missing = d
			}
		}
		return missing.Disk != ""
	})
	o.typeLines(rewrite(o.read(diskPage, "From another machine"), "1 1bc8", fmt.Sprint(missing.Node, " ", missing.Disk[:4]))...)
	h.mountEmpty(disk)
	h.must("chown ashlar-block " + disk)
	o.follow(diskPage, "Find and repair bit rot")
}

func moveToLargerDisk(o *operator) {
	h, lines := o.hosts["host2"], o.read(diskPage, "Move a metaserver to a larger disk")
	last := len(lines) - 1
	h.mountEmpty("/mnt/large")
	o.typeLines(lines[:last]...)
	h.must("umount $1; mount --bind /mnt/large $1; umount /mnt/large; sed -i /large/d /etc/fstab", metaDisk)
	o.typeLines(lines[last])
}

// findNodes returns the numbers of the nodes at the address of a machine that respond, or that do not.
func (o *operator) findNodes(h *host, respond bool) (nodes []int) {
	var status clusterStatus
	_ = o.ask("status", &status)
	for _, n := range status.Blockservers {
		if strings.HasPrefix(n.Address, h.reachedAt()+":") && n.Reachable == respond {
			nodes = append(nodes, n.Node)
		}
	}
	return nodes
}

func replaceBlockserver(o *operator) {
	h := o.hosts["host4"]
	var old []int
	wait.Until(o.t, "the node responds", func() bool {
		old = o.findNodes(h, true)
		return len(old) == 1
	})
	h.kill()
	h.mountEmpty("/srv/ashlar/disk1")
	h.startAsAtBoot()
	o.typeLines(rewrite(o.read(machinePage, "Replace a blockserver"), "--node 2", fmt.Sprint("--node ", old[0]))...)
}

// reinstallSystem keeps only the data disk and a copy of the root key. The service's user gets another id.
func reinstallSystem(o *operator) {
	h := o.hosts["host4"]
	h.kill()
	h.must(`systemctl disable ashlar-blockserver; userdel ashlar-block; useradd --system --uid 777 --user-group former
		rm -rf /etc/ashlar/*.env /var/lib/ashlar-block; chown -R root: /etc/ashlar; chown -R former: /srv/ashlar/disk1`)
	h.flags = map[string]string{}
	o.install(h)
	o.follow(machinePage, "Reinstall the system")
}

func replaceMetaFolder(o *operator) {
	h := o.hosts["host3"]
	h.kill()
	h.mountEmpty(metaDisk)
	h.startAsAtBoot()
	o.follow(machinePage, "See what is missing", "Its folder is lost")
	o.judge()
	o.follow(machinePage, "Its folder came from a copy", "Its folder is lost", "Remove a metaserver that runs")
}

// awaitLastObject waits until a metaserver has the last object, which a quorum without it may have acknowledged.
func (o *operator) awaitLastObject(metaserver string) {
	o.t.Helper()
	const applied = `curl -sSf --cert ~/.config/ashlar/login.pem --cacert ~/.config/ashlar/login.pem -H 'Content-Type: application/json' \
		-d '{"bucket":"kept","name":"'$1'","level":"LEVEL_STALE"}' https://$2:7400/v1/lookup`
	o.you.await(applied, fmt.Sprint(o.objects), metaserver)
}

func recoverQuorum(o *operator) {
	o.awaitLastObject("10.0.0.3")
	o.lose("host1", "host2")
	o.follow(quorumPage, "See what would be lost", "Recover")
	o.addServer("host1", "metaserver", 0)
	o.addServer("host2", "metaserver", 0)
	o.makeRootKeys()
	o.follow(quorumPage, "Let others join", "Resume garbage collection")
}

// chooseGeneration returns the flag for the generation of a restore.
func (o *operator) chooseGeneration() string {
	o.t.Helper()
	var status struct{ Version string }
	check(o.t, o.ask("status", &status))
	text, _, _ := strings.Cut(status.Version, ".")
	generation, err := strconv.Atoi(text)
	check(o.t, err)
	return fmt.Sprint("--restore-generation ", generation+1)
}

func restoreWithRecoveryKey(o *operator) {
	generation := o.chooseGeneration()
	o.you.must("rm -f ~/ashlar-monday")
	o.follow(restorePage, "Back up the metadata")
	o.you.must("ashlar cluster backup --into-blocks")
	o.follow(restorePage, "Test a restore")
	for _, h := range o.listHosts("metaserver") {
		h.kill()
	}
	o.follow(restorePage, "Choose a generation")
	o.typeLines(o.read(restorePage, "Restore without a backup file")[0])
	file := []string{"ashlar-monday", "found"}[o.seed%2]
	o.send(file, o.hosts["host1"])
	o.typeLines(rewrite(o.read(restorePage, "Restore from a file"), "ashlar-monday", file, "--restore-generation 2", generation)...)
	o.follow(restorePage, "Salvage coded blocks", "Check, then resume garbage collection")
}

func restoreWithoutRecoveryKey(o *operator) {
	generation := o.chooseGeneration()
	o.you.must("rm -f ~/ashlar-monday")
	if o.isEncrypted {
		// Only the recovery key opens the backup files of an encrypted cluster.
		o.you.must("ashlar cluster backup --into-blocks")
		o.typeLines(rewrite(o.read(restorePage, "Restore without a backup file"), "rebuild found", "rebuild ashlar-monday --plain")[0])
	} else {
		o.follow(restorePage, "Back up the metadata")
	}
	o.send("ashlar-monday", o.hosts["host1"])
	otherKeys := o.you.must(`ashlar key list | awk -v own="$1" 'NR > 1 && $1 != own { print $1 }'`, o.words["ID"])
	for _, h := range o.listHosts("metaserver") {
		h.kill()
		h.mountEmpty(metaDisk)
	}
	o.words["KEY-ID"] = o.words["ID"]
	lines := rewrite(o.read(restorePage, "Restore without the recovery key"), "--restore-generation 2", generation)
	o.typeLines(lines[0])
	o.typeLines(o.read(deployPage, "Log in")[0])
	gateway := o.listHosts("s3")[0]
	gateway.isLockedOut = true
	o.follow(deployPage, "Start the other metaservers", "Start the blockservers", "Start the gateway")
	gateway.isLockedOut = false
	o.typeLines(lines[1:]...)
	// The gateway has got a new key when it joined again, and nothing uses a key that a slip has made.
	o.you.must("for id in $1; do ashlar key revoke $id; done", otherKeys)
	o.you.must(inSession("ashlar certificate ca >ca.pem; AWS_SECRET_ACCESS_KEY=$(cut -d : -f 2 new.key)"))
	o.follow(restorePage, "Check, then resume garbage collection")
}

// restoreFromExport brings deleted objects back.
func restoreFromExport(o *operator) {
	o.you.must("mkdir -p /mnt/usb/ashlar; ashlar export /mnt/usb/ashlar --allow-unencrypted; ashlar rm kept/$1", fmt.Sprint(o.objects))
	lines := slices.Concat(o.read("recover/export", "Check the export"), o.read("recover/export", "Restore a bucket or a prefix"))
	o.typeLines(rewrite(lines, "photos/2024/", "kept", "--at 3d", "--at 1", "--at 12 --into recovered", "--at 1")...)
	heal := o.read("recover/heal", "Heal damaged objects")
	o.typeLines(slices.DeleteFunc(heal, func(l line) bool { return !strings.Contains(l.command, "--from-export") })...)
}

func replaceMetaMachine(o *operator) {
	o.lose("host3")
	o.addServer("host8", "metaserver", 0)
	o.makeRootKeys()
	o.follow(machinePage, "Its machine is lost")
}

func changeAddresses(o *operator) {
	for _, h := range o.listHosts() {
		h.must("systemctl stop " + h.unit())
		if h.name != "host6" {
			h.moveTo(strings.Replace(h.address, "10.0.0.", "10.0.1.", 1))
		}
	}
	third := o.listHosts("metaserver")[2]
	read := func(heading string) []line {
		return rewrite(o.read(machinePage, heading), "host3", third.name, "10.0.1.3", third.address)
	}
	// Two lines wait for each other, so they get their slips afterwards.
	metaservers := read("Start the metaservers")
	var together errgroup.Group
	for _, l := range metaservers[1:] {
		h := o.hostOf(l)
		together.Go(func() error {
			_, err := h.try(l.command)
			return err
		})
	}
	check(o.t, together.Wait())
	o.typeLines(slices.Concat(metaservers, read("Log in again"), read("Start the blockservers"))...)
	o.typeLines(
		line{prompt: "you$", command: "ashlar token create --role gateway"},
		line{prompt: "host7#", command: "ashlar service s3 --listen 10.0.1.7 --join 10.0.1.1:7430,10.0.1.2:7430 --token TOKEN"},
		line{prompt: "you$", command: "export AWS_ENDPOINT_URL=https://10.0.1.7:7480"},
	)
	o.typeLines(read("Tell the clients")...)
}

// cutPower shows that the stored settings are enough for a start.
func cutPower(o *operator) {
	for _, h := range o.listHosts() {
		h.kill()
	}
	for _, h := range slices.Backward(o.listHosts()) {
		h.startAsAtBoot()
	}
}
