package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateCommit(q *pb.CommitRequest) error {
	if err := validateCall(q.Call); err != nil {
		return err
	}
	if err := validateObjectName(q.Bucket, q.Name); err != nil {
		return err
	}
	if err := protocol.CheckContentType(q.ContentType); err != nil {
		return err
	}
	own, _ := splitPrecondition(q)
	if err := validatePrecondition(own); err != nil {
		return err
	}
	if len(q.Digest) != 0 && len(q.Digest) != protocol.HashSize {
		return protocol.Errorf(protocol.InvalidArgument, "an object's digest must have %d bytes, not %d", protocol.HashSize, len(q.Digest))
	}
	if err := validateMetadata(q.UserMetadata); err != nil {
		return err
	}
	if err := validateRemoves(q); err != nil {
		return err
	}
	if err := validateCommitBucket(q); err != nil {
		return err
	}
	return validateContent(q)
}

// splitPrecondition returns the precondition for the committed object, and the second object that the commit deletes,
// as in a move. The second object is returned only with IF_BOTH: a build of feature level 1 ignores the field Removes,
// and all replicas must behave alike.
func splitPrecondition(q *pb.CommitRequest) (own *pb.Precondition, removes *pb.ObjectVersion) {
	if q.Precondition.GetKind() != pb.Precondition_IF_BOTH {
		return q.Precondition, nil
	}
	if q.Removes == nil {
		return q.Precondition.Own, &pb.ObjectVersion{}
	}
	return q.Precondition.Own, q.Removes
}

func validateRemoves(q *pb.CommitRequest) error {
	_, r := splitPrecondition(q)
	if r == nil {
		return nil
	}
	if err := validateObjectName(r.Bucket, r.Name); err != nil {
		return err
	}
	if VersionFromPB(r.Version).IsZero() || r.VersionId != "" {
		return protocol.Errorf(protocol.InvalidArgument, "to delete another object, a commit needs its version, and no version id")
	}
	if r.Bucket == q.Bucket && r.Name == q.Name {
		return protocol.Errorf(protocol.InvalidArgument, "a commit cannot delete the object that it stores")
	}
	return nil
}

func validateObjectName(bucket, name string) error {
	if err := protocol.CheckBucket(bucket); err != nil {
		return err
	}
	return protocol.CheckName(name)
}

func validatePrecondition(p *pb.Precondition) error {
	switch p.GetKind() {
	case pb.Precondition_NONE, pb.Precondition_IF_ABSENT:
		return nil
	case pb.Precondition_IF_VERSION:
		if VersionFromPB(p.Version).IsZero() {
			return protocol.Errorf(protocol.InvalidArgument, "the precondition if-version must name a version; to require that no object exists, use if-absent")
		}
		return nil
	}
	return protocol.Errorf(protocol.Unsupported, "this build does not know precondition %d", p.GetKind())
}

func validateMetadata(metadata []*pb.Meta) error {
	for _, m := range metadata {
		if err := protocol.CheckUserMetadata(m.Key, m.Value); err != nil {
			return err
		}
	}
	if err := protocol.MeasureMetadata(metadata).Check(); err != nil {
		return err
	}
	keys := make([]string, len(metadata))
	for i, m := range metadata {
		keys[i] = m.Key
	}
	slices.Sort(keys)
	if len(slices.Compact(keys)) < len(metadata) {
		return protocol.Errorf(protocol.InvalidArgument, "a user metadata key appears twice")
	}
	return nil
}

// validateContent checks that a commit has at most one kind of content: inline bytes, a block list or a staged upload.
// An empty object has none.
func validateContent(q *pb.CommitRequest) error {
	inline, blocks, upload := len(q.Inline) > 0, len(q.Blocks.GetPlainSizes()) > 0, len(q.Upload) > 0
	if inline && blocks || inline && upload || blocks && upload {
		return protocol.Errorf(protocol.InvalidArgument, "an object must have only one of inline data, blocks and an upload")
	}
	if upload {
		if len(q.Claims)+len(q.Stripes) > 0 {
			return protocol.Errorf(protocol.InvalidArgument,
				"the write acknowledgements (claims) of an upload must be sent with the batches of its block list, not with the commit")
		}
		return validateID("an upload", q.Upload)
	}
	if len(q.Inline) > protocol.MaxInlineSizeLevel2 {
		return protocol.Errorf(protocol.TooLarge, "inline data must have at most %d bytes, not %d", protocol.MaxInlineSizeLevel2, len(q.Inline))
	}
	size, err := validateBlocks(q.Blocks, q.Claims, 0)
	if err != nil {
		return err
	}
	if size += uint64(len(q.Inline)); size != q.Size {
		return protocol.Errorf(protocol.InvalidArgument, "the content has %d bytes and the request says %d", size, q.Size)
	}
	return validateStripeWrites(q.Blocks, q.Stripes)
}

