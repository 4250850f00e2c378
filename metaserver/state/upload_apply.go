package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An upload collects the blocks of an object that is too large for one log entry, page by page. Each page references
// its blocks as soon as it is appended. An upload belongs to the session that created it. A commit gives its pages to
// an object. An abort, or the end of the session, turns the upload into a job that releases the references.
//
// The upload's row is then closed. It stays as long as the pages, so that no other upload
// can get the same id. An upload belongs to one bucket, because its references ask for that
// bucket's replication factor, and it cannot be committed to another one.

// validateCreateUpload requires a bucket and a session. Without a session, nothing would
// end an upload that its client has abandoned.
func validateCreateUpload(q *record.CreateUpload) error {
	if q.Call == nil {
		return protocol.Errorf(protocol.InvalidArgument, "an upload needs a client session; open one and name it")
	}
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if q.Bucket == "" {
		return protocol.Errorf(protocol.InvalidArgument, "an upload must name the bucket in which its object will be stored")
	}
	if err := protocol.CheckBucket(q.Bucket); err != nil {
		return err
	}
	if q.Part != "" && !isPart(q.Bucket, q.Part) || len(q.Part) > protocol.MaxNameLength {
		return protocol.Errorf(protocol.InvalidArgument, "%s in bucket %s is not a part of a multipart upload", protocol.Quote(q.Part), q.Bucket)
	}
	return validateID("an upload", q.Upload)
}

func validateAppendUpload(q *pb.UploadAppendRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if err := validateID("an upload", q.Upload); err != nil {
		return err
	}
	if _, err := validateBlocks(q.Blocks, q.Claims, 1); err != nil {
		return err
	}
	return validateStripeWrites(q.Blocks, q.Stripes)
}

func validateAbortUpload(q *pb.UploadAbortRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	return validateID("an upload", q.Upload)
}

func (a *applier) createUpload(q *record.CreateUpload) *record.Result {
	session := &record.Session{}
	a.load(keySession(q.Call.Session), session)
	if session.Uploads >= protocol.MaxUploadsPerSession {
		return a.refuse(protocol.LimitExceeded, "the client session has %d uploads open, which is the limit; commit or abort one first", session.Uploads)
	}
	key := keyUpload(q.Upload)
	if a.load(key, &record.Upload{}) {
		return a.refuse(protocol.PreconditionFailed, "the upload exists; choose another random id")
	}
	session.Uploads++
	a.store(keySession(q.Call.Session), session)
	upload := &record.Upload{Session: q.Call.Session, Bucket: q.Bucket, Redundancy: a.objectRedundancy(q.Bucket, q.Part)}
	a.store(key, upload)
	a.followUpload(q.Upload, upload, 1)
	a.put(keySessionUpload(q.Call.Session, q.Upload), nil)
	a.cluster.Counters.Uploads++
	version := VersionToPB(a.takeVersion())
	answer := &pb.UploadCreateAnswer{Upload: q.Upload, Version: version}
	return &record.Result{Version: version, Body: &record.Result_CreateUpload{CreateUpload: answer}}
}

// appendUpload adds a batch (page) of the block list to a staged upload. It references the blocks by the same rules as
// Commit, with the same errors.
func (a *applier) appendUpload(q *pb.UploadAppendRequest) *record.Result {
	upload, refusal := a.findNextPage(q.Upload, q.Page)
	if refusal != nil {
		return refusal
	}
	return a.appendPage(q.Upload, upload, q.Blocks, a.writtenTo(upload.Bucket, upload.Redundancy, q.Claims, q.Stripes))
}

// findNextPage finds an open staged upload, and checks that page is the number of the next batch of its block list.
func (a *applier) findNextPage(id []byte, page uint32) (*record.Upload, *record.Result) {
	upload, refusal := a.findOpenUpload(id)
	switch {
	case refusal != nil:
		return nil, refusal
	case page != upload.Pages:
		return nil, a.refuse(protocol.Changed, "page %d of the upload is out of order; the next page must be %d", page, upload.Pages)
	case upload.Pages >= protocol.MaxPagesPerUpload:
		return nil, a.refuse(protocol.LimitExceeded, "an upload must have at most %d pages", protocol.MaxPagesPerUpload)
	}
	return upload, nil
}

// appendPage references the blocks and stores them as the next page of a staged upload's block list, or returns a
// refusal.
func (a *applier) appendPage(id []byte, upload *record.Upload, blocks *pb.Blocks, w written) *record.Result {
	if err := a.guardPage(upload, blocks); err != nil {
		return a.refuseWith(err)
	}
	groups, err := a.groupMentions(blocks, w.claims)
	if err != nil {
		return a.refuseWith(err)
	}
	if refusal := a.referenceBlocks(groups, upload.Redundancy, w); refusal != nil {
		return refusal
	}
	a.storePage(id, upload, blocks)
	a.takeVersion()
	return a.success()
}

