//go:build scenarios

package dist_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

const minioImage = "ashlar-minio:" + version

// minioMachines are a machine called minio, on which podman runs the image ashlar-minio, and a machine with MinIO's client.
type minioMachines struct{ server, client machine }

func bootWithMinIOImage(t *testing.T) minioMachines {
	t.Helper()
	ctx := begin(t)
	tier.NeedProgram(t, "podman")
	if exec.Command("grep", "-qx", "ID=debian", "/etc/os-release").Run() != nil {
		t.Skip("`make dist` builds the image ashlar-minio only on Debian")
	}
	mc := findCondaTool(t, "mc")
	all := boot(ctx, t, 2)
	m := minioMachines{server: *all[0], client: *all[1]}
	for _, one := range all {
		one.must(`printf '127.0.0.1 localhost\n%s minio app.minio\n' $1 >/etc/hosts`, m.server.address)
	}
	m.server.must("podman load --input /dist/ashlar-minio_*_image_*.tar")
	mustOutput(t, exec.Command("cp", mc, filepath.Join("/proc", m.client.systemd, "root", "srv", "mc")))
	return m
}

// run runs a subtest that begins without containers, volumes and aliases.
func (m minioMachines) run(name string, test func(m minioMachines)) {
	m.server.t.Run(name, func(t *testing.T) {
		m.server.t, m.client.t = t, t
		m.server.must("mkdir -p -m 755 /srv/mount")
		defer func() {
			if t.Failed() {
				log, _ := m.server.try("podman logs --tail 60 minio 2>&1")
				t.Logf("the container's log:\n%s", log)
			}
			m.server.must("podman rm --all --force --time 0; podman volume rm --all; rm -r /srv/mount")
			m.client.must("rm -rf ~/.mc")
		}()
		test(m)
	})
}

// script adds what the scripts of a setup may use: mc, $url and $key.
func (s minioSetup) script(text string) string {
	return fmt.Sprintf("PATH=/srv:$PATH url=http://minio:%s key=%q; curl() { command curl -sS \"$@\"; }; set -x\n%s",
		cmp.Or(s.port, "9000"), cmp.Or(s.key, rootKey), text)
}

// start starts the container, waits as the setup does, and sets the alias store.
func (m minioMachines) start(s minioSetup) {
	m.server.t.Helper()
	const setAlias = "mc alias set store $url $key"
	pid := m.server.must("podman run --detach --name minio --pidfile /tmp/pid --pull never --no-hosts -v /etc/hosts:/etc/hosts:ro " +
		s.options + " " + minioImage + " " + s.command + " >/dev/null; cat /tmp/pid")
	if s.inside != "" {
		m.awaitWhileRunning(pid, &m.server, "podman exec minio "+s.inside)
	}
	if s.inside == "" || s.outside != "" {
		m.awaitWhileRunning(pid, &m.client, s.script(cmp.Or(s.outside, setAlias)))
	}
	if s.inside != "" || s.outside != "" {
		m.client.must(s.script(setAlias))
	}
}

// awaitWhileRunning repeats a script until it succeeds, and fails the test if the container's process exits first.
func (m minioMachines) awaitWhileRunning(pid string, on *machine, script string) {
	on.t.Helper()
	wait.Within(on.t, limitStep(on.ctx, on.t), script, func() bool {
		_, err := on.try(script)
		if err != nil && !m.server.succeeds("test -e /proc/"+pid) {
			on.t.Fatal("the container has exited, or the time is up: ", err)
		}
		return err == nil
	})
}

const (
	putGreeting = "echo hello >/tmp/greeting; mc cp /tmp/greeting store/app/greeting\n"
	getGreeting = "test $(mc cat store/app/greeting) = hello\n"
)

// TestMinIOSetups runs each setup with only its image changed.
func TestMinIOSetups(t *testing.T) {
	m := bootWithMinIOImage(t)
	working := 0
	for _, s := range minioSetups {
		m.run(s.name, func(m minioMachines) {
			m.start(s)
			m.client.must(s.script(s.init + "\n" + putGreeting + getGreeting + s.verify))
			if s.unsupported == "" {
				working++
			} else if m.client.succeeds(s.script(s.unsupported)) {
				m.client.t.Errorf("%s works now; update the table and the manual", s.unsupported)
			}
		})
	}
	t.Logf("%d of %d setups work with only the image changed", working, len(minioSetups))
}

