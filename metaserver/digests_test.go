package metaserver_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestDigestsAreCompared(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, func(cfg *metaserver.Config) {
		cfg.Timing = dispatch.Timing{DigestTick: 10 * time.Millisecond, DigestEvery: 10}
	})
	s := g.openSession()
	for i := range 30 {
		g.mustCall(protocol.PathCommit, s.inlineCommit("same", fmt.Append(nil, i)), &pb.CommitAnswer{})
	}
	wait.Until(g.t, "digests were compared", func() bool { return hasComparedDigests(t, g.leader()) })
	g.checkNoneFailed(t)
}

// checkNoneFailed checks that no running server has failed.
func (g *group) checkNoneFailed(t *testing.T) {
	t.Helper()
	for i, server := range g.servers {
		if server != nil && server.Status().Fatal != "" {
			t.Errorf("server %d: %s", i, server.Status().Fatal)
		}
	}
}

// hasComparedDigests reports whether a server has led a comparison of digests.
func hasComparedDigests(t *testing.T, server *metaserver.Server) bool {
	t.Helper()
	_, body := curl(t, "GET", "http://"+server.AdminAddr()+"/metrics", "", "")
	return strings.Contains(body, "\nashlar_meta_digests_compared_total ") && !strings.Contains(body, "\nashlar_meta_digests_compared_total 0\n")
}

// spoilState changes the state of the stopped server i, so that it differs from the
// others', and raises its version by ahead.
func (g *group) spoilState(i int, ahead uint64) {
	g.t.Helper()
	p, row := g.openState(i)
	defer p.Close()
	before, err := row.MarshalVT()
	if err != nil {
		g.t.Fatal(err)
	}
	row.Digest[0] ^= 1
	row.Counter += ahead
	after, err := row.MarshalVT()
	if err != nil {
		g.t.Fatal(err)
	}
	var change []state.Mutation
	if err := p.Scan(nil, nil, func(key, value []byte) bool {
		if bytes.Equal(value, before) {
			change = append(change, state.Mutation{Key: bytes.Clone(key), Value: after})
		}
		return true
	}); err != nil || len(change) != 1 {
		g.t.Fatalf("%d rows are the cluster's, %v", len(change), err)
	}
	if err := p.Write(change); err != nil {
		g.t.Fatal(err)
	}
	if err := p.Sync(); err != nil {
		g.t.Fatal(err)
	}
}

// openState opens the state of the stopped server i, and returns its cluster row with it.
func (g *group) openState(i int) (*table.Pebble, *record.Cluster) {
	g.t.Helper()
	below := filepath.Join(g.configs[i].Dir, "replica", "state")
	current, err := os.ReadFile(filepath.Join(below, "CURRENT"))
	if err != nil {
		g.t.Fatal(err)
	}
	p, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(below, strings.TrimSpace(string(current)))})
	if err != nil {
		g.t.Fatal(err)
	}
	row, err := state.ClusterRow(p)
	if err != nil {
		g.t.Fatal(err)
	}
	return p, row
}

// stopWithoutBacklog stops server i when its state has every entry of its log. An entry that
// it applies only after its next start may tell it what a majority had agreed on before.
func (g *group) stopWithoutBacklog(i int) {
	g.t.Helper()
	wait.Until(g.t, "a stop without a backlog", func() bool {
		if g.servers[i] == nil {
			g.start(i)
		}
		if s := g.servers[i].Status(); s.AppliedIndex == 0 || s.AppliedIndex != s.LastLog {
			return false
		}
		g.stop(i)
		log, err := logstore.Open(logstore.Config{Path: filepath.Join(g.configs[i].Dir, "replica", "raft.db")})
		if err != nil {
			g.t.Fatal(err)
		}
		defer log.Close()
		last, err := log.LastIndex()
		if err != nil {
			g.t.Fatal(err)
		}
		p, row := g.openState(i)
		defer p.Close()
		return row.AppliedIndex == last
	})
}

// makeLeader makes server i the leader, unless the server stops first.
func (g *group) makeLeader(t *testing.T, i int) {
	t.Helper()
	wait.Until(g.t, fmt.Sprint("server ", i, " leads"), func() bool {
		if g.servers[i].IsLeader() || g.servers[i].Status().Fatal != "" {
			return true
		}
		_ = g.callLeader(protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: g.servers[i].ID()}, &pb.MemberTransferAnswer{})
		return false
	})
}

