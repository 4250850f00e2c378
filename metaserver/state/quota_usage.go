package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// From feature level 3 on, each non-empty bucket has a row with its usage. The log entry that changes an object or a
// staged upload also updates that row. Data written below that level is included once the initial usage scan
// (quota_countusage.go) has passed it.

// usageKind is a category of a bucket's usage. The numbers are stored.
type usageKind uint8

const (
	usageCurrent usageKind = iota
	usageNoncurrent
	usageMarkers
	usageTrash
	// usageUploads are multipart uploads of S3 (upload_multipart.go).
	usageUploads
	// usagePuts are puts in progress: the uncommitted staged uploads of client sessions (upload_apply.go).
	usagePuts
	// usageSnapshots are objects that only snapshots keep (snapshot_span.go).
	usageSnapshots
	usageKinds
)

// amount is a number of objects and their logical bytes. When it holds a difference, negative values are represented by
// unsigned wraparound.
type amount struct{ objects, bytes uint64 }

func (x *amount) add(y amount, sign uint64) {
	x.objects += sign * y.objects
	x.bytes += sign * y.bytes
}

// usage is the usage of a bucket, or a change of it.
type usage [usageKinds]amount

func (u *usage) add(other usage) {
	for kind := range u {
		u[kind].add(other[kind], 1)
	}
}

func (u *usage) toRow() *record.Usage {
	numbers := make([]uint64, 0, 2*usageKinds)
	for _, x := range u {
		numbers = append(numbers, x.objects, x.bytes)
	}
	for len(numbers) > 0 && numbers[len(numbers)-1] == 0 {
		numbers = numbers[:len(numbers)-1]
	}
	return &record.Usage{Numbers: numbers}
}

func usageFromRow(row *record.Usage) (u usage) {
	var numbers [2 * usageKinds]uint64
	copy(numbers[:], row.Numbers)
	for kind := range u {
		u[kind] = amount{numbers[2*kind], numbers[2*kind+1]}
	}
	return u
}

func keyUsage(bucket string) []byte {
	return append(append(make([]byte, 0, 1+len(bucket)), tableUsage), bucket...)
}

func readUsage(r Reader, bucket string) (usage, error) {
	row := &record.Usage{}
	_, err := load(r, keyUsage(bucket), row)
	return usageFromRow(row), err
}

// usageChange is the change in a bucket's usage that the current log entry has accumulated so far.
type usageChange struct {
	bucket string
	usage
}

// changeOf returns the current log entry's accumulated change to a bucket's usage. The pointer is valid until the next
// call.
func (a *applier) changeOf(bucket string) *usage {
	a.watchCharge(bucket)
	for i := range slices.Backward(a.usageChanges) {
		if c := &a.usageChanges[i]; c.bucket == bucket {
			return &c.usage
		}
	}
	a.usageChanges = append(a.usageChanges, usageChange{bucket: bucket})
	return &a.usageChanges[len(a.usageChanges)-1].usage
}

// usageOf returns a bucket's usage, including the current log entry's unwritten changes.
func (a *applier) usageOf(bucket string) usage {
	u, err := readUsage(a, bucket)
	a.noteError(err)
	if at := slices.IndexFunc(a.usageChanges, func(c usageChange) bool { return c.bucket == bucket }); at >= 0 {
		u.add(a.usageChanges[at].usage)
	}
	return u
}

// storeUsage writes each changed bucket's usage row, and those of the owners. It runs at the end of the log entry.
func (a *applier) storeUsage() {
	a.storeOwnerUsage()
	for _, c := range a.usageChanges {
		if c.usage == (usage{}) {
			continue
		}
		key, row := keyUsage(c.bucket), &record.Usage{}
		a.load(key, row)
		if c.add(usageFromRow(row)); c.usage == (usage{}) {
			a.delete(key)
		} else {
			a.store(key, c.toRow())
		}
	}
	a.usageChanges = nil
}

// countRows returns how many rows the entry has changed so far, with those that storeUsage will write.
func (a *applier) countRows() int { return a.tx.countRows() + len(a.usageChanges) + 2*len(a.charges) }

// isInUsage reports whether the usage counters include the row at key, because the initial usage scan has finished or
// has passed it.
func isInUsage(c *record.Cluster, key []byte) bool {
	return c.UsageCounted || bytes.Compare(key, c.UsageCursor) <= 0
}

// followsRow reports whether a change to a row must update usage. key is called only during the initial usage scan.
func (a *applier) followsRow(key func() []byte) bool {
	return a.cluster.UsageCounted || a.level() >= 3 && (isInUsage(a.cluster, key()) || !a.m.enforces(UsageBehindCursor))
}

// followObject updates a bucket's usage when an object is added to (sign 1) or removed from (sign ^0, minus one) an
// area: current objects, noncurrent versions, the trash or snapshots.
func (a *applier) followObject(area Area, bucket, name string, o *record.Object, sign uint64) {
	// Objects retained for snapshots are always charged here. None can predate usage accounting, so the initial usage
	// scan skips them.
	if area == AreaSnapshot || a.followsRow(func() []byte {
		if area == AreaTrash {
			return keyTrash(bucket, name, VersionFromPB(o.Version))
		}
		return (&Stored{Bucket: bucket, Name: name, Area: area, Object: o}).key()
	}) {
		a.chargeObject(area, bucket, name, o, sign)
	}
}

func (a *applier) chargeObject(area Area, bucket, name string, o *record.Object, sign uint64) {
	kind := usageCurrent
	switch {
	case o.DeleteMarker:
		kind = usageMarkers
	case area == AreaHistory:
		kind = usageNoncurrent
	case area == AreaTrash:
		kind = usageTrash
	case area == AreaSnapshot:
		kind = usageSnapshots
	case bucket == protocol.GatewayBucket:
		a.chargeMultipart(name, o.Size, sign)
		if marked, found := strings.CutPrefix(name, markerPrefix); found {
			a.watchCharge(marked)
		}
	}
	a.changeOf(bucket)[kind].add(amount{1, o.Size}, sign)
}

// followUpload adds an uncommitted staged upload to its bucket's usage, or subtracts it if sign is ^0 (minus one).
func (a *applier) followUpload(id []byte, upload *record.Upload, sign uint64) {
	if a.followsRow(func() []byte { return keyUpload(id) }) {
		a.chargeUpload(upload, sign)
	}
}

func (a *applier) chargeUpload(upload *record.Upload, sign uint64) {
	if !upload.Closed {
		a.changeOf(upload.Bucket)[usagePuts].add(amount{1, upload.Size}, sign)
	}
}
