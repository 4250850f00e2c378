package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Moment is a View that many readers share. It decodes the cluster's row only once, because
// nearly every read needs that row.
type Moment interface {
	View
	ClusterRow() (*record.Cluster, error)
}

// ClusterRow returns the cluster's row, which is empty before the first entry. The caller
// must not change it, because other readers may have got the same one.
func ClusterRow(r Reader) (*record.Cluster, error) {
	if m, ok := r.(Moment); ok {
		return m.ClusterRow()
	}
	c := &record.Cluster{}
	_, err := load(r, keyCluster(), c)
	return c, err
}

// LookupObject returns an object, and at most one page of the blocks that overlap the
// wanted range. The field more says that the range has further blocks. The errors NotFound,
// Changed (if_version) and RangeInvalid are *protocol.Error.
func LookupObject(r Reader, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	return LookupWithAge(r, q, Instant{})
}

// LookupWithAge is LookupObject, and also says from which day lifecycle rules count the object's age, unless now is zero.
func LookupWithAge(r Reader, q *pb.LookupRequest, now Instant) (*pb.LookupAnswer, error) {
	if err := cmp.Or(validateObjectName(q.Bucket, q.Name), protocol.CheckVersionID(q.VersionId), checkAt(q.At, q.VersionId)); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	if held, err := lookupHeld(r, cluster, q); held != nil || err != nil {
		return held, err
	}
	if err := guardOldRead(r, q.Bucket, q.Name); err != nil {
		return nil, err
	}
	found, err := findLookedUp(r, cluster, q)
	if err != nil {
		return nil, err
	}
	object, answer := found.Object, &pb.LookupAnswer{Version: VersionToPB(PresentVersion(cluster)), At: q.At}
	if q.VersionId != "" || object.DeleteMarker {
		answer.Object = versionInfo(found)
	} else {
		answer.Object = objectInfo(q.Bucket, q.Name, object)
	}
	answer.Object.Labels, answer.Object.Lock = object.Labels, lockInfo(object.Lock)
	if now != (Instant{}) {
		answer.Object.AgesFromUnixMs = agesFrom(cluster, object, now)
	}
	if answer.Object.Attributes, err = lookupAttributes(r, q.Bucket, object); err != nil {
		return nil, err
	}
	if q.StatOnly || object.DeleteMarker {
		return answer, nil
	}
	if q.Offset > object.Size || q.Offset == object.Size && object.Size > 0 {
		return nil, protocol.Errorf(protocol.RangeInvalid, "the object has %d bytes; offset %d is out of range", object.Size, q.Offset)
	}
	if answer.Inline, err = ReadInline(r, object); err != nil {
		return nil, err
	}
	return answer, lookupBlocks(r, cluster, object, 0, q, answer)
}

func objectInfo(bucket, name string, o *record.Object) *pb.ObjectInfo {
	copies, code := SplitRedundancy(o.Redundancy)
	return &pb.ObjectInfo{
		Bucket: bucket, Name: name, Version: o.Version, Size: o.Size, ContentType: o.ContentType,
		UserMetadata: o.UserMetadata, Digest: o.Digest, ModifiedUnixMs: o.ModifiedUnixMs,
		IsInline: o.BlockCount == 0, BlockCount: o.BlockCount, Redundancy: copies, Code: uint32(code), Attributes: listedAttributes(o),
		VersionId: ownID(o), First: o.First, Imported: o.Imported != nil,
		MayHaveTags: o.Attributes.GetTags() != nil || len(o.Labels.GetData()) > 0,
	}
}

// lookupBlocks adds the blocks of the requested byte range to the response. first is the offset in the object at which
// o.Blocks begins.
func lookupBlocks(r Reader, cluster *record.Cluster, o *record.Object, first uint64, q *pb.LookupRequest, answer *pb.LookupAnswer) error {
	if o.BlockCount == 0 {
		return nil
	}
	end := o.Size
	if q.Length > 0 && q.Length < o.Size-q.Offset {
		end = q.Offset + q.Length
	}
	page := &record.UploadPage{Blocks: o.Blocks, Offset: first}
	if len(o.Upload) > 0 {
		var err error
		if page, _, err = pageAtOffset(r, o.Upload, q.Offset); err != nil {
			return err
		}
		if page == nil {
			return protocol.Errorf(protocol.Corrupt, "the page of byte %d of the object is missing", q.Offset)
		}
	}
	var after uint64
	answer.Blocks, answer.FirstOffset, after = blocksInRange(page, q.Offset, end)
	answer.More = after < end
	var err error
	answer.Copies, err = copiesOfBlocks(r, cluster, answer.Blocks)
	return err
}

// blocksInRange returns the blocks in one batch (page) of a block list that overlap [offset, end), and the byte range
// that they cover. Batches written by older builds may have more blocks than fit in one response.
func blocksInRange(page *record.UploadPage, offset, end uint64) (cut *pb.Blocks, first, after uint64) {
	b := page.Blocks
	from, at := 0, page.Offset
	for from < len(b.PlainSizes) && at+uint64(b.PlainSizes[from]) <= offset {
		at += uint64(b.PlainSizes[from])
		from++
	}
	to, after := from, at
	for to < len(b.PlainSizes) && after < end && to-from < protocol.MaxBlocksPerPage {
		after += uint64(b.PlainSizes[to])
		to++
	}
	return &pb.Blocks{
		Hashes: b.Hashes[from*protocol.HashSize : to*protocol.HashSize], PlainSizes: b.PlainSizes[from:to], StoredSizes: b.StoredSizes[from:to],
	}, at, after
}

// copiesOfBlocks lists the recorded copies of each block, by block and node. After a block's copies come the nodes that
// can serve a degraded read of it.
func copiesOfBlocks(r Reader, cluster *record.Cluster, b *pb.Blocks) ([]*pb.Copy, error) {
	var out []*pb.Copy
	for i := range b.PlainSizes {
		row := &record.Block{}
		if _, err := load(r, keyBlock(hashAt(b.Hashes, i)), row); err != nil {
			return nil, err
		}
		for _, c := range row.Copies {
			out = append(out, &pb.Copy{Block: uint32(i), Node: c.Node, Trusted: !isSuspect(cluster, c.Node, HeldVersion(c))})
		}
		substitutes, err := substitutesOf(r, cluster, row)
		if err != nil {
			return nil, err
		}
		for _, node := range substitutes {
			out = append(out, &pb.Copy{Block: uint32(i), Node: node, StandIn: true})
		}
	}
	return out, nil
}
