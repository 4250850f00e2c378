package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxScannedVersions is how many versions of a name findDated reads in order before it bisects the rest.
const maxScannedVersions = 16

// isBefore reports whether o had become current by a point in time: a log version, or a time (package pointintime).
func isBefore(o *record.Object, at protocol.Version) bool {
	if t, ok := pointintime.Parse(at); ok {
		return dateOf(o)/1000 < t.Second
	}
	return !at.Less(VersionFromPB(o.Version))
}

// findDated returns the newest noncurrent version of a name that is dated before a time. It returns nil if there is none, or
// if that is a delete marker.
func findDated(r Reader, bucket, name string, at protocol.Version) (*record.Object, error) {
	lower, upper := append(keyOfName(tableHistory, bucket, name), 0), keyAfterName(tableHistory, bucket, name)
	var found *record.Object
	// scan reads at most count rows from a key on, and returns the key of the last one, if that is still too new.
	scan := func(from []byte, count int) (tooNew []byte, err error) {
		found = nil
		err = scanRowsBetween(r, from, upper, func(key []byte, o *record.Object) bool {
			if isBefore(o, at) {
				found = o
			} else if count--; count == 0 {
				tooNew = bytes.Clone(key)
			}
			return found == nil && tooNew == nil
		})
		return tooNew, err
	}
	tooNew, err := scan(lower, maxScannedVersions)
	if tooNew != nil && err == nil {
		// Decide the key of the last row that is too new, bit by bit.
		probe := append(lower, make([]byte, protocol.VersionSize)...)
		for bit := 0; bit < 8*protocol.VersionSize && err == nil; bit++ {
			i, mask := len(lower)+bit/8, byte(0x80)>>(bit%8)
			probe[i] |= mask
			if bytes.Compare(probe, tooNew) <= 0 {
				continue
			}
			var next []byte
			if next, err = scan(probe, 1); next != nil {
				tooNew = next
			} else {
				probe[i] &^= mask
			}
		}
		if err == nil {
			_, err = scan(append(tooNew, 0), 1)
		}
	}
	if found.GetDeleteMarker() {
		return nil, err
	}
	return found, err
}

// guardPast is checkPast for commands, which accept a time only from feature level 8 on.
func (a *applier) guardPast(bucket string, at protocol.Version) error {
	if a.level() < pointintime.Level {
		return CheckReadable(a, a.cluster, bucket, at)
	}
	return checkPast(a, a.cluster, bucket, at)
}

// checkPast is CheckReadable for reads that also accept a time.
func checkPast(r Reader, c *record.Cluster, bucket string, at protocol.Version) error {
	t, isDated := pointintime.Parse(at)
	if !isDated {
		return CheckReadable(r, c, bucket, at)
	}
	if err := validateCreatable(bucket); err != nil {
		return err
	}
	row, err := BucketRow(r, bucket)
	if err != nil || !HasVersioning(row) {
		return cmp.Or(err, error(protocol.Errorf(protocol.BeyondHorizon,
			"bucket %s has no versioning, so it has no versions of %s; give the time itself, not %s", bucket, text.Moment(at), at)))
	}
	if t.AcceptsIncomplete {
		return nil
	}
	gaps, err := readGaps(r, c, bucket)
	if err != nil || len(gaps.covering(t.Second)) == 0 {
		return err
	}
	return incompleteError(gaps.explain(bucket, t.Second), t)
}

// resolveByVersions is PastVersion for a bucket with versioning.
func resolveByVersions(r Reader, c *record.Cluster, q *pb.PastVersionRequest) (*pb.PastVersionAnswer, error) {
	gaps, err := readGaps(r, c, q.Bucket)
	timeline, errTimeline := readTimeline(r, q.Bucket)
	if err = cmp.Or(err, errTimeline); err != nil {
		return nil, err
	}
	t := pointintime.At(q.UnixMs)
	incomplete, err := gaps.admit(r, q, t)
	if err != nil {
		return nil, err
	}
	t.AcceptsIncomplete = incomplete != ""
	return &pb.PastVersionAnswer{
		At: VersionToPB(t.Version()), UnixMs: t.Second * 1000, Version: VersionToPB(PresentVersion(c)),
		Incomplete: incomplete, Imported: timeline.Versions.GetImported(),
	}, nil
}

// admit refuses a time that lies in a gap, unless the request accepts that. Then it returns why the time is incomplete.
func (gaps gapList) admit(r Reader, q *pb.PastVersionRequest, t pointintime.Time) (incomplete string, err error) {
	if len(gaps.covering(t.Second)) == 0 {
		return "", nil
	}
	snapshots, err := describeNearSnapshots(r, q.Bucket, q.UnixMs)
	incomplete = gaps.explain(q.Bucket, t.Second) + snapshots
	if err == nil && !q.AcceptsIncomplete {
		err = incompleteError(incomplete, t)
	}
	return incomplete, err
}

func incompleteError(explanation string, t pointintime.Time) error {
	t.AcceptsIncomplete = true
	return protocol.Errorf(protocol.BeyondHorizon, "%s To use what is left, give the time as %s", explanation, t)
}

// explain says in whole sentences why a second lies in a gap, and which times near it are complete.
func (gaps gapList) explain(bucket string, second int64) string {
	describe := func(second int64) string { return text.Moment(pointintime.Time{Second: second}.Version()) }
	out := fmt.Sprintf("the history of bucket %s may be incomplete for %s, because %s.", bucket, describe(second), gaps.covering(second).describeCauses())
	before, after := gaps.around(second)
	if before != 0 {
		out += " The last complete time before it is " + describe(before) + "."
	}
	if after != 0 {
		out += " The next complete time is " + describe(after) + "."
	}
	return out
}

var gapCauses = [...]string{
	record.VersionGap_PURGED:        "versions or delete markers of that time were deleted, which `ashlar audit` lists",
	record.VersionGap_EXPIRED:       "a lifecycle rule has expired versions of that time",
	record.VersionGap_REPLACED:      "null versions of that time were replaced while versioning was suspended",
	record.VersionGap_UNVERSIONED:   "objects were written without versioning after that time",
	record.VersionGap_REORDERED:     "a version was undeleted or imported out of the order of dates",
	record.VersionGap_CLOCK:         "a metaserver's clock was set back over that time",
	record.VersionGap_UNRECORDED:    "deleted and expired versions were not recorded before the upgrade to feature level 8",
	record.VersionGap_RECOVERED:     "the cluster's metadata was recovered, and may lack the changes of that time",
	record.VersionGap_BEFORE:        "the bucket had no versioning yet, or did not exist",
	record.VersionGap_NOT_FINALIZED: "deleted and expired versions are recorded only after `ashlar cluster upgrade finalize`",
	record.VersionGap_IMPORTING:     "an import or the first replication into the bucket is not complete",
}

func (gaps gapList) describeCauses() string {
	var causes []string
	for cause, words := range gapCauses {
		if slices.ContainsFunc(gaps, func(g *record.VersionGap) bool { return int(g.Cause) == cause }) {
			causes = append(causes, words)
		}
	}
	return strings.Join(causes, ", and ")
}
