package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/remote"
	"github.com/ashlar/ashlar/protocol"
)

func (b *bucketImport) importOf(v remote.Version) client.Import {
	return client.Import{VersionID: v.ID, Modified: time.UnixMilli(importedDate(v)), Overwrite: b.Overwrite}
}

// bringVersion copies an object version or a delete marker.
func (b *bucketImport) bringVersion(ctx context.Context, v remote.Version) error {
	err := cmp.Or(protocol.CheckName(v.Name), protocol.CheckVersionID(v.ID))
	checked := true
	switch {
	case err != nil || !b.writes():
	case v.Marker:
		_, err = b.Client.ImportMarker(ctx, b.place.Into, v.Name, b.importOf(v))
	default:
		checked, err = b.copyVersion(ctx, v)
	}
	switch {
	case errors.Is(err, client.ErrVersionExists): // Another run was faster.
		b.count(func(p *ImportProgress) { p.Present++ })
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

// copyVersion stores content that does not match its ETag or checksum only if a second read gives the same bytes. Then
// the transfer is not at fault: stores that encrypt have ETags which only look like an MD5.
func (b *bucketImport) copyVersion(ctx context.Context, v remote.Version) (checked bool, err error) {
	tags, lock, err := b.readTagsAndLock(ctx, v)
	if err != nil {
		return false, err
	}
	parts, err := b.readParts(ctx, v)
	if err != nil {
		return false, err
	}
	opts := []client.Option{client.Importing(b.importOf(v)), client.WithLock(lock.ToChange()), client.WithSlowSource()}
	if len(tags) > 0 {
		opts = append(opts, client.WithTags(tags))
	}
	var last []byte
	for range maxImportReads {
		proof, err := b.putVersion(ctx, v, parts, last, opts)
		if !errors.Is(err, errUnproven) {
			return proof.holds(), err
		}
		last = proof.whole.Sum(nil)
	}
	return false, fmt.Errorf("%d reads gave different bytes, and none matches its ETag; check the source and the network", maxImportReads)
}

// putVersion reads a version once. last is the hash of the read before, or nil.
func (b *bucketImport) putVersion(ctx context.Context, v remote.Version, parts *partTable, last []byte, opts []client.Option) (*contentProof, error) {
	src, err := b.store.Open(ctx, v)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	metadata, err := readImportedMetadata(src.Header, v)
	if err != nil {
		return nil, err
	}
	b.warnOfHeaders(v, src.Header)
	var table []byte
	if parts != nil {
		table = noteParts(parts, metadata)
	}
	proof := newContentProof(v.ETag, parts, storedChecksum(client.Object{UserMetadata: metadata}))
	opts = append(opts, client.WithContentType(src.Header.Get("Content-Type")), client.WithFinalMetadata(func() (map[string]string, error) {
		if proof.fails() && !bytes.Equal(proof.whole.Sum(nil), last) {
			return nil, errUnproven
		}
		return metadata, nil
	}))
	if _, err := b.Client.Put(ctx, b.place.Into, v.Name, io.TeeReader(src, proof), opts...); err != nil {
		return proof, err
	}
	if proof.fails() && src.Header.Get(encryptionHeader) == "" {
		b.warn(v, "its content does not match its ETag or checksum; it was copied as the source sends it, and may be damaged there")
	}
	// Before its object is there, a gateway would take the table for abandoned. After a kill, completePartTable brings it.
	if table != nil {
		err = storePartTable(ctx, b.Client, b.place.Into, v.Name, table, metadata)
	}
	return proof, err
}

// completePartTable brings the long table of parts that a version names, if that is missing. table may be empty.
func (b *bucketImport) completePartTable(ctx context.Context, v remote.Version, table string) error {
	if table == "" {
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
		err = storePartTable(ctx, b.Client, b.place.Into, v.Name, parts.encode(), map[string]string{keyPartTable: table})
	}
	if err == nil {
		b.count(func(p *ImportProgress) { p.Updated++ })
	}
	return err
}

const encryptionHeader = "X-Amz-Server-Side-Encryption"

// readImportedMetadata returns what a gateway would have stored for an object with these headers.
func readImportedMetadata(h http.Header, v remote.Version) (map[string]string, error) {
	metadata, err := readMetadata(h)
	if err != nil {
		return nil, asInvalid(err)
	}
	if metadata[protocol.GatewayMark] = ""; v.ETag != "" {
		metadata[keyETag] = v.ETag
	}
	if sum := checksumIn(h); sum != nil {
		if metadata[sum.algorithm.key] = sum.value; h.Get(checksumType) == composite && sum.kind() != composite {
			metadata[sum.algorithm.key] += fmt.Sprintf("-%d", countParts(client.Object{UserMetadata: metadata}))
		}
	}
	return metadata, nil
}

func checksumIn(h http.Header) *checksum {
	for _, a := range algorithms {
		if value := h.Get(a.header); value != "" {
			return &checksum{a, value}
		}
	}
	return nil
}

func (b *bucketImport) warnOfHeaders(v remote.Version, h http.Header) {
	if h.Get(encryptionHeader) != "" {
		b.warn(remote.Version{}, "%s", encryptedWarning)
	}
	if class := h.Get(storageClassHeader); class != "" && class != standardClass && class != reducedClass {
		b.warn(remote.Version{}, "objects of other storage classes are %s here", standardClass)
	}
	if h.Get("X-Amz-Missing-Meta") != "" {
		b.fail(v, "it is copied without the metadata that the source cannot send as headers")
	}
	if h.Get("X-Amz-Website-Redirect-Location") != "" {
		b.fail(v, "it is copied without its website redirect")
	}
}

// readTagsAndLock asks for each by itself. In the headers of an object, S3 hides what the key may not read.
func (b *bucketImport) readTagsAndLock(ctx context.Context, v remote.Version) (tags client.Tags, lock client.Lock, err error) {
	var (
		t    tagging
		r    objectRetention
		hold legalHold
	)
	if err := b.readDocument(ctx, v, "tagging", &t); err != nil {
		return nil, lock, fmt.Errorf("reading its tags: %w", err)
	}
	if tags, err = t.toTags(protocol.MaxObjectTags); err != nil {
		return nil, lock, asInvalid(err)
	}
	if b.locks {
		if err = b.readDocument(ctx, v, "retention", &r); err == nil {
			err = b.readDocument(ctx, v, "legal-hold", &hold)
		}
		if err != nil {
			return nil, lock, fmt.Errorf("reading its lock: %w", err)
		}
	}
	if lock.LegalHold = legalHolds[hold.Status]; r.Mode != "" {
		until, err := time.Parse(time.RFC3339, r.RetainUntilDate)
		if lock.Mode = lockModes[r.Mode]; lock.Mode == client.NoRetention || err != nil {
			return nil, lock, fmt.Errorf("its retention %s until %s cannot be read", protocol.Quote(r.Mode), protocol.Quote(r.RetainUntilDate))
		}
		lock.Until = time.UnixMilli(until.Add(time.Millisecond - 1).UnixMilli())
	}
	return tags, lock, b.reportACL(ctx, v)
}

// compareVersion gives a version that is here already the tags and the lock that it has at the source now.
func (b *bucketImport) compareVersion(ctx context.Context, v remote.Version) error {
	if v.Marker || b.Quick && !b.Verify {
		return nil
	}
	tags, lock, err := b.readTagsAndLock(ctx, v)
	if err != nil {
		return err
	}
	o, err := b.Client.Stat(ctx, b.place.Into, v.Name, client.WithVersionID(importedID(v)))
	if err != nil {
		return err
	}
	var attributes client.AttributeChange
	var change client.LockChange
	if !maps.Equal(tags, o.Tags) {
		attributes = client.AttributeChange{ReplaceTags: true, Tags: tags}
	}
	if b.locks && (lock.Mode != o.Lock.Mode || !lock.Until.Equal(o.Lock.Until)) {
		if change.Retention = lock.ToChange().Retention; change.Retention == nil {
			change.Retention = &client.Retention{}
		}
	}
	if b.locks && lock.LegalHold != o.Lock.LegalHold {
		change.LegalHold = &lock.LegalHold
	}
	switch differs := attributes.ReplaceTags || change != (client.LockChange{}); {
	case b.Verify && differs:
		return cmp.Or(b.verifyContent(ctx, v), errors.New("its tags or its lock differ"))
	case b.Verify:
		return b.verifyContent(ctx, v)
	case !differs:
		return nil
	}
	return b.updateVersion(ctx, v, attributes, change)
}

// updateVersion changes the retention last and by itself, because a running one refuses to become shorter.
func (b *bucketImport) updateVersion(ctx context.Context, v remote.Version, attributes client.AttributeChange, change client.LockChange) (err error) {
	if change.LegalHold != nil && !*change.LegalHold && !b.Delete {
		b.fail(v, "it has a legal hold here, and none at the source; --delete lifts it")
		change.LegalHold = nil
	}
	others := attributes.ReplaceTags || change.LegalHold != nil
	if b.writes() && others {
		_, err = b.Client.ImportAttributes(ctx, b.place.Into, v.Name, b.importOf(v), attributes, client.LockChange{LegalHold: change.LegalHold})
	}
	if b.writes() && change.Retention != nil && err == nil {
		if _, err = b.Client.ImportAttributes(ctx, b.place.Into, v.Name, b.importOf(v), client.AttributeChange{}, client.LockChange{Retention: change.Retention}); err != nil {
			err = fmt.Errorf("its retention has changed at the source, and cannot follow: %w", err)
		}
	}
	if err == nil && (others || change.Retention != nil) {
		b.count(func(p *ImportProgress) { p.Updated++ })
	}
	return err
}

// verifyContent reads a version on both sides.
func (b *bucketImport) verifyContent(ctx context.Context, v remote.Version) error {
	theirs, err := b.store.Open(ctx, v)
	if err != nil {
		return err
	}
	defer theirs.Close()
	there, here := sha256.New(), sha256.New()
	if _, err := io.Copy(there, theirs); err != nil {
		return err
	}
	ours, err := b.Client.Get(ctx, b.place.Into, v.Name, client.WithVersionID(importedID(v)))
	if err != nil {
		return err
	}
	defer ours.Close()
	if _, err := io.Copy(here, ours); err != nil {
		return err
	}
	want, err := readImportedMetadata(theirs.Header, v)
	o := ours.Object()
	got := maps.Clone(o.UserMetadata)
	delete(got, keyParts)
	delete(got, keyPartTable)
	switch {
	case !bytes.Equal(there.Sum(nil), here.Sum(nil)):
		return errors.New("its content differs")
	case err == nil && (!maps.Equal(want, got) || o.ContentType != theirs.Header.Get("Content-Type")):
		return errors.New("its metadata differs")
	}
	return err
}
