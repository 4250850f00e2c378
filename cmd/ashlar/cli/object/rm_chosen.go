package object

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// removeChosen deletes the objects below o that the filters include, or prints them in a dry run.
func (f *rmFlags) removeChosen(ctx context.Context, a *app.App, c *client.Client, o location.Object, done *removal) error {
	cfg := f.choice.Configure(a, "rm "+o.String())
	defer cfg.Progress.Done()
	cfg.Client = c
	cfg.Planned = func(s transfer.Step) {
		s.Name = o.Bucket + "/" + o.Below() + s.Name
		cmdutil.PrintStep(a, s)
	}
	s, err := transfer.Remove(ctx, cfg, o)
	done.add(int(s.Deleted), s.TrashUntil)
	return err
}

// removeChosenVersions is removeChosen for all versions and delete markers.
func (f *rmFlags) removeChosenVersions(ctx context.Context, a *app.App, c *client.Client, o location.Object, done *removal) error {
	listed, chosen, hasLocks := false, false, false
	if f.choice.DryRun {
		b, err := c.Bucket(ctx, o.Bucket) // A key that is restricted to a prefix may be denied.
		hasLocks = b.ObjectLock || err != nil
	}
	var refused error
	// marker is a name's newest delete marker in a dry run. It stays if a version below it is locked.
	var marker *client.VersionEntry
	planMarker := func() {
		if marker != nil {
			planVersion(a, o.Bucket, *marker, done)
		}
		marker = nil
	}
	versions := func(yield func(client.VersionEntry, error) bool) {
		defer planMarker()
		for e, err := range c.ListVersions(ctx, o.Bucket, client.WithPrefix(o.Below()), client.AcceptIncomplete()) {
			listed = true
			if e.Latest {
				planMarker()
			}
			switch {
			case err == nil && !f.choice.Filter.Includes(strings.TrimPrefix(e.Name, o.Below())):
			case err == nil && hasLocks && e.Latest && e.DeleteMarker:
				marker = &e
			case err == nil && f.choice.DryRun:
				if hasLocks && !e.DeleteMarker {
					err = f.previewLock(ctx, c, o.Bucket, e)
				}
				if refused = cmp.Or(refused, err); err == nil {
					planVersion(a, o.Bucket, e, done)
				} else if errors.Is(err, client.ErrLocked) {
					marker = nil
					a.Screen.Notef("ashlar: would stay: %s", protocol.AsError(err).Detail)
				} else {
					refused = err
					return
				}
			default:
				if chosen = true; !yield(e, err) {
					return
				}
			}
		}
	}
	err := removeVersions(ctx, c, o, versions, done, bypassOptions(f.bypass)...)
	if listed && !chosen && protocol.KindOf(err) == protocol.NotFound {
		return refused
	}
	return err
}

// previewLock returns ErrLocked if object lock protects the version. It returns nil if the key may not read the
// version.
func (f *rmFlags) previewLock(ctx context.Context, c *client.Client, bucket string, e client.VersionEntry) error {
	o, err := c.Stat(ctx, bucket, e.Name, client.WithVersionID(e.Position()))
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrUnauthorized) {
		return nil
	}
	return cmp.Or(err, carry.CheckUnlocked(o, f.bypass))
}

func planVersion(a *app.App, bucket string, e client.VersionEntry, done *removal) {
	if e.DeleteMarker {
		done.Markers++
	} else {
		done.add(1, time.Time{})
	}
	step := struct {
		transfer.Step
		VersionID string `json:"version_id"`
	}{transfer.Step{Action: "delete", Name: bucket + "/" + e.Name}, e.VersionID}
	if a.Screen.JSON {
		_ = a.Screen.PrintJSONLine(step) // Printing the summary reports the same write error.
		return
	}
	a.Screen.Printf("would delete %s%s\n", text.SafeName(step.Name), report.IDText(e.VersionID))
}
