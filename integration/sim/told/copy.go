package told

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteCopy records a page that was copied from other objects. Each of them must have the
// version that the request names: otherwise a copy could mix two contents.
func (o *Objects) noteCopy(q *pb.UploadCopyRequest) error {
	u, known := o.uploads[string(q.Upload)]
	for _, s := range q.Sources {
		name := Name{s.Bucket, s.Name}
		from := o.objects[name]
		if named := state.VersionFromPB(s.Version); from.version != named {
			return fmt.Errorf("blocks of %s were copied for version %s, and it is at %s", name, named, from.version)
		}
		switch {
		case !known:
		case from.content == nil || from.content.unknown:
			u.unknown = true
		default:
			run := from.content.run(s.Offset, s.Blocks)
			if run == nil {
				return fmt.Errorf("%d blocks of %s were copied from byte %d on, and it has none there", s.Blocks, name, s.Offset)
			}
			u.add(run)
		}
	}
	return nil
}

// noteRemoved records that a commit has deleted another object, unless r is nil. The object must
// have the version that the request names: otherwise a move deletes content that it has not copied.
func (o *Objects) noteRemoved(r *pb.ObjectVersion) error {
	if r == nil {
		return nil
	}
	name := Name{r.Bucket, r.Name}
	if named := state.VersionFromPB(r.Version); o.Version(name) != named {
		return fmt.Errorf("a move of version %s has deleted %s, which was at %s", named, name, o.Version(name))
	}
	delete(o.objects, name)
	return nil
}

// run returns count blocks, of which the first begins at offset, or nil.
func (c *content) run(offset uint64, count uint32) *pb.Blocks {
	at := uint64(0)
	for i, size := range c.sizes {
		if end := i + int(count); at == offset && end <= len(c.sizes) {
			return &pb.Blocks{Hashes: c.hashes[i*protocol.HashSize : end*protocol.HashSize], PlainSizes: c.sizes[i:end]}
		}
		at += uint64(size)
	}
	return nil
}

// Hashes returns the hashes of an object's blocks. known is false if no client knows them.
func (o *Objects) Hashes(n Name) (hashes []byte, known bool) {
	c := o.objects[n].content
	if c == nil || c.unknown {
		return nil, false
	}
	return c.hashes, true
}
