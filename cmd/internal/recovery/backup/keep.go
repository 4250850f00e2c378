package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// blockSize is the maximum size of the blocks that every backup cuts anew; the minimum is a quarter of it. Small
	// blocks deduplicate better, because one changed metadata row forces its whole block to be stored again.
	blockSize = 256 << 10
	// memory bounds the bytes of blocks that a running backup keeps in memory.
	memory = 4 * tableBlockSize
	// manifestTimeout bounds how long one blockserver may take to store a manifest.
	// manifestsAtOnce is how many blockservers get the manifest at the same time.
	manifestTimeout = 10 * time.Second
	manifestsAtOnce = 8
	// manifestTries bounds the attempts for one blockserver.
	manifestTries = 3
)

type keeper struct {
	server *metaserver.Server
	logger *slog.Logger
	// If there are more than mostListed blocks, they are listed in an index object instead of the manifest.
	blockSize, mostListed int
	pace
	source source
	// cursor is zero until this leader has read it from the last backup. period is readBackPeriod, except in tests.
	cursor cursor
	period time.Duration
	// isAwaited says that somebody waits for the running backup. waited is how long that has waited for its source.
	isAwaited bool
	waited    time.Duration
	sizes     storedSizes
	// made describes the last backup. sent is how many bytes of new blocks were sent for
	// it. told is how many blockservers have its manifest.
	made protocol.Manifest
	sent int64
	told int
}

func newKeeper(s *metaserver.Server, logger *slog.Logger) *keeper {
	return &keeper{server: s, logger: logger, blockSize: blockSize, mostListed: mostListed, period: readBackPeriod}
}

// attempt makes one metadata backup, replacing the one in the given rotation slot.
func (k *keeper) attempt(ctx context.Context, slot int) error {
	log := k.server.Backups()
	replaced, err := k.clearSlot(ctx, slot)
	if err != nil {
		return err
	}
	unused, err := k.deleteUnusedTables(ctx, true)
	if err != nil {
		return err
	}
	p, err := k.placeOf(ctx, slot)
	if err != nil {
		return err
	}
	if p.baseline, err = log.Baseline(ctx); err != nil {
		return err
	}
	begun, err := log.Begin(ctx)
	if err != nil {
		return err
	}
	if len(replaced) == 0 { // An interrupted attempt may have deleted the object.
		replaced = k.readSlotBlocks(ctx, slot)
	}
	// End the garbage collection grace period of the replaced backup's blocks now, before the new manifest overwrites
	// the only remaining list of them. They are still not deleted until a backup completes. On error, they just wait
	// out the normal grace period.
	_ = log.EndGrace(ctx, append(replaced, unused...))
	if err = k.backUp(ctx, p, begun); err == nil {
		return log.Complete(ctx, begun)
	}
	if need, _ := log.Need(); need != schedule.NoBackup && lacksSpace(err) {
		// The backup needs free space, but garbage collection is waiting for a backup. Break the deadlock by letting
		// garbage collection proceed without one.
		if err := log.Release(ctx, begun); err != nil {
			return err
		}
		k.logger.Warn("there is no space for a backup of the metadata, so garbage is deleted without one; until the next backup, a rebuild may lack objects that were deleted or replaced")
	}
	return err
}

// clearSlot calls clear for each object of a slot.
func (k *keeper) clearSlot(ctx context.Context, slot int) (all []protocol.Hash, err error) {
	for _, name := range slotNames(slot) {
		blocks, err := k.clear(ctx, name)
		if err != nil {
			return nil, err
		}
		all = append(all, blocks...)
	}
	return all, nil
}

// clear deletes an object of the oldest backup. If its block list fits into one lookup response, clear returns the
// blocks, so that their garbage collection grace period can be ended early. For more blocks this is not worthwhile:
// each may cost a Raft log entry, and with that much metadata, draining a node outlasts the grace period anyway.
func (k *keeper) clear(ctx context.Context, name string) (blocks []protocol.Hash, err error) {
	ans, err := k.server.Lookup(ctx, &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: name})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !ans.GetMore() {
		for h := range slices.Chunk(ans.GetBlocks().GetHashes(), protocol.HashSize) {
			blocks = append(blocks, protocol.Hash(h))
		}
	}
	return blocks, k.server.Backups().Clear(ctx, name, ans.GetObject().GetVersion())
}

