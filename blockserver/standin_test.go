package blockserver

import (
	"bytes"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (r *registrar) setRecipes(fn func(*pb.RecipeRequest) (*pb.RecipeAnswer, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recipes = fn
}

// recipeAnswer returns what a metaserver says about block 0 now.
func (b *stripeBed) recipeAnswer() *pb.RecipeAnswer {
	recipe := proto.CloneOf(b.recipe)
	return &pb.RecipeAnswer{Sources: recipe.Pieces[0].Sources, Recipes: []*pb.Recipe{recipe}}
}

// publish makes the metaserver answer with the recipe as it is now, and returns the count of its answers.
func (b *stripeBed) publish() *atomic.Int32 {
	answer, asked := b.recipeAnswer(), new(atomic.Int32)
	b.meta.setRecipes(func(*pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		asked.Add(1)
		return answer, nil
	})
	return asked
}

// read asks a node for block 0 as the SDK does.
func (b *stripeBed) read(n *node, headers ...string) answer {
	b.t.Helper()
	return n.do(http.MethodGet, pathOf(b.plain[0]), nil, slices.Concat([]string{"Accept-Encoding", "zstd", protocol.HeaderCluster, b.meta.cluster.String()}, headers)...)
}

// readUntilSure reads again while the node says busy, which a stalled machine may cause.
func (b *stripeBed) readUntilSure(n *node) (a answer) {
	b.t.Helper()
	wait.Until(b.t, "an answer other than busy", func() bool {
		a = b.read(n)
		return a.kind() != protocol.Busy.String()
	})
	return a
}

func (b *stripeBed) wantRead(n *node) {
	b.t.Helper()
	if a := b.readUntilSure(n); a.StatusCode != http.StatusOK || a.Header.Get("Content-Encoding") != "zstd" || !bytes.Equal(decompress(b.t, a.body), b.plain[0]) {
		b.t.Fatalf("answered %d with %d bytes", a.StatusCode, len(a.body))
	}
	n.wantNoLease()
}

func TestStandInOnlyReads(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(0)
	b.remove(1)
	b.publish()
	for _, n := range b.nodes[2:] {
		acks := n.store.Disks()[0].Acks
		b.wantRead(n)
		if _, err := n.store.Stat(b.hash(0)); protocol.KindOf(err) != protocol.NotFound || n.store.Disks()[0].Acks != acks {
			t.Errorf("the stand-in has stored or claimed something: %v", err)
		}
	}
}

func TestStandInTriesTheCopyFirst(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(0)
	b.nodes[0].putFrames(b.plain[0], b.otherFrames(0))
	b.publish()
	// Only the copy has this form.
	wait.Until(t, "the frames of the copy", func() bool { return bytes.Equal(b.read(b.nodes[1]).body, b.otherFrames(0)) })
}

func TestStandInPassesOverNodesThatHang(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	for position := range stripeParity {
		ln := listen(t) // it never accepts
		t.Cleanup(func() { _ = ln.Close() })
		b.recipe.Pieces[position].Sources = []string{ln.Addr().String()}
	}
	b.publish()
	b.wantRead(b.nodes[2])
}

func TestStandInSaysBusy(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	n := b.nodes[4]
	b.remove(0)
	b.remove(1)
	b.recipe.Pieces[2].Sources = []string{listenAndHangUp(t)}
	b.publish()
	n.wantKind(b.read(n), protocol.Busy)

	// Without a leader, a follower's word does not prove that the block is gone.
	b.meta.setRecipes(func(q *pb.RecipeRequest) (*pb.RecipeAnswer, error) {
		if q.Level == pb.Level_LEVEL_LINEARIZABLE {
			return nil, protocol.Errorf(protocol.Unavailable, "no leader")
		}
		return &pb.RecipeAnswer{}, nil
	})
	n.wantKind(b.read(n), protocol.Busy)
	n.wantNoLease()
}

func TestStandInAsksLeader(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	n := b.nodes[4]
	b.remove(0)
	present, old := b.recipeAnswer(), b.recipeAnswer()
	for _, piece := range old.Recipes[0].Pieces {
		piece.Sources = nil
	}
	for _, stale := range []*pb.RecipeAnswer{{}, old} {
		b.meta.setRecipes(func(q *pb.RecipeRequest) (*pb.RecipeAnswer, error) {
			if q.Level == pb.Level_LEVEL_LINEARIZABLE {
				return present, nil
			}
			return stale, nil
		})
		b.wantRead(n)
	}
	b.remove(1)
	b.remove(2)
	n.wantKind(b.readUntilSure(n), protocol.NotFound)
}

// The client's report of the missing copy starts its repair.
func TestANodeDoesNotStandInForItself(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	b.remove(0)
	b.publish()
	b.nodes[0].wantKind(b.readUntilSure(b.nodes[0]), protocol.NotFound)
}

func TestOnlyTheSDKStartsADecode(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	n, withoutPieces := b.nodes[1], b.addNode()
	asked := b.publish()
	n.wantKind(b.read(n, protocol.HeaderOwnFile, "1"), protocol.NotFound)
	n.wantKind(b.read(n, "Range", "bytes=0-9"), protocol.NotFound)
	n.wantKind(n.do(http.MethodGet, pathOf(b.plain[0]), nil, "Accept-Encoding", "zstd"), protocol.NotFound)
	withoutPieces.wantKind(b.read(withoutPieces), protocol.NotFound)
	withoutPieces.wantOutcome(copyOrder(b.hash(0), 30, n.Addr()), failed, protocol.NotFound)
	move := b.makeOrder(0, n.Addr())
	move.Recipe = nil
	withoutPieces.wantOutcome(move, failed, protocol.NotFound)
	if asked.Load() != 0 {
		t.Errorf("the metaserver was asked for %d recipes", asked.Load())
	}
	// A node that starts now learns of the codes when it registers.
	b.wantRead(b.addNode())
}
