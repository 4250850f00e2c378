//go:build scenarios

package dist_test

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestDeb(t *testing.T) {
	testPackage(t, "dpkg", "dpkg --install /dist/*.deb", "dpkg --purge ashlar", "vendor-completions")
}

func TestRPM(t *testing.T) {
	// Debian's rpm knows no installed package, so it finds no dependency.
	testPackage(t, "rpm", "rpm --upgrade --replacepkgs --nodeps --force-debian /dist/*.rpm", "rpm --erase ashlar", "site-functions")
}

// TestExampleSettings: each variable in the environment files is a setting.
func TestExampleSettings(t *testing.T) {
	m := boot(begin(t), t, 1)[0]
	m.must("cd /tmp; tar -xf /dist/ashlar_*_linux_*.tar.gz --strip-components 1; ./ashlar config view --resolved --output json >/tmp/known")
	m.expect(`grep -ohP '^#?\KASHLAR_\w+(?==)' /tmp/systemd/*.env | while read -r name; do grep -qw $name /tmp/known || echo $name; done`,
		"^ASHLAR_DISKS\nASHLAR_SERVER_ACCESS_KEY\nASHLAR_SERVER_SECRET_KEY$")
}

// testPackage installs a package, runs `ashlar server` under systemd, upgrades, removes and installs it again.
func testPackage(t *testing.T, program, install, remove, zshFolder string) {
	ctx := begin(t)
	tier.NeedProgram(t, program)
	m, key := boot(ctx, t, 1)[0], newKey()
	m.must(`for disk in /srv/disk1 /mnt/disk2; do echo "none $disk tmpfs nofail,size=2g,mode=755" >>/etc/fstab; mkdir $disk; mount $disk; done`)
	m.must(install)
	m.must("cd /usr/share; ls man/man1/ashlar-server.1.gz bash-completion/completions/ashlar fish/vendor_completions.d/ashlar.fish zsh/" + zshFolder + "/_ashlar")
	m.expect("systemd-analyze verify --man=no /usr/lib/systemd/system/ashlar-*.service 2>&1", "^$")
	m.expect("systemctl show --value --property ActiveState ashlar-server", "^inactive$")
	m.expect("systemctl show --value --property After ashlar-server | xargs -n1 | sort", `(?s)mnt-disk2\.mount.*srv-disk1\.mount`)
	m.expect("stat -c '%a %U' /etc/ashlar/server.env", "^600 root$")

	configure := func() {
		m.must(`printf '%s\n' 'ASHLAR_DISKS=/srv/disk1 /mnt/disk2' ASHLAR_SERVER_BUCKETS=docs ASHLAR_SERVER_ACCESS_KEY=$1 ASHLAR_SERVER_SECRET_KEY=$2 >>/etc/ashlar/server.env`, key.id, key.secret)
	}
	configure()
	if m.succeeds("systemctl start ashlar-server") {
		t.Fatal("systemctl reports no failure for disks that belong to root")
	}
	m.must("systemctl stop ashlar-server; chown ashlar: /srv/disk1 /mnt/disk2; systemctl enable --now ashlar-server")
	m.awaitServing("ashlar-server")
	kept := m.put(key)
	m.expect("runuser -u ashlar -- ashlar ls docs", kept.name)
	pid := m.checkConfined("ashlar-server", "ashlar")

	m.expect(install, "ashlar-server still runs the old version")
	m.expect("systemctl show --value --property MainPID ashlar-server", "^"+pid+"$")
	m.expect("cat /etc/ashlar/server.env", key.id)

	m.must(remove)
	m.must("test ! -e /usr/bin/ashlar; test ! -e /proc/$1; test ! -L /etc/systemd/system/multi-user.target.wants/ashlar-server.service", pid)
	m.must("id ashlar; test -d /var/lib/ashlar")
	m.must(install)
	configure()
	m.must("systemctl start ashlar-server")
	m.awaitServing("ashlar-server")
	m.readBack(kept)
}

