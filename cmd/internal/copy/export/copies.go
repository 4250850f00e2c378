package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// The manifest, the catalogs and the files of runs are stored twice, because many objects depend on each. The manifest's
// copy is written second, so a killed run can leave it one commit behind. It is still valid then, because pruning waits for
// both.

func copyOf(file string) string {
	folder, name := path.Split(file)
	return folder + "copy/" + name
}

func (w *writer) putWithCopy(ctx context.Context, file string, data []byte) error {
	if err := w.putMetadata(ctx, file, data, true); err != nil {
		return err
	}
	return w.putMetadata(ctx, copyOf(file), data, true)
}

// readManifest returns an error for which isUnreadable holds if the other copy should be tried.
func (r *Reader) readManifest(ctx context.Context, file string) (m manifest, data []byte, err error) {
	if data, err = r.readFile(ctx, file); err != nil {
		return m, nil, r.fileError(file, err)
	}
	if m, err = parseManifest(data); err != nil {
		err = r.damaged(file, err)
	}
	return m, data, err
}

func (r *Reader) loadManifest(ctx context.Context) error {
	file := r.withSuffix(manifestPath)
	m, data, err := r.readManifest(ctx, file)
	if !isUnreadable(err) {
		r.manifest = m
		return err
	}
	m, copied, copyErr := r.readManifest(ctx, copyOf(file))
	_, afterFormat, _ := bytes.Cut(copied, []byte(","))
	switch {
	case copyErr != nil && !isDamage(copyErr):
		return copyErr
	case copyErr != nil && !isDamage(err):
		return err
	case errors.Is(err, errNewerFormat) && (copyErr != nil || !bytes.HasSuffix(data, afterFormat)): // Otherwise the number is damaged.
		_, cause := parseManifest(data)
		return protocol.Errorf(protocol.Unsupported, "cannot read %s in %s: %w", file, r.files.Name(), cause)
	case copyErr == nil:
		r.manifest, r.manifestDamage = m, repairable(err, "the next `ashlar export`")
		return nil
	case errors.Is(err, fs.ErrNotExist) && errors.Is(copyErr, fs.ErrNotExist):
		return r.explainNoManifest(ctx)
	case errors.Is(err, target.ErrWrongIdentity) || errors.Is(copyErr, target.ErrWrongIdentity):
		return protocol.Errorf(protocol.Unauthorized, "cannot read %s in %s: %w; check --age-identity",
			file, r.files.Name(), target.ErrWrongIdentity)
	}
	return protocol.Errorf(protocol.Corrupt, "%v, and %v; put an intact copy back, or use another target", err, copyErr)
}

func repairable(damage error, command string) error {
	if !isDamage(damage) {
		damage = protocol.Errorf(protocol.Corrupt, "%v", damage)
	}
	return fmt.Errorf("%w; its other copy is intact, and %s repairs it", damage, command)
}

// ManifestDamage says why Open has used the second copy of the manifest, or is nil.
func (r *Reader) ManifestDamage() error { return r.manifestDamage }

func (r *Reader) readEitherCopy(ctx context.Context, ref Ref) ([]byte, error) {
	data, err := r.readRef(ctx, ref)
	if isUnreadable(err) {
		if data, err := r.readRef(ctx, Ref{copyOf(ref.File), ref.SHA256}); !isDamage(err) {
			return data, err
		}
	}
	return data, err
}

// badCopy is a file that differs from its intact copy.
type badCopy struct {
	file   string
	intact []byte
	// damage is nil for a manifest that is valid, but from another commit, and for a copy that never existed.
	damage error
}

// compareCopies returns the content of an intact copy, after it has passed the other one to found if that differs.
func compareCopies(file string, read func(file string) ([]byte, error), found func(badCopy) error) ([]byte, error) {
	data, err := read(file)
	if err != nil && !isUnreadable(err) {
		return nil, err
	}
	switch copied, copyErr := read(copyOf(file)); {
	case copyErr != nil && (!isUnreadable(copyErr) || err != nil && !isDamage(copyErr)):
		return nil, copyErr
	case err != nil && copyErr == nil:
		return copied, found(badCopy{file, copied, err})
	case err == nil && (copyErr != nil || !bytes.Equal(data, copied)):
		return data, found(badCopy{copyOf(file), data, copyErr})
	}
	return data, err
}

