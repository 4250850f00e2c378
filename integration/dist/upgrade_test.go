//go:build scenarios

package dist_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
)

// These tests set up a cluster with the command of the last release, in today's packages and images. Then they take the
// steps of docs/operate/upgrade.md, between which a program uses its key.

// copyLastRelease puts the command of the last release at /tmp/last/ashlar on each machine.
func copyLastRelease(all ...*machine) {
	binary := cluster.BuildReleased(all[0].t, all[0].ctx, cluster.LastRelease)
	for _, m := range all {
		mustOutput(m.t, exec.Command("install", "-D", binary, filepath.Join("/proc", m.systemd, "root", "tmp/last/ashlar")))
	}
}

// downgradeImage makes the name of an image stand for the last release, until upgradeImage.
func downgradeImage(name string, all ...*machine) {
	copyLastRelease(all...)
	for _, m := range all {
		m.must(`cd /tmp/last; podman tag $1 today; printf 'FROM localhost/today\nCOPY ashlar /usr/bin/ashlar\n' >Containerfile
			podman build --quiet --format docker --pull-never --tag $1 .; rm ashlar`, name)
	}
}

func (m *machine) upgradeImage(name string) { m.must("podman tag localhost/today $1", name) }

func (m *machine) upgradeContainer(c container) {
	m.t.Helper()
	m.upgradeImage(c.image)
	m.remove()
	m.start(c)
}

// backUpLastRelease fails unless the cluster has the feature level of the last release. ashlar is how a command of Ashlar
// begins on this machine.
func (m *machine) backUpLastRelease(ashlar string) {
	m.t.Helper()
	m.expect(ashlar+"status --output json", fmt.Sprintf(`"feature_level": %d\b`, state.FeatureLevel-1))
	m.must(ashlar + "cluster backup /dev/shm/before-upgrade")
}

func (m *machine) finalizeUpgrade(ashlar string) {
	m.t.Helper()
	m.await(ashlar + "status | grep 'the servers can go back to release'")
	m.must(ashlar + "cluster upgrade finalize")
	m.expect(ashlar+"status --output json", fmt.Sprintf(`"feature_level": %d\b`, state.FeatureLevel))
	m.awaitDoctor(ashlar)
}

func (m *machine) awaitDoctor(ashlar string) {
	m.t.Helper()
	m.await(ashlar + "doctor | grep 'All is well'")
}

// program is a user's program, which knows nothing of the upgrade.
type program struct {
	key    s3Key
	stored []object
}

// work stores another object through the gateway of m, and reads all of its objects.
func (p *program) work(m *machine) {
	m.t.Helper()
	p.stored = append(p.stored, m.put(p.key))
	for _, o := range p.stored {
		m.readBack(o)
	}
}

func TestUpgradeOfPackages(t *testing.T) {
	const ashlar, install = "ashlar ", "dpkg --install /dist/*.deb"
	ctx := begin(t)
	tier.NeedProgram(t, "dpkg")
	all := boot(ctx, t, 3)
	first := all[0]
	copyLastRelease(all...)
	for _, m := range all {
		m.useHomeOfRoot()
		m.must(install + "; install /tmp/last/ashlar /usr/bin/")
		m.must(`echo "none /srv/disk1 tmpfs nofail,size=2g,mode=755" >>/etc/fstab; mkdir /srv/disk1; mount /srv/disk1`)
		line := "ashlar service server /srv/disk1 --listen " + m.address
		if m != first {
			token := regexp.MustCompile(`ashlar-join\S+`).FindString(first.must("ashlar token create --machine"))
			line += " --join " + first.address + " --token " + token
		}
		m.must(line + "; ashlar certificate ca >/tmp/ca.pem")
		m.env = []string{"GATEWAY=https://" + m.address + ":7480", "CURL_CA_BUNDLE=/tmp/ca.pem"}
	}
	p := program{key: first.createKey(ashlar)}
	first.must("ashlar cluster recovery-key")
	first.createBucket(p.key)
	first.await("ashlar status | grep '^All is well: 3 metaservers'")
	p.work(first)

	first.backUpLastRelease(ashlar)
	for _, m := range all {
		m.must(install + "; systemctl restart ashlar-server")
		m.awaitDoctor("runuser -u ashlar -- ashlar ")
		p.work(first)
	}
	first.finalizeUpgrade(ashlar)
	p.work(all[2])
}

func TestUpgradeOfComposeOneMachine(t *testing.T)    { testUpgradeOfCompose(t, "one-machine.yaml") }
func TestUpgradeOfComposeThreeMachines(t *testing.T) { testUpgradeOfCompose(t, "three-machines.yaml") }

func testUpgradeOfCompose(t *testing.T, file string) {
	ctx, p := begin(t), program{key: newKey()}
	containers := readComposeOfServers(ctx, t, file, p.key)
	all := bootWithImage(ctx, t, len(containers))
	first := all[0]
	downgradeImage(image, all...)
	publishNames(all, containers)
	for i, m := range slices.Backward(all) {
		m.start(containers[i])
	}
	awaitWell(all)
	p.work(first)

	first.backUpLastRelease(inContainer)
	for i, m := range all {
		m.upgradeContainer(containers[i])
		m.awaitHealthy()
		m.awaitDoctor(inContainer)
		p.work(first)
	}
	first.finalizeUpgrade(inContainer)
	p.work(first)
}

func TestUpgradeOfComposeSeparateRoles(t *testing.T) {
	r := bootComposedRoles(begin(t), t)
	downgradeImage(image, r.all...)
	p := program{key: r.deploy()}
	console, gateway := r.machineOf("console"), r.machineOf("s3")
	p.work(gateway)

	console.backUpLastRelease(inContainer)
	for _, name := range []string{"meta3", "meta2", "meta1", "block1", "block2", "block3", "s3", "console"} {
		m, c := r.find(name, r.plain)
		if c.args[0] == "blockserver" {
			console.await(inContainer + "node may-stop " + name)
		}
		m.upgradeContainer(c)
		r.awaitWell()
		gateway.awaitHealthy()
		p.work(gateway)
	}
	console.finalizeUpgrade(inContainer)
	p.work(gateway)
}

func TestUpgradeOfMinIOImage(t *testing.T) {
	const ashlar = "podman exec minio ashlar "
	bootWithMinIOImage(t).run("one volume", func(m minioMachines) {
		downgradeImage(minioImage, &m.server)
		s := minioSetup{options: rootVariables + "-v /srv/mount:/data", command: "server /data", inside: "mc ready local"}
		m.start(s)
		m.client.must(s.script(makeBucket + putGreeting + `mc admin user add store ann ann-secret
			mc admin policy attach store readwrite --user ann; mc alias set ann $url ann ann-secret`))
		work := s.script(getGreeting + "mc cp /tmp/greeting ann/app/copy; test $(mc cat ann/app/copy) = hello")

		m.server.backUpLastRelease(ashlar)
		m.server.upgradeImage(minioImage)
		m.server.expect("podman stop --time 60 minio >/dev/null; podman wait minio; podman rm minio >/dev/null", "^0$")
		m.start(s)
		m.client.must(work)
		m.server.finalizeUpgrade(ashlar)
		m.client.must(work)
	})
}
