package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// checkTrash checks that a trashed object is complete and is stored under its own version,
// which is below the version that deleted it. It has exactly one row in the index by due
// time.
func checkTrash(w *world) error {
	for t := range w.trash.all {
		key := append([]byte{tableTrash}, t.key...)
		bucket, name, version, err := splitVersionKey(key)
		if err == nil {
			err = validateObjectName(bucket, name)
		}
		if err != nil {
			return brokenInvariant("trash", "key %x: %v", t.key, err)
		}
		o, ended := trashedObject(t.row), VersionFromPB(t.row.Ended)
		if version.IsZero() || VersionFromPB(o.Version) != version || !version.Less(ended) || PresentVersion(w.cluster).Less(ended) {
			return brokenInvariant("trash", "%s/%s at %s was version %s and ended at %s", bucket, name, version, VersionFromPB(o.Version), ended)
		}
		if err := checkContentOf(w, o); err != nil {
			return brokenInvariant("trash", "%s/%s at %s %v", bucket, name, version, err)
		}
		if _, listed := w.trashDues.find(keyTrashedByDue(t.row, key)[1:]); !listed || t.row.DueUnixMs <= 0 {
			return brokenInvariant("trash", "%s/%s at %s is due at %d and not listed there", bucket, name, version, t.row.DueUnixMs)
		}
	}
	if w.trash.count != w.trashDues.count {
		return brokenInvariant("trash", "%d objects and %d due times", w.trash.count, w.trashDues.count)
	}
	return nil
}

// checkContentOf returns an error unless an object's content has the size and number of
// blocks that the object states.
func checkContentOf(w *world, o *record.Object) error {
	count, size := measureBlocks(o.Blocks)
	if len(o.Upload) > 0 {
		upload, ok := w.uploads.find(o.Upload)
		if !ok || !upload.Closed || count > 0 {
			return protocol.Errorf(protocol.Corrupt, "names upload %x, which is open or gone", o.Upload)
		}
		count, size = upload.BlockCount, upload.Size
	}
	if count != o.BlockCount || size+inlineSize(o) != o.Size {
		return protocol.Errorf(protocol.Corrupt, "has %d blocks and %d bytes, its content %d and %d", o.BlockCount, o.Size, count, size)
	}
	return nil
}

// eachObject calls fn for every object that holds references, current, noncurrent, in the trash or kept for a snapshot.
func eachObject(w *world, fn func(o *record.Object)) {
	for o := range w.history.all {
		fn(o.row)
	}
	for o := range w.objects.all {
		fn(o.row)
	}
	for t := range w.trash.all {
		fn(trashedObject(t.row))
	}
	for s := range w.past.spans.all {
		if s.row.Owns {
			fn(spanObject(s.row))
		}
	}
}
