package export

import (
	"context"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/export/target"
)

// prune deletes the files below .ashlar that the committed manifest does not need. The next run continues it.
func (w *writer) prune(ctx context.Context) error {
	buckets := map[string]string{}
	for bucket := range w.manifest.Catalogs {
		buckets[w.folderOf(bucket)] = bucket
	}
	resumable, err := w.pruneJournals(ctx, buckets)
	if err != nil {
		return err
	}
	needed := w.manifest.files()
	for _, folder := range []string{runsFolder, catalogFolder} {
		if err := w.removeUnless(ctx, folder, func(f target.File) (bool, error) { return needed[f.Name], nil }); err != nil {
			return err
		}
	}
	return w.pruneVersions(ctx, buckets, resumable)
}

// pruneJournals returns the folders of the buckets whose journals are still needed.
func (w *writer) pruneJournals(ctx context.Context, buckets map[string]string) (resumable map[string]bool, err error) {
	journals, err := w.listJournals(ctx)
	if err != nil {
		return nil, err
	}
	resumable = map[string]bool{}
	for folder, segments := range journals {
		for _, s := range segments {
			if !w.updated[folder] && s.base == w.manifest.Catalogs[buckets[folder]].Run {
				resumable[folder] = true
			} else if err := w.files.Remove(ctx, s.file); err != nil {
				return nil, err
			}
		}
	}
	return resumable, nil
}

func (w *writer) pruneVersions(ctx context.Context, buckets map[string]string, resumable map[string]bool) error {
	needed := table[bool]{newScratch(w.TempDir), "n"}
	defer needed.close()
	intact := map[string]bool{}
	return w.removeUnless(ctx, versionsFolder, func(f target.File) (bool, error) {
		folder, _, _ := strings.Cut(strings.TrimPrefix(f.Name, versionsFolder+"/"), "/")
		if _, loaded := intact[folder]; !loaded {
			err := w.markNeeded(ctx, buckets[folder], needed)
			if intact[folder] = err == nil; isDamage(err) {
				w.problemf(buckets[folder], "nothing is pruned: %v", err)
			} else if err != nil {
				return true, err
			}
		}
		isNeeded, known := needed.get(f.Name)
		hasGaps := len(w.manifest.Runs.gaps(w.manifest.Catalogs[buckets[folder]])) > 0
		if isNeeded || !intact[folder] || !known && (resumable[folder] || hasGaps) {
			return true, nil
		}
		w.result.PrunedFiles++
		w.result.PrunedBytes += f.Size
		return false, needed.err()
	})
}

func (w *writer) markNeeded(ctx context.Context, bucket string, needed table[bool]) error {
	// Unless this run has seen the plain files, an interrupted one may have moved any of them.
	trustsPlainFiles := w.updated[w.folderOf(bucket)]
	var lastNeeded string
	for e, err := range w.entries(ctx, bucket, "") {
		if err != nil {
			return err
		}
		if e.DeleteMarker || e.File == lastNeeded || e.Path != "" && trustsPlainFiles {
			continue
		}
		if w.manifest.Runs.need(e) {
			lastNeeded = e.File
		}
		needed.put(e.File, e.File == lastNeeded)
	}
	return nil
}

func (w *writer) removeUnless(ctx context.Context, folder string, keeps func(target.File) (bool, error)) error {
	return inParallel(ctx, w.Parallel, func(submit func(string) error) error {
		for f, err := range w.files.List(ctx, folder) {
			kept := true
			if err == nil && hasHashName(f.Name) {
				kept, err = keeps(f)
			}
			if err == nil && !kept {
				err = submit(f.Name)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, w.files.Remove)
}
