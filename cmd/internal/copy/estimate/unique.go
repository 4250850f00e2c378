package estimate

import (
	"cmp"
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// MaxExactBlocks is the most distinct blocks that FindUnique keeps in memory. Beyond that, it samples.
	MaxExactBlocks = 250_000
	// maxPagePause bounds the pause after a page, which may have been slow because of a failover.
	maxPagePause = time.Second
)

// Scope is what would be deleted: a bucket, a prefix in it, or one of its snapshots.
type Scope struct {
	Bucket   string `json:"bucket"`
	Prefix   string `json:"prefix,omitempty"`
	Snapshot string `json:"snapshot,omitempty"`
}

// DiskBytes is space on the disks of all blockservers.
type DiskBytes struct {
	Bytes uint64 `json:"bytes"`
	// MarginBytes bounds the sampling error of Bytes. It is 0 if all blocks were counted.
	MarginBytes uint64 `json:"margin_bytes"`
}

// KeptBy divides space by what retains it. A block counts in the last field that applies to any of its references.
type KeptBy struct {
	Current    DiskBytes `json:"current"`
	Uploads    DiskBytes `json:"uploads"`
	Noncurrent DiskBytes `json:"noncurrent"`
	Trash      DiskBytes `json:"trash"`
	Snapshots  DiskBytes `json:"snapshots"`
	Locks      DiskBytes `json:"locks"`
}

// Unique is what `ashlar du --unique -o json` prints.
type Unique struct {
	Scope
	// Unique is what deleting the scope frees. KeptBy divides it, and InStripes is its part that is erasure coded.
	Unique    DiskBytes `json:"unique"`
	KeptBy    KeptBy    `json:"kept_by"`
	InStripes DiskBytes `json:"in_stripes"`
	// Shared is the rest of the space of the scope's blocks. For a snapshot, it leaves out the objects that are
	// current or in other snapshots, which would only dilute the sample.
	Shared DiskBytes `json:"shared"`
	// AlsoKeptBy is set for a snapshot. It is the part of Shared that is freed if the noncurrent versions and the trash go too.
	AlsoKeptBy *KeptBy `json:"also_kept_by,omitempty"`
	// InlineBytes is the content of small objects, on each metaserver. It is not part of Unique.
	InlineBytes uint64 `json:"inline_bytes"`
	// Exact is false if the CountedBlocks are a sample of the distinct Blocks.
	Exact           bool   `json:"exact"`
	Blocks          uint64 `json:"blocks"`
	CountedBlocks   uint64 `json:"counted_blocks"`
	ExaminedObjects uint64 `json:"examined_objects"`
	// UnreleasedReferences is the largest backlog of references of deleted objects that the cluster had during the scan.
	// Such a reference makes its block count as shared.
	UnreleasedReferences uint64 `json:"unreleased_references"`
}

// UniqueConfig configures FindUnique.
type UniqueConfig struct {
	Scope
	// Ask sends a request to the leader, as client.Client.Ask does.
	Ask func(ctx context.Context, path string, request, response rpc.Message) error
	// Progress gets the number of object versions examined so far.
	Progress func(objects uint64)

	// maxBlocks replaces MaxExactBlocks in tests.
	maxBlocks int
}

// FindUnique computes what deleting the scope would free. It counts the scope's references to each block: if those are
// all that the block has, nothing else holds it.
func FindUnique(ctx context.Context, cfg UniqueConfig) (Unique, error) {
	result, blocks := Unique{Scope: cfg.Scope}, newReferenceSample(cmp.Or(cfg.maxBlocks, MaxExactBlocks))
	q := &pb.ReferencesRequest{Bucket: cfg.Bucket, Prefix: cfg.Prefix, Snapshot: cfg.Snapshot}
	for {
		page, began := &pb.ReferencesAnswer{}, time.Now()
		if err := cfg.Ask(ctx, protocol.PathReferences, q, page); err != nil {
			return Unique{}, err
		}
		took := time.Since(began)
		for _, reference := range page.References {
			if err := blocks.add(reference); err != nil {
				return Unique{}, err
			}
		}
		result.ExaminedObjects += page.Objects
		result.InlineBytes += page.InlineBytes
		result.UnreleasedReferences = max(result.UnreleasedReferences, page.Unreleased)
		if page.Next == nil {
			blocks.sumInto(&result, page.Redundancy)
			return result, nil
		}
		cfg.Progress(result.ExaminedObjects)
		q.After, q.SampleThreshold = page.Next, uint64(blocks.sureWeight)
		// The leader works for this scan at most half of the time, and a busy leader gets longer pauses.
		if !sleep.For(ctx, min(took, maxPagePause)) {
			return Unique{}, ctx.Err()
		}
	}
}
