package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// During a move, a name that MinIO still owns is read from its folders. The importer's code turns it into the object that the
// copy will be, and the metaservers authorize the request with a description of that object.

// unmovedPiece bounds the bytes of one write to a client.
const unmovedPiece = 256 << 10

// heldName is the name that a request reads. Its owner is found once, so that the whole response comes from one of them.
type heldName struct {
	name string
	// original is nil if Ashlar owns the name.
	original *moving.Original
	// found is what the request finds in original.
	found unmovedVersion
}

// unmovedVersion is what a lookup finds in MinIO's folders.
type unmovedVersion struct {
	// Object is as Stat will return it after the move, unless err is set.
	client.Object
	err    error
	state  miniopolicy.VersionState
	stored miniofolder.Version
}

// holdName finds the owner of the name that a GET or HEAD reads. Every later call for the client then describes an unmoved
// object to the metaservers, since each of them is authorized anew.
func (q *request) holdName() error {
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead
	isOfSnapshot := q.visit != nil && !q.visit.at.IsZero()
	q.held.original.Release()
	q.held = heldName{}
	if !isRead || isOfSnapshot || q.name == "" {
		return nil
	}
	original, err := q.gateway.cfg.Move.Find(q.ctx(), q.bucket, q.name)
	if err != nil {
		return explainUnreadable(err)
	}
	q.held = heldName{name: q.name, original: original}
	if original == nil {
		return nil
	}
	q.held.found = findUnmoved(q.ctx(), q.bucket, original.Object, q.versionID)
	if q.delegate == nil || q.visit != nil { // A visitor reads several names, and nothing else.
		return nil
	}
	return q.delegate.change(q.held.found.describeIn)
}

// statHeld is Stat for the object version of the request.
func (q *request) statHeld() (client.Object, error) {
	if q.held.original == nil {
		return q.gateway.client.Stat(q.ctx(), q.bucket, q.name, q.inVersion())
	}
	return q.statUnmoved(q.ctx(), q.held.found, q.wantedID())
}

// stat is Stat for any name, from whichever owner. It is safe for concurrent use.
func (q *request) stat(ctx context.Context, bucket, name, id string) (client.Object, error) {
	original := q.held.original
	if bucket != q.bucket || name != q.held.name {
		var err error
		original, err = q.gateway.cfg.Move.Find(ctx, bucket, name)
		if err != nil {
			return client.Object{}, explainUnreadable(err)
		}
		defer original.Release()
	}
	if original == nil {
		return q.gateway.client.Stat(ctx, bucket, name, client.WithVersionID(id))
	}
	return q.statUnmoved(ctx, findUnmoved(ctx, bucket, original.Object, id), id)
}

// statUnmoved authorizes the lookup of v, and removes what the client may not see.
func (q *request) statUnmoved(ctx context.Context, v unmovedVersion, id string) (client.Object, error) {
	d := delegateOf(ctx)
	if d == nil {
		return v.Object, v.err
	}
	d, err := d.derive(v.describeIn)
	if err != nil {
		return client.Object{}, err
	}
	seen, err := q.gateway.client.Stat(forDelegate(ctx, d), v.Bucket, v.Name, client.WithVersionID(id))
	switch {
	case errors.Is(err, client.ErrNotFound) || err == nil && !seen.Version.IsZero():
		return client.Object{}, protocol.Errorf(protocol.Unavailable, "the metaserver has not authorized this read from MinIO's folders; try again")
	case err != nil || v.err != nil:
		return client.Object{}, cmp.Or(err, v.err)
	case q.visit != nil && errors.Is(v.stored.Err, miniofolder.ErrSSEC):
		return client.Object{}, refuseMissingPage()
	}
	o := v.Object
	o.Tags, o.TagsHidden = seen.Tags, seen.TagsHidden
	o.LockHidden = seen.LockHidden && o.Lock != client.Lock{}
	o.Lock.LegalHold = o.Lock.LegalHold && seen.Lock.LegalHold
	if seen.Lock.Mode == client.NoRetention {
		o.Lock.Mode, o.Lock.Until = client.NoRetention, time.Time{}
	}
	return o, nil
}

func (v unmovedVersion) describeIn(to *access.Delegation) {
	u := miniopolicy.Unmoved{Bucket: v.Bucket, Name: v.Name, State: v.state}
	for _, tag := range v.Tags.ToWire().GetTags() {
		u.Tags = append(u.Tags, access.Fact{Key: tag.GetKey(), Value: tag.GetValue()})
	}
	to.Facts = u.AddTo(to.Facts)
}

// findUnmoved returns the version of o with an id, or the current one.
func findUnmoved(ctx context.Context, bucket string, o miniofolder.Object, id string) unmovedVersion {
	found := unmovedVersion{Object: client.Object{Bucket: bucket, Name: o.Name}, state: miniopolicy.Missing}
	latest := len(o.Versions) - 1
	i := latest
	if id != "" {
		i = slices.IndexFunc(o.Versions, func(v miniofolder.Version) bool { return v.ID == id })
	}
	switch {
	case o.Err != nil:
		found.state, found.err = miniopolicy.Current, explainUnreadable(o.Err)
		return found
	case i < 0:
		found.err = protocol.Errorf(protocol.NotFound, "no object %s with version id %s in bucket %s", protocol.Quote(o.Name), id, bucket)
		return found
	}
	found.stored = o.Versions[i]
	switch {
	case i == latest && !found.stored.Marker:
		found.state = miniopolicy.Current
	case id != "":
		found.state = miniopolicy.Noncurrent
	}
	found.Object, found.err = translateVersion(ctx, found.stored)
	if found.stored.Marker {
		found.err = &client.DeleteMarkerError{Bucket: bucket, Name: o.Name, VersionID: found.VersionID, Modified: found.Modified}
	}
	if found.VersionID == protocol.NullVersionID {
		found.VersionID = "" // describeVersion knows whether the bucket has versioning.
	}
	return found
}

