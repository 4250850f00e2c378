package blockserver

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestClaimNamesTheFormOfTheFile, not that of the request: over HTTP and in a direct call, on plain and encrypted disks.
func TestClaimNamesTheFormOfTheFile(t *testing.T) {
	t.Parallel()
	for name, root := range map[string]*atrest.RootKey{"plain": nil, "encrypted": atrest.NewRootKey()} {
		n := startReady(t, func(cfg *Config) { cfg.Keys.Root = root })
		overHTTP := func(plain, frames []byte, headers ...string) *pb.Ack {
			a := n.do(http.MethodPut, pathOf(plain), frames, append(headers, "Content-Encoding", "zstd", "Accept", protocol.TypeProtobuf)...)
			ack := &pb.Ack{}
			if err := ack.UnmarshalVT(a.body); err != nil || a.StatusCode != http.StatusCreated {
				t.Fatal(name, a.Status, err)
			}
			return ack
		}
		if plain := randomBytes(1, 1000); len(overHTTP(plain, compress(t, plain)).GetForm()) > 0 || n.store.HasStripes() {
			t.Errorf("%s: a copy was taken for a piece", name)
		}
		for seed, putPiece := range []func(plain, frames []byte) *pb.Ack{
			func(plain, frames []byte) *pb.Ack { return overHTTP(plain, frames, protocol.HeaderForm, "1") },
			func(plain, frames []byte) *pb.Ack {
				block := directBlock(t, plain)
				block.Frames, block.IsPiece, block.Form = frames, true, protocol.FormOf(frames)
				ack, err := n.local.Put(inprocess.Caller{Cluster: n.store.Cluster()}, block)
				if err != nil {
					t.Fatal(name, err)
				}
				return ack
			},
		} {
			plain := randomBytes(uint64(seed)+2, 200_000)
			first, other := compress(t, plain), append(compress(t, plain[:1000]), compress(t, plain[1000:])...)
			want := protocol.FormOf(first)
			for _, frames := range [][]byte{first, other} {
				if got := putPiece(plain, frames).GetForm(); !bytes.Equal(got, want[:]) {
					t.Errorf("%s, way %d: the form is %x, and that of the file %x", name, seed, got, want)
				}
			}
			if !n.store.HasStripes() {
				t.Errorf("%s: the node has a piece, and is no stand-in", name)
			}
		}
	}
}
