package restore

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// These are the values of Config.Match.
const (
	MatchExact  = "exact"
	MatchPrefix = "prefix"
)

func (cfg Config) checkMatch() error {
	switch {
	case cfg.Match != "" && cfg.Match != MatchExact && cfg.Match != MatchPrefix:
		return protocol.Errorf(protocol.InvalidArgument, "--match must be %s or %s, not %s", MatchExact, MatchPrefix, protocol.Quote(cfg.Match))
	case cfg.Match == MatchExact && (len(cfg.Places) == 0 || slices.ContainsFunc(cfg.Places, func(p s3.ImportPlace) bool { return p.Prefix == "" })):
		return protocol.Errorf(protocol.InvalidArgument, "--match exact restores single objects; name each as BUCKET/NAME")
	}
	return nil
}

// choosePaths returns the sorted paths of a bucket's places, without those that another one covers.
func (cfg Config) choosePaths(paths []string) []string {
	for i, path := range paths {
		if cfg.Match == MatchPrefix && placeOf(path).IsPlace {
			paths[i] += "*"
		} else if cfg.Match != MatchExact && (path == "*" || strings.HasSuffix(path, "/*")) {
			paths[i] = startOf(path)
		}
	}
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		covers := func(other string) bool {
			return other != path && strings.HasPrefix(startOf(path), placeOf(other).Prefix)
		}
		return cfg.Match != MatchExact && slices.ContainsFunc(paths, covers)
	})
}

// placeOf reads a path as a grant does.
func placeOf(path string) access.Grant { return access.Grant{}.WithPath(path) }

// startOf returns what all names of a path begin with.
func startOf(path string) string { return strings.TrimSuffix(path, "*") }

// versions iterates over the versions that one path selects.
func (b *bucket) versions(ctx context.Context, path string) iter.Seq2[export.Entry, error] {
	selects, last := placeOf(path).HasName, placeOf(path).Prefix
	if b.Match == MatchExact {
		selects, last = func(name string) bool { return name == path }, path
	}
	return func(yield func(export.Entry, error) bool) {
		for e, err := range b.Export.Versions(ctx, b.Run, b.exported.Name, startOf(path)) {
			if err != nil || selects(e.Name) {
				if !yield(e, err) {
					return
				}
			} else if e.Name > last {
				return
			}
		}
	}
}

// previewReplacement names, in a dry run, the object that e would replace or hide.
func (h *history) previewReplacement(e export.Entry) {
	if !h.DryRun || !e.Latest || h.newest == nil || h.newest.DeleteMarker {
		return
	}
	here := text.Size(uint64(h.newest.Size)) + ", of " + text.Time(h.newest.Modified.Local())
	if e.DeleteMarker {
		h.warn(export.Entry{Name: e.Name}, "would replace the current object (%s) with a delete marker", here)
	} else {
		h.warn(export.Entry{Name: e.Name}, "would replace the current object (%s) with the export's (%s)", here, text.Size(uint64(e.Size)))
	}
}