func (m *machine) awaitServing(unit string) {
	m.t.Helper()
	m.await(`test "$(systemctl show --value --property StatusText $1)" = serving`, unit)
}

// checkConfined checks that a service runs as its user, and that its system call filter has never killed it.
func (m *machine) checkConfined(unit, user string) (pid string) {
	m.t.Helper()
	pid = m.must("systemctl show --value --property MainPID " + unit)
	m.expect("stat -c %U /proc/"+pid, "^"+user+"$")
	m.expect("cat /proc/"+pid+"/status", `(?s)NoNewPrivs:\s1.*Seccomp:\s2`)
	m.must("journalctl --unit $1 >/tmp/journal; ! grep status=31/SYS /tmp/journal", unit)
	return pid
}

// TestUnitsOfRoles runs a cluster from the three other units, set up by hand. Then it starts them in the worst order.
func TestUnitsOfRoles(t *testing.T) {
	ctx := begin(t)
	tier.NeedProgram(t, "dpkg")
	m := boot(ctx, t, 1)[0]
	m.must("dpkg --install /dist/*.deb")
	m.must(`printf 'ASHLAR_METASERVER_%s\n' LISTEN=$1 BOOTSTRAP=true REDUNDANCY=1 QUORUM=1 >>/etc/ashlar/metaserver.env; systemctl start ashlar-metaserver`, m.address)
	m.awaitServing("ashlar-metaserver")
	m.must("runuser -u ashlar-meta -- ashlar login $1:7430 --dir /var/lib/ashlar-meta/data", m.address)
	const ashlar = "runuser -u ashlar-meta -- ashlar "
	token := func(role string) string {
		return regexp.MustCompile(`ashlar-join\S+`).FindString(m.must(ashlar + "token create --role " + role))
	}
	m.must(`install -d -o ashlar-block /srv/ashlar/disk1
		printf 'ASHLAR_BLOCKSERVER_%s\n' LISTEN=$1 JOIN=$1:7430 TOKEN=$2 DATA=/srv/ashlar/disk1/blocks >>/etc/ashlar/blockserver.env`, m.address, token("block"))
	m.must("runuser -u ashlar-s3 -- ashlar login $1:7430 --role client --token $2; echo ASHLAR_S3_ACCESS_LOG=/var/log/ashlar-s3/access.log >>/etc/ashlar/s3.env", m.address, token("client"))
	m.must(ashlar + `key create --allow gateway --save /var/lib/ashlar-meta/gateway.key
		install -o ashlar-s3 -m 600 /var/lib/ashlar-meta/gateway.key /etc/ashlar/; echo ASHLAR_USE_KEY=/etc/ashlar/gateway.key >>/etc/ashlar/s3.env`)
	m.must("systemctl start ashlar-blockserver ashlar-s3")
	m.awaitServing("ashlar-blockserver")
	m.awaitServing("ashlar-s3")
	var created struct{ ID, Secret string }
	check(t, json.Unmarshal([]byte(m.must(ashlar+"key create --allow all:docs --output json 2>/dev/null")), &created))
	key := s3Key{created.ID, created.Secret}
	m.createBucket(key)
	kept := m.put(key)

	m.must("systemctl stop ashlar-s3 ashlar-blockserver ashlar-metaserver; systemctl start ashlar-s3 ashlar-blockserver")
	for _, unit := range []string{"ashlar-s3", "ashlar-blockserver"} {
		m.await("systemctl show --value --property StatusText $1 | grep '^not serving yet: '", unit)
	}
	m.must("systemctl start ashlar-metaserver")
	for unit, user := range map[string]string{"ashlar-metaserver": "ashlar-meta", "ashlar-blockserver": "ashlar-block", "ashlar-s3": "ashlar-s3"} {
		m.awaitServing(unit)
		m.checkConfined(unit, user)
		m.expect("systemctl show --value --property NRestarts "+unit, "^0$")
	}
	m.readBack(kept)
}