// awaitComparedDigests waits until digests were compared.
func (g *group) awaitComparedDigests(t *testing.T) {
	t.Helper()
	wait.Until(g.t, "the first mark", func() bool {
		return slices.ContainsFunc(g.servers, func(server *metaserver.Server) bool { return hasComparedDigests(t, server) })
	})
}

// A replica whose state differs from the majority's stops, whether it leads or not. The
// others go on.
func TestTheOddReplicaStops(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for _, tc := range []struct {
		leads bool
		ahead uint64
	}{{true, 0}, {false, 0}, {true, 1}, {false, 1}} {
		leads := tc.leads
		t.Run(fmt.Sprintf("leads=%v,ahead=%d", leads, tc.ahead), func(t *testing.T) {
			t.Parallel()
			// The first digest mark comes at once, the next after 40 versions.
			g := startGroup(t, 3, func(cfg *metaserver.Config) {
				cfg.Timing = dispatch.Timing{DigestTick: 10 * time.Millisecond, DigestEvery: 40}
			})
			g.awaitComparedDigests(t)
			const odd = 1
			g.stop(odd)
			g.spoilState(odd, tc.ahead)
			g.start(odd)
			g.waitReady()
			if leads {
				g.makeLeader(t, odd)
			} else {
				g.makeLeader(t, 0)
			}
			s, n := g.openSession(), 0
			wait.Until(g.t, "the odd one has stopped", func() bool {
				// What a leader with a wrong state has answered may not hold with the next
				// leader, so errors do not count here.
				_ = g.callLeader(protocol.PathCommit, s.inlineCommit(fmt.Sprint("key", n), []byte("value")), &pb.CommitAnswer{})
				n++
				return g.servers[odd].Status().Fatal != ""
			})
			g.stop(odd)
			g.start(odd)
			wait.Until(g.t, "it stops again, at the same entry", func() bool { return g.servers[odd].Status().Fatal != "" })
			g.stop(odd)
			g.mustCall(protocol.PathCommit, g.openSession().inlineCommit("after", []byte("value")), &pb.CommitAnswer{})
			g.checkNoneFailed(t)
		})
	}
}

// One of three replicas is down, and the states of the other two differ. The leader stops,
// whichever of the two it is, and writes no verdict to the log. When the third replica is
// back, there is a majority.
func TestNobodyGuessesWhichIsRight(t *testing.T) {
	t.Parallel()
	const odd, down = 1, 2
	g := startGroup(t, 3, func(cfg *metaserver.Config) {
		cfg.Timing = dispatch.Timing{DigestTick: 10 * time.Millisecond, DigestEvery: 1, AgreeWithin: 300 * time.Millisecond}
	})
	g.awaitComparedDigests(t)
	g.stop(down)
	g.stopWithoutBacklog(odd)
	g.spoilState(odd, 1)
	g.start(odd)
	said := func(i int, what string) bool {
		return g.servers[i] != nil && strings.Contains(g.servers[i].Status().Fatal, what)
	}
	// moves changes the version of the state, if there is a leader.
	keep := uint64(0)
	moves := func() {
		keep++
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, server := range g.servers {
			if server != nil && server.IsLeader() {
				_ = g.client.Call(ctx, server.ClientAddr(), protocol.PathBucketSet, &pb.BucketSetRequest{Bucket: "bucket", TrashKeepMs: &keep}, &pb.BucketSetAnswer{})
			}
		}
	}
	for range 2 {
		again := -1
		wait.Until(g.t, "the leader ends", func() bool {
			moves()
			for _, i := range []int{0, odd} {
				if said(i, "differs from the majority's") {
					t.Fatalf("server %d is told who is right by nobody: %s", i, g.servers[i].Status().Fatal)
				}
				if said(i, "no majority agrees") {
					again = i
				}
			}
			return again >= 0
		})
		g.stop(again)
		g.start(again)
	}
	g.start(down)
	wait.Until(g.t, "the odd one has stopped", func() bool {
		moves()
		for i := range g.servers {
			if said(i, "no majority agrees") {
				g.stop(i)
				g.start(i)
			}
		}
		return said(odd, "differs from the majority's")
	})
	g.stop(odd)
	g.mustCall(protocol.PathCommit, g.openSession().inlineCommit("after", []byte("value")), &pb.CommitAnswer{})
	g.checkNoneFailed(t)
}
