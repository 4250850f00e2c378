package browse

import (
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

// restorePreview is the plan of a restore or an undo, with its first changes.
type restorePreview struct {
	query.RestorePlan
	Steps []query.Step
	// Unlisted counts the steps that were found after those.
	Unlisted int
}

// restoreChoice is the address of a preview.
type restoreChoice string

type restorePreviews struct {
	pausedScans[restoreChoice, restorePreview]
}

type restoreView struct {
	place
	Plan      restorePreview
	IsRunning bool
	// Refusal says why the restore would not start.
	Refusal string
}

// BeforeURL returns the address of the same preview for the time just before o was written.
func (v restoreView) BeforeURL(o client.Object) string {
	v.At = o.Modified.UTC().Format(time.RFC3339)
	return v.PreviewURL(v.Plan.KeepsNew)
}

// PreviewURL returns the address of the same preview with or without the deletion of new objects.
func (v restoreView) PreviewURL(keepsNew bool) string {
	if keepsNew {
		return v.URL("/restore", "prefix", v.Plan.Prefix, "keep-new", "on")
	}
	return v.URL("/restore", "prefix", v.Plan.Prefix)
}

func openPast(r *web.Request) (place, error) {
	p, err := openPlace(r)
	if err == nil && p.At == "" {
		err = protocol.Errorf(protocol.InvalidArgument, "choose the snapshot or the time to restore")
	}
	return p, err
}

func (s *restorePreviews) show(r *web.Request) error {
	p, err := openPast(r)
	if err != nil {
		return err
	}
	return s.advance(r, p, query.RestorePlan{KeepsNew: param(r, "keep-new") != ""}, "restore.html", "snapshots")
}

// advance begins a plan for p, or continues that of the same address, and shows it.
func (s *restorePreviews) advance(r *web.Request, p place, plan query.RestorePlan, file, tab string) error {
	choice := restoreChoice(r.URL.RequestURI())
	preview := s.take(r.SignInContext(), choice)
	if preview == nil || !r.IsRefresh() {
		plan.Bucket, plan.Prefix, plan.To = p.Bucket, param(r, "prefix"), p.Moment
		preview = &restorePreview{RestorePlan: plan}
	}
	p.Moment = preview.To // "2h" has moved on since the first step
	if !p.Moment.Time.IsZero() {
		p.At = p.Moment.Time.UTC().Format(time.RFC3339)
	}
	end := time.Now().Add(scanStepTime)
	isDone, err := preview.Run(r.Context(), r.Client, func() bool { return r.IsRefresh() && time.Now().Before(end) }, preview.addStep)
	v := restoreView{place: p, Plan: *preview, IsRunning: !isDone}
	if preview.Refusal != nil {
		v.Refusal = protocol.AsError(preview.Refusal).Detail
	}
	if err == nil {
		err = p.render(r, file, tab, v)
	}
	// After an outage, the next update resumes the preview. The page is rendered first, because it shares the lists.
	if !isDone && !isRefusal(err) {
		s.pause(r.SignInContext(), choice, preview)
	}
	return err
}

func (p *restorePreview) addStep(s query.Step) error {
	if len(p.Steps) < web.PageRows {
		p.Steps = append(p.Steps, s)
	} else {
		p.Unlisted++
	}
	return nil
}

// restorePrefix does the same as `ashlar snapshot restore`, and always first takes a snapshot with which the restore
// can be undone.
func restorePrefix(r *web.Request) error {
	ctx, prefix := r.Context(), param(r, "prefix")
	p, err := openPast(r)
	if err == nil {
		err = r.Confirm(p.Bucket)
	}
	if err == nil && p.Moment.Incomplete != "" && r.PostFormValue("accept-incomplete") == "" {
		err = protocol.Errorf(protocol.BeyondHorizon, "%s Open the restore again to use the versions that are left", p.Moment.Incomplete)
	}
	if err != nil {
		return err
	}
	undo, err := query.NameUndo(ctx, r.Client, p.Bucket)
	if err != nil {
		return err
	}
	var kept string
	var isSpare bool
	if p.Snapshot == "" {
		kept, isSpare, err = query.KeepVersion(ctx, r.Client, p.Bucket, p.Moment.Version)
		if err != nil {
			return err
		}
	}
	job, err := r.Client.RestorePrefix(ctx, p.Bucket, prefix, p.Moment.Version, client.Restore{KeepNew: r.PostFormValue("keep-new") != "", Undo: undo})
	var ended client.PrefixJob
	var isDone bool
	if err == nil {
		ended, isDone = awaitLastJob(r, job)
	}
	isRefused := err != nil && !errors.Is(err, client.ErrUnknownOutcome)
	if isSpare && (isDone || isRefused) {
		_, _ = r.Client.DeleteSnapshot(ctx, p.Bucket, kept) // otherwise it stays in the list of snapshots
	}
	if err != nil {
		return err
	}
	if hasFallenShort(ended) {
		r.Alert("the restore has ended incomplete; restore again for the rest, or restore the snapshot " + undo + " to undo it")
		return r.Done(web.BucketURL(p.Bucket, "", "prefix", prefix), "")
	}
	said := "Began to restore"
	if isDone {
		said = "Restored"
		if ended.Objects+ended.Copy.Deleted+ended.Copy.Noncurrent == 0 && ended.Copy.BucketReturn == nil && p.Moment.Incomplete == "" {
			return r.Done(web.BucketURL(p.Bucket, "", "prefix", prefix), "Nothing was changed, because no object needed a restore")
		}
	}
	if p.Moment.Incomplete != "" {
		said += " the versions that are left"
	}
	return r.Done(web.BucketURL(p.Bucket, "", "prefix", prefix), said+". To undo it, restore the snapshot "+undo)
}
