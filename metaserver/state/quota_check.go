package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// checkUsage checks that the usage of each bucket and the index of multipart uploads equal a recount of the rows up
// to the cursor. There is no quota before all rows are counted.
func checkUsage(w *world) error {
	c := w.cluster
	if c.Settings.GetFeatureLevel() < 3 && (c.UsageCounted || len(c.UsageCursor) > 0) || c.UsageCounted && len(c.UsageCursor) > 0 {
		return brokenInvariant("usage", "the count is at %x and done: %v, at feature level %d", c.UsageCursor, c.UsageCounted, c.Settings.GetFeatureLevel())
	}
	for _, b := range w.buckets {
		if hasQuota(b.row) && !(c.UsageCounted && c.QuotasUsed) {
			return brokenInvariant("usage", "%s has a quota that apply would not keep", b.key)
		}
	}
	used, index := recountUsage(w)
	if !slices.EqualFunc(index, w.multiparts, func(x keyed[uint64], y keyed[[]byte]) bool {
		return bytes.Equal(x.key, y.key) && bytes.Equal(binary.BigEndian.AppendUint64(nil, x.row), y.row)
	}) {
		return brokenInvariant("usage", "the index of multipart uploads has %x, recounted %x", w.multiparts, index)
	}
	for _, u := range used {
		if row, found := findRow(w.usage, u.key); !found || !slices.Equal(row.Numbers, u.row.toRow().Numbers) {
			return brokenInvariant("usage", "%s keeps %v, recounted %v", u.key, row.GetNumbers(), u.row)
		}
	}
	if len(used) != len(w.usage) {
		return brokenInvariant("usage", "%d buckets have a row, and %d hold anything", len(w.usage), len(used))
	}
	return nil
}

// recountUsage returns the usage of the buckets and the index of multipart uploads.
func recountUsage(w *world) (used []keyed[usage], index []keyed[uint64]) {
	count := func(table byte, key []byte, kind usageKind, o *record.Object) bool {
		bucket, _, _ := bytes.Cut(key, []byte{0})
		counted := isInUsage(w.cluster, keyInTable(table, key))
		if counted {
			ensureRow(&used, bucket)[kind].add(amount{1, o.Size}, 1)
		}
		return counted
	}
	for _, o := range w.objects {
		name, ofGateway := bytes.CutPrefix(o.key, []byte(protocol.GatewayBucket+"\x00"))
		if !count(tableObjects, o.key, usageCurrent, o.row) || !ofGateway {
			continue
		}
		if id, bucket := SplitMultipart(string(name)); bucket != "" {
			*ensureRow(&index, []byte(id+bucket))++
		} else if id != "" && o.row.Size > 0 {
			*ensureRow(&index, []byte(id)) += o.row.Size
		}
	}
	for _, o := range w.history {
		if o.row.DeleteMarker {
			count(tableHistory, o.key, usageMarkers, o.row)
		} else {
			count(tableHistory, o.key, usageNoncurrent, o.row)
		}
	}
	for _, t := range w.trash {
		count(tableTrash, t.key, usageTrash, trashedObject(t.row))
	}
	for _, s := range w.past.spans {
		if bucket, _, _ := bytes.Cut(s.key, []byte{0}); s.row.Owns {
			ensureRow(&used, bucket)[usageSnapshots].add(amount{1, spanObject(s.row).Size}, 1)
		}
	}
	for _, u := range w.uploads {
		if !u.row.Closed && isInUsage(w.cluster, keyUpload(u.key)) {
			ensureRow(&used, []byte(u.row.Bucket))[usagePuts].add(amount{1, u.row.Size}, 1)
		}
	}
	// The row of an upload's parts comes right before that of its first bucket.
	for i, records := range index {
		id, bucket := records.key[:protocol.MultipartIDLength], records.key[protocol.MultipartIDLength:]
		if len(bucket) == 0 {
			continue
		}
		uploads := &ensureRow(&used, bucket)[usageUploads]
		if uploads.objects += records.row; i > 0 && bytes.Equal(index[i-1].key, id) {
			uploads.bytes += index[i-1].row
		}
	}
	return used, index
}

// ensureRow returns the row at key in a sorted list, which gets an empty one if it has none.
func ensureRow[T any](list *[]keyed[T], key []byte) *T {
	at, found := slices.BinarySearchFunc(*list, key, func(k keyed[T], key []byte) int { return bytes.Compare(k.key, key) })
	if !found {
		*list = slices.Insert(*list, at, keyed[T]{key: key})
	}
	return &(*list)[at].row
}