// storePage stores blocks as the next page of a staged upload's block list. Their reference counts are already
// incremented.
func (a *applier) storePage(id []byte, upload *record.Upload, blocks *pb.Blocks) {
	page := &record.UploadPage{Blocks: knownBlockFields(blocks), Offset: upload.Size, FirstBlock: upload.BlockCount, Redundancy: upload.Redundancy}
	a.followUpload(id, upload, ^uint64(0))
	for _, plain := range blocks.PlainSizes {
		upload.Size += uint64(plain)
	}
	a.followUpload(id, upload, 1)
	upload.BlockCount += uint64(len(blocks.PlainSizes))
	upload.Pages++
	a.store(keyPage(id, upload.Size), page)
	a.store(keyUpload(id), upload)
}

// abortUpload aborts an open staged upload. A background job then releases its block references.
func (a *applier) abortUpload(q *pb.UploadAbortRequest) *record.Result {
	upload, refusal := a.findOpenUpload(q.Upload)
	if refusal != nil {
		return refusal
	}
	a.lowerUploadCount(upload)
	a.endUpload(q.Upload, upload)
	return a.success()
}

func (a *applier) findOpenUpload(id []byte) (*record.Upload, *record.Result) {
	upload := &record.Upload{}
	if !a.load(keyUpload(id), upload) || upload.Closed {
		return nil, a.refuse(protocol.NotFound, "no such upload is open; its client session may have expired")
	}
	return upload, nil
}

// FindUploadBucket returns the bucket of an open staged upload, or "" if there is none.
func FindUploadBucket(r Reader, id []byte) (string, error) {
	upload := &record.Upload{}
	if _, err := load(r, keyUpload(id), upload); err != nil || upload.Closed {
		return "", err
	}
	return upload.Bucket, nil
}

// attachUpload transfers the block list of an open staged upload to the object, or returns a refusal.
func (a *applier) attachUpload(object *record.Object, q *pb.CommitRequest) *record.Result {
	upload, refusal := a.findOpenUpload(q.Upload)
	if refusal != nil {
		return refusal
	}
	if upload.Bucket != q.Bucket {
		return a.refuse(protocol.InvalidArgument,
			"the upload was made for bucket %s, whose replication factor its blocks have, not for %s; commit it to its own bucket, or create one for this",
			protocol.Quote(upload.Bucket), protocol.Quote(q.Bucket))
	}
	if upload.Size != q.Size {
		return a.refuse(protocol.InvalidArgument, "the upload has %d bytes and the request says %d", upload.Size, q.Size)
	}
	a.lowerUploadCount(upload)
	a.closeUpload(q.Upload, upload)
	if upload.BlockCount > 0 {
		object.Upload, object.BlockCount, object.Redundancy = q.Upload, upload.BlockCount, upload.Redundancy
		a.convertUploaded(q.Bucket, q.Name, object)
	}
	return nil
}

// endUpload turns an open staged upload into a job that releases its block references, or deletes the upload if it has
// no blocks. Each ended upload gets its own log version, which identifies its job.
func (a *applier) endUpload(id []byte, upload *record.Upload) {
	a.closeUpload(id, upload)
	a.startJob(&record.Job{Upload: id, BlockCount: upload.BlockCount}, a.takeVersion())
	if upload.BlockCount > 0 {
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_UPLOAD, Upload: id})
	}
}

// closeUpload removes an upload from its session's list of open uploads, and closes or
// deletes its row.
func (a *applier) closeUpload(id []byte, upload *record.Upload) {
	a.cluster.Counters.Uploads--
	a.followUpload(id, upload, ^uint64(0))
	a.delete(keySessionUpload(upload.Session, id))
	if upload.BlockCount == 0 {
		a.delete(keyUpload(id))
		return
	}
	upload.Closed = true
	a.store(keyUpload(id), upload)
}

// lowerUploadCount decrements the client session's count of open staged uploads.
func (a *applier) lowerUploadCount(upload *record.Upload) {
	key := keySession(upload.Session)
	session := &record.Session{}
	if !a.load(key, session) {
		a.noteError(protocol.Errorf(protocol.Corrupt, "an open upload's session %x is missing", upload.Session))
		return
	}
	session.Uploads--
	a.store(key, session)
}

// openUploadsOf lists the open staged uploads of a client session.
func (a *applier) openUploadsOf(session []byte) [][]byte {
	var uploads [][]byte
	prefix := keyInTable(tableSessionUploads, session)
	a.noteError(a.Scan(prefix, prefixEnd(prefix), func(key, _ []byte) bool {
		uploads = append(uploads, append([]byte(nil), key[len(prefix):]...))
		return true
	}))
	return uploads
}

// pageAtOffset returns the page of a staged upload's block list that covers the byte at offset, and a copy of the
// page's key. It returns nil if the upload ends before offset.
func pageAtOffset(r Reader, upload []byte, offset uint64) (page *record.UploadPage, key []byte, err error) {
	var failed error
	upper := prefixEnd(keyInTable(tablePages, upload))
	err = r.Scan(keyPage(upload, offset+1), upper, func(k, value []byte) bool {
		page, key = &record.UploadPage{}, append([]byte(nil), k...)
		failed = decode(k, value, page)
		return false
	})
	if err == nil {
		err = failed
	}
	return page, key, err
}

// endOfPage extracts from the key of a block list page the object offset at which that page ends.
func endOfPage(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }
