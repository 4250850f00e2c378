package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// allChoicesTimeout replaces cluster.ScenarioTimeout for all choices of three nodes.
const allChoicesTimeout = time.Hour

var codedKey = s3.OneKey{ID: "coded", Secret: "only for this test"}

// TestAnyThreeNodes reads coded objects while three of twelve nodes are down, with today's SDK and with the SDK and the
// gateway of the last release. The release tier tries all 220 choices. Then three nodes are deleted with their
// folders, the stripes become whole on the other nine, and three of those are down.
func TestAnyThreeNodes(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	b := newCodedBed(t, 12)
	b.putStripes(3)
	b.awaitCoded()
	b.runCommand("verify", "--read")
	b.runCommand("node", "may-stop", fmt.Sprint(b.nodeID(b.holdersOf(b.contents["0"])[0])))
	gateway := b.startReleasedGateway(released)
	checkAllReads := func() {
		b.checkReads()
		b.checkReleasedReads(released, gateway)
	}

	choices := b.chooseThree()
	if tier.Includes(tier.Release) {
		ctx, cancel := context.WithTimeout(t.Context(), allChoicesTimeout)
		defer cancel()
		b.ctx = ctx
	} else {
		choices = choices[:3]
	}
	for _, three := range choices {
		b.whileDown(three, checkAllReads)
	}

	var gone []uint32
	for _, m := range b.chooseThree()[0] {
		gone = append(gone, b.destroy(m))
	}
	checkAllReads()
	b.giveUp(gone...)
	b.awaitCoded()
	b.runCommand("verify", "--read")
	b.whileDown(b.chooseThree()[0], checkAllReads)
	b.checkNothingRemains()
}

// chooseThree returns all choices of three nodes, in a random order.
func (b *codedBed) chooseThree() (choices [][]*cluster.Member) {
	for i, first := range b.c.Block {
		for j, second := range b.c.Block[:i] {
			for _, third := range b.c.Block[:j] {
				choices = append(choices, []*cluster.Member{first, second, third})
			}
		}
	}
	b.random.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })
	return choices
}

func (b *codedBed) whileDown(nodes []*cluster.Member, do func()) {
	b.t.Helper()
	var names []string
	for _, m := range nodes {
		names = append(names, m.Name)
	}
	b.t.Logf("down: %v", names)
	killAll(nodes)
	do()
	for _, m := range nodes {
		if err := m.Start(); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := b.c.WaitReady(b.ctx); err != nil {
		b.t.Fatal(err)
	}
	b.awaitReady(nodes)
}

// awaitReady asks the nodes themselves, because the leader may not have missed them yet.
func (b *codedBed) awaitReady(nodes []*cluster.Member) {
	b.t.Helper()
	for _, m := range nodes {
		wait.Within(b.t, b.ctx, m.Name+" to be ready", func() bool { return answersOK("http://" + m.Address + "/readyz") })
	}
}

func answersOK(url string) bool {
	answer, err := http.Get(url)
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

func (b *codedBed) startReleasedGateway(released string) *s3test.Client {
	b.t.Helper()
	keyFile := filepath.Join(b.t.TempDir(), "key")
	if err := os.WriteFile(keyFile, fmt.Appendf(nil, "aws_access_key_id = %s\naws_secret_access_key = %s\n", codedKey.ID, codedKey.Secret), 0o600); err != nil {
		b.t.Fatal(err)
	}
	m, err := b.c.AddGateway(keyFile)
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
	for name, want := range b.contents {
		get := exec.CommandContext(b.ctx, released, "get", codedBucket+"/"+name, "-", "--endpoints", strings.Join(b.c.Endpoints(), ","))
		get.Stderr = b.t.Output()
		if got, err := get.Output(); err != nil || !bytes.Equal(got, want) {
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

	b.runCommand("bucket", "set", codedBucket, "--code", "4+2")
	b.runCommand("bucket", "renew", codedBucket+"/")
	b.awaitCounters("three stripes of 4+2", func(n *pb.Counters) bool {
		return n.GetSealedStripes() == 3 && n.GetCountedCopies() == 3*6 && b.isSettled(n)
	})
	b.whileDown(b.chooseThree()[0][:2], b.checkReads)

	if _, err := b.sdk.SetBucket(b.ctx, codedBucket, client.BucketChange{Redundancy: new(3)}); err != nil {
		t.Fatal(err)
	}
	b.runCommand("bucket", "renew", codedBucket+"/")
	b.awaitCounters("three copies, and no stripe", func(n *pb.Counters) bool {
		return n.GetSealedStripes() == 0 && n.GetCountedCopies() == uint64(3*len(b.contents)) && b.isSettled(n)
	})
	b.whileDown(b.chooseThree()[0][:2], b.checkReads)
	b.checkNothingRemains()
}
