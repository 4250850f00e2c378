package restore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// write stores e as the newest version of its name.
func (h *history) write(ctx context.Context, e export.Entry) error {
	var stored client.Version
	isNoncurrent := !e.Latest && !e.DeleteMarker
	m := client.Import{VersionID: e.VersionID, Modified: e.Modified, After: &h.after, Noncurrent: isNoncurrent}
	err := outage.ForCluster(h.Client).DoWrite(ctx, func() (err error) {
		switch {
		case h.DryRun && (e.DeleteMarker || e.Unreadable == ""):
		case e.DeleteMarker:
			stored, err = h.Client.ImportMarker(ctx, h.name, e.Name, m)
		default:
			stored, err = h.putContent(ctx, e, m)
		}
		return err
	}, func() (bool, error) {
		newest, hidden, err := h.readNewest(ctx)
		if !isSameVersion(newest, e) && !isSameVersion(hidden, e) {
			return false, err
		}
		stored = cmp.Or(newest.First, newest.Version)
		h.count(func(p *s3.ImportProgress) { p.Bytes += e.Size })
		return true, nil
	})
	if err != nil {
		return err
	}
	h.previewReplacement(e)
	h.after, h.hasWritten = stored, true
	h.isHidden, h.isOutdated = isNoncurrent, false
	h.count(func(p *s3.ImportProgress) { p.Copied++ })
	if h.DryRun {
		h.count(func(p *s3.ImportProgress) { p.Bytes += e.Size })
	}
	return h.storePartTable(ctx, e)
}

// putContent commits only verified content: Put reads to the end first, and the reader fails there if the file is damaged.
func (b *bucket) putContent(ctx context.Context, e export.Entry, m client.Import) (client.Version, error) {
	content, err := b.Export.Open(ctx, e)
	if err != nil {
		return client.Version{}, err
	}
	defer content.Close()
	var counted int64
	countBytes := func(done int64) {
		b.count(func(p *s3.ImportProgress) { p.Bytes, counted = p.Bytes+done-counted, done })
	}
	metadata := map[string]string{}
	maps.Copy(metadata, e.Metadata)
	opts := append(carry.Options(e.Object(), carry.Export.Version.With(carry.Carried)...),
		client.Importing(m), client.InBucket(b.name, b.here.Created), client.WithContentType(e.ContentType), client.WithProgress(countBytes),
		// Without tags, even empty ones, the metadata could name an owner.
		client.WithTags(e.Tags),
		// WithUserMetadata would drop the ETag and the checksums.
		client.WithFinalMetadata(func() (map[string]string, error) { return metadata, nil }))
	if e.Digest.IsZero() { // The ETag may have been derived from the source's log.
		metadata[protocol.ETagKey], opts = e.ETag, append(opts, client.WithoutDigest())
	}
	stored, err := b.Client.Put(ctx, b.name, e.Name, content, opts...)
	if err != nil {
		countBytes(0)
	}
	return stored.Version, err
}

// storePartTable must follow the commit of e, because gateways delete a table that no version refers to.
func (b *bucket) storePartTable(ctx context.Context, e export.Entry) error {
	name := protocol.PartTableName(b.name, e.Name, e.Metadata[protocol.PartTableKey])
	if name == "" || len(e.PartTable) == 0 || b.DryRun {
		return nil
	}
	key, value := protocol.NameAsMetadata(protocol.GatewayNameKey, e.Name)
	err := outage.ForCluster(b.Client).DoWrite(ctx, func() error {
		_, err := b.Client.Put(ctx, protocol.GatewayBucket, name, bytes.NewReader(e.PartTable),
			client.WithUserMetadata(map[string]string{key: value}), client.WithBlockSize(protocol.DefaultBlockSize), client.IfAbsent())
		return err
	}, nil)
	if errors.Is(err, client.ErrPreconditionFailed) {
		return nil
	}
	return err
}

// restoreAttributes handles a version whose tags, ACL, owner or lock have changed since the export. It never weakens a lock.
func (h *history) restoreAttributes(ctx context.Context, e export.Entry, here client.Object) error {
	differing := slices.DeleteFunc([]*carry.VersionProperty{carry.Tags, carry.ACL, carry.Owner},
		func(p *carry.VersionProperty) bool { return p.Same(e.Object(), here) })
	var lock client.Lock
	isStricter := e.Lock.Mode == client.Compliance && here.Lock.Mode != client.Compliance
	if e.Lock.Until.After(here.Lock.Until) || isStricter && e.Lock.Until.Equal(here.Lock.Until) {
		lock.Mode, lock.Until, differing = e.Lock.Mode, e.Lock.Until, append(differing, carry.Retention)
	}
	if e.Lock.LegalHold && !here.Lock.LegalHold {
		lock.LegalHold, differing = true, append(differing, carry.LegalHold)
	}
	switch {
	case len(differing) == 0:
		return nil
	case !h.Overwrite:
		h.fail(e, "this version is here, but differs in its %s; --overwrite takes the export's", strings.Join(namesOf(differing), ", "))
		return nil
	case h.DryRun:
		h.warn(e, "would replace its %s", strings.Join(namesOf(differing), ", "))
	default:
		m := client.Import{VersionID: e.VersionID, Modified: e.Modified, Overwrite: true, Owner: &e.Owner}
		change := client.AttributeChange{ReplaceTags: true, Tags: e.Tags, ReplaceACL: true, ACL: e.ACL}
		_, err := outage.Idempotent(ctx, h.Client, func() (client.Version, error) {
			return h.Client.ImportAttributes(ctx, h.name, e.Name, m, change, lock.ToChange())
		})
		if err != nil {
			return err
		}
	}
	h.count(func(p *s3.ImportProgress) { p.Updated++ })
	return nil
}
