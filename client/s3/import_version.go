package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3/internal/tagset"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

func (b *bucketImport) importOf(v remote.Version) client.Import {
	return client.Import{VersionID: v.ID, Modified: time.UnixMilli(importedDate(v)), Overwrite: b.Overwrite, KeepsAge: b.keepsAges || b.Move != nil}
}

// bringVersion copies an object version or a delete marker. isHidden keeps the version from becoming current.
func (b *bucketImport) bringVersion(ctx context.Context, v remote.Version, isHidden bool) error {
	err := cmp.Or(protocol.CheckName(v.Name), protocol.CheckVersionID(v.ID))
	checked := true
	switch {
	case err == nil && b.DryRun && !v.Marker:
		err = b.previewVersion(ctx, v)
	case err != nil || !b.writes():
	case v.Marker:
		err = b.putMarker(ctx, v)
	default:
		checked, err = b.copyVersion(ctx, v, isHidden)
	}
	switch {
	case errors.Is(err, client.ErrVersionExists): // Another run was faster.
		b.count(func(p *ImportProgress) { p.Present++ })
		return nil
	case err != nil && b.isOverwritten(ctx, v):
		b.countPresent(v)
		return nil
	case err == nil:
		b.count(func(p *ImportProgress) {
			if p.Copied, p.Bytes = p.Copied+1, p.Bytes+v.Size; !checked {
				p.Unchecked++
			}
		})
	}
	return err
}

// copyVersion copies one object version. Content that does not match its ETag or checksum is stored only if a second
// read returns the same bytes, which rules out a transfer error. Stores that encrypt have ETags that only look like an
// MD5.
func (b *bucketImport) copyVersion(ctx context.Context, v remote.Version, isHidden bool) (checked bool, err error) {
	told, err := b.readTagsAndLock(ctx, v)
	if err != nil {
		return false, err
	}
	parts, err := b.readParts(ctx, v)
	if err != nil {
		return false, err
	}
	m := b.importOf(v)
	m.Noncurrent = isHidden
	opts := append(carry.Options(told, carry.Import.Version.With(carry.Carried, carry.Conditional)...),
		client.Importing(m), client.WithSlowSource())
	var last []byte
	for range maxImportReads {
		proof, err := b.putVersion(ctx, v, told, parts, last, opts)
		if !errors.Is(err, errUnproven) {
			return proof.holds(), err
		}
		last = proof.whole.Sum(nil)
	}
	return false, fmt.Errorf("%d reads gave different bytes, and none matches its ETag; check the source and the network", maxImportReads)
}

// writeOnce repeats write through outages of this cluster. After an unknown outcome it first looks v up.
func (b *bucketImport) writeOnce(ctx context.Context, v remote.Version, write func(context.Context) error) error {
	fenced := func() error { return b.Move.Write(ctx, b.place.Into, v.Name, write) }
	return outage.ForCluster(b.Client).DoWrite(ctx, fenced, func() (bool, error) {
		ours, err := b.findOwnName(ctx, v.Name)
		return slices.ContainsFunc(ours, func(o ownVersion) bool { return o.is(v) }), err
	})
}

func (b *bucketImport) putMarker(ctx context.Context, v remote.Version) error {
	return b.writeOnce(ctx, v, func(ctx context.Context) error {
		_, err := b.Client.ImportMarker(ctx, b.place.Into, v.Name, b.importOf(v))
		return err
	})
}

func (b *bucketImport) putPartTable(ctx context.Context, v remote.Version, table []byte, metadata map[string]string) error {
	write := func() error { return storePartTable(ctx, b.Client, b.place.Into, v.Name, table, metadata) }
	return outage.ForCluster(b.Client).DoWrite(ctx, write, nil)
}

// sentVersion is what an attempt to copy an object version has learned about it.
type sentVersion struct {
	proof       *contentProof
	metadata    map[string]string
	leftOut     []string
	partTable   []byte
	isEncrypted bool
}

