//go:build scenarios

package integration_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// copiesOf is how many copies each bucket of the scenario asks for. The cluster's default
// is 3.
var copiesOf = map[string]int{"single": 1, "usual": 3, "sure": 5}

// each is how many objects of each kind the scenario puts into a bucket.
const each = 15

// shelf has the objects that exist, by bucket and name. Each object has one block.
type shelf struct {
	*operator
	sdk      *client.Client
	contents map[string]map[string][]byte
}

// putObjects creates random contents and stores each one in all the named buckets.
func (s *shelf) putObjects(random *rand.Rand, kind string, buckets ...string) {
	s.t.Helper()
	for i := range each {
		content := randomBytes(random, 5000+random.IntN(12_000))
		for _, bucket := range buckets {
			name := fmt.Sprintf("%s/%02d", kind, i)
			if _, err := s.sdk.Put(s.ctx, bucket, name, bytes.NewReader(content)); err != nil {
				s.t.Fatalf("put %s/%s: %v", bucket, name, err)
			}
			s.contents[bucket][name] = content
		}
	}
}

// deleteObjects deletes the objects of one kind in a bucket.
func (s *shelf) deleteObjects(bucket, kind string) {
	s.t.Helper()
	for name := range s.contents[bucket] {
		if strings.HasPrefix(name, kind+"/") {
			if err := s.sdk.Delete(s.ctx, bucket, name); err != nil {
				s.t.Fatalf("delete %s/%s: %v", bucket, name, err)
			}
			delete(s.contents[bucket], name)
		}
	}
}

// copiesWanted returns how many copies each block should have: the highest number that any
// bucket with this content asks for.
func (s *shelf) copiesWanted() map[protocol.Hash]int {
	out := map[protocol.Hash]int{}
	for bucket, objects := range s.contents {
		for _, content := range objects {
			h := protocol.HashOf(content)
			out[h] = max(out[h], copiesOf[bucket])
		}
	}
	return out
}

// hasBlock reports whether a node has a file of the block.
func (s *shelf) hasBlock(m *cluster.Member, h protocol.Hash) bool {
	digits := h.String()
	_, err := os.Stat(filepath.Join(m.Data, "data", digits[:2], digits[2:4], digits))
	return err == nil
}

// awaitExactCopies waits until each block has exactly the right number of copies on the
// running nodes, or one on each if there are too few nodes. No other files may exist.
func (s *shelf) awaitExactCopies(what string) {
	s.t.Helper()
	wanted := s.copiesWanted()
	var last string
	defer func() {
		if last != "" {
			s.t.Logf("at last: %s", last)
		}
	}()
	wait.Within(s.t, s.ctx, what, func() bool {
		last = s.findInexactCopies(wanted)
		return last == ""
	})
	s.t.Logf("%s: %d blocks", what, len(wanted))
}

func (s *shelf) findInexactCopies(wanted map[protocol.Hash]int) string {
	running, files, sum := 0, 0, 0
	for _, m := range s.c.Block {
		if m.Running() {
			running++
			files += countMemberFiles(s.t, m)
		}
	}
	for h, n := range wanted {
		found := 0
		for _, m := range s.c.Block {
			if m.Running() && s.hasBlock(m, h) {
				found++
			}
		}
		if found != min(n, running) {
			return fmt.Sprintf("block %s has %d files, not %d", h.Short(), found, min(n, running))
		}
		sum += found
	}
	if files != sum {
		return fmt.Sprintf("the nodes have %d files, %d of them copies", files, sum)
	}
	return ""
}

// checkObjects reads all objects except those with a lost block.
func (s *shelf) checkObjects(lost map[protocol.Hash]bool) {
	s.t.Helper()
	for bucket, objects := range s.contents {
		kept := map[string][]byte{}
		for name, content := range objects {
			if !lost[protocol.HashOf(content)] {
				kept[name] = content
			}
		}
		checkReadsBack(s.t, s.ctx, s.sdk, bucket, kept)
	}
}

