package api

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checksummedStripe returns a stripe that its gateway calls verified. fault is added to its parity.
func checksummedStripe(t *testing.T, keys access.SentKeys, fault byte) *pb.BornStripe {
	frames := [][]byte{bytes.Repeat([]byte{1}, 100), bytes.Repeat([]byte{2}, 100)}
	s, computed, err := parity.Encode(1, 2<<8|1, []protocol.Hash{{1}, {2}}, frames, parity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	computed[0][s.ParitySize()-1] ^= fault
	frames = append(frames, blockzstd.AppendRaw(nil, computed[0]))
	out, c := &pb.BornStripe{Recipe: s.Recipe(computed), Verified: true}, parity.NewChecksummer(keys)
	for i, kind := range []parity.ShardKind{parity.DataShard, parity.DataShard, parity.ParityShard} {
		sum, err := c.Sum(kind, frames[i])
		encrypted, failed := c.Encrypt(sum, protocol.Hash(out.Recipe.Pieces[i].Hash), out.Recipe.Pieces[i].Form)
		if err := errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		out.Claims = append(out.Claims, &pb.Claim{Node: 1, Checksum: encrypted})
	}
	return out
}

func TestLeaderVerifiesParity(t *testing.T) {
	a, k := &API{cfg: Config{Logger: slog.New(slog.DiscardHandler), Now: time.Now}}, access.BlockSecret{2}.Keys(protocol.ID{1}, 5)
	const tries = 30 * fullCheckEvery
	countVerified := func(k *access.BlockKeys, stripe *pb.BornStripe) (n int) {
		for range tries {
			s := proto.CloneOf(stripe)
			if err := a.verifyParity(k, []*pb.BornStripe{s}); err != nil || s.Claims[0].Checksum != nil {
				t.Fatalf("the claim for the log is %v: %v", s.Claims[0], err)
			}
			if s.Verified {
				n++
			}
		}
		return n
	}
	if n := countVerified(k, checksummedStripe(t, k.For(1), 0)); n == tries || n < tries*9/10 {
		t.Errorf("%d of %d stripes are verified; want all but a sample", n, tries)
	}
	if forged := checksummedStripe(t, parity.PublicKeys(), 0); countVerified(k, forged)+countVerified(nil, forged) > 0 {
		t.Error("a cluster with TLS believes the gateway")
	}
	err := a.verifyParity(k, []*pb.BornStripe{checksummedStripe(t, k.For(1), 0), checksummedStripe(t, k.For(1), 1)})
	status := &pb.ClusterStatus{}
	a.refusedParity.addTo(status)
	if protocol.KindOf(err) != protocol.ClaimsRefused || len(protocol.AsError(err).Refused) != 2 || status.WrongParity.GetStripes() != 1 {
		t.Errorf("wrong parity gives %v, and is counted as %v", err, status.WrongParity)
	}
}
