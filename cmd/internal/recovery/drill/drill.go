// Package drill tests whether a restore of the metadata would work, without restoring it.
//
// It unpacks a backup in a scratch folder, opens its secrets, compares its blocks with the files of the blockservers,
// and reads objects by its metadata.
//
// Invariants, by name:
//
//   - Only reads. No server starts, and no request changes the cluster.
//   - The backup alone finds the data. Blockservers are asked only for files that they store locally, so they do not
//     consult the live metadata.
//   - No plaintext on disk. The scratch folder is encrypted under a key that exists only in memory.
package drill

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Config describes a restore drill, which tests a metadata backup without restoring it.
type Config struct {
	// Sources are the blockservers that respond; at least one. Trust is nil without TLS.
	Sources []inventory.Source
	Trust   *trust.Source
	// Live is a client of the running cluster, used to find the changes since the backup. It is nil if the drill does
	// not contact the metaservers.
	Live *client.Client
	// File is a backup file; empty for the newest automatic backup.
	File string
	// Key is the operator's recovery key, or nil.
	Key *sealed.Key
	// Sample is how many objects are read, unless All is set.
	Sample uint64
	All    bool
	// Scratch is where the scratch folder is made.
	Scratch string
	// Progress gets the current step, and its count so far. Notef gets remarks. Run calls them one at a time.
	Progress func(step string, count uint64)
	Notef    func(format string, args ...any)
}

// maxNamed bounds Result.Unreadable.
const maxNamed = 20

// Result is what `ashlar cluster drill -o json` prints.
type Result struct {
	// OK says that a restore would work.
	OK      bool   `json:"ok"`
	Cluster string `json:"cluster"`
	// Either File is set, or Made, the time of the automatic backup.
	File string      `json:"file,omitempty"`
	Made time.Time   `json:"made,omitzero"`
	Loss backup.Loss `json:"loss"`
	// NewerObjects counts the current objects that were written after the backup; nil if that is not known.
	NewerObjects *uint64 `json:"newer_objects"`
	// Objects counts the objects and versions that have blocks. Read is how many of them the drill tried to read, and
	// Failed how many of those reads failed.
	Objects   uint64 `json:"objects_with_blocks"`
	Read      uint64 `json:"read_objects"`
	ReadBytes uint64 `json:"read_bytes"`
	Failed    uint64 `json:"failed_objects"`
	// Unreadable names some of the objects that a restored cluster could not read.
	Unreadable []string `json:"unreadable"`
	// ManifestErrors has a message for each blockserver that could not read all its manifests.
	ManifestErrors []string `json:"manifest_errors,omitempty"`
}

type run struct {
	Config
	// newest is the version of the newest automatic backup when the drill began.
	newest protocol.Version
	// outdated explains why the automatic backup being tested may not be up to date. It is nil if it is current.
	outdated error
	// salvageable records the missing blocks that the drill was able to reconstruct from parity.
	salvageable *spill.Table
	// mu guards result while objects are read.
	mu     sync.Mutex
	result Result
}

// Run returns a nil error only if a restore would work. If the backup opens but is outdated, or objects would be
// unreadable, it returns the result together with the error.
func Run(ctx context.Context, cfg Config) (_ *Result, err error) {
	r := &run{Config: cfg, salvageable: spill.New(cfg.Scratch), result: Result{File: cfg.File, Unreadable: []string{}}}
	r.Sources = nil
	for _, s := range cfg.Sources {
		r.Sources = append(r.Sources, retryingSource{s})
	}
	// Ask the cluster for its newest backup before searching the blockservers. In this order, that backup must already
	// be stored when they are searched.
	if err := r.askForNewest(ctx); err != nil {
		return nil, err
	}
	search, err := backup.FindDespiteFailures(ctx, r.Sources, r.Notef)
	if err != nil {
		return nil, err
	}
	r.Sources, r.result.ManifestErrors = search.Usable, search.Failures
	if search.Incomplete && r.File == "" {
		r.outdated = protocol.Errorf(protocol.DataLost, "no blockserver can read all its manifests, so a restore may miss the newest backup: %s; "+
			"start all blockservers, or run `ashlar cluster backup --into-blocks` %d times to replace the manifests", search.Failures[0], protocol.BackupSlots)
	}
	fetched, err := r.fetch(ctx, search.Manifests)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fetched.Close(), r.salvageable.Close()) }()
	if err := r.checkOpens(ctx, fetched); err != nil {
		return nil, err
	}
	if err := r.compareBlocks(ctx, fetched, search.Manifests); err != nil {
		return nil, err
	}
	if err := r.readObjects(ctx, fetched.Table()); err != nil {
		return nil, err
	}
	if err := r.countNewerObjects(ctx); ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		r.Notef("the objects that are newer than the backup could not be counted: %v", err)
	}
	if lost := max(r.result.Loss.Unreadable, r.result.Failed); lost > 0 {
		return &r.result, protocol.Errorf(protocol.DataLost, "after a restore of this backup, at least %s could not be read; "+
			"if they were deleted or replaced since, make a new backup; otherwise start all blockservers, and run `ashlar doctor`", text.Count(lost, "object"))
	}
	r.result.OK = r.outdated == nil
	return &r.result, r.outdated
}

func (r *run) nameUnreadable(bucket, name string) {
	if path := bucket + "/" + name; len(r.result.Unreadable) < maxNamed && !slices.Contains(r.result.Unreadable, path) {
		r.result.Unreadable = append(r.result.Unreadable, path)
	}
}
