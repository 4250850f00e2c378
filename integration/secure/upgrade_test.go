//go:build scenarios

package secure_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TestUpgrade: an open cluster of the last release is upgraded server by server, goes back, and is upgraded again, while
// clients write and read. No operation fails, and everything from before can be read. After finalization, the released
// command refuses the folder of a metaserver, and changes nothing in it.
func TestUpgrade(t *testing.T) {
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	ctx := begin(t)
	old := cluster.BuildReleased(t, ctx, cluster.LastRelease)
	c, err := cluster.Start(ctx, cluster.Config{Binary: old, Dir: t.TempDir(), Machines: true})
	if err != nil {
		t.Fatal(err)
	}
	c.StopAfter(t)
	before := map[string]string{"inline": "a few bytes", "one block": strings.Repeat("some text ", 20_000), "many blocks": strings.Repeat("a long text ", 500_000)}
	write(t, ctx, c, before)

	end := load(t, ctx, client.Config{Endpoints: c.Endpoints()})
	for _, program := range []string{binary, old, binary} {
		for _, m := range inOrder(t, ctx, c) {
			wait.Within(t, ctx, m.Name+" to be allowed to stop", func() bool { return mayStop(ctx, c, m) })
			if err := m.Stop(); err != nil {
				t.Fatalf("%s: %v: %s", m.Name, err, m.LogTail())
			}
			if err := m.Upgrade(program); err != nil {
				t.Fatal(err)
			}
			wait.Within(t, ctx, m.Name+" to be back", func() bool { return isReady(ctx, m) && isWhole(ctx, c, trust.Files{}) })
		}
	}
	if err := c.FinalizeUpgrade(ctx); err != nil {
		t.Fatal(err)
	}
	end()
	read(t, ctx, client.Config{Endpoints: c.Endpoints()}, before)

	m := c.Meta[0]
	if err := m.Stop(); err != nil {
		t.Fatalf("%s: %v: %s", m.Name, err, m.LogTail())
	}
	refuseReleased(t, ctx, old, m, fmt.Sprintf("ashlar-meta.json has format %d", state.FeatureLevel))
}

// TestFollowTheUpgradePage upgrades a deployed cluster of the last release, while a program writes and reads with its
// key. No operation fails, and the cluster reaches today's feature level.
func TestFollowTheUpgradePage(t *testing.T) {
	s := newSite(t)
	p := deployBinary(s, cluster.BuildReleased(t, s.ctx, cluster.LastRelease))
	page := p.open("operate/upgrade")
	kept := p.putMany("kept", 5)
	awaitNote := func(part string, wanted bool) {
		t.Helper()
		p.await(fmt.Sprintf("doctor to have %q: %v", part, wanted), func() bool {
			out, err := p.try("you$", "ashlar doctor")
			return err == nil && strings.Contains(out, part) == wanted
		})
	}
	page.follow("Back up the metadata")
	end := load(t, p.ctx, p.config("app", allEndpoints))
	p.installOnMetaservers(page, binary)
	awaitNote("an earlier release still runs on blockserver", true)
	p.installOnBlockservers(page, binary)
	p.awaitWhole()
	awaitNote("ashlar cluster upgrade finalize", true)
	page.follow("Hold the upgrade")
	page.follow("Finalize the upgrade")
	end()
	p.await("today's feature level", func() bool { return p.status().GetFeatureLevel() == state.FeatureLevel })
	awaitNote("finish the upgrade", false)
	p.checkReadsBack("kept", kept)
}

// installOnHost types the commands of the page for its example on another host, with program as the new binary.
func (p *production) installOnHost(page guide, program, heading, example, name string) {
	p.t.Helper()
	p.must(name+"#", "mkdir -p bin && ln -sf "+program+" bin/ashlar")
	p.follow(strings.NewReplacer(example, name, p.host(example).address, p.host(name).address).Replace(page.blocks(heading, 1)[0]))
}

