//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	survivesAll = "one disk or one machine (keeps running, loses no data), of one zone (keeps running, loses no data)"
	peerSecret  = "0123456789abcdefghijklmnopqrstuvwxyz"
)

// awaitZones waits until the nodes are up, and are those in wanted, each written as ZONE/MACHINE.
func awaitZones(m *Machine, wanted ...string) {
	m.t.Helper()
	slices.Sort(wanted)
	var found []string
	if !wait.For(func() bool {
		var nodes []struct{ Zone, Machine, State string }
		text, _ := m.Try("node", "list", "-o", "json")
		_ = json.Unmarshal([]byte(text), &nodes)
		found = nil
		for _, n := range nodes {
			if n.State == "up" {
				found = append(found, strings.TrimSuffix(n.Zone+"/"+n.Machine, "/"))
			}
		}
		slices.Sort(found)
		return slices.Equal(found, wanted)
	}) {
		m.t.Fatalf("the nodes are in %q, not in %q", found, wanted)
	}
}

func inOrder(names ...string) string {
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestASiteWithTwoMachines(t *testing.T) {
	bays := newBays(t, 4)
	all := newMachines(t, "a", "b", "c", "d")
	t.Parallel()
	a, b, c, d := all[0], all[1], all[2], all[3]
	start := func(i int, zone string, more ...string) Started {
		return all[i].Start(append(more, bays[i].dir, "--listen", all[i].Address, "--zone", zone)...)
	}
	first := start(0, "home")
	start(1, "home", a.JoinWords()...)
	office := c.S3(start(2, "office", a.JoinWords()...), first.Key())
	awaitRoles(c, inOrder("home", b.Address, "office"))
	load := NewLoad(t, office)
	load.Write(office, 8)

	// The third site takes a vote from the first.
	start(3, "shed", a.JoinWords()...)
	awaitRoles(c, "home office shed", inOrder(b.Address, "office", "shed"))
	awaitZones(c, "home", "home/"+b.Address, "office", "shed")
	awaitWell(c, survivesAll)

	awaitAdvice := func(part string) {
		t.Helper()
		var text string
		if !wait.For(func() bool { text, _ = c.Try("doctor"); return strings.Contains(text, part) }) || strings.Contains(text, "mount") {
			t.Fatalf("doctor does not say %q, or blames a disk:\n%s", part, text)
		}
	}
	a.Kill()
	awaitAdvice("start the server on home")
	b.Kill()
	load.Write(office, 8)
	load.Verify(office)

	// The first machine is given up alone, and the second takes the vote of its site.
	start(1, "home")
	c.AwaitSuccess("node", "remove", "--machine", "home")
	awaitZones(d, "home/"+b.Address, "office", "shed")
	awaitRoles(d, inOrder(b.Address, "office", "shed"))
	load.Verify(office)
}

// Machines that start at the same moment choose the same name, and a machine that moves to a zone finds its name taken.
func TestMachinesOfAZoneGetDifferentNames(t *testing.T) {
	all := newMachines(t, "a", "b", "c", "d")
	t.Parallel()
	var peers []string
	for _, m := range all {
		peers = append(peers, m.Address)
	}
	line := func(m *Machine, zone string) []string {
		return []string{"disk", "--listen", m.Address, "--zone", zone, "--peers", strings.Join(peers, ","), "--cluster-secret-file", writeSecret(m)}
	}
	for i, zone := range []string{"office", "home", "home", "shed"} {
		all[i].Launch(line(all[i], zone)...)
	}
	for _, m := range all {
		m.Await()
	}
	var second string
	wait.Until(t, "one machine at home has a name of its own", func() bool {
		var nodes []struct{ Machine string }
		text, _ := all[0].Try("node", "list", "-o", "json")
		_ = json.Unmarshal([]byte(text), &nodes)
		second = ""
		for _, n := range nodes {
			second += n.Machine
		}
		return second == peers[1] || second == peers[2]
	})
	awaitZones(all[0], "office", "home", "home/"+second, "shed")
	awaitRoles(all[0], "home office shed", inOrder(second, "office", "shed"))

	all[3].Stop()
	all[3].Start(line(all[3], "barn")...)
	awaitZones(all[0], "office", "home", "home/"+second, "barn")
	awaitRoles(all[0], "barn home office", inOrder(second, "office", "barn"))
	all[3].Stop()
	all[3].Start(line(all[3], "office")...)
	awaitZones(all[0], "office", "home", "home/"+second, "office/barn")
}

// Release 0.8 gives one name to both machines of a zone. The migration changes neither the voters nor the layout.
func TestASharedZoneOutlastsAMigration(t *testing.T) {
	all := newMachines(t, "a", "b", "c", "d")
	t.Parallel()
	released, a := cluster.BuildReleased(t, t.Context(), cluster.EighthRelease), all[0]
	line := func(i int) []string {
		return []string{"disk", "--listen", all[i].Address, "--zone", []string{"home", "office", "shed", "home"}[i]}
	}
	join := func(i int) { all[i].Start(append(line(i), a.JoinWords()...)...) }
	for _, m := range all {
		m.SetBinary(released)
	}
	first := a.Start(line(0)...)
	join(1)
	join(2)
	awaitRoles(a, "home office shed")
	join(3)
	awaitZones(a, "home", "home", "office", "shed")
	c := a.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)
	describe := func() string {
		var members []struct{ ID, Role string }
		must(t, json.Unmarshal([]byte(a.AwaitSuccess("member", "list", "-o", "json")), &members))
		var voters []string
		for _, member := range members {
			if member.Role == "leader" || member.Role == "voter" {
				voters = append(voters, member.ID)
			}
		}
		var layouts []json.RawMessage
		must(t, json.Unmarshal([]byte(a.AwaitSuccess("layout", "history", "-o", "json")), &layouts))
		return fmt.Sprintf("the voters %s and %d layouts", inOrder(voters...), len(layouts))
	}
	before := describe()

	for _, m := range all {
		m.Kill()
	}
	for i, m := range all {
		m.SetBinary(ashlar)
		m.Launch(line(i)...)
	}
	for _, m := range all {
		m.Await()
	}
	awaitZones(a, "home", "home/"+all[3].Address, "office", "shed")
	awaitRoles(a, "home office shed")
	if after := describe(); after != before {
		t.Errorf("%s have become %s", before, after)
	}
	load.Verify(c)
}