// lacksSpace reports whether a full disk is among the causes of err, even if other nodes have failed
// for other reasons.
func lacksSpace(err error) bool { return errors.Is(err, client.ErrFull) }

// place says where a backup is stored, and under which preconditions.
type place struct {
	slot int
	// These are the preconditions for storing the objects of the slot and LatestBackup: the stored object must not have
	// changed since the backup began. Otherwise a deposed leader that ends its backup late could replace a later one,
	// whose manifests the blockservers have.
	head, object, index, latest client.Option
	baseline                    state.Baseline
}

func (k *keeper) placeOf(ctx context.Context, slot int) (p place, err error) {
	p.slot = slot
	if p.head, err = k.unchanged(ctx, headName(slot)); err != nil {
		return p, err
	}
	if p.object, err = k.unchanged(ctx, objectName(slot)); err != nil {
		return p, err
	}
	if p.index, err = k.unchanged(ctx, indexName(slot)); err != nil {
		return p, err
	}
	p.latest, err = k.unchanged(ctx, protocol.LatestBackup)
	return p, err
}

// unchanged returns the precondition that an object in the reserved bucket is still the
// same as now.
func (k *keeper) unchanged(ctx context.Context, name string) (client.Option, error) {
	ans, err := k.server.Lookup(ctx, &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: name})
	if protocol.KindOf(err) == protocol.NotFound {
		return client.IfAbsent(), nil
	}
	v := ans.GetObject().GetVersion()
	return client.IfVersion(pbversion.From(v)), err
}

// slotNames returns the names of the objects of a slot.
func slotNames(slot int) []string { return []string{headName(slot), objectName(slot), indexName(slot)} }

// headName returns the name of the object that has the head of a backup in parts.
func headName(slot int) string { return "head-" + strconv.Itoa(slot) }

// objectName returns the name of the object that has the tail of that backup, or a whole backup of the old format.
func objectName(slot int) string { return "backup-" + strconv.Itoa(slot) }

// indexName returns the name of the object that has the index of that backup, if it needs one.
func indexName(slot int) string { return "index-" + strconv.Itoa(slot) }

func (k *keeper) openClient(ctx context.Context) (*client.Client, error) {
	return client.Open(ctx, client.Config{
		Endpoints: []string{k.server.ClientAddr()}, Cluster: k.server.Cluster(), MemoryBudget: memory, CloseTimeout: time.Second,
		TLS: k.server.Trust().Files(),
	})
}

