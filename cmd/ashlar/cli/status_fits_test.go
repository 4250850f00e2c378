package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver"
)

// TestWhatFitsOnFewNodes: the cluster asks for three copies, and a write needs two.
func TestWhatFitsOnFewNodes(t *testing.T) {
	t.Parallel()
	meta := servers.StartMeta(t, metaserver.Config{Dir: t.TempDir(), Bootstrap: true})
	t.Cleanup(func() { servers.Close(t, meta) })
	for nodes, want := range []string{"fits      not known", "fits      not known", "more with 2 copies, until node", "more with 3 copies, until node"} {
		if nodes > 0 {
			block := servers.StartBlock(t, meta, store.Dir{Path: t.TempDir()})
			t.Cleanup(func() { servers.Close(t, block) })
		}
		wait.Until(t, "the leader knows the disks", func() bool {
			var s report.Status
			_, stdout, _ := runCommand(t, nil, "status", "-o", "json", "--endpoints", meta.ClientAddr())
			return json.Unmarshal([]byte(stdout), &s) == nil && len(s.Blockservers) == nodes &&
				!slices.ContainsFunc(s.Blockservers, func(b report.Blockserver) bool { return !b.Reachable })
		})
		wait.Until(t, fmt.Sprintf("with %d nodes, status says %q", nodes, want), func() bool {
			_, stdout, _ := runCommand(t, nil, "status", "--endpoints", meta.ClientAddr())
			return strings.Contains(stdout, want)
		})
	}
}

// TestWhatFitsDoesFit fills a cluster whose small zone holds one of two copies. A plain division would promise four times as much.
func TestWhatFitsDoesFit(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	meta := servers.StartMeta(t, metaserver.Config{Dir: t.TempDir(), Bootstrap: true, Redundancy: 2})
	t.Cleanup(func() { servers.Close(t, meta) })
	var nodes []*blockserver.Server
	for _, n := range []struct {
		zone string
		mib  uint64
	}{{"large", 100}, {"large", 40}, {"small", 20}} {
		s, err := blockserver.Start(t.Context(), blockserver.Config{
			Listen: "127.0.0.1:0", Metaservers: []string{meta.ClientAddr()}, Zone: n.zone, Logger: servers.Logger(t),
			Data: []store.Dir{{Path: t.TempDir(), Capacity: n.mib << 20}},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { servers.Close(t, s) })
		<-s.Ready()
		nodes = append(nodes, s)
	}
	small := nodes[2]
	var s report.Status
	awaitFit := func(what string, isRight func(report.Fit) bool) report.Fit {
		wait.Until(t, what, func() bool {
			_, stdout, _ := runCommand(t, nil, "status", "-o", "json", "--endpoints", meta.ClientAddr())
			s = report.Status{}
			return json.Unmarshal([]byte(stdout), &s) == nil && s.FreeSpace != nil && isRight(s.FreeSpace.Fits[0])
		})
		return s.FreeSpace.Fits[0]
	}
	promised := awaitFit("the small node is the limit", func(f report.Fit) bool { return f.FirstFullNode == small.Status().GetNode() })
	if promised.Copies != 2 || s.FreeSpace.RawBytes < 150<<20 || s.FreeSpace.RawBytes > 160<<20 {
		t.Fatalf("%+v", s.FreeSpace)
	}

	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const size = 256 << 10
	var stored uint64
	for ; !small.Status().GetDisks()[0].GetFull() && stored < 2*promised.Bytes; stored += size {
		if _, err := c.Put(t.Context(), "docs", fmt.Sprint(stored), bytes.NewReader(securerandom.Bytes(size))); err != nil {
			t.Log(err)
			break
		}
	}
	if math.Abs(float64(stored)/float64(promised.Bytes)-1) > 0.03 {
		t.Errorf("status promised %d bytes, and the first node is full after %d", promised.Bytes, stored)
	}
	awaitFit("nothing fits", func(f report.Fit) bool { return f.Bytes == 0 })
	if _, stdout, _ := runCommand(t, nil, "status", "--endpoints", meta.ClientAddr()); !strings.Contains(stdout, "0 B more with 2 copies, until node 3 is full\n") ||
		!strings.Contains(stdout, "0 B by deduplication and 0 B by compression") {
		t.Error(stdout)
	}
}
