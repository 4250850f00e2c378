package heal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DefaultWait is the default of Config.Wait.
const DefaultWait = time.Minute

const (
	// maxRound is the most references to lost blocks that one repair batch holds in memory.
	maxRound = 50_000
	// maxVerdicts bounds the cached results of block checks, which avoid reading a shared block once per object.
	maxVerdicts = 1 << 19
	// atOnce bounds the blocks that are processed concurrently.
	atOnce = 8
	// maxNamed bounds Result.Damaged, and maxNotes Result.Notes.
	maxNamed = 10_000
	maxNotes = 20
)

// Config says what to heal, and from where. Without a source, Run uses only what the cluster's own nodes have.
type Config struct {
	// Cluster is an operator's client of the cluster that is healed.
	Cluster *client.Client
	// Buckets limits the run to these buckets, including the internal tables that list the parts of their multipart
	// objects.
	Buckets []string
	// Site is a client of another cluster. A key that may list and read is enough.
	Site *client.Client
	// Export may be that of any cluster.
	Export *export.Reader
	// Disks are folders of `ashlar server` or of blockservers. Files are folders of original files.
	Disks, Files []string
	// Keys open the Disks that are encrypted.
	Keys atrest.Keys
	// DryRun finds and verifies the blocks, but stores none.
	DryRun bool
	// Quick reads only the blocks that the metadata already shows as possibly lost: those with neither a good replica
	// nor enough good shards on record.
	Quick bool
	// Wait is how long Run waits while the cluster makes no progress in restoring the redundancy of blocks.
	Wait time.Duration
	// BytesPerSecond limits all transfers of blocks together; 0 means no limit.
	BytesPerSecond int64
	// Progress, unless it is nil, is called after each block. The calls do not overlap.
	Progress func(Progress)

	// roundSize replaces maxRound in tests.
	roundSize int
}

// Progress counts the blocks that have been checked and repaired so far.
type Progress struct{ Checked, Mended uint64 }

// Result says what a run has done, or with DryRun what it would do.
type Result struct {
	DryRun bool `json:"dry_run"`
	// CheckedBlocks were read from the cluster.
	CheckedBlocks uint64 `json:"checked_blocks"`
	MendedBlocks  uint64 `json:"mended_blocks"`
	MendedBytes   uint64 `json:"mended_bytes"`
	// MendedFrom counts the repaired blocks by their source: "site", "export", "disk", "files", "stripes" or "cluster".
	MendedFrom map[string]uint64 `json:"mended_from"`
	// MendedObjects had lost blocks, and are whole again.
	MendedObjects uint64 `json:"mended_objects"`
	// UnprotectedBlocks were repaired, but were still under-replicated after Config.Wait.
	UnprotectedBlocks uint64 `json:"unprotected_blocks"`
	// ShortOfNodes counts the repaired blocks that stay under-replicated although every node has a copy, because the
	// cluster has too few nodes.
	ShortOfNodes uint64 `json:"blocks_short_of_nodes"`
	// UnderReplicatedBlocks is the whole cluster's count at the end. It includes blocks that an earlier run has
	// repaired.
	UnderReplicatedBlocks uint64 `json:"under_replicated_blocks"`
	// SilentNodes are unreachable, so blocks that only they have count as lost. FullNodes accept no new copies.
	SilentNodes int `json:"silent_nodes"`
	FullNodes   int `json:"full_nodes"`
	// LostBlocks are still unreadable. DamagedObjects use them, and Damaged has the first 10,000 of those.
	LostBlocks     uint64   `json:"lost_blocks"`
	DamagedObjects uint64   `json:"damaged_objects"`
	Damaged        []Object `json:"damaged"`
	// Notes say what could not be read at the sources.
	Notes []string `json:"notes"`
}

// Object is an object with lost blocks. The fields are those of `ashlar scrub damaged`.
type Object struct {
	Kind          string `json:"kind"`
	Bucket        string `json:"bucket"`
	Name          string `json:"name"`
	Version       string `json:"version"`
	VersionID     string `json:"version_id,omitempty"`
	MissingBlocks uint64 `json:"missing_blocks"`
}

