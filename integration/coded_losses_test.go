//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

// allChoicesTimeout replaces cluster.ScenarioTimeout for all choices of three nodes.
const allChoicesTimeout = time.Hour

var codedKey = s3.OneKey{ID: "coded", Secret: "only for this test"}

// TestAnyThreeNodes reads coded objects while three of twelve nodes are gone with their folders: with today's SDK, and
// with the SDK and the gateway of the last release. The release tier tries all 220 choices. Then three nodes are lost
// for good, the stripes become whole on the other nine, and three of those are lost too.
func TestAnyThreeNodes(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	b := newCodedBed(t, 12)
	// No piece may be rebuilt while its node is gone.
	b.runCommand("node", "settings", "--away-after", allChoicesTimeout.String())
	b.putStripes(3)
	b.putOddObjects()
	stripes := b.awaitCoded().GetSealedStripes()
	b.runCommand("verify", "--read")
	b.runCommand("node", "may-stop", fmt.Sprint(b.nodeID(b.holdersOf(b.contents["0"])[0])))
	gateway := b.startReleasedGateway(released)
	checkAllReads := func() {
		b.checkReads()
		b.checkReleasedReads(released, gateway)
	}

	choices := listChoices(b.shuffleNodes(), 3)
	if tier.Includes(tier.Release) {
		ctx, cancel := context.WithTimeout(t.Context(), allChoicesTimeout)
		defer cancel()
		b.ctx = ctx
	} else {
		choices = choices[:4]
	}
	for _, three := range choices {
		b.setGone(three)
		checkAllReads()
	}
	b.setGone(nil)
	b.awaitCoded()

	gone := b.destroyAny(3)
	checkAllReads()
	b.giveUp(gone...)
	b.awaitCoded()
	b.runCommand("verify", "--read")

	b.giveUp(b.destroyAny(2)...)
	gone = b.destroyAny(1)
	checkAllReads()
	b.giveUp(gone...)
	b.awaitRefusedStop(stripes)
	b.checkNothingRemains(codedBucket)
}

// awaitRefusedStop waits until a node may not stop, because it has a piece of each of these stripes, which can spare none.
func (b *codedBed) awaitRefusedStop(stripes uint64) {
	b.t.Helper()
	id := b.nodeID(b.c.Block[0])
	wait.Within(b.t, b.ctx, "may-stop to name the bucket", func() bool {
		answer, err := b.MayStop(b.ctx, id, 0)
		if answer.GetMayStop() {
			b.t.Fatalf("node %d may stop", id)
		}
		return err == nil && answer.GetAlwaysNeeded() && strings.Contains(answer.GetWhy(), codedBucket) && answer.GetCriticalBlocks() == stripes
	})
}

