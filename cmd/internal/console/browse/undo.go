package browse

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

// openUndo reads the sender from the parameter who, and the time since which its changes are undone from at.
func openUndo(r *web.Request) (p place, who string, err error) {
	if p, err = openBucket(r); err != nil {
		return p, "", err
	}
	p.At, who = strings.TrimSpace(param(r, "at")), strings.TrimSpace(param(r, "who"))
	if p.At == "" || who == "" {
		return p, "", protocol.Errorf(protocol.InvalidArgument, "an undo needs a sender and a time; choose them on the bucket's tab Changes")
	}
	m, err := query.ParseMoment(p.At, time.Now())
	if err != nil {
		return p, "", err
	}
	p.Snapshot = m.Snapshot
	p.Moment, err = m.ResolveSince(r.Context(), r.Client, p.Bucket)
	p.LaterStart = m.DescribeLaterStart(p.Moment)
	return p, who, err
}

func (s *restorePreviews) showUndo(r *web.Request) error {
	p, who, err := openUndo(r)
	if err != nil {
		return err
	}
	return s.advance(r, p, query.RestorePlan{Who: []string{who}}, "undo.html", "changes")
}

// Sender names the sender that the cluster has found for the undo.
func (v restoreView) Sender() string { return report.SenderText(v.Plan.Undo.Who) }

// Purges warns if versions are gone that the sender has deleted.
func (v restoreView) Purges() []string { return query.WarnOfPurges(v.Plan.Undo, v.Bucket) }

// undoChanges starts the job of `ashlar undo`, whose preview the user has seen.
func undoChanges(r *web.Request) error {
	p, who, err := openUndo(r)
	if err == nil {
		err = r.Confirm(p.Bucket)
	}
	if err != nil {
		return err
	}
	snapshot, err := query.NameUndo(r.Context(), r.Client, p.Bucket)
	if err != nil {
		return err
	}
	prefix := param(r, "prefix")
	job, err := r.Client.UndoPrefix(r.Context(), p.Bucket, prefix, p.Moment.Version, client.Undo{Who: []string{who}, Snapshot: snapshot})
	if err != nil {
		return err
	}
	next, wayBack := web.BucketURL(p.Bucket, "", "prefix", prefix), ". To take that back, restore the snapshot "+snapshot
	switch ended, isComplete := awaitLastJob(r, job); {
	case hasFallenShort(ended):
		r.Alert("the undo has not taken everything back; preview it again to see what is left" + wayBack)
		return r.Done(next, "")
	case isComplete:
		return r.Done(next, "Undid the changes"+wayBack)
	}
	return r.Done(next, "Began to undo the changes"+wayBack)
}