// Err returns DataLost if objects stay damaged, and Unavailable if repaired blocks are under-replicated.
func (r Result) Err() error {
	switch {
	case r.DamagedObjects > 0 && r.SilentNodes > 0:
		return protocol.Errorf(protocol.DataLost,
			"objects that cannot be read: %d; nodes that do not respond and may have their blocks: %d; delete no object until those are started or removed",
			r.DamagedObjects, r.SilentNodes)
	case r.DamagedObjects > 0:
		return protocol.Errorf(protocol.DataLost,
			"objects that stay damaged: %d; run `ashlar heal` with another source: --from-login, --from-export, --from-disk or --from-files", r.DamagedObjects)
	case r.UnprotectedBlocks > 0:
		return protocol.Errorf(protocol.Unavailable,
			"every object can be read, but recovered blocks lack copies: %d; the cluster continues to replicate them, and `ashlar status` says what it waits for",
			r.UnprotectedBlocks)
	}
	return nil
}

// RepairErr returns Unavailable if blocks are under-replicated while a node is unreachable or full. Unlike Err, it
// covers the blocks that an earlier run has left under-replicated.
func (r Result) RepairErr() error {
	if r.DryRun || r.UnderReplicatedBlocks == 0 || r.SilentNodes+r.FullNodes == 0 {
		return nil
	}
	return protocol.Errorf(protocol.Unavailable, "blocks that lack copies: %d; nodes that do not respond or are full: %d; `ashlar status` names them",
		r.UnderReplicatedBlocks, r.SilentNodes+r.FullNodes)
}

// healer holds the state of one call of Run.
type healer struct {
	Config
	limit   *bwlimit.Limiter
	disks   []*disk
	decoder *zstd.Decoder
	encoder *blockzstd.Encoder
	// mayDecodeMore is set if an erasure-coded block is still lost, but a later repair batch may recover enough of its
	// stripe to reconstruct it.
	mayDecodeMore bool

	mu         sync.Mutex
	result     Result
	progress   Progress
	isReadable map[protocol.Hash]bool
}

// Run heals the cluster. Objects that stay damaged are no error of Run: see Result.Err.
func Run(ctx context.Context, cfg Config) (Result, error) {
	cfg.Wait, cfg.roundSize = cmp.Or(cfg.Wait, DefaultWait), cmp.Or(cfg.roundSize, maxRound)
	h := &healer{Config: cfg, result: Result{DryRun: cfg.DryRun, MendedFrom: map[string]uint64{}, Notes: []string{}}}
	h.limit = bwlimit.New(cfg.BytesPerSecond)
	if cfg.Site != nil {
		outage.NameCluster(ctx, cfg.Site.Cluster(), "the other site")
	}
	err := h.openSources()
	if err != nil {
		return h.result, err
	}
	defer h.decoder.Close()
	for again := true; again && err == nil; {
		h.result.LostBlocks, h.result.DamagedObjects, h.result.Damaged = 0, 0, []Object{}
		h.isReadable, h.mayDecodeMore = map[protocol.Hash]bool{}, false
		before := h.result.MendedBlocks
		err = h.scan(ctx)
		again = h.mayDecodeMore && h.result.MendedBlocks > before && !h.DryRun
	}
	if err != nil {
		return h.result, cmp.Or(canceled(ctx), err) // a request that was cut off has an error of its own
	}
	status, err := h.Cluster.Status(ctx)
	h.result.UnderReplicatedBlocks = status.GetCounters().GetUnderReplicatedBlocks()
	for _, n := range status.GetNodes() {
		switch {
		case n.GetState() == pb.NodeState_NODE_STATE_REMOVED, n.GetState() == pb.NodeState_NODE_STATE_DRAINED:
		case !n.GetReachable():
			h.result.SilentNodes++
		case n.GetFull():
			h.result.FullNodes++
		}
	}
	return h.result, err
}

func (h *healer) openSources() (err error) {
	for _, path := range h.Files {
		if err := checkFiles(path); err != nil {
			return err
		}
	}
	for _, path := range h.Disks {
		d, err := h.openDisk(path)
		if err != nil {
			return err
		}
		h.disks = append(h.disks, d)
	}
	if h.encoder, err = blockzstd.NewEncoder(); err != nil {
		return err
	}
	h.decoder, err = newDecoder(atOnce)
	return err
}

// notef tells the user of a problem that does not end the run.
func (h *healer) notef(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if note := fmt.Sprintf(format, args...); len(h.result.Notes) < maxNotes && !slices.Contains(h.result.Notes, note) {
		h.result.Notes = append(h.result.Notes, note)
	}
}

// count changes the counters, and shows the progress.
func (h *healer) count(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if change(); h.Progress != nil {
		h.Progress(h.progress)
	}
}
