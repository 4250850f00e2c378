package backup

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// Search is the result of FindDespiteFailures.
type Search struct {
	// Manifests describes the backups found, newest first.
	Manifests []protocol.Manifest
	// Usable are the sources that can still list their blocks.
	Usable []inventory.Source
	// Failures has an error message for each source that could not read all its manifests.
	Failures []string
	// Incomplete says that every source with manifests has failed, so the newest backup may be missing.
	Incomplete bool
}

// FindDespiteFailures lists the backups whose manifests the sources have. It retries, and then continues without the
// manifests which a source cannot read, because other sources have them too. It calls warn for such a source.
func FindDespiteFailures(ctx context.Context, sources []inventory.Source, warn func(format string, args ...any)) (Search, error) {
	var retrying []inventory.Source
	for _, s := range sources {
		retrying = append(retrying, &retryingSource{Source: s})
	}
	failures := map[inventory.Source]error{}
	found, err := findManifests(ctx, retrying, func(s inventory.Source, err error) error {
		// These errors are the caller's problem, not a fault of one node, so abort. Skipping the node could lead to
		// restoring a backup that is not the newest.
		if kind := protocol.KindOf(err); kind == protocol.Unsupported || kind == protocol.Unauthorized || ctx.Err() != nil {
			return err
		}
		failures[s] = err
		return nil
	})
	if err != nil {
		return Search{}, err
	}
	out := Search{Manifests: found, Incomplete: len(failures) > 0}
	for i, s := range sources {
		if failed := failures[retrying[i]]; failed != nil {
			if len(found) == 0 {
				return Search{}, failed
			}
			out.Failures = append(out.Failures, failed.Error())
			warn("a blockserver cannot list its backups, so one that only it knows is not found: %v", failed)
			if _, err = s.List(ctx, protocol.Hash{}); err != nil {
				warn("%s is left out, so its files count as lost: %v", s.Name(), err)
				continue
			}
		} else if retrying[i].(*retryingSource).hasManifest {
			out.Incomplete = false
		}
		out.Usable = append(out.Usable, s)
	}
	if len(out.Usable) == 0 {
		return Search{}, err
	}
	return out, nil
}

const (
	// findRetries bounds the total retries for reading one blockserver's backup manifests. The backoff starts at
	// findPause, and doubles each time.
	findRetries = 3
	findPause   = 250 * time.Millisecond
)

// retryingSource retries the read of a manifest after a transient error. It reports a damaged manifest as Corrupt.
type retryingSource struct {
	inventory.Source
	retries     int
	hasManifest bool
}

func (s *retryingSource) ReadManifest(ctx context.Context, slot int) ([]byte, error) {
	for ; ; s.retries++ {
		text, err := s.Source.ReadManifest(ctx, slot)
		if inventory.IsUnreadableManifest(err) {
			return nil, protocol.Errorf(protocol.Corrupt, "%s", protocol.AsError(err).Detail)
		}
		mayPass := slices.Contains([]protocol.Kind{protocol.Unavailable, protocol.UnknownOutcome, protocol.Busy}, protocol.KindOf(err))
		if !mayPass || s.retries == findRetries || !sleep.For(ctx, findPause<<s.retries) {
			s.hasManifest = s.hasManifest || err == nil
			return text, err
		}
	}
}

// findManifests reads the backup manifests of all sources. It calls failed for an unreadable manifest, and skips that
// manifest if failed returns nil.
func findManifests(ctx context.Context, sources []inventory.Source, failed func(inventory.Source, error) error) ([]protocol.Manifest, error) {
	var found []protocol.Manifest
	var cluster protocol.ID
	for _, s := range sources {
		if id := s.Cluster(); cluster.IsZero() {
			cluster = id
		} else if id != cluster && !id.IsZero() {
			return nil, protocol.Errorf(protocol.WrongCluster, "%s belongs to cluster %s, and others to cluster %s; name only blockservers of one cluster",
				s.Name(), id, cluster)
		}
		for slot := range protocol.BackupSlots {
			text, err := s.ReadManifest(ctx, slot)
			if protocol.KindOf(err) == protocol.NotFound {
				continue
			}
			var m protocol.Manifest
			if err == nil {
				m, err = protocol.ParseManifest(text)
			}
			if err != nil {
				if err := failed(s, protocol.Errorf(protocol.KindOf(err), "%s: %w", s.Name(), err)); err != nil {
					return nil, err
				}
				continue
			}
			same := func(o protocol.Manifest) bool {
				return o.Version == m.Version && slices.Equal(o.Blocks, m.Blocks) && slices.Equal(o.Index, m.Index)
			}
			if !slices.ContainsFunc(found, same) {
				found = append(found, m)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b protocol.Manifest) int { return b.Version.Compare(a.Version) })
	return found, nil
}

// Copy writes the backup that m describes to w. It verifies each block against its hash.
func Copy(ctx context.Context, w io.Writer, sources []inventory.Source, m protocol.Manifest) error {
	from := &fetcher{sources: sources}
	return from.visitBackupBlocks(ctx, m, func(blocks []protocol.ManifestBlock) error {
		for _, b := range blocks {
			plain, err := from.fetchBlock(ctx, b)
			if err != nil {
				return err
			}
			if _, err := w.Write(plain); err != nil {
				return protocol.Errorf(protocol.Disk, "write the backup: %w", err)
			}
		}
		return nil
	})
}

// checkAgainst verifies every byte of the backup that m describes.
func checkAgainst(r io.Reader, m protocol.Manifest) (replica.CheckedBackup, error) {
	checked, err := replica.CheckBackup(r)
	if err == nil && checked.Cluster != m.Cluster {
		err = protocol.Errorf(protocol.WrongCluster, "the backup belongs to cluster %s, but its manifest to %s; use another backup", checked.Cluster, m.Cluster)
	}
	return checked, err
}

// fetcher reads blocks by trying each blockserver, since no placement table is available.
type fetcher struct {
	sources []inventory.Source
	// lastHit is, for each hash partition, the source that supplied the last block. That source usually has the next
	// block too, so trying it first keeps the requests from growing with the number of nodes.
	lastHit [protocol.Partitions]int
}

// fetchBlock reads a block from a source that has a good copy.
func (f *fetcher) fetchBlock(ctx context.Context, b protocol.ManifestBlock) ([]byte, error) {
	var last error
	hit := &f.lastHit[state.PartitionOf(b.Hash[:])]
	for i := range f.sources {
		at := (*hit + i) % len(f.sources)
		s := f.sources[at]
		plain, err := s.ReadBlock(ctx, b.Hash)
		if err == nil && len(plain) != int(b.Size) {
			err = protocol.Errorf(protocol.Corrupt, "%s has %d bytes of block %s, not %d", s.Name(), len(plain), b.Hash.Short(), b.Size)
		}
		if err == nil {
			*hit = at
			return plain, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		if last == nil || protocol.KindOf(err) != protocol.NotFound {
			last = err
		}
	}
	return nil, protocol.Errorf(protocol.NotFound,
		"none of the named blockservers has a good copy of block %s; name more of them, or use an older backup: %w", b.Hash, last)
}
