package transfer

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
)

// deleteExtra deletes what the folder has and the source lacks.
func (d *download) deleteExtra(ctx context.Context) error {
	source := newListing(d.listSource(ctx, d.from))
	defer source.stop()
	shown, unfilled := int64(0), d.checkFilled(ctx, d.from, d.dir)
	return d.target.Prune(ctx, d.pruning(func(name string) (bool, error) {
		if n := d.deleted.Load(); n >= shown+comparedStep {
			shown = n
			d.Progress.ShowDeleted(n)
		}
		has, err := source.has(d.from.Below() + name)
		if !has && err == nil {
			err = unfilled
		}
		return has, err
	}))
}

func (d *download) pruning(isWanted func(name string) (bool, error)) localfs.Pruning {
	return localfs.Pruning{Filter: d.Filter, IsWanted: isWanted, DryRun: d.DryRun, Done: func(name string, err error) {
		switch {
		case err != nil:
			d.noteFailure(filepath.Join(d.dir, name), err)
		case d.DryRun:
			d.plan(Step{Action: "delete", Name: name}, &d.deleted)
		default:
			d.deleted.Add(1)
		}
	}}
}

// findInTheWay returns the conflicting local file or folder that Config.Delete must remove before o can be written, or
// "".
func (d *download) findInTheWay(o client.Object) string {
	if !d.Delete || d.DryRun {
		return ""
	}
	it, err := d.itemOf(o)
	if err != nil {
		return ""
	}
	name := d.target.FindInTheWay(it, d.cleared)
	if name == "" {
		d.cleared = it.Path
	}
	return name
}

// clearWay deletes a local file that has become a folder in the source, or the reverse. This cannot wait for the final
// delete phase, because the download of o would fail. The conflicting entry stays if the source has it too, or if o
// cannot be read.
func (d *download) clearWay(ctx context.Context, o client.Object) error {
	name := d.findInTheWay(o)
	if name == "" || !d.sourceLacks(ctx, name) {
		return nil
	}
	if strings.HasSuffix(o.Name, "/") { // A file would show that the source has one.
		if err := d.checkFilled(ctx, d.from, d.dir); err != nil {
			return err
		}
	}
	if r, err := d.Client.Get(ctx, o.Bucket, o.Name); err == nil {
		_ = r.Close()
		return d.target.PruneName(ctx, name, d.pruning(func(string) (bool, error) { return false, nil }))
	}
	return nil // The copy reports it.
}

// sourceLacks reports whether it is certain that the source has no file, or no folder, with this name.
func (d *download) sourceLacks(ctx context.Context, name string) bool {
	there := location.Object{Bucket: d.from.Bucket, Key: d.from.Below() + name}
	if strings.HasSuffix(name, "/") {
		return errors.Is(d.checkAny(ctx, there), client.ErrNotFound)
	}
	_, err := d.Client.Stat(ctx, there.Bucket, there.Key)
	return errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrNoSuchBucket)
}
