package export

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

// garbage is a file to delete after the commit. The zero value withdraws one.
type garbage struct {
	File   string `json:",omitempty"`
	IsPage bool   `json:",omitempty"`
}

// garbageOf has the files that this run's catalog of a bucket has made redundant, by name.
func (w *writer) garbageOf(bucket string) table[garbage] {
	return table[garbage]{w.work, "g" + bucket + "\x00"}
}

// prune deletes the files below .ashlar that the committed manifest does not need. It writes nothing, and the next run
// continues it.
func (w *writer) prune(ctx context.Context) error {
	journals, err := w.listJournals(ctx)
	if err != nil {
		return err
	}
	buckets := map[string]string{} // by folder, and empty without a catalog
	for _, folder := range slices.Concat(slices.Collect(maps.Keys(journals)), slices.Collect(maps.Keys(w.updated))) {
		buckets[folder] = ""
	}
	for bucket := range w.manifest.Catalogs {
		buckets[w.folderOf(bucket)] = bucket
	}
	for folder, bucket := range buckets {
		p := &pruner{writer: w, bucket: bucket, folder: folder, catalog: w.manifest.Catalogs[bucket], runs: w.manifest.runsOf(bucket)}
		p.isUpdated = w.updated[folder] && (bucket == "" || p.catalog.Run == w.run.Number)
		if err := p.pruneBucket(ctx, journals[folder]); isDamage(err) {
			w.problemf(bucket, "nothing is pruned: %v", err)
		} else if isUnavailable(err) {
			w.problemf(bucket, "not all expired files are deleted: %v", err)
		} else if err != nil {
			return err
		}
	}
	needed := w.manifest.files()
	return w.removeUnless(ctx, runsFolder, func(f target.File) (bool, error) { return needed[f.Name], nil })
}

// pruner deletes the files of one bucket.
type pruner struct {
	*writer
	bucket, folder string
	catalog        catalog
	runs           runList
	// isUpdated means that this run has written and committed the catalog.
	isUpdated bool
	// marks has the files that the catalog names, with an empty value if a kept run needs them.
	marks table[garbage]
}

// pruneBucket lists the bucket's folders only for Prune, after a full comparison, or if a journal shows that a run was
// interrupted. So the journal is deleted last.
func (p *pruner) pruneBucket(ctx context.Context, journal []segment) (err error) {
	p.marks = table[garbage]{newScratch(p.TempDir), "n"}
	defer p.marks.close()
	hasLeftovers := len(journal) > 0 || p.run.Number == 0
	if p.isUpdated {
		hasLeftovers = len(p.journals[p.folder]) > 0 || p.catalog.Incremental == 0
		if err := p.removeGarbage(ctx, p.garbageOf(p.bucket)); err != nil {
			return err
		}
	}
	if hasLeftovers || !p.catalog.isTree() || len(p.catalog.Gaps) > 0 {
		err = p.sweep(ctx, !p.isUpdated && slices.ContainsFunc(journal, func(s segment) bool { return s.base == p.catalog.Run }))
	} else {
		err = p.removeExpired(ctx)
	}
	for _, s := range slices.Backward(journal) { // The first segments have the names.
		if err == nil && p.isUpdated {
			err = p.files.Remove(ctx, s.file)
		}
	}
	return err
}

func (p *pruner) mark(file string, isNeeded bool) {
	if isNeeded {
		p.marks.put(file, garbage{})
	} else if !p.marks.has(file) {
		p.marks.put(file, garbage{File: file})
	}
}

// removeExpired reads only the pages with expired entries. The entries of a name may share a file, so it leaves a name
// that continues in another page to the next run.
func (p *pruner) removeExpired(ctx context.Context) error {
	var name, lastSkipped string
	var expired []string
	err := p.walk(ctx, p.bucket, walker{
		read:   p.readPage,
		enters: func(next page) bool { return next.Summary.hasExpired(p.runs) },
		skipped: func(next page) error {
			lastSkipped = next.Last
			if next.Summary.First == name {
				for _, file := range expired {
					p.mark(file, true)
				}
			}
			expired = nil
			return nil
		},
		entry: func(e Entry) error {
			if e.Name != name {
				name, expired = e.Name, nil
			}
			if e.DeleteMarker || e.Path != "" {
				return nil
			}
			isNeeded := p.runs.need(e) || e.Name == lastSkipped
			if !isNeeded {
				expired = append(expired, e.File)
			}
			p.mark(e.File, isNeeded)
			return nil
		},
	})
	if err != nil {
		return err
	}
	return p.removeGarbage(ctx, p.marks)
}

func (p *pruner) removeGarbage(ctx context.Context, files table[garbage]) error {
	if err := files.err(); err != nil {
		return err
	}
	return inParallel(ctx, p.Parallel, files.scan, func(ctx context.Context, g garbage) error {
		if g.File == "" {
			return nil
		}
		if g.IsPage {
			return cmp.Or(p.files.Remove(ctx, g.File), p.files.Remove(ctx, copyOf(g.File)))
		}
		f, err := p.files.Stat(ctx, g.File)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil && !isUnavailable(err) {
			return err
		}
		p.countPruned(f)
		return p.files.Remove(ctx, g.File)
	})
}

// sweep compares listings with the whole catalog. The next run of a resumable bucket may need files that it lacks.
func (p *pruner) sweep(ctx context.Context, isResumable bool) error {
	// Unless this run has seen the plain files, an interrupted one may have moved any of them.
	trustsPlainFiles := p.isUpdated && p.catalog.Incremental == 0
	err := p.walk(ctx, p.bucket, walker{
		read: p.readPage,
		visited: func(done page) error {
			p.mark(done.File, true)
			p.mark(copyOf(done.File), true)
			return nil
		},
		entry: func(e Entry) error {
			if !e.DeleteMarker && (e.mayBeAtFile() || !trustsPlainFiles) {
				p.mark(e.File, p.runs.need(e))
			}
			return nil
		},
	})
	for _, folder := range []string{catalogFolder, indexFolder} {
		if err == nil {
			err = p.removeUnless(ctx, folder+"/"+p.folder, func(f target.File) (bool, error) { return p.marks.has(f.Name), p.marks.err() })
		}
	}
	if err != nil {
		return err
	}
	keepsUnknown := isResumable || len(p.runs.gaps(p.catalog)) > 0
	return p.removeUnless(ctx, versionsFolder+"/"+p.folder, func(f target.File) (bool, error) {
		if g, known := p.marks.get(f.Name); g.File == "" && (known || keepsUnknown) {
			return true, nil
		}
		p.countPruned(f)
		return false, p.marks.err()
	})
}

func (w *writer) countPruned(f target.File) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.PrunedFiles++
	w.result.PrunedBytes += f.Size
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
