//go:build scenarios

package server

import (
	"bytes"
	"encoding/base64"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// A stripe has the blocks of two buckets. A key for one of them reads its block through stand-ins, and gets neither
// the other block nor the parity, from which it could compute that block.
func TestAStandInKeepsKeysApart(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m, ctx := NewMachine(t, ashlar, nil), t.Context()
	disks := []string{"a", "b", "c"}
	started := m.Start(disks...)
	operator := openClient(t, filepath.Join(m.Dir, "a", "login.pem"), started.Endpoints[0])
	m.Run("gc", "set", "--code-after", "1s")
	m.Run("resync", "pause", "code")
	contents := map[string][]byte{"mine": randomBytes(100_000), "theirs": randomBytes(100_000)}
	for bucket, content := range contents {
		m.Run("bucket", "create", bucket)
		wait.Until(t, "the code to be accepted", func() bool {
			_, err := m.Try("bucket", "set", bucket, "--code", "2+1")
			return err == nil
		})
		_, err := operator.Put(ctx, bucket, "object", bytes.NewReader(content))
		must(t, err)
	}
	m.Run("resync", "resume", "code")
	mine := protocol.HashOf(contents["mine"])
	filesOf := func(h protocol.Hash) []string {
		name := h.String()
		files, err := filepath.Glob(filepath.Join(m.Dir, "?", "blocks", "data", name[:2], name[2:4], name))
		must(t, err)
		return files
	}
	var stripe client.Stripe
	wait.Until(t, "one file of each block", func() bool {
		block, err := operator.StatBlock(ctx, mine)
		if err != nil || len(block.Stripes) != 1 || len(block.Copies) != 1 {
			return false
		}
		stripe = block.Stripes[0]
		return len(filesOf(mine)) == 1 && len(filesOf(protocol.HashOf(contents["theirs"]))) == 1
	})
	if len(stripe.Pieces) != len(disks) {
		t.Fatalf("the stripe has the pieces %v", stripe.Pieces)
	}
	m.Run("resync", "pause", "rebuild")

	m.Run("key", "create", "--allow", "all:mine", "--save", "mine.key")
	key, err := access.ParseKey(strings.TrimSpace(readFile(t, filepath.Join(m.Dir, "mine.key"))))
	must(t, err)
	m.Run("login", m.JoinWords()[1], "--token", createToken(m, "client"), "--role", "client", "--save", "client.pem")
	login := join.Names(filepath.Join(m.Dir, "client.pem"))
	program, err := client.Open(ctx, client.Config{Endpoints: started.Endpoints, TLS: login, Key: key})
	must(t, err)
	defer func() { _ = program.Close() }()
	var layout pb.Layout
	must(t, program.Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{}, &layout))
	var lookup pb.LookupAnswer
	must(t, program.Ask(ctx, protocol.PathLookup, &pb.LookupRequest{Bucket: "mine", Name: "object"}, &lookup))
	if len(lookup.GetPasses()) != 1 || len(layout.GetNodes()) != len(disks) {
		t.Fatalf("%d passes and %d nodes", len(lookup.GetPasses()), len(layout.GetNodes()))
	}
	if err := program.Ask(ctx, protocol.PathRecipe, &pb.RecipeRequest{Hash: mine[:]}, &pb.RecipeAnswer{}); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a key asks for a recipe: %v", err)
	}

	cluster, err := protocol.ParseID(started.Cluster)
	must(t, err)
	raw := rpc.NewClient(rpc.ClientConfig{Cluster: cluster, Trust: trusttest.Open(t, login), Servers: trust.Block})
	defer raw.Close()
	get := func(node *pb.BlockNode, h protocol.Hash, pass []byte) error {
		var q fasthttp.Request
		q.Header.Set(fasthttp.HeaderAcceptEncoding, "zstd")
		q.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString(pass))
		return raw.Do(ctx, node.GetAddress(), protocol.PathBlocks+"/"+h.String(), &q, &fasthttp.Response{})
	}
	// Each block has a file on one node, and the other nodes would stand in for it.
	for _, node := range layout.GetNodes() {
		for _, piece := range stripe.Pieces {
			for _, pass := range [][]byte{nil, layout.GetPass(), lookup.GetPasses()[0]} {
				if piece.Hash == mine && bytes.Equal(pass, lookup.GetPasses()[0]) {
					wait.Until(t, "the key's own block", func() bool { return get(node, mine, pass) == nil })
				} else if err := get(node, piece.Hash, pass); protocol.KindOf(err) != protocol.Unauthorized {
					t.Errorf("node %d, asked for the %s piece %s: %v", node.GetNode(), piece.Use, piece.Hash.Short(), err)
				}
			}
		}
	}

	must(t, os.Remove(filesOf(mine)[0]))
	r, err := program.Get(ctx, "mine", "object")
	must(t, err)
	defer func() { _ = r.Close() }()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, contents["mine"]) {
		t.Fatalf("without its file, the object came back as %d bytes: %v", len(got), err)
	}
	if files := filesOf(mine); len(files) > 0 {
		t.Errorf("the read did not need a stand-in, or that has stored the block: %v", files)
	}
}