// levelOfCommit returns the feature level that a commit needs for its inline content, for its
// metadata, or to delete another object.
func levelOfCommit(q *pb.CommitRequest) uint32 {
	if _, removes := splitPrecondition(q); len(q.Inline) > protocol.MaxInlineSize || removes != nil || !protocol.MeasureMetadata(q.UserMetadata).FitsLevel1() {
		return 2
	}
	return 0
}

func rowsOfCommit(q *pb.CommitRequest) int {
	rows := 2*fewRows + rowsOfBlocks(q.Blocks, q.Claims) + rowsOfStripeWrites(q.Stripes)
	if _, removes := splitPrecondition(q); removes != nil {
		rows += fewRows
	}
	if q.Import != nil {
		rows += rowsOfImport
	}
	if q.Import.GetNoncurrent() {
		rows += rowsOfProvisional
	}
	return rows
}

// commitObject stores an object under its name (reclamation.md, Commit). It refuses the whole request if the
// precondition fails, the object to delete has changed, the staged upload cannot be used, or blocks lack write
// acknowledgements. The client session stores the refusal under the request's sequence number, so another attempt needs
// a new number.
func (a *applier) commitObject(q *pb.CommitRequest) *record.Result {
	old := a.findObject(keyObject(q.Bucket, q.Name))
	replaced := old != nil
	own, removes := splitPrecondition(q)
	if err := a.guardCommitBucket(q, removes); err != nil {
		return a.refuseWith(err)
	}
	if err := checkPrecondition(own, replaced, VersionFromPB(old.GetVersion())); err != nil {
		return a.refuseWith(err)
	}
	removed, refusal := a.findRemoved(removes)
	if refusal != nil {
		return refusal
	}
	object := &record.Object{
		Size: q.Size, ContentType: q.ContentType, UserMetadata: knownMetadataFields(q.UserMetadata), Digest: q.Digest,
		ModifiedUnixMs: a.nowUnixMs, Inline: q.Inline,
	}
	overruled, err := a.admitImport(q.Bucket, q.Name, q.Import, object)
	if err != nil {
		return a.refuseWith(err)
	}
	if err := a.attachLabels(object, old, q.Labels); err != nil {
		return a.refuseWith(err)
	}
	if err := a.attachLock(object, q); err != nil {
		return a.refuseWith(err)
	}
	created, err := a.attachAttributes(object, old, q)
	if err != nil {
		return a.refuseWith(err)
	}
	a.attachOwner(object)
	w := write{bucket: q.Bucket, name: q.Name, size: q.Size, imported: object.Imported, removes: removes, markerOwner: oldOwner(object)}
	if err := cmp.Or(a.guardLatePart(q), a.guardQuota(w)); err != nil {
		return a.refuseWith(err)
	}
	table := a.findPartTable(object, cmp.Or(q.PartsFrom, q.AttributesFrom), q.Bucket, q.Name)
	release, hasRoom := a.promiseRows(table)
	defer release()
	if !hasRoom {
		return a.refuseFullEntry()
	}
	if refusal := a.attachContent(object, q); refusal != nil {
		return refusal
	}
	a.placePartTable(table)
	a.keepAdoption(q.Bucket, created)
	a.noteMove(q.Bucket, object, removes)
	isHidden := a.needsProvisional(q.Bucket, q.Import)
	id := a.placeObject(q.Bucket, q.Name, object, old, &eventDetails{copied: q.Copied, isHidden: isHidden})
	a.finishImport(q.Bucket, q.Import, overruled)
	if isHidden {
		a.placeProvisional(q.Bucket, q.Name, object)
	}
	answer := &pb.CommitAnswer{Version: object.Version, VersionId: id}
	if replaced {
		answer.Replaced, answer.ReplacedVersion = true, old.Version
		a.auditOverwrite(q.Bucket, q.Name, old.Version, object.Version)
	}
	if removed != nil {
		ended := a.removeObject(removes.Bucket, removes.Name, removed, pb.TrashCause_TRASH_CAUSE_DELETED)
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: removes.Bucket, Objects: []*pb.AuditObject{ended}})
	}
	return &record.Result{Version: object.Version, Body: &record.Result_Commit{Commit: answer}}
}

// placeObject stores an object under its name, at a new log version. old is the current object, or nil. It returns the
// new version id, which is empty if the bucket's versioning is off.
func (a *applier) placeObject(bucket, name string, object, old *record.Object, details *eventDetails) (id string) {
	if old == nil {
		a.beginImplicitBucket(bucket)
	}
	versioning := versioningFor(object, a.versioningOf(bucket))
	a.avoidImportedID(bucket, name, object, versioning)
	a.beginVersion(object, versioning)
	a.dateVersion(bucket, name, object)
	a.storeInline(object)
	a.lockNewVersion(bucket, object)
	a.makeWay(bucket, name, object, old, versioning, pb.TrashCause_TRASH_CAUSE_OVERWRITTEN)
	placed := &Stored{Bucket: bucket, Name: name, Object: object}
	a.enter(placed)
	a.publish(pb.FeedKind_FEED_KIND_PUT, placed, details)
	return answeredID(object, versioning)
}