func (r *Reader) compareRefCopies(ctx context.Context, ref Ref, found func(badCopy) error) ([]byte, error) {
	return compareCopies(ref.File, func(file string) ([]byte, error) { return r.readRef(ctx, Ref{file, ref.SHA256}) }, found)
}

func (r *Reader) comparePageCopies(ctx context.Context, p page, found func(badCopy) error) ([]byte, error) {
	return r.compareRefCopies(ctx, p.Ref, func(bad badCopy) error {
		if !p.hasSummary() && bad.file != p.File && errors.Is(bad.damage, fs.ErrNotExist) { // Release 0.5 stores a page once.
			bad.damage = nil
		}
		return found(bad)
	})
}

// findBadCopies covers the manifest and the files of runs. It returns those without an intact copy as lost.
func (r *Reader) findBadCopies(ctx context.Context, found func(badCopy) error) (lost []Ref, err error) {
	_, err = compareCopies(r.withSuffix(manifestPath), func(file string) ([]byte, error) {
		_, data, err := r.readManifest(ctx, file)
		return data, err
	}, found)
	if err != nil {
		return nil, err
	}
	for _, ref := range r.manifest.Runs.refs() {
		switch data, err := r.compareRefCopies(ctx, ref, found); {
		case data == nil && isDamage(err):
			lost = append(lost, ref)
		case err != nil:
			return nil, err
		}
	}
	return lost, nil
}

// CheckCopies reports each damaged or missing file whose other copy is intact. No other method fails for those. The calls
// of report do not overlap.
func (r *Reader) CheckCopies(ctx context.Context, report func(damage error) error) error {
	_, err := r.findBadCopies(ctx, func(bad badCopy) error {
		if bad.damage == nil || hasHashName(bad.file) && !r.refresh(ctx).manifest.files()[bad.file] { // A concurrent run prunes it.
			return nil
		}
		return report(repairable(bad.damage, "the next `ashlar export`"))
	})
	for _, bucket := range r.Catalogs() {
		if err == nil {
			err = r.checkPageCopies(ctx, bucket, report)
		}
	}
	return err
}

func (r *Reader) checkPageCopies(ctx context.Context, bucket string, report func(damage error) error) error {
	var reporting sync.Mutex
	found := func(bad badCopy) error {
		reporting.Lock()
		defer reporting.Unlock()
		if bad.damage == nil || errors.Is(bad.damage, fs.ErrNotExist) && r.refresh(ctx) != r { // A concurrent run may prune it.
			return nil
		}
		return report(repairable(bad.damage, "`ashlar export --verify 100`"))
	}
	return r.walk(ctx, bucket, walker{
		read:     func(ctx context.Context, p page) ([]byte, error) { return r.comparePageCopies(ctx, p, found) },
		readsAll: true,
		damaged:  func(error) error { return nil },
	})
}

// repairPage reads both copies of a page, and replaces a bad one.
func (w *writer) repairPage(ctx context.Context, p page) ([]byte, error) {
	return w.comparePageCopies(ctx, p, func(bad badCopy) error {
		if bad.damage != nil {
			w.warnOfRepair(bad.damage)
		}
		return w.putMetadata(ctx, bad.file, bad.intact, true)
	})
}

func (w *writer) warnOfRepair(damage error) {
	w.countDamage()
	w.warnf("", "%v; it is restored from its other copy. Check the target with `ashlar export verify`", damage)
}

func (w *writer) repairCopies(ctx context.Context) (err error) {
	w.lostRunFiles, err = w.findBadCopies(ctx, func(bad badCopy) error {
		if bad.damage == nil {
			if err := w.checkCopyIsNotNewer(ctx, bad.file); err != nil {
				return err
			}
		} else if len(w.manifest.Runs) > 0 { // A killed first run may not have written the copy.
			w.warnOfRepair(bad.damage)
		}
		return w.putMetadata(ctx, bad.file, bad.intact, true)
	})
	return err
}

// checkCopyIsNotNewer refuses an old manifest that was put back by hand, because pruning would delete the later runs.
func (w *writer) checkCopyIsNotNewer(ctx context.Context, file string) error {
	copied, _, err := w.readManifest(ctx, file)
	if own, other := w.manifest.Runs.last().Number, copied.Runs.last().Number; err == nil && other > own {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%s in %s ends with run %d, but its copy %s has run %d; replace the manifest with that copy, and export again",
			w.withSuffix(manifestPath), w.files.Name(), own, file, other)
	}
	return err
}
