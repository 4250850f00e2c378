package export

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

// An incremental run has seen neither the whole catalog nor a listing. So before it uses a path, it looks for the files
// of other objects and of the user that could collide with it.

// loadClaim reserves whatever occupies a path, as a file or as a folder.
func (b *bucketRun) loadClaim(ctx context.Context, file string) error {
	key := b.namer.fold(file)
	if _, err := b.loadClaimsOf(ctx, b.previous.Pages, key); err != nil || b.namer.claims.has(key) {
		return err
	}
	isUsers, err := b.isUserFile(ctx, file)
	if isUsers {
		b.reserveUserFile(file)
	}
	return err
}

// loadClaimsOf reserves the paths of the pages that may have key, until it is claimed. It reports whether all pages are
// loaded, so that none is read twice.
func (b *bucketRun) loadClaimsOf(ctx context.Context, pages []page, key string) (all bool, err error) {
	all = true
	afterFolder := key + string('/'+1)
	for _, p := range pages {
		if p.Summary.MaxPath < key || p.Summary.MinPath >= afterFolder {
			all = all && p.Summary.MaxPath == ""
			continue
		}
		if b.claimed.has(p.File) || p.Height == 0 && b.coversPage(p) {
			continue
		}
		complete, err := b.loadClaimsBelow(ctx, p, key)
		if complete {
			b.claimed.put(p.File, true)
		}
		if err != nil || b.namer.claims.has(key) {
			return false, err
		}
		all = all && complete
	}
	return all, nil
}

func (b *bucketRun) loadClaimsBelow(ctx context.Context, p page, key string) (all bool, err error) {
	if p.Height > 0 {
		children, err := b.pages.children(ctx, p)
		if err != nil {
			return false, err
		}
		return b.loadClaimsOf(ctx, children, key)
	}
	data, err := b.pages.read(ctx, p)
	for e, err := range parseLines(data, catalogChecker(b.name)) {
		if err != nil {
			return false, b.damaged(p.File, err)
		}
		if e.Path != "" {
			b.namer.reserve(e.Path)
		}
	}
	return err == nil, err
}

// isUserFile reports whether the target has a file or a link there that belongs to none of the changed names.
func (b *bucketRun) isUserFile(ctx context.Context, file string) (bool, error) {
	if len(file) > b.namer.limits.MaxName || b.plainFiles.has(b.namer.fold(file)) {
		return false, nil
	}
	exists, known := b.probed.get(file)
	if known {
		return exists, nil
	}
	_, err := b.files.Stat(ctx, file)
	if err != nil && !isUnavailable(err) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, target.ErrBadName) {
		return false, err
	}
	exists = err == nil || isUnavailable(err) || errors.Is(err, target.ErrSpecialFile)
	b.probed.put(file, exists)
	return exists, nil
}

// probeNewPaths asks in parallel for the paths that the namer will most likely try one by one.
func (b *bucketRun) probeNewPaths(ctx context.Context) error {
	if b.full || b.encrypted {
		return nil
	}
	return inParallel(ctx, b.Parallel, b.objects.scan, func(ctx context.Context, e Entry) (err error) {
		if !b.wantsPlainFile(e) || slices.ContainsFunc(strings.Split(e.Name, "/"), func(segment string) bool { return !b.namer.canHold(segment) }) {
			return nil
		}
		for file := b.namer.root + "/" + e.Name; err == nil && file != b.namer.root && !b.namer.claims.has(b.namer.fold(file)); file = parentOf(file) {
			_, err = b.isUserFile(ctx, file)
		}
		return err
	})
}