// backUp backs up the metadata as of the given log version or a later one.
func (k *keeper) backUp(ctx context.Context, p place, version protocol.Version) error {
	c, err := k.openClient(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	// Read the cluster's setup (disks, CA and recovery key) first, so that a change during this backup triggers another
	// backup.
	setup, err := k.server.BackupSetup()
	if err != nil {
		return err
	}
	key, err := k.server.BackupKey(ctx)
	if err != nil {
		return err
	}
	blocks, err := k.storeParts(ctx, c, p, version)
	if lacksSpace(err) {
		k.abandonParts(ctx, p.slot)
	}
	if err != nil {
		return err
	}
	m := protocol.Manifest{Cluster: k.server.Cluster(), Version: version, Time: time.Now(), Blocks: blocks}
	if len(blocks) > k.mostListed {
		if m, err = k.storeIndex(ctx, c, p, m); err != nil {
			return err
		}
	}
	made := api.Backup{Slot: p.slot, Version: version, RecoveryKey: key, ReadBackPosition: k.cursor.position, ReadBackDue: k.cursor.due}
	err = k.server.ReadState(ctx, func(r state.Reader) (err error) {
		if err := checkNotLost(r, slices.Concat(blocks, m.Index)); err != nil {
			return err
		}
		made.PlainBytes, made.StoredBytes, err = k.measureBackups(r)
		return err
	})
	if err != nil {
		return err
	}
	status, err := c.Status(ctx) // Nodes may have come and gone meanwhile.
	if err != nil {
		return err
	}
	stored, missed, err := sendManifests(ctx, k.server, status, p.slot, m)
	if err != nil {
		return err
	}
	k.made, k.sent, k.told = m, c.Stats().BytesSent, len(stored)
	setup.Describe(&made, stored, missed)
	if k.told == len(status.GetNodes()) { // otherwise only the next backup brings the others a manifest
		made.Baseline = p.baseline
	}
	return putLatest(ctx, c, made, p.latest)
}

// store stores the output of write as an object in the reserved bucket, and returns its blocks.
func (k *keeper) store(ctx context.Context, c *client.Client, name string, write func(io.Writer) error, opts ...client.Option) ([]protocol.ManifestBlock, error) {
	from, to := io.Pipe()
	var writing sync.WaitGroup
	writing.Go(func() { _ = to.CloseWithError(write(to)) })
	object, err := c.Put(ctx, protocol.BackupBucket, name, from, append(opts, client.WithContentType(protocol.TypeBackup))...)
	_ = from.Close()
	writing.Wait()
	if err != nil {
		return nil, err
	}
	q := &pb.LookupRequest{Bucket: object.Bucket, Name: object.Name, IfVersion: pbversion.To(object.Version)}
	var blocks []protocol.ManifestBlock
	for {
		ans, err := k.server.Lookup(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, b := range listBlocks(ans.GetBlocks()) {
			blocks = append(blocks, b)
			q.Offset += uint64(b.Size)
		}
		if !ans.GetMore() {
			return blocks, nil
		}
	}
}

// renew refreshes the last backup's timestamp if the metadata is unchanged, and reports whether it did. It writes to no
// blockserver, because the object LatestBackup is stored in the metadata. It reads the backup back only once in each
// period, so that the disks can sleep in between.
func (k *keeper) renew(ctx context.Context, last api.Backup) bool {
	if last.PlainBytes == 0 {
		return false // An old backup does not record the size, which the status needs.
	}
	if changed, err := k.server.Backups().HasChanged(ctx, last.Baseline); err != nil || changed {
		return false
	}
	if time.Since(k.cursor.due).Abs() >= k.period {
		if hasLosses, err := k.readBack(ctx, last, 0); err != nil || hasLosses {
			return false
		}
	}
	last.ReadBackPosition, last.ReadBackDue = k.cursor.position, k.cursor.due
	c, err := k.openClient(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }()
	return putLatest(ctx, c, last, client.IfVersion(last.Entry)) == nil
}

func putLatest(ctx context.Context, c *client.Client, b api.Backup, unchanged client.Option) error {
	_, err := c.Put(ctx, protocol.BackupBucket, protocol.LatestBackup, strings.NewReader(protocol.FormatLatestBackup(b.Slot, b.Version)),
		unchanged, client.WithContentType(protocol.TypeBackup), client.WithUserMetadata(b.UserMetadata()))
	return err
}

// sendManifests sends the manifest to every blockserver that responds, and returns those that
// have stored it and those that were not asked. It fails unless the cluster's quorum has stored
// it, or all nodes in a cluster that is smaller than that.
func sendManifests(ctx context.Context, leader *metaserver.Server, status *pb.ClusterStatus, slot int, m protocol.Manifest) (stored, missed []uint32, err error) {
	text := m.Text()
	order, end := leader.BeginOrder()
	defer end()
	c := rpc.NewClient(rpc.ClientConfig{Cluster: m.Cluster, Timeout: manifestTimeout, Trust: leader.Trust(), Servers: trust.Block})
	defer c.Close()
	var (
		group sync.WaitGroup
		mu    sync.Mutex
		last  = errors.New("the others do not respond")
	)
	slots := make(chan struct{}, manifestsAtOnce)
	for _, n := range status.GetNodes() {
		if !n.GetReachable() {
			missed = append(missed, n.GetNode())
			continue
		}
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			err := putManifest(ctx, c, n.GetAddress(), order, slot, text)
			for try := 1; err != nil && !lacksSpace(err) && try < manifestTries && sleep.For(ctx, leastPause); try++ {
				err = putManifest(ctx, c, n.GetAddress(), order, slot, text)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				last = err
				return
			}
			stored = append(stored, n.GetNode())
		})
	}
	group.Wait()
	if needed := min(int(status.GetQuorum()), len(status.GetNodes())); len(stored) < max(needed, 1) {
		return nil, nil, protocol.Errorf(protocol.Unavailable, "%d blockservers stored the manifest of the backup, but %d are needed: %w", len(stored), max(needed, 1), last)
	}
	return stored, missed, nil
}

func putManifest(ctx context.Context, c *rpc.Client, addr string, order protocol.ID, slot int, text []byte) error {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodPut)
	req.Header.Set(protocol.HeaderOrder, order.String())
	req.SetBody(text)
	return c.Do(ctx, addr, protocol.PathMetadata+"/"+strconv.Itoa(slot), req, resp)
}
