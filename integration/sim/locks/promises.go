package locks

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// known is the state that was acknowledged to clients. A restore rolls it back with the metadata.
type known struct {
	promises map[key]promise
	hadLocks bool
}

// key names an object version.
type key struct {
	bucket, name string
	first        protocol.Version
}

func keyOf(v *state.Stored) key { return key{v.Bucket, v.Name, state.FirstVersion(v.Object)} }

// promise is the expected lock of a version, derived from the requests instead of the version's row.
type promise struct {
	mode pb.LockMode
	// date is the retain-until date that the client sent, and end the true time that the client meant by it.
	date, end int64
	hold      bool
}

// view is the state before or after a command.
type view struct {
	settings *record.Settings
	versions []*state.Stored
	rows     map[string]*record.Bucket
	// readable says for each block whether members have a copy, or enough shards of its stripe.
	readable map[protocol.Hash]bool
}

func (w *world) look() view {
	v := view{settings: w.cluster().GetSettings(), versions: w.versions(), rows: map[string]*record.Bucket{}, readable: map[protocol.Hash]bool{}}
	for _, bucket := range buckets {
		v.rows[bucket] = w.bucketRow(bucket)
	}
	for _, version := range v.versions {
		var err error
		version.Inline, err = state.ReadInline(w.table, version.Object)
		w.Require(err)
	}
	nodes := w.nodes()
	for _, h := range slices.Concat(hashes(), codedHashes()) {
		row, _, err := state.BlockRow(w.table, h)
		w.Require(err)
		v.readable[h] = slices.ContainsFunc(row.GetCopies(), func(c *record.Held) bool { return state.IsMember(nodes[c.Node-1]) }) ||
			slices.ContainsFunc(row.GetStripes(), func(l *record.StripeLink) bool { return w.hasEnoughPieces(l.Stripe, nodes) })
	}
	return v
}

func (w *world) hasEnoughPieces(stripe uint64, nodes []*record.Node) bool {
	s, _, err := state.StripeRow(w.table, stripe)
	w.Require(err)
	pieces := 0
	for _, p := range s.GetPieces() {
		if p.Node != 0 && state.IsMember(nodes[p.Node-1]) {
			pieces++
		}
	}
	return pieces >= code.Data()
}

func (v view) find(k key) *state.Stored {
	if at := slices.IndexFunc(v.versions, func(s *state.Stored) bool { return keyOf(s) == k }); at >= 0 {
		return v.versions[at]
	}
	return nil
}

func (v view) hasObjectLock() bool {
	return slices.ContainsFunc(buckets, func(bucket string) bool { return v.rows[bucket].ObjectLock })
}

func (w *world) isRunning(p promise) bool { return w.now < p.end || w.leaderClock() < p.date }

func (w *world) isLocked(p promise) bool { return p.hold || w.isRunning(p) }

// check runs the checkers after a command.
func (w *world) check(c *record.Command, r *record.Result, before view) {
	after := w.look()
	w.seen = after
	for _, v := range before.versions {
		if !v.DeleteMarker {
			w.checkVersion(c, v, before, after)
		}
	}
	if r.Kind != 0 {
		return
	}
	for _, v := range after.versions {
		if !v.DeleteMarker && before.find(keyOf(v)) == nil && !c.GetUndelete().GetKeepId() {
			w.promiseNew(v, before.rows[v.Bucket].DefaultRetention, c.GetCommit().GetLock())
		}
	}
	if q := c.GetSetLock(); q != nil {
		v, err := state.FindVersion(w.table, q.Bucket, q.Name, q.VersionId)
		if w.Require(err); v != nil {
			w.promiseChange(keyOf(v), q.Change, q.BypassGovernance)
		}
	}
	w.checkCluster(c, before, after)
}

