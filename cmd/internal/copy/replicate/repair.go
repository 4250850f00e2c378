package replicate

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/copy/heal"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// mendEvery is how often continuous replication retries the repair of damaged objects.
	mendEvery = time.Hour
	// maxLoggedDamage bounds the damaged objects of a bucket that the log names.
	maxLoggedDamage = 100
)

// mustMend reports whether the objects must be checked for lost blocks now. A comparison uses listings, which do not
// show lost blocks.
func (b *bucket) mustMend() bool {
	switch {
	case !b.planned || b.head.GetComparing() || b.absent:
		return false
	case b.head.GetUnchecked():
		return b.mended.IsZero() || time.Since(b.mended) > mendEvery
	}
	return b.mended.IsZero() && !b.Rejoin.IsZero()
}

// mend repairs the target bucket: it reads the objects, and fetches their lost blocks from the source. A dry run checks
// only the damage that the target already knows of. So does a repeated failback (Config.Rejoin), because clients are
// waiting for it.
func (b *bucket) mend(ctx context.Context) error {
	b.setPhase(protocol.PhaseWorking, nil)
	done, err := heal.Run(ctx, heal.Config{
		Cluster: b.Target, Site: b.Source, Buckets: []string{b.name}, DryRun: b.DryRun, Quick: b.DryRun || !b.head.GetUnchecked(),
	})
	if err != nil {
		return err
	}
	var lack string
	switch {
	case done.DamagedObjects > 0:
		for _, o := range done.Damaged[:min(len(done.Damaged), maxLoggedDamage)] {
			b.log.Warn("an object is damaged here, and the source cannot repair it", "name", o.Name, "version_id", o.VersionID, "kind", o.Kind)
		}
		lack = fmt.Sprintf("objects that cannot be read here, and that the source cannot repair: %d, such as %s; `ashlar heal %s` lists them and takes other sources",
			done.DamagedObjects, protocol.Quote(done.Damaged[0].Name), b.name)
	case done.Err() != nil:
		lack = done.Err().Error()
	}
	b.mended = time.Now()
	b.changeHead(func(head *pb.Replica) { head.Unchecked = lack != "" })
	b.changeRemarks(func(r *remarks) { r.damage = lack })
	b.count(func(r *Result) {
		r.MendedBlocks, r.DamagedObjects = r.MendedBlocks+done.MendedBlocks, done.DamagedObjects
	})
	return b.checkpoint(ctx)
}
