//go:build scenarios

package dist_test

import (
	"regexp"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// As in second-site.md, these run a command as the cluster's operator and as the replicator.
	asOperator   = "runuser -u ashlar -- ashlar "
	asReplicator = "runuser -u ashlar-replicate -- ashlar "
	replicate    = "cd /var/lib/ashlar-replicate; " + asReplicator + "replicate --from-login source.pem --from-key source.key "
)

// TestSecondSite follows docs/operate/second-site.md: it starts the service, fails over, and fails back.
func TestSecondSite(t *testing.T) {
	ctx := begin(t)
	tier.NeedProgram(t, "dpkg")
	both := boot(ctx, t, 2)
	a, b := both[0], both[1]
	for _, m := range both {
		m.must("dpkg --install /dist/*.deb; echo ASHLAR_SERVER_LISTEN=$1 >>/etc/ashlar/server.env; systemctl start ashlar-server", m.address)
		m.awaitServing("ashlar-server")
	}
	a.show(asOperator + "bucket create photos --versioning enabled")
	a.write("sea.jpg", "hill.jpg", "town.jpg")
	b.follow(a)
	b.show(replicate + "--dry-run")
	b.must("systemctl enable --now ashlar-replicate")
	b.awaitServing("ashlar-replicate")
	b.checkConfined("ashlar-replicate", "ashlar-replicate")
	a.write("sea.jpg")
	b.awaitSameAs(a)
	b.await(asOperator + "replicate status | grep done")
	b.show(asOperator + "replicate status")

	// The service starts and stops while the source is down, and goes on when it is back.
	a.must("systemctl stop ashlar-server")
	b.must("systemctl restart --no-block ashlar-replicate")
	b.await("systemctl show --value --property StatusText ashlar-replicate | grep '^not serving yet: '")
	a.must("systemctl start ashlar-server")
	b.awaitServing("ashlar-replicate")
	b.expect("systemctl show --value --property NRestarts ashlar-replicate", "^0$")

	b.must("systemctl disable --now ashlar-replicate")
	b.expect("systemctl show --value --property Result ashlar-replicate", "^success$")
	a.write("late.jpg")
	a.must("systemctl stop ashlar-server")
	version := b.promote()
	b.write("sea.jpg", "new.jpg")
	b.must(asOperator + "rm photos/hill.jpg")

	a.must("systemctl start ashlar-server")
	a.awaitServing("ashlar-server")
	a.follow(b)
	a.show(replicate + "--purge --dry-run --rejoin " + version)
	a.show(replicate + "--purge --rejoin " + version)
	b.write("last.jpg")
	a.show(replicate + "--purge --rejoin " + version)
	version = a.promote()
	a.write("new.jpg")
	b.show(replicate + "--rejoin " + version)
	b.must("systemctl enable --now ashlar-replicate")
	a.write("last.jpg")
	b.awaitSameAs(a)
	b.expect(asOperator+"ls photos", `(?s)last.*late.*new.*sea.*town`)
	b.expect(asOperator+"get photos/sea.jpg - | tail -c 100", b.address+"$")
}

// show logs a command and its output, which the page quotes.
func (m *machine) show(script string) string {
	m.t.Helper()
	out := m.must(script)
	m.t.Logf("%s\n%s", script, out)
	return out
}

// write stores objects that end with the machine's address.
func (m *machine) write(names ...string) {
	m.t.Helper()
	for _, name := range names {
		m.must("{ head -c 300000 /dev/urandom; echo $2; } | "+asOperator+"put - photos/$1", name, m.address)
	}
}

// follow prepares source, and gives the replicator of m its logins and its key.
func (m *machine) follow(source *machine) {
	m.t.Helper()
	token := regexp.MustCompile(`ashlar-join\S+`).FindString
	key := source.must(asOperator + "key create --name second-site --allow replicate --save /tmp/source.key >/dev/null; cat /tmp/source.key")
	m.must(`echo "$1" >/tmp/copied.key; install -o ashlar-replicate -m 600 /tmp/copied.key /var/lib/ashlar-replicate/source.key`, key)
	m.must(asReplicator+"login $1:7430 --role client --token $2 --save /var/lib/ashlar-replicate/source.pem",
		source.address, token(source.must(asOperator+"token create --role client")))
	m.must(asReplicator+"login $1:7430 --token $2", m.address, token(m.must(asOperator+"token create --role admin")))
}

// promote returns the version for --rejoin.
func (m *machine) promote() string {
	m.t.Helper()
	found := regexp.MustCompile(`--rejoin (\d+\.\d+)`).FindStringSubmatch(m.show(asOperator + "replicate promote --all"))
	if found == nil {
		m.t.Fatal("promote names no version")
	}
	return found[1]
}

func (m *machine) awaitSameAs(source *machine) {
	m.t.Helper()
	const versions = asOperator + "ls --versions photos"
	m.await(`diff <(echo "$1") <(`+versions+`)`, source.must(versions))
}
