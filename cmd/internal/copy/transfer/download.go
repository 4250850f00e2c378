package transfer

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/pacing/outage"
)

// maxTarget is the maximum size of an object that stores a symbolic link, in bytes.
const maxTarget = 4096

// download is a transfer from the cluster into a folder.
type download struct {
	*mover
	from location.Object
	dir  string
	// target is nil in a dry run into a folder that does not exist.
	target *localfs.Target
	// cleared is the path of the last item that has no conflicting file or folder.
	cleared string
	// planned has the names that a dry run has processed, and that may conflict with later ones.
	planned []string
}

// Download copies every object below the folder from into the folder dir. Files that dir
// already has are skipped.
func Download(ctx context.Context, cfg Config, from location.Object, dir string) (Summary, error) {
	m, err := newMover(cfg, "download")
	if err != nil {
		return Summary{}, err
	}
	if err := m.checkAny(ctx, from); err != nil { // before a folder is made for it
		return Summary{}, err
	}
	d := &download{mover: m, from: from, dir: dir}
	if _, err := os.Stat(dir); m.DryRun && errors.Is(err, fs.ErrNotExist) {
		return m.summarize(d.copyAll(ctx))
	}
	if d.target, err = localfs.OpenTarget(dir); err != nil {
		return Summary{}, err
	}
	d.target.Note = func(path, what string) { m.noteLoss(filepath.Join(dir, path), what) }
	if !m.DryRun {
		d.target.RefuseSameNames()
	}
	err = d.copyAll(ctx)
	links := d.target.Finish(func(path string, failure error) {
		if err != nil {
			return // The copy has ended early, and the next one makes what is missing.
		}
		m.noteFailure(filepath.Join(dir, path), failure)
		if isSharedFailure(failure) {
			err = failure
		}
	})
	m.links.Add(int64(links))
	if err == nil && m.Delete && m.mayDelete(dir) {
		err = asCanceled(d.deleteExtra(ctx))
	}
	if closed := d.target.Close(); err == nil {
		err = closed
	}
	return m.summarize(err)
}

func (d *download) copyAll(ctx context.Context) error {
	// With a progress bar, produce is called twice: the first call only adds up the total size. If all files are
	// already up to date, the second call is skipped.
	produce := func(emit func(client.Object) error) error {
		return d.visitSource(ctx, d.from, func(name string, o client.Object) error {
			if name == "" {
				return nil
			}
			return emit(o)
		})
	}
	if d.Progress.IsShown() {
		first, leftOut := prescan{mover: d.mover}, client.LeftOut{}
		err := produce(func(o client.Object) error {
			first.add(!d.mayReadFile(o) && d.findInTheWay(o) == "" && d.isPresent(o), o.Size)
			leftOut = carry.Count(leftOut, LeftOutOfFile(o, o.Name))
			return nil
		})
		if err != nil || first.same == first.seen {
			d.skipped.Store(first.same)
			if err == nil {
				d.leftOut = leftOut
			}
			return err
		}
		d.Progress.AddTotal(first.bytes)
	}
	return runWorkers(ctx, d.mover, func(emit func(client.Object) error) error {
		return produce(func(o client.Object) error {
			if err := d.clearWay(ctx, o); err != nil {
				return err
			}
			return emit(o)
		})
	}, func(ctx context.Context, o client.Object) (string, error) {
		if d.isPresent(o) {
			if d.mayReadFile(o) {
				d.Progress.Add(o.Size)
			}
			if d.DryRun {
				d.notePlanned(strings.TrimPrefix(o.Name, d.from.Below()))
			}
			d.skipped.Add(1)
			d.countLeftOut(LeftOutOfFile(o, o.Name))
			return "", nil
		}
		return o.Bucket + "/" + o.Name, outage.ForCluster(d.Client).Do(ctx, func() error { return d.getItem(ctx, o) })
	})
}

// itemOf describes the file for an object. If the object stores no mtime, the file gets the upload time.
func (d *download) itemOf(o client.Object) (localfs.Item, error) {
	it, err := localfs.ItemFromObject(strings.TrimPrefix(o.Name, d.from.Below()), o.Size, o.UserMetadata)
	if d.Sync && it.Modified.IsZero() {
		it.Modified = o.Modified
	}
	return it, err
}

// mayReadFile reports whether isPresent may have to read the whole file.
func (d *download) mayReadFile(o client.Object) bool {
	it, err := d.itemOf(o)
	return err == nil && it.Type == 0 && (d.Checksum || !it.HasSubsecondTime())
}

// isPresent reports whether the folder already has the same file as an object.
func (d *download) isPresent(o client.Object) bool {
	it, err := d.itemOf(o)
	return err == nil && d.target != nil && d.target.Has(it, o.Digest, d.Checksum)
}

func (d *download) getItem(ctx context.Context, listed client.Object) error {
	opts := []client.Option{client.At(d.At)}
	if d.DryRun {
		opts = append(opts, client.OnDemand())
	}
	r, err := d.Client.Get(ctx, listed.Bucket, listed.Name, opts...)
	if err != nil {
		return err
	}
	defer r.Close()
	it, err := d.itemOf(r.Object())
	if err != nil {
		return err
	}
	if d.DryRun {
		err = d.planItem(listed.Name, it)
	} else {
		err = d.writeItem(ctx, it, r)
	}
	if err == nil {
		d.countLeftOut(LeftOutOfFile(r.Object(), it.Path))
	}
	return err
}

func (d *download) writeItem(ctx context.Context, it localfs.Item, r io.Reader) error {
	switch it.Type {
	case fs.ModeDir:
		return countDone(&d.folders, d.target.MakeFolder(it))
	case fs.ModeSymlink:
		text, err := io.ReadAll(io.LimitReader(r, maxTarget+1))
		if err != nil {
			return err
		}
		it.Target = string(text)
		return d.target.AddLink(it)
	}
	err := d.target.WriteFile(it, func(w io.Writer) error {
		_, err := io.Copy(d.limit.Writer(ctx, d.Progress.CountWrites(w)), r)
		return err
	})
	if err == nil {
		d.files.Add(1)
		d.bytes.Add(it.Size)
	}
	return err
}