// putVersion copies an object version, or fails with errUnproven. last is the content hash from the previous call, or nil.
func (b *bucketImport) putVersion(
	ctx context.Context, v remote.Version, told client.Object, parts *partTable, last []byte, opts []client.Option,
) (*contentProof, error) {
	var sent sentVersion
	err := b.writeOnce(ctx, v, func(ctx context.Context) error { return b.sendVersion(ctx, v, told, parts, last, opts, &sent) })
	if err != nil {
		return sent.proof, err
	}
	b.reportLeftOut(v, strings.Join(sent.leftOut, ", "), told)
	if sent.proof.fails() && !sent.isEncrypted {
		b.warn(v, "its content does not match its ETag or checksum; it was copied as the source sends it, and may be damaged there")
	}
	// If the part table were stored before its object, a gateway would delete it as orphaned. After a crash,
	// completePartTable stores it.
	if sent.partTable != nil {
		err = b.putPartTable(ctx, v, sent.partTable, sent.metadata)
	}
	return sent.proof, err
}

func (b *bucketImport) sendVersion(
	ctx context.Context, v remote.Version, told client.Object, parts *partTable, last []byte, opts []client.Option, sent *sentVersion,
) error {
	src, err := b.store.Download(ctx, v)
	if err != nil {
		return explainCustomerKey(err)
	}
	defer src.Close()
	headers, err := b.admitHeaders(src.Header, v, told)
	if err != nil {
		return err
	}
	metadata := headers.metadata
	var table []byte
	if parts != nil {
		table = noteParts(parts, metadata)
	}
	etag := v.ETag
	if b.online == nil { // The reader of MinIO's folders checks every ETag that is made from the content.
		etag = ""
	}
	proof := newContentProof(b.lanes, etag, v.Size, parts, storedChecksum(client.Object{UserMetadata: metadata}))
	proof.bySource = src.IsProven
	opts = append(opts, client.WithContentType(headers.contentType), client.WithSizeHint(v.Size), client.WithFinalMetadata(func() (map[string]string, error) {
		if proof.fails() && !bytes.Equal(proof.whole.Sum(nil), last) {
			return nil, errUnproven
		}
		return metadata, nil
	}))
	*sent = sentVersion{proof: proof, metadata: metadata, leftOut: headers.leftOut, partTable: table, isEncrypted: src.Header.Get(encryptionHeader) != ""}
	_, err = b.Client.Put(ctx, b.place.Into, v.Name, io.TeeReader(b.limit.Reader(ctx, src), io.MultiWriter(proof, readCounter{b})), opts...)
	return err
}

// progressStep is the number of bytes after which an import reports progress within an object.
const progressStep = 16 << 20

type readCounter struct{ *bucketImport }

func (c readCounter) Write(p []byte) (int, error) {
	if n := int64(len(p)); c.readBytes.Add(n)%progressStep < n {
		c.count(func(*ImportProgress) {})
	}
	return len(p), nil
}

// completePartTable imports the separately stored part table that a version refers to, if the table is missing.
func (b *bucketImport) completePartTable(ctx context.Context, v remote.Version, here ownVersion) error {
	table := here.partTable
	if !here.imported || !strings.HasPrefix(table, storedTable) {
		return nil
	}
	_, err := b.Client.Stat(ctx, StateBucket, partTableName(b.place.Into, v.Name, strings.TrimPrefix(table, storedTable)))
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if b.Verify {
		return errors.New("the sizes and checksums of its parts are missing here; import again")
	}
	parts, err := b.readParts(ctx, v)
	if err != nil {
		return err
	}
	if parts == nil || nameStoredTable("", parts.encode()) != table {
		return errors.New("the source describes its parts differently now, so reads by partNumber may get it as one part")
	}
	if b.writes() {
		err = b.putPartTable(ctx, v, parts.encode(), map[string]string{keyPartTable: table})
	}
	if err == nil {
		b.count(func(p *ImportProgress) { p.Updated++ })
	}
	return err
}

