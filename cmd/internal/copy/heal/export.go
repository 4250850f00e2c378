package heal

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/copy/export"
)

// searchExport looks for the lost blocks in all kept runs of an export: first in the versions with the name and size of
// a damaged object, and then in all others of that size.
func (r *round) searchExport(ctx context.Context) error {
	if r.Export == nil {
		return nil
	}
	type place struct {
		bucket, name string
		size         int64
	}
	named, buckets := map[place]map[span][]*block{}, map[string]bool{}
	for _, b := range r.missing() {
		for _, u := range b.uses {
			p, s := place{u.Bucket, u.Name, u.size}, span{u.offset, b.size}
			if buckets[u.Bucket] = true; named[p] == nil {
				named[p] = map[span][]*block{}
			}
			named[p][s] = append(named[p][s], b)
		}
	}
	err := r.walkExport(ctx, slices.Sorted(maps.Keys(buckets)), func(ctx context.Context, e export.Entry) error {
		return r.searchEntry(ctx, e, named[place{e.Bucket, e.Name, e.Size}])
	})
	if err != nil {
		return err
	}
	sized := r.spansBySize()
	return r.walkExport(ctx, r.Export.Catalogs(), func(ctx context.Context, e export.Entry) error {
		for s := range sized[int64(len(e.PartTable))] {
			if err := r.offer(ctx, "export", func(context.Context) content { return content{plain: e.PartTable[s.offset:][:s.size]} }); err != nil {
				return err
			}
		}
		return r.searchEntry(ctx, e, sized[e.Size])
	})
}

// walkExport visits the versions of these buckets concurrently, until no block is missing.
func (r *round) walkExport(ctx context.Context, buckets []string, visit func(context.Context, export.Entry) error) error {
	return inParallel(ctx, func(ctx context.Context, start func(func() error)) {
		for _, bucket := range buckets {
			for e, err := range r.Export.Contents(ctx, bucket) {
				switch {
				case r.open.Load() == 0 || ctx.Err() != nil:
					return
				case err != nil:
					r.notef("%v", err)
				default:
					start(func() error { return visit(ctx, e) })
				}
			}
		}
	})
}

// searchEntry tries the ranges in the order of their offsets, because the file is a stream.
func (r *round) searchEntry(ctx context.Context, e export.Entry, spans map[span][]*block) error {
	file := &exportFile{healer: r.healer, entry: e}
	defer file.close()
	for _, s := range slices.SortedFunc(maps.Keys(spans), func(a, b span) int { return cmp.Compare(a.offset, b.offset) }) {
		if isOther := int64(s.size) == e.Size && !e.Digest.IsZero() && !r.wants(e.Digest); isOther || !isAnyMissing(spans[s]) {
			continue
		}
		first := file.read(ctx, s)
		if first == nil {
			return canceled(ctx)
		}
		// The round keeps this function, so it must let go of the bytes.
		err := r.offer(ctx, "export", func(ctx context.Context) content {
			if first != nil {
				return content{plain: first}
			}
			again := &exportFile{healer: r.healer, entry: e}
			defer again.close()
			return content{plain: again.read(ctx, s)}
		})
		if first = nil; err != nil {
			return err
		}
	}
	return nil
}

// exportFile reads ranges of one version. They may overlap, but their offsets must not decrease.
type exportFile struct {
	*healer
	entry  export.Entry
	stream io.ReadCloser
	// window has the last bytes that were read, up to position.
	window   []byte
	position int64
}

// read returns nil if the range is unreadable, and tells the user why.
func (f *exportFile) read(ctx context.Context, s span) []byte {
	var err error
	if f.stream == nil {
		f.stream, err = f.Export.Open(ctx, f.entry)
	}
	if err == nil && s.offset > f.position {
		_, err = io.CopyN(io.Discard, f.limit.Reader(ctx, f.stream), s.offset-f.position)
		f.position = s.offset
	}
	if err == nil {
		overlap := f.window[len(f.window)-int(f.position-s.offset):]
		f.window = make([]byte, max(s.size, len(overlap)))
		_, err = io.ReadFull(f.limit.Reader(ctx, f.stream), f.window[copy(f.window, overlap):])
		f.position = s.offset + int64(len(f.window))
	}
	if err != nil {
		f.notef("%v", err)
		return nil
	}
	return f.window[:s.size]
}

func (f *exportFile) close() {
	if f.stream != nil {
		_ = f.stream.Close()
	}
}
