package restore

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// storageSettings decide how blocks are stored, so they precede the versions.
var storageSettings = []*carry.BucketProperty{carry.BucketRedundancy, carry.CodeWrites, carry.BlockSize, carry.Cut, carry.Compression}

// lastSettings returns the settings that follow the versions. A new property of buckets is among them by default.
func lastSettings() []*carry.BucketProperty {
	return slices.DeleteFunc(carry.Export.Bucket.With(carry.Carried, carry.Conditional), func(p *carry.BucketProperty) bool {
		return p == carry.Versioning || p == carry.ObjectLock || slices.Contains(storageSettings, p) || slices.Contains(accessSettings, p)
	})
}

// suspendedSettings returns the settings of an emptied bucket that would act on the import, and that the export
// brings back afterwards.
func (b *bucket) suspendedSettings() []*carry.BucketProperty {
	acting := []*carry.BucketProperty{carry.Lifecycle, carry.Quota, carry.SnapshotSchedule}
	return slices.DeleteFunc(acting, func(p *carry.BucketProperty) bool { return !p.Has(b.here) || !p.Same(b.source, b.here) })
}

// applyStorageSettings only warns of a refusal, because the new cluster may well have other nodes than the old one.
func (b *bucket) applyStorageSettings(ctx context.Context) error {
	for _, p := range storageSettings {
		if !p.Has(b.source) || p.Has(b.here) {
			continue
		}
		_, err := outage.Idempotent(ctx, b.Client, func() (client.Bucket, error) {
			return b.Client.SetBucket(ctx, b.name, carry.Change(b.source, p))
		})
		if isRefusal(err) || errors.Is(err, client.ErrFull) {
			b.warn(export.Entry{}, "the bucket has this cluster's default for its %s, until `ashlar bucket set` changes it: %v", p.Name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// applyLastSettings gives a closed bucket the settings that it lacks, and a bucket in use those that an earlier import
// has left pending.
func (b *bucket) applyLastSettings(ctx context.Context) error {
	if err := b.readBucket(ctx); err != nil {
		return err
	}
	var kept, pending []string
	for _, p := range lastSettings() {
		switch {
		case !p.Has(b.source) || p.Same(b.source, b.here):
		case p.Has(b.here) || !b.isClosed && !slices.Contains(b.record.Pending, p.Name):
			kept = append(kept, p.Name)
		default:
			if err := b.applySetting(ctx, p); isRefusal(err) {
				b.fail(export.Entry{}, "the bucket lacks its %s until you repeat the import: %v", p.Name, err)
				pending = append(pending, p.Name)
			} else if err != nil {
				return err
			}
		}
	}
	if len(kept) > 0 {
		b.warn(export.Entry{}, "these settings differ from the export, and stay as they are here: %s", strings.Join(kept, ", "))
	}
	b.record.Pending = pending
	return b.storePending(ctx) // It also keeps the earlier of two concurrent imports from opening the bucket.
}

func (b *bucket) applySetting(ctx context.Context, p *carry.BucketProperty) error {
	if p == carry.Website && carry.WebsiteSnapshot.Has(b.source) && !carry.WebsiteSnapshot.Has(b.here) {
		return protocol.Errorf(protocol.PreconditionFailed, "the source served its snapshot %s, and the exported objects may be an unpublished draft; "+
			"check them, and run `ashlar website publish %s`", b.source.WebsiteSnapshot, b.name)
	}
	_, err := outage.Idempotent(ctx, b.Client, func() (client.Bucket, error) {
		return b.Client.SetBucket(ctx, b.name, carry.Change(b.source, p))
	})
	return err
}