// TestRedundancyPerBucket: three buckets ask for one, three and five copies. They share
// some contents and have others of their own. Each block has exactly as many copies as the
// most demanding of its objects asks for: after puts, after deletes, after the loss of a
// node, and after a new node has joined. The lost node can be removed only if the operator
// accepts the loss of the blocks whose only copy it had.
func TestRedundancyPerBucket(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 5))
	c, ctx := startCluster(t, cluster.Config{Blockservers: 5})
	s := &shelf{newOperator(t, ctx, c), openClient(t, ctx, c), map[string]map[string][]byte{"single": {}, "usual": {}, "sure": {}}}
	defer func() { _ = s.sdk.Close() }()
	s.runCommand("gc", "set", "--grace", "0s")
	s.runCommand("node", "settings", "--down-after", "1s", "--away-after", "2s")
	s.runCommand("bucket", "create", "single", "--copies", "1")
	if text := s.runCommand("bucket", "create", "sure", "--copies", "5"); contains(text, "warning") {
		t.Errorf("five nodes are enough, but: %s", text)
	}

	s.putObjects(random, "own", "single")
	s.awaitExactCopies("one copy each, wherever a write that met a slow node has left more")
	s.putObjects(random, "own", "usual")
	s.putObjects(random, "own", "sure")
	s.putObjects(random, "two", "single", "sure")
	s.putObjects(random, "all", "single", "usual", "sure")
	s.awaitExactCopies("as many copies as the most demanding asks for")
	s.checkObjects(nil)
	shared := protocol.HashOf(s.contents["single"]["all/00"]).String()
	if text := s.runCommand("explain", shared); !contains(text, "5 wanted: 1 reference asks for 1, 1 for 5, 1 for the cluster's") {
		t.Errorf("explain says: %s", text)
	}

	s.deleteObjects("sure", "two")
	s.deleteObjects("sure", "all")
	s.awaitExactCopies("fewer copies once the most demanding is gone")
	s.checkObjects(nil)
	s.awaitAllPlaced()

	s.loseNode()
	s.addNode(c)
	s.awaitExactCopies("five copies again")
	s.awaitAllPlaced()
	s.checkObjects(nil)
	checkNoDrift(t, ctx, c)
}

// findLoneCopies returns the node that has the only copy of the most blocks, and these
// blocks.
func (s *shelf) findLoneCopies() (worst *cluster.Member, lost map[protocol.Hash]bool) {
	for _, m := range s.c.Block {
		only := map[protocol.Hash]bool{}
		for h, n := range s.copiesWanted() {
			if n == 1 && s.hasBlock(m, h) {
				only[h] = true
			}
		}
		if worst == nil || len(only) > len(lost) {
			worst, lost = m, only
		}
	}
	return worst, lost
}

// loseNode kills a node for good. The node had the only copy of some blocks, so the
// cluster removes it only if the loss is accepted. All other objects can still be read.
func (s *shelf) loseNode() {
	s.t.Helper()
	m, lost := s.findLoneCopies()
	id := s.nodeID(m)
	s.t.Logf("%s is lost, with the only copy of %d blocks", m.Name, len(lost))
	m.Kill()
	s.awaitState(m, pb.NodeState_NODE_STATE_DOWN)
	s.checkObjects(lost)
	want := fmt.Sprintf("%d referenced blocks would keep", len(lost))
	if err := s.Remove(s.ctx, id, false); protocol.KindOf(err) != protocol.PreconditionFailed || !contains(err.Error(), want) {
		s.t.Errorf("the removal is not refused for %d blocks: %v", len(lost), err)
	}
	text, err := s.c.Command(s.ctx, "node", "remove", fmt.Sprint(id)).CombinedOutput()
	if err == nil || !contains(string(text), want) {
		s.t.Errorf("node remove says %v: %s", err, text)
	}
	s.runCommand("node", "remove", fmt.Sprint(id), "--accept-loss")
	s.checkObjects(lost)
	for bucket, objects := range s.contents {
		for name, content := range objects {
			if lost[protocol.HashOf(content)] {
				s.awaitLost(bucket, name)
				delete(objects, name)
			}
		}
	}
	s.awaitExactCopies("as many copies as there are nodes")
	s.checkObjects(nil)
}

// awaitLost reads a lost object until the error is DataLost, and deletes it. Before that
// the error is Unavailable, because the metadata still mentions the removed node, which
// does not answer.
func (s *shelf) awaitLost(bucket, name string) {
	s.t.Helper()
	wait.Within(s.t, s.ctx, "word that "+name+" is lost", func() bool {
		r, err := s.sdk.Get(s.ctx, bucket, name)
		if err == nil {
			_, err = readAll(r)
		}
		kind := protocol.KindOf(err)
		if kind != protocol.DataLost && kind != protocol.Unavailable {
			s.t.Fatalf("%s/%s had its only copy on a node that is gone, and reads as %v", bucket, name, err)
		}
		return kind == protocol.DataLost
	})
	if err := s.sdk.Delete(s.ctx, bucket, name); err != nil {
		s.t.Fatal(err)
	}
}

// addNode starts a new node, and waits until it is in the layout.
func (s *shelf) addNode(c *cluster.Cluster) {
	s.t.Helper()
	m, err := c.AddBlockserver()
	if err != nil {
		s.t.Fatal(err)
	}
	s.awaitState(m, pb.NodeState_NODE_STATE_UP)
}