func (b *codedBed) shuffleNodes() []*cluster.Member {
	nodes := slices.Clone(b.c.Block)
	b.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

func (b *codedBed) destroyAny(count int) (ids []uint32) {
	b.t.Helper()
	for _, m := range b.shuffleNodes()[:count] {
		ids = append(ids, b.destroy(m))
	}
	return ids
}

// listChoices returns all choices of k nodes. Each differs from the one before in one node, which saves restarts.
func listChoices(nodes []*cluster.Member, k int) [][]*cluster.Member {
	if k == 0 || k == len(nodes) {
		return [][]*cluster.Member{slices.Clone(nodes[:k])}
	}
	choices := listChoices(nodes[1:], k)
	for _, others := range slices.Backward(listChoices(nodes[1:], k-1)) {
		choices = append(choices, append(others, nodes[0]))
	}
	return choices
}

// setGone kills these nodes and moves their folders away. First it brings all others back.
func (b *codedBed) setGone(nodes []*cluster.Member) {
	b.t.Helper()
	var back []*cluster.Member
	for _, m := range b.c.Block {
		if !m.Running() && !slices.Contains(nodes, m) {
			if err := errors.Join(os.Rename(m.Data+"-gone", m.Data), m.Start()); err != nil {
				b.t.Fatal(err)
			}
			back = append(back, m)
		}
	}
	b.awaitReady(back)
	var names []string
	for _, m := range nodes {
		if names = append(names, m.Name); m.Running() {
			m.Kill()
			if err := os.Rename(m.Data, m.Data+"-gone"); err != nil {
				b.t.Fatal(err)
			}
		}
	}
	b.t.Logf("gone: %v", names)
}

func (b *codedBed) whileGone(nodes []*cluster.Member, do func()) {
	b.t.Helper()
	b.setGone(nodes)
	do()
	b.setGone(nil)
}

// awaitReady asks the nodes themselves, because the leader may not have missed them yet. /readyz would wait for repairs.
func (b *codedBed) awaitReady(nodes []*cluster.Member) {
	b.t.Helper()
	for _, m := range nodes {
		wait.Within(b.t, b.ctx, m.Name+" to be registered", func() bool { return isRegistered(m) })
	}
}

func isRegistered(m *cluster.Member) bool {
	answer, err := http.Get("http://" + m.Address + "/v1/status")
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	var status struct{ Registered bool }
	return json.NewDecoder(answer.Body).Decode(&status) == nil && status.Registered
}

func answersOK(url string) bool {
	answer, err := http.Get(url)
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

func (b *codedBed) startReleasedGateway(released string) *s3test.Client {
	b.t.Helper()
	m, err := b.c.AddGateway(writeGatewayKey(b.t))
	if err == nil {
		m.Kill()
		err = m.Upgrade(released)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	gateway := &s3test.Client{Endpoint: "http://" + m.Address, Key: codedKey}
	wait.Within(b.t, b.ctx, "the released gateway", func() bool {
		answer, err := gateway.Do(b.ctx, s3test.Request{Method: http.MethodHead, Path: "/" + codedBucket + "/0"})
		return err == nil && answer.Status == http.StatusOK
	})
	return gateway
}

func (b *codedBed) checkReleasedReads(released string, gateway *s3test.Client) {
	b.t.Helper()
	dir := filepath.Join(b.t.TempDir(), "back")
	copyAll := exec.CommandContext(b.ctx, released, "cp", "-r", "ashlar://"+codedBucket, dir, "--endpoints", strings.Join(b.c.Endpoints(), ","))
	if text, err := copyAll.CombinedOutput(); err != nil {
		b.t.Fatalf("the released SDK: %v: %s", err, text)
	}
	for name, want := range b.contents {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, want) {
			b.t.Fatalf("the released SDK reads %s as %d bytes: %v", name, len(got), err)
		}
		answer, err := gateway.Do(b.ctx, s3test.Request{Method: http.MethodGet, Path: "/" + codedBucket + "/" + name})
		if err != nil {
			b.t.Fatalf("the released gateway, for %s: %v", name, err)
		}
		if !bytes.Equal(answer.Body, want) {
			b.t.Fatalf("the released gateway answers %d with %d bytes for %s", answer.Status, len(answer.Body), name)
		}
	}
}

// TestChangeOfCode takes existing objects to another code and back to copies, and reads them after the losses that each
// of these survives.
func TestChangeOfCode(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10)
	b.putStripes(2)
	b.awaitCoded()

	b.runCommand("bucket", "set", codedBucket, "--code", "4+2", "--accept-less-redundancy")
	b.awaitCounters("three stripes of 4+2", func(n *pb.Counters) bool {
		return n.GetSealedStripes() == 3 && n.GetCountedCopies() == 3*6 && b.isSettled(n)
	})
	b.whileGone(b.shuffleNodes()[:2], b.checkReads)

	if _, err := b.sdk.SetBucket(b.ctx, codedBucket, client.BucketChange{Redundancy: new(3)}); err != nil {
		t.Fatal(err)
	}
	b.awaitCounters("three copies, and no stripe", func(n *pb.Counters) bool {
		return n.GetSealedStripes() == 0 && n.GetCountedCopies() == uint64(3*len(b.contents)) && b.isSettled(n)
	})
	b.whileGone(b.shuffleNodes()[:2], b.checkReads)
	b.checkNothingRemains(codedBucket)
}

// TestPieceInAnotherForm changes the frames of a piece, but not its size, version or plain bytes. Only verify --read
// can find that, and then the stripe must become whole again.
func TestPieceInAnotherForm(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10)
	b.putStripes(1)
	b.awaitCoded()
	path := fileOfBlock(b.holdersOf(b.contents["0"])[0], b.contents["0"])
	file, err := os.ReadFile(path)
	if err == nil {
		const descriptor, unusedBit = blockfile.HeaderSize + 4, 1 << 4 // RFC 8878, 3.1.1.1.1
		file[descriptor] ^= unusedBit
		err = os.WriteFile(path, file, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.checkReads()
	b.checkRefused("1 do not match their parity", "verify", "--read")
	b.awaitAccepted("verify", "--read")
	b.awaitCoded()
	b.whileGone(slices.Concat(b.holdersOf(b.contents["1"]), b.holdersOf(b.contents["2"]), b.holdersOf(b.contents["3"])), b.checkReads)
}
