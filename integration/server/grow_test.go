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

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Under steady S3 load, one machine gets a second and a third. Then the first is switched off for good.
func TestThreeMachinesOutliveTheFirst(t *testing.T) {
	bays := newBays(t, 6)
	// A smaller third machine would get a copy of only some blocks.
	bays[5].pull()
	_, err := machines.NewDisk(bays[5].dir, 2<<30)
	must(t, err)
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	add := func(name string) (*machines.Machine, *Machine) {
		host, err := network.Add(name)
		must(t, err)
		m := NewMachine(t, ashlar, host)
		m.Env = append(m.Env, "ASHLAR_SERVER_ZONE="+name)
		return host, m
	}
	firstHost, one := add("one")
	_, two := add("two")
	_, three := add("three")

	// One machine, at first on loopback.
	local := one.Start(bays[0].dir, bays[1].dir, bays[2].dir)
	one.Run("put", "start1.out", "docs/on-loopback")
	one.Stop()
	first := one.Start(bays[0].dir, bays[1].dir, bays[2].dir, "--listen", one.Address)
	c := one.S3(first, local.Key())
	load := NewLoad(t, c)
	stopFirst := load.Start(c)
	load.AwaitMore(20)
	awaitRoles(one, "one one one")
	program := openClient(t, filepath.Join(bays[0].dir, "login.pem"), one.Address+":7400")

	// The first machine does not depend on the second.
	line := append([]string{bays[3].dir, bays[4].dir, "--listen", two.Address}, one.JoinWords()...)
	two.Start(line...)
	awaitRoles(one, "[two] one one one")
	awaitSpread(t, program, "one", "two")
	two.Kill()
	load.AwaitMore(40)
	load.Start(two.S3(two.Start(line...), local.Key()))
	load.AwaitMore(20)

	// The leader is one of the metaservers that have to retire.
	one.Run("member", "transfer", one.Address+":7401")
	third := three.Start(append([]string{bays[5].dir, "--listen", three.Address}, one.JoinWords()...)...)
	awaitRoles(three, "one three two")
	wait.Until(t, "the folders of the retired metaservers are gone", func() bool {
		return !slices.ContainsFunc(bays[1:3], func(b bay) bool {
			left, _ := filepath.Glob(filepath.Join(b.dir, "meta*"))
			return len(left) > 0
		})
	})
	load.AwaitMore(20)
	awaitSpread(t, program, "one", "three", "two")
	if failures := load.Failures(); len(failures) > 0 {
		t.Errorf("%d requests have failed while machines were added: %v", len(failures), failures)
	}

	// Its packets vanish, as after a power cut.
	must(t, network.Isolate(firstHost))
	one.Kill()
	stopFirst()
	load.AwaitMore(40)
	c = three.S3(third, local.Key())
	load.Verify(c)
	if got := three.Run("get", "docs/on-loopback", "-"); got != one.read(1, "out") {
		t.Errorf("the object from the time on loopback is %q", got)
	}
	awaitSpread(t, program, "three", "two")

	three.Run("member", "remove", one.Address+":7400")
	awaitRoles(three, "[three] two two")
	load.AwaitMore(20)
	load.Verify(c)
	t.Logf("%d objects; failed requests since the first machine is off: %v", len(load.written()), load.Failures())
}

// openClient opens a client that is told of one metaserver, with a copy of a login.
func openClient(t *testing.T, login, endpoint string) *client.Client {
	t.Helper()
	text, err := os.ReadFile(login)
	must(t, err)
	own := filepath.Join(t.TempDir(), "login.pem")
	must(t, os.WriteFile(own, text, 0o600))
	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{endpoint}, TLS: join.Names(own)})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitRoles waits until the machines of the metaservers are one of these sorted lists. That of a
// non-voter is in brackets, and a metaserver without a label is a dash.
func awaitRoles(m *Machine, wanted ...string) {
	m.t.Helper()
	var roles []string
	if !wait.For(func() bool {
		var members []struct{ Machine, Role string }
		text, _ := m.Try("member", "list", "-o", "json")
		_ = json.Unmarshal([]byte(text), &members)
		roles = nil
		for _, member := range members {
			if member.Machine == "" {
				member.Machine = "-"
			}
			if member.Role != "leader" && member.Role != "voter" {
				member.Machine = "[" + member.Machine + "]"
			}
			roles = append(roles, member.Machine)
		}
		slices.Sort(roles)
		return slices.Contains(wanted, strings.Join(roles, " "))
	}) {
		m.t.Fatalf("the metaservers are %v, not %q", roles, wanted)
	}
}

// awaitSpread waits until every block that is live now has a copy in each of these zones.
func awaitSpread(t *testing.T, c *client.Client, zones ...string) {
	t.Helper()
	var lacking []string
	var err error
	if !wait.For(func() bool {
		var now []string
		if now, err = listLacking(t, c, zones); err != nil {
			return false
		}
		if lacking != nil {
			now = slices.DeleteFunc(now, func(block string) bool { return !slices.Contains(lacking, block) })
		}
		lacking = now
		return len(lacking) == 0
	}) {
		t.Fatalf("%d blocks lack copies: %v; %v", len(lacking), lacking[:min(5, len(lacking))], err)
	}
}

// listLacking returns the live blocks without a trusted copy in one of the zones, each with that zone.
func listLacking(t *testing.T, c *client.Client, zones []string) (lacking []string, err error) {
	// Client.Status would tell the client of the other metaservers, which it has to learn by itself.
	var status pb.ClusterStatus
	if err := c.Ask(t.Context(), protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &status); err != nil {
		return nil, err
	}
	zoneOf := map[uint32]string{}
	for _, n := range status.GetNodes() {
		zoneOf[n.GetNode()] = n.GetZone()
	}
	live := 0
	for q := (&pb.BlockListRequest{}); ; {
		var page pb.BlockListAnswer
		if err := c.Ask(t.Context(), protocol.PathBlockList, q, &page); err != nil {
			return nil, err
		}
		for _, b := range page.GetBlocks() {
			if b.GetPhase() != "live" {
				continue
			}
			live++
			for _, zone := range zones {
				if !slices.ContainsFunc(b.GetCopies(), func(x *pb.BlockCopy) bool { return x.GetTrusted() && zoneOf[x.GetNode()] == zone }) {
					lacking = append(lacking, fmt.Sprintf("%x on %s", b.GetHash(), zone))
				}
			}
		}
		if q.After = page.GetNext(); len(q.After) == 0 {
			break
		}
	}
	if live == 0 {
		t.Fatal("the cluster lists no block")
	}
	return lacking, nil
}
