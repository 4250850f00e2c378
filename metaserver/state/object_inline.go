package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A small object has no blocks: its content is inline, in the metadata. From feature level 7 on, that content has a row
// of its own, so a scan of names does not read it. The key is the log version that stored the content. So new rows
// arrive in key order at the end of the table, and compactions seldom rewrite them. Older objects keep their content in
// their own rows.
//
// The content lives as long as block references would. It belongs to one object, whose row takes the key along into
// the history, the trash and a snapshot, until releaseContent deletes it. A shadow has the key too, but does not keep
// the content. A copy gets its own row, so nothing counts references.

// rowsOfInline is the most rows of content that storing one object adds: its own, and that of its part table.
const rowsOfInline = 2

func keyInline(v *pb.Version) []byte {
	return VersionFromPB(v).AppendBinary(append(make([]byte, 0, 1+protocol.VersionSize), tableInline))
}

// storeInline moves the content of o, which has just got a new version, to a row of its own.
func (a *applier) storeInline(o *record.Object) {
	if len(o.Inline) == 0 || a.level() < 7 {
		return
	}
	a.put(keyInline(o.Version), o.Inline)
	o.Inline, o.InlineKey = nil, o.Version
}

// ReadInline returns the content of a small object, and nothing for an object with blocks. r must be the view in which
// o was found. The caller must not change the content.
func ReadInline(r Reader, o *record.Object) ([]byte, error) {
	if o.InlineKey == nil {
		return o.Inline, nil
	}
	content, _, err := r.Get(keyInline(o.InlineKey))
	if err != nil {
		return nil, err
	}
	if uint64(len(content)) != o.Size {
		return nil, protocol.Errorf(protocol.Corrupt, "the metadata has %d of the %d bytes of the small object that was stored at version %s",
			len(content), o.Size, VersionFromPB(o.InlineKey))
	}
	return content, nil
}

// inlineSize returns how many bytes of an object are stored in the metadata.
func inlineSize(o *record.Object) uint64 {
	if o.InlineKey != nil {
		return o.Size
	}
	return uint64(len(o.Inline))
}

// checkInline checks that each row of content belongs to exactly one object of its size, and that no object or readable
// shadow lacks its content.
func checkInline(w *world) error {
	if level := w.cluster.Settings.GetFeatureLevel(); level < 7 && w.inlineSizes.count > 0 {
		return brokenInvariant("inline content", "it has %d rows at feature level %d", w.inlineSizes.count, level)
	}
	key, surplus := findImbalance(func(add addAmount) {
		eachObject(w, func(o *record.Object) {
			if o.InlineKey != nil {
				add(binary.BigEndian.AppendUint64(keyInline(o.InlineKey), o.Size), 1)
			}
		})
		for c := range w.inlineSizes.all {
			add(binary.BigEndian.AppendUint64(keyInTable(tableInline, c.key), uint64(c.row)), -1)
		}
	})
	if surplus != 0 {
		key, size := key[:len(key)-8], binary.BigEndian.Uint64(key[len(key)-8:])
		return brokenInvariant("inline content", "the objects that name the %d bytes at key %x outnumber such rows by %+d", size, key, surplus)
	}
	for s := range w.readableShadows {
		o := spanObject(s.row)
		if o.InlineKey == nil {
			continue
		}
		if size, _ := w.inlineSizes.find(keyInline(o.InlineKey)[1:]); uint64(size) != o.Size {
			return brokenInvariant("inline content", "nothing keeps that of %q, which can be read from %s until %s",
				s.key[:len(s.key)-protocol.VersionSize-1], VersionFromPB(o.Version), VersionFromPB(s.row.Ended))
		}
	}
	return nil
}
