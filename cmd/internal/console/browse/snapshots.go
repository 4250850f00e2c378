package browse

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
)

type snapshotsView struct {
	place
	// Rows lists the snapshots, newest first.
	Rows  []client.Snapshot
	Pager web.Pager
	// Horizon and VersionsSince are the times from which the trash and the object versions cover every second, or zero.
	Horizon, VersionsSince time.Time
	Schedule               string
	// Kept is the amount of data that only snapshots reference.
	Kept client.Amount
}

func listSnapshots(r *web.Request) error {
	p, err := openPlace(r)
	if err != nil {
		return err
	}
	past, err := r.Client.Past(r.Context(), p.Bucket)
	if err != nil {
		return err
	}
	v := snapshotsView{place: p, Rows: past.Snapshots, Horizon: past.HorizonTime, VersionsSince: past.VersionsSince, Pager: r.Pager()}
	slices.Reverse(v.Rows)
	v.Rows = v.Rows[slices.IndexFunc(v.Rows, func(s client.Snapshot) bool { return s.Name == param(r, "after") })+1:]
	if len(v.Rows) > web.PageRows {
		v.Rows, v.Pager = v.Rows[:web.PageRows], r.Pager(v.Rows[web.PageRows-1].Name)
	}
	if s := p.Settings.SnapshotSchedule; s.Every > 0 {
		v.Schedule = bucketsetting.ScheduleText(s)
	}
	u, err := r.Client.Usage(r.Context(), p.Bucket)
	if v.Kept = u.Snapshots; err != nil && !isRefusal(err) {
		return err
	}
	return p.render(r, "snapshots.html", "snapshots", v)
}

func createSnapshot(r *web.Request) error {
	bucket := r.PathValue("bucket")
	name := cmp.Or(strings.TrimSpace(r.PostFormValue("name")), protocol.DatedSnapshotName("manual", time.Now()))
	if _, err := r.Client.CreateSnapshot(r.Context(), bucket, name); err != nil {
		return err
	}
	return r.Done(web.BucketURL(bucket, "/snapshots"), "Took the snapshot "+name)
}

func deleteSnapshot(r *web.Request) error {
	bucket := r.PathValue("bucket")
	if err := checkSnapshot(r, bucket); err != nil {
		return err
	}
	s, err := r.Client.DeleteSnapshot(r.Context(), bucket, param(r, "name"))
	if err != nil {
		return err
	}
	return r.Done(web.BucketURL(bucket, "/snapshots"), "Deleted the snapshot "+s.Name)
}

// checkSnapshot refuses a form that was loaded for an earlier snapshot of the same name.
func checkSnapshot(r *web.Request, bucket string) error {
	taken, err := versionParam(r, "taken")
	if err != nil || taken.IsZero() {
		return err
	}
	past, err := r.Client.Past(r.Context(), bucket)
	isShown := func(s client.Snapshot) bool { return s.Name == param(r, "name") && s.At == taken }
	if err == nil && !slices.ContainsFunc(past.Snapshots, isShown) {
		return web.ErrReplaced
	}
	return err
}
