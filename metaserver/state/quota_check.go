package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// checkUsage checks that each bucket's usage and the index of multipart uploads match a recount, up to the cursor of
// the initial usage scan. No bucket may have a quota until that scan has finished.
func checkUsage(w *world) error {
	c := w.cluster
	if c.Settings.GetFeatureLevel() < 3 && (c.UsageCounted || len(c.UsageCursor) > 0) || c.UsageCounted && len(c.UsageCursor) > 0 {
		return brokenInvariant("usage", "the count is at %x and done: %v, at feature level %d", c.UsageCursor, c.UsageCounted, c.Settings.GetFeatureLevel())
	}
	for b := range w.buckets.all {
		if hasQuota(b.row) && !(c.UsageCounted && c.QuotasUsed) {
			return brokenInvariant("usage", "%s has a quota that apply would not keep", b.key)
		}
	}
	if err := checkMultiparts(w); err != nil {
		return err
	}
	for u := range w.usage.all {
		if kept := usageFromRow(u.row); kept == (usage{}) || !slices.Equal(u.row.Numbers, kept.toRow().Numbers) {
			return brokenInvariant("usage", "%s keeps %v, which is empty or too long", u.key, u.row.Numbers)
		}
	}
	key, surplus := findImbalance(func(add addAmount) {
		count := func(bucket []byte, numbers []uint64, sign int64) {
			for i, n := range numbers {
				if n != 0 {
					add(append([]byte{byte(i)}, bucket...), sign*int64(n))
				}
			}
		}
		for u := range w.usage.all {
			count(u.key, u.row.Numbers, -1)
		}
		// A bucket's rows are adjacent, so sum them first, and hash the bucket's name once per run instead of once per
		// row.
		var run keyed[usage]
		recountUsage(w, func(bucket []byte, kind usageKind, x amount) {
			if !bytes.Equal(bucket, run.key) {
				count(run.key, run.row.toRow().Numbers, 1)
				run = keyed[usage]{key: bucket}
			}
			run.row[kind].add(x, 1)
		})
		count(run.key, run.row.toRow().Numbers, 1)
	})
	if surplus != 0 {
		row, _ := w.usage.find(key[1:])
		return brokenInvariant("usage", "%s keeps %v, and a recount of the number at index %d differs by %+d", key[1:], row.GetNumbers(), key[0], surplus)
	}
	return nil
}

// checkOwnerUsage checks that the usage of each owner is the sum over its buckets, up to the cursor of countOwners. No
// owner may have a quota until that scan has finished.
func checkOwnerUsage(w *world) error {
	c, limits := w.cluster, uint32(0)
	for x := range w.people.rows.all {
		limit := x.row.Info.GetLimit()
		if limits += uint32(numberOf(limit != nil)); identities.HasQuota(limit) && !c.OwnersCounted {
			return brokenInvariant("owners", "the %s has a quota that apply would not keep", identities.Title(x.row.Info))
		}
	}
	if limits != c.Limits {
		return brokenInvariant("owners", "there are %d limits, and the cluster counts %d", limits, c.Limits)
	}
	a := readingApplier(w.r, c)
	key, surplus := findImbalance(func(add addAmount) {
		count := func(owner string, u ownerUsage, sign int64) {
			add([]byte("bytes of "+owner), sign*int64(u.bytes))
			add([]byte("objects of "+owner), sign*int64(u.objects))
			add([]byte("buckets of "+owner), sign*int64(u.buckets))
		}
		for o := range w.ownerUsage.all {
			count(string(o.key), ownerUsageFromRow(o.row), -1)
		}
		if c.OwnersCounted || c.OwnersCursor != "" {
			a.scanCharges(func(charge bucketCharge) {
				if isInOwnerUsage(c, charge.bucket) {
					count(charge.owner, charge.ownerUsage, 1)
				}
			})
		}
	})
	if surplus != 0 && a.err == nil {
		return brokenInvariant("owners", "a recount of the %s differs by %+d", key, surplus)
	}
	return a.err
}

func checkMultiparts(w *world) error {
	for m := range w.multiparts.all {
		if len(m.row) != 8 || binary.BigEndian.Uint64(m.row) == 0 {
			return brokenInvariant("usage", "the index of multipart uploads has %x at %q", m.row, m.key)
		}
	}
	key, surplus := findImbalance(func(add addAmount) {
		for m := range w.multiparts.all {
			add(m.key, -int64(binary.BigEndian.Uint64(m.row)))
		}
		prefix := keyObject(protocol.GatewayBucket, "")[1:]
		for o := range w.objects.withPrefix(prefix) {
			if !isInUsage(w.cluster, keyInTable(tableObjects, o.key)) {
				break
			}
			if id, bucket := SplitMultipart(string(o.key[len(prefix):])); bucket != "" {
				add([]byte(id+bucket), 1)
			} else if id != "" {
				add([]byte(id), int64(o.row.Size))
			}
		}
	})
	if surplus != 0 {
		return brokenInvariant("usage", "a recount differs by %+d from the index of multipart uploads at %q", surplus, key)
	}
	return nil
}

// recountUsage calls charge for each row that contributes to a bucket's usage. It assumes that the index of multipart
// uploads is correct.
func recountUsage(w *world, charge func(bucket []byte, kind usageKind, x amount)) {
	count := func(table byte, key []byte, kind usageKind, o *record.Object) {
		if bucket, _, _ := bytes.Cut(key, []byte{0}); isInUsage(w.cluster, keyInTable(table, key)) {
			charge(bucket, kind, amount{1, o.Size})
		}
	}
	for o := range w.objects.all {
		count(tableObjects, o.key, usageCurrent, o.row)
	}
	for o := range w.history.all {
		if o.row.DeleteMarker {
			count(tableHistory, o.key, usageMarkers, o.row)
		} else {
			count(tableHistory, o.key, usageNoncurrent, o.row)
		}
	}
	for t := range w.trash.all {
		count(tableTrash, t.key, usageTrash, trashedObject(t.row))
	}
	for s := range w.past.spans.all {
		if bucket, _, _ := bytes.Cut(s.key, []byte{0}); s.row.Owns {
			charge(bucket, usageSnapshots, amount{1, spanObject(s.row).Size})
		}
	}
	for u := range w.uploads.all {
		if !u.row.Closed && isInUsage(w.cluster, keyUpload(u.key)) {
			charge([]byte(u.row.Bucket), usagePuts, amount{1, u.row.Size})
		}
	}
	// In the multipart index, the row with the totals of an upload's parts sorts directly before the row that links the
	// upload to its first bucket.
	var previous keyed[[]byte]
	for m := range w.multiparts.all {
		if len(m.key) > protocol.MultipartIDLength {
			x := amount{objects: binary.BigEndian.Uint64(m.row)}
			if bytes.Equal(previous.key, m.key[:protocol.MultipartIDLength]) {
				x.bytes = binary.BigEndian.Uint64(previous.row)
			}
			charge(m.key[protocol.MultipartIDLength:], usageUploads, x)
		}
		previous = m
	}
}