func writeSecret(m *Machine) string {
	m.t.Helper()
	path := filepath.Join(m.Dir, "secret")
	must(m.t, os.WriteFile(path, []byte(peerSecret), 0o600))
	return path
}

// The third site has only a metaserver, so nothing but its flag tells its zone.
func TestSeparateRolesAtThreeSites(t *testing.T) {
	all := newMachines(t, "one", "two", "three", "four")
	t.Parallel()
	one := all[0]
	admin := one.Address + ":7430"
	startRole(one, "metaserver", "--dir", "meta", "--listen", one.Address, "--bootstrap", "--redundancy", "2", "--quorum", "2")
	one.AwaitSuccess("login", admin, "--dir", "meta")
	join := func(m *Machine, role string) []string {
		return []string{"--listen", m.Address, "--join", admin, "--token", createToken(one, role)}
	}
	for i, zone := range map[int]string{0: "home", 1: "office", 3: "home"} {
		startRole(all[i], append([]string{"blockserver", "--data", "blocks", "--format", "--zone", zone}, join(all[i], "block")...)...)
	}
	startRole(all[1], append([]string{"metaserver", "--dir", "meta"}, join(all[1], "meta")...)...)
	third := append([]string{"metaserver", "--dir", "meta"}, join(all[2], "meta")...)
	stop := startRole(all[2], third...)
	awaitText := func(part string) {
		t.Helper()
		var text string
		if !wait.For(func() bool { text, _ = one.Try("status"); return strings.Contains(text, part) }) {
			t.Fatalf("status does not say %q:\n%s", part, text)
		}
	}
	awaitText("the metaserver on " + all[2].Address + " has no --zone")
	stop()
	startRole(all[2], append(third, "--zone", "shed")...)
	awaitText("one zone (stops, loses no data)")
}
