//go:build scenarios

package dist_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// inContainer begins a command of Ashlar in the container of a machine.
const inContainer = "podman exec ashlar ashlar "

// container is what a compose file asks of a runtime.
type container struct {
	hostname string
	// dnsName has the names at which the other containers find it, separated by spaces.
	dnsName string
	// options are flags of `podman run`.
	options []string
	image   string
	args    []string
}

func bootWithImage(ctx context.Context, t *testing.T, count int) []*machine {
	t.Helper()
	tier.NeedProgram(t, "podman")
	all := boot(ctx, t, count)
	for _, m := range all {
		m.must("podman load --input /dist/ashlar_*_image_*.tar")
	}
	return all
}

// start runs the only container of this machine. It has the machine's network and /etc/hosts.
func (m *machine) start(c container) {
	m.t.Helper()
	m.must(`podman run --detach --name ashlar --pull never --read-only-tmpfs=false --no-hosts --volume /etc/hosts:/etc/hosts:ro "$@"`,
		slices.Concat([]string{"--hostname", c.hostname}, c.options, []string{c.image}, c.args)...)
}

func (m *machine) awaitHealthy() {
	m.t.Helper()
	const running = "podman inspect --format '{{.State.Running}}' ashlar"
	m.await("podman healthcheck run ashlar || test $(" + running + ") = false")
	m.expect(running, "^true$")
}

// remove stops the container and deletes it. Its volumes stay.
func (m *machine) remove() {
	m.t.Helper()
	m.must("podman logs ashlar >/tmp/log 2>&1; ! grep 'is not a setting' /tmp/log")
	m.expect("podman stop --time 60 ashlar >/dev/null; podman inspect --format '{{.State.ExitCode}}' ashlar; podman rm ashlar >/dev/null", "^0$")
}

// TestImage runs the image with its own command line, as the Dockerfile's comment does.
func TestImage(t *testing.T) {
	m := bootWithImage(begin(t), t, 1)[0]
	m.expect("podman run --rm --pull never "+image+" version", commit)
	c := container{hostname: "first", image: image, options: strings.Fields("--read-only --volume ashlar:/data --env ASHLAR_SERVER_ALLOW_HTTP=true")}
	m.start(c)
	m.awaitHealthy()
	m.expect("stat -c %u:%g /proc/$(podman inspect --format '{{.State.Pid}}' ashlar)", "^65532:65532$")
	m.must("podman exec ashlar ashlar status")
	m.expect("podman exec --env TZ=Asia/Kathmandu ashlar ashlar audit", `\+05:45`)
	m.must("podman cp ashlar:/etc/ssl/certs/ca-certificates.crt /tmp/roots && grep -q 'BEGIN CERTIFICATE' /tmp/roots")
	m.await("podman logs ashlar 2>&1 | grep 'ashlar key create'")
	key := m.createKey(inContainer)
	m.createBucket(key)
	kept := m.put(key)

	m.remove()
	c.hostname = "second"
	m.start(c)
	m.awaitHealthy()
	m.readBack(kept)
	m.await("podman exec ashlar ashlar doctor")
	m.restoreToLocalTime(key)
}

// restoreToLocalTime undoes an overwrite as docs/recover/attack.md does, but gives the time without its offset.
func (m *machine) restoreToLocalTime(key s3Key) {
	m.t.Helper()
	const ashlar = "podman exec --env TZ=Asia/Kathmandu ashlar ashlar "
	m.must(ashlar + "bucket set docs --versioning enabled")
	good := m.put(key)
	// A restore undoes the whole second that it is given.
	m.await(`test "$(date +%s)" -gt "$1"`, m.must("date +%s"))
	m.must(curl+" --request PUT --data damaged", key.id+":"+key.secret, good.name)
	local := m.must(ashlar+`audit --object "docs/$1" | grep -oP '\S+ \S+(?=\+05:45 +overwrite )'`, good.name)
	m.must(ashlar+`snapshot restore docs "$1"`, local)
	m.readBack(good)
}

// runCluster runs each container on a machine of its own. Then it replaces the first one
// by a container with the same volumes at another address, as Docker does.
func runCluster(ctx context.Context, t *testing.T, key s3Key, containers []container) {
	t.Helper()
	all := bootWithImage(ctx, t, len(containers))
	publishNames(all, containers)
	for i, m := range slices.Backward(all) {
		m.start(containers[i])
	}
	awaitWell(all)
	first, last := all[0], all[len(all)-1]
	kept := first.put(key)
	last.readBack(kept)

	first.remove()
	if last != first {
		last.readBack(kept)
	}
	address := netip.MustParseAddr(first.address).As4()
	address[3] += 100
	first.address = netip.AddrFrom4(address).String()
	first.must("ip address flush dev eth0; ip address add $1/24 dev eth0", first.address)
	publishNames(all, containers)
	first.start(containers[0])
	awaitWell(all)
	first.readBack(kept)
	last.readBack(first.put(key))
}

// publishNames stands in for the DNS of Docker.
func publishNames(all []*machine, containers []container) {
	hosts := "127.0.0.1 localhost\n"
	for i, m := range all {
		hosts += fmt.Sprintln(m.address, containers[i].dnsName)
	}
	for _, m := range all {
		m.must(`printf %s "$1" >/etc/hosts`, hosts)
	}
}

func awaitWell(all []*machine) {
	for _, m := range all {
		m.t.Helper()
		m.awaitHealthy()
		m.await("podman exec ashlar ashlar doctor")
	}
}