// readTags reads a version's tags from the source, omitting those that Ashlar does not accept.
func (b *bucketImport) readTags(ctx context.Context, v remote.Version) (client.Tags, error) {
	text, err := b.store.Document(ctx, v, "tagging")
	if text == nil || err != nil {
		return nil, err
	}
	var all, kept tagging
	if err := xml.Unmarshal(text, &all); err != nil {
		b.fail(v, "it is copied without its tags, which cannot be read: %v", err)
		return nil, nil
	}
	var tags client.Tags
	for _, tag := range all.TagSet.Tag {
		more := tagging{TagSet: tagset.Set{Tag: append(slices.Clone(kept.TagSet.Tag), tag)}}
		if valid, err := more.toTags(protocol.MaxObjectTags); err != nil {
			b.fail(v, "it is copied without its tag %s: %s", protocol.Quote(tag.Key), asS3(err).Message)
		} else {
			kept, tags = more, valid
		}
	}
	return tags, nil
}

// readTagsAndLock reads a version's tags and object lock with separate requests, because S3 silently omits them from
// the object's headers if the access key may not read them. A denied request is an error: policies and lifecycle rules
// may depend on tags, and a version must never be imported without its lock.
func (b *bucketImport) readTagsAndLock(ctx context.Context, v remote.Version) (told client.Object, err error) {
	if told.Tags, err = b.readTags(ctx, v); err != nil {
		return told, fmt.Errorf("reading its tags: %w", err)
	}
	if b.locks {
		if told.Lock, err = b.readLock(ctx, v); err != nil {
			return told, err
		}
	}
	return told, b.reportACL(ctx, v)
}

// readLock returns the lock that a version gets here. An event hold becomes a legal hold, which has no end either.
func (b *bucketImport) readLock(ctx context.Context, v remote.Version) (lock client.Lock, err error) {
	var (
		r    objectRetention
		hold legalHold
	)
	dropped, err := b.readKnown(ctx, v, "retention", &r)
	if err == nil {
		err = b.readAndReport(ctx, v, "legal-hold", &hold)
	}
	if err != nil {
		return lock, fmt.Errorf("reading its lock: %w", err)
	}
	lock.LegalHold = legalHolds[hold.Status] || r.hasEventHold()
	if r.hasEventHold() {
		b.fail(v, "its event hold is a legal hold here, which has no duration after its release; extend the retention before you remove that hold")
		dropped = slices.DeleteFunc(dropped, func(e droppedElement) bool { return e.name == "EventHoldDuration" })
	}
	b.reportDropped(v, dropped)
	isOnlyHeld := r.hasEventHold() && r.RetainUntilDate == ""
	if r.Mode == "" || isOnlyHeld {
		return lock, nil
	}
	until, err := time.Parse(time.RFC3339, r.RetainUntilDate)
	lock.Mode = lockModes[r.Mode]
	if lock.Mode == client.NoRetention || err != nil {
		return lock, fmt.Errorf("its retention %s until %s cannot be read", protocol.Quote(r.Mode), protocol.Quote(r.RetainUntilDate))
	}
	lock.Until = time.UnixMilli(until.Add(time.Millisecond - 1).UnixMilli())
	return lock, nil
}

// compareVersion updates the tags and object lock of an already imported version to match the source.
func (b *bucketImport) compareVersion(ctx context.Context, v remote.Version, here ownVersion) error {
	if v.Marker || b.Quick && !b.Verify {
		b.reportLeftOut(v, here.leftOut, client.Object{})
		return nil
	}
	o, err := b.Client.Stat(ctx, b.place.Into, v.Name, client.WithVersionID(importedID(v)))
	if err != nil {
		return err
	}
	if b.isListedUnchanged(v, o) {
		b.reportLeftOut(v, here.leftOut, o)
		return nil
	}
	told, err := b.readTagsAndLock(ctx, v)
	if err != nil {
		if remote.IsRefusal(err) {
			b.doubtsListing.Store(true)
		}
		return err
	}
	var attributes client.AttributeChange
	var change client.LockChange
	if !carry.Tags.Same(told, o) {
		attributes = client.AttributeChange{ReplaceTags: true, Tags: told.Tags}
	}
	if b.locks && !carry.Retention.Same(told, o) {
		change.Retention = cmp.Or(told.Lock.ToChange().Retention, &client.Retention{})
	}
	if b.locks && !carry.LegalHold.Same(told, o) {
		change.LegalHold = &told.Lock.LegalHold
	}
	switch differs := attributes.ReplaceTags || change != (client.LockChange{}); {
	case b.Verify && differs:
		return cmp.Or(b.onlyVerified(b.verifyContent(ctx, v, told)), errors.New("its tags or its lock differ"))
	case b.Verify:
		return b.onlyVerified(b.verifyContent(ctx, v, told))
	case differs:
		err = b.updateVersion(ctx, v, attributes, change)
	}
	b.reportLeftOut(v, here.leftOut, told)
	return err
}

