package replicate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// Status is what the target knows about the replication of a bucket.
type Status struct {
	Bucket string `json:"bucket"`
	Source string `json:"source"`
	Phase  string `json:"phase"`
	Error  string `json:"error,omitempty"`
	// Missing means that the bucket has failed before its copy could begin. A bucket of that name here is not a current copy.
	Missing bool `json:"missing,omitempty"`
	// Reported is when a replicator last reported this status.
	Reported time.Time `json:"reported"`
	// Current is the date up to which the source's changes have arrived; zero during the first comparison.
	Current time.Time `json:"current,omitzero"`
	// Complete is the source's log version up to which every change is replicated; zero if there is none.
	Complete client.Version `json:"complete,omitzero"`
	// Comparing means that source and target are being compared, and After is the object name reached so far. The
	// pending figures are then estimates.
	Comparing      bool   `json:"comparing"`
	After          string `json:"after,omitempty"`
	PendingChanges uint64 `json:"pending_changes"`
	PendingBytes   uint64 `json:"pending_bytes"`
	Conflicts      uint64 `json:"conflicts"`
	Failures       uint64 `json:"failures"`
	// LeftOut has the last skipped change of each of the bucket's parallel replication queues.
	LeftOut []LeftOut `json:"left_out,omitempty"`
	// Lacks lists what the last run should have replicated but did not, and Notes what it skipped by design.
	Lacks []string `json:"lacks,omitempty"`
	Notes []string `json:"notes,omitempty"`
}

// LeftOut is a change or a setting that was not replicated.
type LeftOut struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// ReadStatus describes the replicated buckets of a cluster, and the missing ones, by name. It does not ask their sources.
func ReadStatus(ctx context.Context, target *client.Client) (all []Status, err error) {
	list, err := target.Cursors(ctx, "")
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].Bucket == list[0].Bucket {
			n++
		}
		c, err := decodeCursors(list[0].Bucket, list[:n])
		if err != nil {
			return nil, err
		}
		if list = list[n:]; c.head != nil {
			all = append(all, c.describe())
		}
	}
	if err != nil {
		return nil, err
	}
	missing, err := readMissing(ctx, target)
	missing = slices.DeleteFunc(missing, func(m Status) bool { // A run has ended before it could remove the record.
		return slices.ContainsFunc(all, func(s Status) bool {
			return s.Bucket == m.Bucket && s.Source == m.Source && s.Phase != protocol.PhasePromoted
		})
	})
	all = append(all, missing...)
	slices.SortStableFunc(all, func(x, y Status) int { return cmp.Compare(x.Bucket, y.Bucket) })
	return all, err
}

func (c *cursors) describe() Status {
	r := c.head.GetReport()
	var source protocol.ID
	copy(source[:], c.head.GetSource())
	s := Status{
		Bucket: c.bucket, Source: source.String(), Phase: r.GetPhase(), Error: r.GetError(),
		Reported: c.headMoved, Complete: pbversion.From(c.head.GetComplete()),
		Comparing: c.head.GetComparing(), After: c.head.GetAfter(), PendingChanges: r.GetPendingChanges(), PendingBytes: r.GetPendingBytes(),
		Lacks: r.GetLacks(), Notes: r.GetNotes(),
	}
	if r.GetCurrentUnixMs() != 0 {
		s.Current = time.UnixMilli(r.GetCurrentUnixMs())
	}
	if s.Conflicts, s.Failures = c.countLeftOut(); c.head.GetPromoted() {
		s.Conflicts, s.Failures = r.GetConflicts(), r.GetFailures()
	}
	for _, l := range c.lanes {
		if l.value.GetPass() == c.head.GetPass() && l.value.GetLeftOut() != "" {
			s.LeftOut = append(s.LeftOut, LeftOut{l.value.GetLeftOut(), l.value.GetWhy()})
		}
	}
	return s
}

// RejoinVersion returns the Config.Rejoin with which a former source can fail back after its buckets were promoted in
// this cluster. The value is not valid for the buckets in incomplete, whose replication never caught up.
func RejoinVersion(all []Status, source string) (v client.Version, incomplete []string) {
	var versions []client.Version
	for _, s := range all {
		switch {
		case s.Source != source || s.Phase != protocol.PhasePromoted:
		case s.Complete.IsZero():
			incomplete = append(incomplete, s.Bucket)
		default:
			versions = append(versions, s.Complete)
		}
	}
	if len(versions) > 0 {
		v = slices.MinFunc(versions, client.Version.Compare)
	}
	return v, incomplete
}
