//go:build scenarios

package dist_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	metaDisk = "/var/lib/ashlar-meta"
	// ownAddress is that of the operator's machine, foreignAddress that of another cluster, and unusedAddress that of none.
	ownAddress, foreignAddress, unusedAddress = "10.0.0.100", "10.0.0.20", "10.0.0.99"
	// lineSeconds bounds one typed line. It is longer than any command waits by itself.
	lineSeconds = "200"
)

// site has the machines that the pages name, with the addresses of the pages, in a network of its own.
type site struct {
	t       *testing.T
	ctx     context.Context
	network *machines.Network
	// hosts has the machines of the cluster's servers, by name. A lost machine is not in it.
	hosts map[string]*host
	// you is the operator's machine, and foreign that of another cluster.
	you, foreign *host
	booted       int
}

// host is a machine, and the server that it should run.
type host struct {
	*machine
	name string
	// role is empty if the machine should run no server.
	role string
	// folders are those in which it should store blocks.
	folders []string
	// flags has what the right lines have asked of its service.
	flags map[string]string
	// isLockedOut marks a gateway whose cluster has replaced its CA. It serves nothing, and starts again only with a token.
	isLockedOut bool
}

func newSite(ctx context.Context, t *testing.T) *site {
	t.Helper()
	tier.NeedProgram(t, "systemctl")
	network, err := machines.New()
	check(t, err)
	t.Cleanup(func() { _ = network.Close() })
	s := &site{t: t, ctx: ctx, network: network, hosts: map[string]*host{}}
	s.you = s.bootHost("you", ownAddress)
	s.you.must("cd; tar -xf /dist/ashlar_*_linux_*.tar.gz --wildcards --no-wildcards-match-slash '*/ashlar' '*/systemd'; ln -s ~/ashlar_*/ashlar /usr/local/bin/")
	return s
}

func (s *site) bootHost(name, address string) *host {
	s.t.Helper()
	s.booted++
	place, err := s.network.Add(fmt.Sprint(name, "-", s.booted))
	check(s.t, err)
	h := &host{machine: bootOn(s.ctx, s.t, place), name: name, flags: map[string]string{}}
	h.must(`hostname $1; { echo 127.0.0.1 localhost; for n in {1..9}; do echo 10.0.0.$n host$n; done; } >/etc/hosts`, name)
	// A new machine at a former address is reached at once, because the others' ARP caches stay right.
	h.must(`ip link set eth0 address $(printf 02:00:00:00:01:%02x ${1##*.})`, address)
	h.useHomeOfRoot()
	h.moveTo(address)
	return h
}

// install copies the unpacked archive from the operator's machine, which costs less than unpacking it again.
func (s *site) install(h *host) {
	s.t.Helper()
	s.send("ashlar_*", h)
	h.must("cd; ashlar_*/systemd/install; rm -r ashlar_*")
}

// send copies files from the operator's home folder to that of root on a machine.
func (s *site) send(pattern string, to *host) {
	s.t.Helper()
	mustOutput(s.t, exec.CommandContext(limitStep(s.ctx, s.t), "sh", "-ec", `cp -a /proc/$0/root$3/$1 /proc/$2/root$3/`, s.you.systemd, pattern, to.systemd, to.home))
}

// addHost boots a machine with empty disks, such as host4 at 10.0.0.4, and installs the units.
func (s *site) addHost(name, role string, disks ...string) *host {
	s.t.Helper()
	h := s.bootHost(name, "10.0.0."+strings.TrimPrefix(name, "host"))
	h.role = role
	s.install(h)
	h.mountEmpty(disks...)
	s.hosts[name] = h
	return h
}

// lose takes machines away without a warning.
func (s *site) lose(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.hosts[name].must("ip link set eth0 down")
	}
	for _, name := range names {
		s.hosts[name].kill()
		delete(s.hosts, name)
	}
}