// updateVersion updates an imported version's tags and object lock. The retention is changed last and separately,
// because that step may fail: an active retention cannot be shortened.
func (b *bucketImport) updateVersion(ctx context.Context, v remote.Version, attributes client.AttributeChange, change client.LockChange) (err error) {
	if change.LegalHold != nil && !*change.LegalHold && !b.Delete {
		b.fail(v, "it has a legal hold here, and none at the source; --delete lifts it")
		change.LegalHold = nil
	}
	others := attributes.ReplaceTags || change.LegalHold != nil
	if b.writes() && others {
		err = b.putAttributes(ctx, v, attributes, client.LockChange{LegalHold: change.LegalHold})
	}
	if change.Retention != nil && err == nil {
		if !b.writes() {
			err = b.previewUnlock(ctx, v, change.Retention)
		} else {
			err = b.putAttributes(ctx, v, client.AttributeChange{}, client.LockChange{Retention: change.Retention})
		}
		if err != nil {
			err = fmt.Errorf("its retention has changed at the source, and cannot be changed here: %w", err)
		}
	}
	if err == nil && (others || change.Retention != nil) {
		b.count(func(p *ImportProgress) { p.Updated++ })
	}
	return err
}

func (b *bucketImport) putAttributes(ctx context.Context, v remote.Version, attributes client.AttributeChange, lock client.LockChange) error {
	write := func(ctx context.Context) error {
		_, err := b.Client.ImportAttributes(ctx, b.place.Into, v.Name, b.importOf(v), attributes, lock)
		return err
	}
	return outage.ForCluster(b.Client).DoWrite(ctx, func() error { return b.Move.Write(ctx, b.place.Into, v.Name, write) }, nil)
}

// verifyContent reads an object version from both the source and this cluster, and compares the two.
func (b *bucketImport) verifyContent(ctx context.Context, v remote.Version, told client.Object) error {
	theirs, err := b.store.Download(ctx, v)
	if err != nil {
		return err
	}
	defer theirs.Close()
	there, here := sha256.New(), sha256.New()
	if _, err := io.Copy(there, b.limit.Reader(ctx, theirs)); err != nil {
		return err
	}
	var o client.Object
	err = outage.ForCluster(b.Client).Do(ctx, func() error {
		ours, err := b.Client.Get(ctx, b.place.Into, v.Name, client.WithVersionID(importedID(v)))
		if err != nil {
			return err
		}
		defer ours.Close()
		o = ours.Object()
		here.Reset()
		_, err = io.Copy(here, ours)
		return err
	})
	if err != nil {
		return err
	}
	want, err := readImportedHeaders(theirs.Header, v, told)
	b.reportLeftOut(v, strings.Join(want.leftOut, ", "), told)
	delete(want.metadata, keyLeftOut)
	got := maps.Clone(o.UserMetadata)
	delete(got, keyLeftOut)
	delete(got, keyParts)
	delete(got, keyPartTable)
	switch {
	case !bytes.Equal(there.Sum(nil), here.Sum(nil)):
		return errors.New("its content differs")
	case err == nil && (!maps.Equal(want.metadata, got) || o.ContentType != want.contentType):
		return errors.New("its metadata differs")
	}
	return err
}