// findObject returns the object at key, or nil if there is none.
func (a *applier) findObject(key []byte) *record.Object {
	value, ok, err := a.Get(key)
	if err != nil || !ok {
		return nil
	}
	object := &record.Object{}
	if err := decodeSharingInline(key, value, object); err != nil {
		a.noteError(err)
		return nil
	}
	return object
}

// findRemoved returns the object that a commit also deletes, such as the source of a move, or nil if it deletes none.
func (a *applier) findRemoved(r *pb.ObjectVersion) (*record.Object, *record.Result) {
	if r == nil {
		return nil, nil
	}
	object := a.findObject(keyObject(r.Bucket, r.Name))
	if object == nil || VersionFromPB(object.Version) != VersionFromPB(r.Version) && a.m.enforces(MoveNamesVersion) {
		return nil, a.refuse(protocol.Changed, "%s in bucket %s is not at version %s any more", protocol.Quote(r.Name), r.Bucket, VersionFromPB(r.Version))
	}
	return object, nil
}

// attachLabels stores the object's labels, the legacy field in which gateways keep tags and ACLs. A build of feature
// level 1 ignores the field, so at that level no replica may store or reject it. The SDK checks the level before it
// sends labels. old is the object being replaced, or nil.
func (a *applier) attachLabels(object, old *record.Object, l *pb.Labels) error {
	if l == nil || a.level() < 2 {
		return nil
	}
	object.Labels = &pb.Labels{Data: l.Data}
	if l.Origin != nil {
		// Origin must match that of the replaced object. Gateways use this version to decide which ACL is newer, so a
		// forged one could block ACL changes.
		origin := cmp.Or(old.GetLabels().GetOrigin(), old.GetVersion())
		if old == nil || VersionFromPB(origin) != VersionFromPB(l.Origin) {
			return protocol.Errorf(protocol.PreconditionFailed, "the commit replaces no object that was first stored at version %s", VersionFromPB(l.Origin))
		}
		object.Labels.Origin = origin
	}
	return protocol.CheckLabels(l.Data)
}

// attachContent gives the object its block list, from the request or from a staged upload. If it returns a refusal, it
// has changed nothing.
func (a *applier) attachContent(object *record.Object, q *pb.CommitRequest) *record.Result {
	if len(q.Upload) > 0 {
		return a.attachUpload(object, q)
	}
	if len(q.Blocks.GetPlainSizes()) == 0 {
		return nil
	}
	groups, err := a.groupMentions(q.Blocks, q.Claims)
	if err != nil {
		return a.refuseWith(err)
	}
	object.Redundancy = a.objectRedundancy(q.Bucket, q.Name)
	if refusal := a.referenceBlocks(groups, object.Redundancy, a.writtenTo(q.Bucket, object.Redundancy, q.Claims, q.Stripes)); refusal != nil {
		return refusal
	}
	object.Blocks = knownBlockFields(q.Blocks)
	object.BlockCount = uint64(len(q.Blocks.PlainSizes))
	return nil
}

// refuseClaims returns a refusal that lists the blocks without enough valid write acknowledgements. The client must get
// new ones, at the log version in the result, by uploading each block again or having its nodes confirm (touch) it.
func (a *applier) refuseClaims(refused []byte) *record.Result {
	r := a.refuse(protocol.ClaimsRefused,
		"%d blocks lack valid write acknowledgements (claims) from a write quorum of nodes; store or touch them at version %s and send a new request",
		len(refused)/protocol.HashSize, a.version())
	r.Body = &record.Result_Commit{Commit: &pb.CommitAnswer{Refused: refused}}
	return r
}

func checkPrecondition(p *pb.Precondition, exists bool, version protocol.Version) error {
	switch {
	case p.GetKind() == pb.Precondition_IF_ABSENT && exists:
		return protocol.Errorf(protocol.PreconditionFailed, "the object exists, at version %s", version)
	case p.GetKind() == pb.Precondition_IF_VERSION && !exists:
		return protocol.Errorf(protocol.PreconditionFailed, "the object does not exist")
	case p.GetKind() == pb.Precondition_IF_VERSION && VersionFromPB(p.Version) != version:
		return protocol.Errorf(protocol.PreconditionFailed, "the object is at version %s, not %s", version, VersionFromPB(p.Version))
	}
	return nil
}

// knownBlockFields and knownMetadataFields copy only the fields that this build knows. So
// fields of a newer protocol do not get into rows.
func knownBlockFields(b *pb.Blocks) *pb.Blocks {
	return &pb.Blocks{Hashes: b.Hashes, PlainSizes: b.PlainSizes, StoredSizes: b.StoredSizes}
}

func knownMetadataFields(metadata []*pb.Meta) []*pb.Meta {
	out, copies := make([]*pb.Meta, len(metadata)), make([]pb.Meta, len(metadata))
	for i, m := range metadata {
		copies[i].Key, copies[i].Value = m.Key, m.Value
		out[i] = &copies[i]
	}
	slices.SortFunc(out, func(x, y *pb.Meta) int { return strings.Compare(x.Key, y.Key) })
	return out
}