// listHosts returns the machines with one of these roles, or all of them, in the order of their names.
func (s *site) listHosts(roles ...string) (hosts []*host) {
	for _, name := range slices.Sorted(maps.Keys(s.hosts)) {
		if h := s.hosts[name]; len(roles) == 0 || slices.Contains(roles, h.role) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// findHost returns the machine with a name or an address, or nil.
func (s *site) findHost(name string) *host {
	for _, h := range append(s.listHosts(), s.you) {
		if h.name == name || h.address == name {
			return h
		}
	}
	return nil
}

// reachedAt returns what the pages give to --listen.
func (h *host) reachedAt() string {
	if h.role == "server" {
		return h.name
	}
	return h.address
}

func (h *host) unit() string { return "ashlar-" + h.role }

func (h *host) moveTo(address string) {
	h.t.Helper()
	h.must("ip address flush dev eth0; ip address add $1/16 dev eth0", address)
	h.address = address
}

// mountEmpty mounts new disks, as mkfs leaves them. Those that were there are gone.
func (h *host) mountEmpty(disks ...string) {
	h.t.Helper()
	h.must(`for disk; do
		grep -q " $disk " /etc/fstab || echo "none $disk tmpfs nofail,size=8g,mode=755" >>/etc/fstab
		! mountpoint -q $disk || umount $disk
		mkdir -p $disk; mount $disk; mkdir -m 700 $disk/lost+found
	done`, disks...)
}

// kill ends the server without a warning.
func (h *host) kill() {
	h.t.Helper()
	h.must("systemctl kill --signal KILL $1 || true; systemctl stop $1", h.unit())
}

// startAsAtBoot starts the units that are enabled, and does not wait for them.
func (h *host) startAsAtBoot() {
	h.t.Helper()
	h.must(`systemctl reset-failed; cd /etc/systemd/system/multi-user.target.wants; systemctl start --no-block ashlar-*`)
}

// outcome is what a typed command has done.
type outcome struct {
	// text has its standard output and its standard error.
	text string
	code int
}

// run runs a command as root. Commands share their variables, as in one shell.
func (h *host) run(command, input string) outcome {
	h.t.Helper()
	text, err := h.try(`timeout `+lineSeconds+` bash -o pipefail -ec "$1" <<<"$2" 2>&1`, inSession(command), input)
	check(h.t, h.ctx.Err())
	if exit, hasEnded := errors.AsType[*exec.ExitError](err); hasEnded {
		return outcome{text, exit.ExitCode()}
	}
	check(h.t, err)
	return outcome{text: text}
}

// foundForeignCluster starts another cluster of the same kind, and returns its token for a role. It is always a new
// cluster, because an earlier slip may have given the last one a voter that has left again.
func (s *site) foundForeignCluster(tokenRole string) string {
	s.t.Helper()
	if s.foreign == nil {
		s.foreign = s.bootHost("foreign", foreignAddress)
		s.install(s.foreign)
	}
	h := s.foreign
	h.role = "metaserver"
	settings := "ASHLAR_METASERVER_LISTEN=" + foreignAddress + " ASHLAR_METASERVER_REQUIRE_KEYS=true ASHLAR_METASERVER_BOOTSTRAP=true"
	if len(s.listHosts("server")) > 0 {
		h.role = "server"
		settings = "ASHLAR_SERVER_LISTEN=" + foreignAddress + " ASHLAR_DISKS=/var/lib/ashlar/data"
	}
	h.must(`systemctl stop ashlar-$1; systemctl reset-failed; find /var/lib/ashlar{,-meta} -mindepth 1 -delete
		printf '%s\n' $2 >/etc/ashlar/$1.env; systemctl start ashlar-$1`, h.role, settings)
	h.awaitServing(h.unit())
	if h.role == "metaserver" {
		h.must("ashlar login $1:7430 --dir /var/lib/ashlar-meta/data", foreignAddress)
	}
	return joinToken.FindString(h.must("ashlar token create --role " + tokenRole))
}