// checkVersion checks what a command has done to a version that was there before.
func (w *world) checkVersion(c *record.Command, v *state.Stored, before, after view) {
	k := keyOf(v)
	p := w.promises[k]
	if kept := after.find(k); kept != nil {
		if !bytes.Equal(kept.Inline, v.Inline) || !bytes.Equal(kept.Blocks.GetHashes(), v.Blocks.GetHashes()) {
			w.Fail("early", "%v has other content", k)
		}
		for h := range slices.Chunk(v.Blocks.GetHashes(), protocol.HashSize) {
			if h := protocol.Hash(h); w.isLocked(p) && before.readable[h] && !after.readable[h] && !w.resort && c.GetLost() == nil {
				w.Fail("blocks", "%v has lost a block", k)
			}
		}
		return
	}
	delete(w.promises, k)
	switch bypassed := p.mode == pb.LockMode_LOCK_MODE_GOVERNANCE && c.GetDeleteVersions().GetBypassGovernance(); {
	case p.hold:
		w.Fail("early", "%v is gone during its legal hold", k)
	case w.lacking && before.rows[v.Bucket].ObjectLock:
		w.Fail("restore", "%v is gone, and its lock may have been extended after the backup", k)
	case bypassed && w.isRunning(p):
		w.Counts["version bypassed"]++
	case w.now < p.end:
		w.Fail("early", "%v is gone %d hours early", k, (p.end-w.now)/hour)
	case w.leaderClock() < p.date:
		w.Fail("date", "%v is gone %d hours before its date", k, (p.date-w.leaderClock())/hour)
	case p.end > 0:
		w.Counts["version released by "+state.CommandName(c)]++
	}
}

func (w *world) promiseNew(v *state.Stored, d *pb.DefaultRetention, asked *pb.LockChange) {
	if d != nil && asked.GetRetention().GetMode() == pb.LockMode_LOCK_MODE_NONE {
		keep := int64(d.Days)*day + int64(d.Years)*year
		w.promises[keyOf(v)] = promise{mode: d.Mode, date: w.leaderClock() + keep, end: w.now + keep, hold: asked.GetLegalHold()}
	} else if asked != nil {
		w.promiseChange(keyOf(v), asked, false)
	}
}

func (w *world) promiseChange(k key, c *pb.LockChange, bypass bool) {
	p := w.promises[k]
	if r := c.Retention; r != nil {
		end := int64(0)
		if r.Mode != pb.LockMode_LOCK_MODE_NONE {
			end = w.now + r.RetainUntilUnixMs - r.AskedUnixMs
		}
		if w.isRunning(p) && (!bypass || p.mode != pb.LockMode_LOCK_MODE_GOVERNANCE) {
			if end = max(end, p.end); r.Mode != p.mode || r.RetainUntilUnixMs < p.date {
				w.Fail("weakened", "%v had %+v, and now has %v", k, p, r)
			}
		}
		p.mode, p.date, p.end = r.Mode, r.RetainUntilUnixMs, end
	}
	if c.LegalHold != nil {
		p.hold = *c.LegalHold
	}
	w.promises[k] = p
}

// checkCluster checks the settings after a command that has succeeded.
func (w *world) checkCluster(c *record.Command, before, after view) {
	switch {
	case c.GetLastResort() != nil:
		w.resort = !c.GetLastResort().End
	case c.GetStartGeneration() != nil && w.hadLocks, c.GetRegister().GetFirstLock() != nil && !w.hadLocks:
		w.hadLocks, w.lacking, w.resort = true, true, false
	}
	w.hadLocks = w.hadLocks || after.hasObjectLock()
	old, next := before.settings, after.settings
	// A node that is added may be the first one of its zone again, which an automatic quorum follows.
	adds := c.GetRegister() != nil || c.GetChangeLayout() != nil && !slices.ContainsFunc(c.GetChangeLayout().Changes, func(n *pb.NodeChange) bool {
		return n.Kind == pb.NodeChange_DRAIN || n.Kind == pb.NodeChange_ZONE
	})
	if before.hasObjectLock() && !w.resort && !adds && (next.Redundancy < old.Redundancy || next.Quorum < old.Quorum) {
		w.Fail("redundancy", "the settings were %v, and are %v", old, next)
	}
	if w.lacking && next.PausedClasses&state.HeldByRestore != state.HeldByRestore {
		if !w.resort {
			w.Fail("restore", "deletes go on without the last resort")
		}
		w.lacking = false
		w.Counts["resumed"]++
	}
}
