package movein

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// cancelingLog ends the coding as soon as the move announces it, so that the blocks go on waiting.
type cancelingLog struct{ cancel context.CancelFunc }

func (l cancelingLog) Write(line []byte) (int, error) {
	l.cancel()
	return len(line), nil
}

func TestCodingBeginsWhileItStillHasSpace(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	code, err := protocol.NewCode(2, 1)
	must(t, err)
	_, err = c.CreateBucket(t.Context(), "docs", client.BucketChange{Code: &code})
	must(t, err)
	content := make([]byte, 2*protocol.MinCodedSize)
	_, _ = rand.Read(content)
	_, err = c.Put(t.Context(), "docs", "small", bytes.NewReader(content))
	must(t, err)
	var waiting int64
	wait.Until(t, "the block waits for a stripe", func() bool {
		status, err := c.Status(t.Context())
		waiting = int64(status.GetCounters().GetWaitingStoredBytes())
		return err == nil && waiting > 0
	})

	// A folder that cannot be measured has a constant free space. The number of copies sets the block's share of it.
	mover := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: []string{filepath.Join(os.DevNull, "drive")}}}}
	for percent, want := range map[int64]bool{40: false, 60: true} {
		ctx, cancel := context.WithCancel(t.Context())
		log := slog.New(slog.NewTextHandler(cancelingLog{cancel}, nil))
		b := &batcher{run: &run{Mover: mover, client: c, log: log, record: &record{Format: recordFormat}}}
		b.redundancy = Redundancy{Code: code, Copies: int(b.measureUsable() / 100 * percent / waiting)}
		err := b.codeWaitingBlocks(ctx)
		hasBegun := ctx.Err() != nil
		cancel()
		if !hasBegun {
			must(t, err)
		}
		if hasBegun != want {
			t.Errorf("copies take %d%% of the free space: coding has begun is %t, want %t", percent, hasBegun, want)
		}
	}
}
