//go:build scenarios

package integration_test

import (
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (b *writesBed) awaitParityFormat2() {
	wait.Within(b.t, b.ctx, "parity format 2", func() bool {
		var l pb.Layout
		return b.sdk.Ask(b.ctx, protocol.PathLayout, &pb.LayoutRequest{Stripes: true}, &l) == nil && l.ParityFormat == parity.RawFormat
	})
}

// TestVerifiedStripesOfFormat2 follows such stripes through their commit, a rebuild and a change of the code.
func TestVerifiedStripesOfFormat2(t *testing.T) {
	tier.Need(t, tier.Full)
	const twoOne, stripes, blockSize = protocol.Code(2<<8 | 1), 12, 256 << 10
	for name, secrets := range map[string]string{"plain": "", "encrypted": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			b := newWritesBed(t, twoOne, cluster.Config{Blockservers: 5, Secrets: secrets})
			b.awaitParityFormat2()
			b.connect(t, b.ctx, b.c) // The first client may have cached a layout without the format.
			b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassSeal})
			content := randomBytes(b.random, stripes*twoOne.Data()*blockSize)
			b.put(codedBucket, "a", content, client.WithBlockSize(blockSize))
			n := b.awaitCounters("the stripes", func(n *pb.Counters) bool { return n.GetSealedStripes()+n.GetBornStripes() == stripes })
			if n.GetSealedStripes() < stripes/2 {
				t.Fatalf("the commit has sealed %d of %d stripes", n.GetSealedStripes(), stripes)
			}
			var info pb.BlockInfoAnswer
			first := protocol.HashOf(content[:blockSize])
			err := b.sdk.Ask(b.ctx, protocol.PathBlockInfo, &pb.BlockInfoRequest{Hash: first[:]}, &info)
			if err != nil || len(info.Stripes) != 1 || len(info.Stripes[0].Pieces[0].RawForm) == 0 {
				t.Fatalf("the block is not in a stripe of format 2: %v, %v", &info, err)
			}
			b.setWork(&pb.WorkSetRequest{Resume: 1<<state.ClassSeal | 1<<state.ClassCode})
			isWhole := func(n *pb.Counters) bool { return n.GetSealedStripes() == stripes && len(n.GetStripesByLack()) == 1 }
			b.awaitCounters("the sampled parity checks", isWhole)

			lost := b.destroyAny(1)[0]
			b.checkReads()
			b.giveUp(lost)
			b.awaitCounters("the rebuild", isWhole)
			b.runCommand("verify", "--read")

			setCode(t, b.ctx, b.sdk, codedBucket, 3<<8|1)
			b.awaitCounters("the new code", func(n *pb.Counters) bool {
				return n.GetSealedStripes() > 0 && n.GetSealedStripes() <= stripes*2/3 && b.isSettled(n)
			})
			b.checkReads()
			checkNoDrift(t, b.ctx, b.c)
		})
	}
}
