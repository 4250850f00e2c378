package heal

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
)

func checkFiles(path string) error {
	if _, err := os.Stat(path); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--from-files: %w", err)
	}
	return nil
}

// searchFiles looks for lost blocks in the original files, at the blocks' offsets. It first tries files named like the
// damaged object, and then all files of that object's size.
func (r *round) searchFiles(ctx context.Context) error {
	for _, folder := range r.Files {
		err := forEach(ctx, r.missing(), func(ctx context.Context, b *block) error {
			for _, u := range b.uses {
				for _, path := range likelyPaths(folder, u.object) {
					if err := r.offer(ctx, "files", r.fileReader(path, span{u.offset, b.size})); err != nil || b.found.Load() {
						return err
					}
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, folder := range r.Files {
		if err := r.searchFilesBySize(ctx, folder); err != nil {
			return err
		}
	}
	return nil
}

// likelyPaths returns the candidate paths of an object's original file. folder may correspond to all buckets, to the
// object's bucket, or to a prefix in it.
func likelyPaths(folder string, o *object) (paths []string) {
	for name, more := o.Bucket+"/"+o.Name, true; more; _, name, more = strings.Cut(name, "/") {
		if local, err := filepath.Localize(name); err == nil {
			paths = append(paths, filepath.Join(folder, local))
		}
	}
	return paths
}

func (r *round) searchFilesBySize(ctx context.Context, folder string) error {
	if r.open.Load() == 0 {
		return nil
	}
	spans := r.spansBySize()
	return inParallel(ctx, func(ctx context.Context, start func(func() error)) {
		r.walk(folder, func(path string, _ fs.DirEntry) bool {
			if info, err := os.Stat(path); err == nil {
				for s, blocks := range spans[info.Size()] {
					if isAnyMissing(blocks) && ctx.Err() == nil {
						start(func() error { return r.offer(ctx, "files", r.fileReader(path, s)) })
					}
				}
			}
			return r.open.Load() > 0 && ctx.Err() == nil
		})
	})
}

// span is a range of bytes in an object.
type span struct {
	offset int64
	size   int
}

// spansBySize maps a content size to the byte ranges that may hold a missing block. A block may also be a whole file,
// such as a part.
func (r *round) spansBySize() map[int64]map[span][]*block {
	spans := map[int64]map[span][]*block{}
	add := func(size int64, s span, b *block) {
		if spans[size] == nil {
			spans[size] = map[span][]*block{}
		}
		spans[size][s] = append(spans[size][s], b)
	}
	for _, b := range r.missing() {
		add(int64(b.size), span{0, b.size}, b)
		for _, u := range b.uses {
			add(u.size, span{u.offset, b.size}, b)
		}
	}
	return spans
}

func isAnyMissing(blocks []*block) bool {
	return slices.ContainsFunc(blocks, func(b *block) bool { return !b.found.Load() })
}

func (h *healer) fileReader(path string, s span) reader {
	return func(context.Context) content {
		return content{plain: h.readSection(section{path, s.offset, int64(s.size)})}
	}
}

// walk calls visit for every non-directory below root, until visit returns false. It follows no symbolic link to a
// directory, except root itself.
func (h *healer) walk(root string, visit func(path string, e fs.DirEntry) bool) {
	if target, err := filepath.EvalSymlinks(root); err == nil {
		root = target
	}
	_ = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if h.noteFileError(err); err == nil && !e.IsDir() && !visit(path, e) {
			return fs.SkipAll
		}
		return nil
	})
}

func (h *healer) readFolder(path string) []fs.DirEntry {
	entries, err := os.ReadDir(path)
	h.noteFileError(err)
	return entries
}

// noteFileError notes an error unless it only says that there is no such file.
func (h *healer) noteFileError(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) && !errors.Is(err, syscall.ENAMETOOLONG) {
		h.notef("%v", err)
	}
}