func TestMinIOImage(t *testing.T) {
	m := bootWithMinIOImage(t)
	for _, s := range []minioSetup{
		{name: "no command", options: "-v /srv/mount:/data"},
		{name: "Bitnami's data folder", options: "-v /srv/mount:/bitnami/minio/data"},
		{name: "Bitnami's parent folder", options: "-v /srv/mount:/bitnami"},
		{name: "not root", options: "--user 1000:1000 --read-only --read-only-tmpfs=false -v kept:/data", command: "server /data"},
	} {
		m.run("the volume keeps the data/"+s.name, func(m minioMachines) {
			s.options, s.inside = rootVariables+s.options, "mc ready local"
			m.start(s)
			m.client.must(s.script(makeBucket + putGreeting))
			m.server.expect("podman stop --time 60 minio >/dev/null; podman wait minio; podman rm minio >/dev/null", "^0$")
			m.start(s)
			m.client.must(s.script(getGreeting))
		})
	}
	m.run("a volume that MinIO has used", func(m minioMachines) {
		drives, _ := miniotest.Unpack(m.server.t, "one-drive")
		mustOutput(m.server.t, exec.Command("cp", "-a", drives[0]+"/.", filepath.Join("/proc", m.server.systemd, "root", "srv", "mount")))
		s := minioSetup{command: withConsole, inside: "mc ready local", key: "alice alice-secret", options: fmt.Sprintf(
			"-v /srv/mount:/data -e MINIO_ROOT_USER=%s -e MINIO_ROOT_PASSWORD=%s -e MINIO_KMS_SECRET_KEY=%s",
			miniotest.RootUser, miniotest.RootPassword, miniotest.KMSKey)}
		m.start(s)
		m.server.await("podman exec minio ashlar minio move | grep 'No move'")
		m.server.expect("podman exec minio ashlar minio free /data --yes", "verified")
		m.client.must(s.script("mc cat store/plain/text.txt >/dev/null; curl -f $url/plain/public/a"))
	})
	m.run("health checks", func(m minioMachines) {
		m.start(minioSetup{options: rootVariables, command: "server /data --address :9100", port: "9100"})
		m.server.await("podman exec minio ashlar status")
		m.server.must(`podman exec minio sh -exc "$1"`, `
			timeout 5s bash -c ': >/dev/tcp/127.0.0.1/9100'
			wget -q --spider http://127.0.0.1:9100/minio/health/live
			mc alias set own http://localhost:9100 minio password --api s3v4
			mc ready own --cluster-read
			MC_HOST_local=http://minio:password@localhost:9100 mc ready local`)
		for _, command := range []string{
			"timeout 3 mc ready local", "mc ready down", "mc alias set wrong http://localhost:9100 minio wrong-password",
		} {
			if m.server.succeeds("podman exec minio " + command) {
				m.server.t.Errorf("%s has succeeded", command)
			}
		}
	})
	m.run("init scripts", func(m minioMachines) {
		s := minioSetup{options: rootVariables, command: "server /data", inside: "mc ready local"}
		m.start(s)
		m.server.must(`podman run --rm --pull never --no-hosts -v /etc/hosts:/etc/hosts:ro --entrypoint sh $1 -ec "$2"`, minioImage, s.script(
			"/usr/bin/mc config host add store $url $key\n"+makeBucket+"mc anonymous set download store/app\n"+addUser+
				"mc admin group add store staff test\n"+becomeUser+putGreeting+readAnonymously))
		m.server.expect("podman run --rm --pull never "+minioImage+" mc alias list local", "localhost:9000")
	})
	m.run("Bitnami's alias", func(m minioMachines) {
		m.start(minioSetup{options: rootVariables, inside: "mc ready local"})
		m.server.await("podman exec minio mc mb --ignore-existing local/app")
	})
	m.run("no volume", func(m minioMachines) {
		m.start(minioSetup{options: rootVariables, command: "server /forgotten"})
		m.server.await("podman logs minio 2>&1 | grep '^API: http'")
		m.server.expect("podman logs minio 2>&1", "(?s)starts empty.*no persistent volume")
	})
	m.run("licenses", func(m minioMachines) {
		m.server.must(`podman run --rm --pull never --entrypoint sh $1 -exc "$2"`, minioImage, `
			cd /usr/share/doc
			for package in /var/lib/dpkg/status.d/*; do test -s ${package##*/}/copyright; done
			grep AFFERO mc/LICENSE
			grep minio/mc@ mc/SOURCE
			grep minio/madmin-go mc/THIRD-PARTY-LICENSES
			grep ^busybox= ashlar/DEBIAN-SOURCES
			ls ashlar/THIRD-PARTY-LICENSES ../common-licenses/GPL-2 ../common-licenses/GPL-3`)
	})
}