// translateListed returns what a listing shows of an imported version.
func translateListed(stored miniofolder.Version, told client.Object) (client.Object, error) {
	v := remote.VersionOf(&stored)
	o := told
	o.Bucket, o.Name, o.VersionID, o.Size = v.Bucket, v.Name, v.ID, v.Size
	o.Modified, o.Imported = time.UnixMilli(importedDate(v)), true
	if v.Marker {
		return o, nil
	}
	headers, err := readImportedHeaders(stored.Header, v, told)
	o.ContentType, o.UserMetadata = headers.contentType, headers.metadata
	return o, err
}

// translateVersion adds the tags, the lock and the parts. What the import will leave out and report is left out here too.
func translateVersion(ctx context.Context, stored miniofolder.Version) (client.Object, error) {
	b := &bucketImport{store: remote.Folders{}, locks: true, warned: map[string]bool{}, failed: map[string]bool{}}
	v := remote.VersionOf(&stored)
	told, toldErr := b.readTagsAndLock(ctx, v)
	o, err := translateListed(stored, told)
	if err := cmp.Or(toldErr, err); err != nil || v.Marker {
		return o, explainUnreadable(err)
	}
	parts, err := b.readParts(ctx, v)
	if parts == nil {
		return o, explainUnreadable(err)
	}
	if long := noteParts(parts, o.UserMetadata); long != nil {
		o.UserMetadata[keyPartTable] = base64.StdEncoding.EncodeToString(long)
	}
	return o, nil
}

// unlockUnmoved is unlock for the held version.
func (q *request) unlockUnmoved(o client.Object) (client.Object, error) {
	stored, key := &q.held.found.stored, q.encryption.key
	switch {
	case stored.Err == nil || errors.Is(stored.Err, miniofolder.ErrTiered):
		d, err := key.open(o)
		return d.Object, err
	case !errors.Is(stored.Err, miniofolder.ErrSSEC):
		return o, explainUnreadable(stored.Err)
	case key == nil:
		return o, refuseWithoutKey()
	}
	opened, err := stored.WithCustomerKey(key.secret[:])
	if errors.Is(err, miniofolder.ErrKey) {
		return o, key.refuseAsWrong()
	} else if err != nil {
		return o, explainUnreadable(err)
	}
	*stored = opened
	withChecksums, err := translateVersion(q.ctx(), opened)
	o.UserMetadata = withChecksums.UserMetadata
	return o, err
}

// sendUnmoved is sendObject for the held version.
func (q *request) sendUnmoved(ranged *byteRange) error {
	o, err := q.statHeld()
	if err != nil {
		return q.explainMissing(err)
	}
	offset, length, err := q.beginDownload(o, ranged)
	if err != nil || length == 0 {
		return err
	}
	stored, piece := q.held.found.stored, min(length, unmovedPiece)
	memory := q.charges[memoryCharge]
	memory.amount = plainCost + (stored.ReadMemory()+piece)>>10
	if err := q.takeMemory(memory); err != nil {
		return err
	}
	content, err := q.gateway.cfg.Move.Store().ReadFrom(q.ctx(), stored, offset)
	if err != nil {
		return q.explainStall(explainUnreadable(err))
	}
	defer content.Close()
	for buffer := make([]byte, piece); length > 0 && err == nil; length -= piece {
		piece = min(piece, length)
		_, err = io.ReadFull(content, buffer[:piece])
		if err != nil {
			return q.explainStall(explainUnreadable(err))
		}
		_, err = q.response.Write(buffer[:piece])
	}
	return q.explainStall(err)
}

// unreadableCauses tells clients why MinIO's files cannot be read. The error itself may name drives, so only the log has it.
var unreadableCauses = []struct {
	kind      error
	why, next string
}{
	{miniofolder.ErrTiered, "the content is in a remote tier of MinIO", "read it from that tier"},
	{miniofolder.ErrKey, "the key with which MinIO encrypted it is missing or wrong", "start the server with MinIO's MINIO_KMS_SECRET_KEY"},
	{miniofolder.ErrKES, "MinIO encrypted it with an external KMS", "read it with MinIO"},
	{miniofolder.ErrFormat, "MinIO stored it in an unknown format", "read it with MinIO"},
	{miniofolder.ErrTooLarge, "its metadata in MinIO is too large", "read it with MinIO"},
	{miniofolder.ErrDrives, "drives of MinIO are missing", "mount them"},
	{miniofolder.ErrDamaged, "MinIO's files are damaged or unreadable", "check the drives, or restore the files from a backup"},
}

// explainUnreadable gives an error of MinIO's folders a cause that clients may see. err may be nil.
func explainUnreadable(err error) error {
	for _, c := range unreadableCauses {
		if errors.Is(err, c.kind) {
			obstacle := &protocol.Obstacle{Why: "this has not moved from MinIO yet, and " + c.why, Next: c.next, Lasting: true, Err: err}
			return protocol.Errorf(protocol.DataLost, "%w", obstacle)
		}
	}
	return err
}
