package blockserver

import (
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestChecksumIsThatOfTheFile(t *testing.T) {
	t.Parallel()
	n := startReady(t, func(*Config) {})
	fresh, known := randomBytes(1, 300_000), randomBytes(2, 300_000)
	n.putFrames(known, append(compress(t, known[:100]), compress(t, known[100:])...))
	for _, c := range []struct {
		what, kind       string
		named, sent      []byte
		stored, checksum bool
	}{
		{"a new shard", "raw", fresh, fresh, true, true},
		{"the same again", "raw", fresh, fresh, true, true},
		{"the same in format 1", "data", fresh, fresh, true, true},
		{"other bytes under its hash", "raw", fresh, known, false, false},
		{"a block that the node has in other frames", "raw", known, known, true, false},
		{"parity without a header", "parity", fresh, fresh, false, false},
		{"an unknown kind", "other", fresh, fresh, false, false},
	} {
		a, ack := n.do(http.MethodPut, pathOf(c.named), blockzstd.AppendRaw(nil, c.sent),
			"Content-Encoding", "zstd", "Accept", protocol.TypeProtobuf, protocol.HeaderForm, "1", protocol.HeaderShard, c.kind), &pb.Ack{}
		stored := a.StatusCode == http.StatusCreated && ack.UnmarshalVT(a.body) == nil
		isRaw := parity.IsRawForm(ack.Hash, ack.Form)
		if stored != c.stored || (len(ack.Checksum) > 0) != c.checksum || isRaw != (c.checksum && c.kind == "raw") {
			t.Errorf("%s: %s, %v", c.what, a.Status, ack)
		}
	}
}

func TestParityCheckKeepsTheFormat(t *testing.T) {
	t.Parallel()
	b := newStripeBed(t)
	var hashes []protocol.Hash
	for i := range b.plain {
		b.plain[i] = randomBytes(uint64(100+i), 50_000)
		b.frames[i], hashes = blockzstd.AppendRaw(nil, b.plain[i]), append(hashes, protocol.HashOf(b.plain[i]))
		b.nodes[i].putFrames(b.plain[i], b.frames[i])
	}
	for _, rawForms := range []bool{false, true} {
		o := b.parityOrder()
		s, computed, err := parity.Encode(o.Recipe.Stripe, protocol.Code(b.code), hashes, b.frames, parity.Options{RawForms: rawForms})
		if err != nil {
			t.Fatal(err)
		}
		for i, shard := range o.Recipe.Pieces {
			shard.Form = s.Data[i].Form[:]
		}
		got := b.nodes[0].wantOutcome(o, pb.Outcome_OUTCOME_SURVEYED, 0).GetSurveyed()
		if protocol.Hash(got.Pieces[len(hashes)].Hash) != protocol.HashOf(computed[0]) {
			t.Errorf("with raw forms %v, the node computes other parity than the gateway", rawForms)
		}
	}
}