func (p *production) installOnMetaservers(page guide, program string) {
	p.t.Helper()
	leader := ""
	p.await("a leader", func() bool {
		for _, m := range p.status().GetMembers() {
			for _, name := range metaHosts {
				if m.GetLeader() && m.GetClientAddress() == p.at(p.host(name).address+":7400") {
					leader = name
				}
			}
		}
		return leader != ""
	})
	for _, name := range append(slices.DeleteFunc(slices.Clone(metaHosts), func(name string) bool { return name == leader }), leader) {
		p.installOnHost(page, program, "Upgrade the metaservers", "host2", name)
	}
}

func (p *production) installOnBlockservers(page guide, program string) {
	p.t.Helper()
	for _, name := range blockHosts {
		p.awaitNode("the number of the node", p.host(name).address, func(n *pb.BlockNode) bool {
			p.words["NODE"] = fmt.Sprint(n.GetNode())
			return true
		})
		p.installOnHost(page, program, "Upgrade the blockservers", "host4", name)
	}
}

// isReady asks a server as the page says, but without TLS.
func isReady(ctx context.Context, m *cluster.Member) bool {
	path := "/readyz"
	if strings.HasPrefix(m.Name, "gateway") {
		path = "/minio/health/ready"
	}
	return exec.CommandContext(ctx, "curl", "-fs", "--noproxy", "*", "http://"+cmp.Or(m.Admin, m.Address)+path).Run() == nil
}

// inOrder returns the servers in the order of the page: metaservers first, and of these the leader last.
func inOrder(t *testing.T, ctx context.Context, c *cluster.Cluster) (out []*cluster.Member) {
	t.Helper()
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Meta {
		if m != leader {
			out = append(out, m)
		}
	}
	return append(append(out, leader), c.Block...)
}

// mayStop asks as the page says before a blockserver is stopped.
func mayStop(ctx context.Context, c *cluster.Cluster, m *cluster.Member) bool {
	if slices.Contains(c.Meta, m) {
		return true
	}
	sdk, err := c.Client(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = sdk.Close() }()
	status, err := sdk.Status(ctx)
	if err != nil {
		return false
	}
	at := slices.IndexFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return n.GetAddress() == m.Address })
	if at < 0 {
		return false
	}
	return exec.CommandContext(ctx, binary, "--endpoints", strings.Join(c.Endpoints(), ","), "node", "may-stop", fmt.Sprint(status.GetNodes()[at].GetNode())).Run() == nil
}

func write(t *testing.T, ctx context.Context, c *cluster.Cluster, objects map[string]string) {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	for name, content := range objects {
		if _, err := sdk.Put(ctx, "docs", name, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
}

func read(t *testing.T, ctx context.Context, cfg client.Config, objects map[string]string) {
	t.Helper()
	sdk, err := client.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	for name, content := range objects {
		r, err := sdk.Get(ctx, "docs", name)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil || string(got) != content {
			t.Errorf("%s has %d bytes, not %d: %v", name, len(got), len(content), err)
		}
	}
}

// refuseReleased starts the released command on the folder of a server that has stopped. It must end with an error that
// names the cause, and leave the folder as it was.
func refuseReleased(t *testing.T, ctx context.Context, old string, m *cluster.Member, cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	before := sumFolder(t, m.Data)
	out, err := m.Command(ctx, old).CombinedOutput()
	if err == nil || ctx.Err() != nil || !strings.Contains(string(out), cause) {
		t.Errorf("the released command on the folder of %s: %v: %s", m.Name, err, out)
	}
	if after := sumFolder(t, m.Data); !maps.Equal(before, after) {
		for name := range after {
			if before[name] != after[name] {
				t.Errorf("the released command has changed %s", name)
			}
		}
		for name := range before {
			if after[name] == "" {
				t.Errorf("the released command has deleted %s", name)
			}
		}
	}
}

// sumFolder returns the hash of each file below dir.
func sumFolder(t *testing.T, dir string) map[string]string {
	t.Helper()
	sums := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		sums[path] = fmt.Sprintf("%x", sha256.Sum256(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}
