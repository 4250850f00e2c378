package restore

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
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

// versions iterates over the versions that one argument selects.
func (b *bucket) versions(ctx context.Context, prefix string) iter.Seq2[export.Entry, error] {
	return func(yield func(export.Entry, error) bool) {
		for e, err := range b.Export.Versions(ctx, b.Run, b.exported.Name, prefix) {
			if err == nil && b.Match == MatchExact && e.Name != prefix || !yield(e, err) {
				return
			}
		}
	}
}

// checkAmbiguity asks what an argument means if it is both an object and a prefix of others. An import that replaces
// nothing only warns. A name that ends with a slash is a folder.
func (b *bucket) checkAmbiguity(ctx context.Context) error {
	for _, name := range b.prefixes {
		if b.Match != "" || name == "" || strings.HasSuffix(name, "/") {
			continue
		}
		switch neighbor, err := b.findNeighbor(ctx, name); {
		case err != nil:
			return err
		case neighbor == "":
		case b.Overwrite:
			return protocol.Errorf(protocol.PreconditionFailed, "%s is an object, and also a prefix of others such as %s, so nothing was imported; "+
				"add --match exact for that object alone, or --match prefix for all of them",
				protocol.Quote(b.exported.Name+"/"+name), protocol.Quote(b.exported.Name+"/"+neighbor))
		default:
			b.warn(export.Entry{Name: name}, "this is also a prefix, and selects others such as %s; --match exact selects only the object", protocol.Quote(neighbor))
		}
	}
	return nil
}

// findNeighbor returns a longer name of the run that begins with name, if name is an object in the run or in the cluster.
func (b *bucket) findNeighbor(ctx context.Context, name string) (neighbor string, err error) {
	isObject := false
	for e, err := range b.versions(ctx, name) {
		if err != nil && !isDamage(err) {
			return "", err
		}
		if err == nil && e.Name != name {
			neighbor = e.Name
			break
		}
		isObject = true // A damaged part of the catalog may have had it.
	}
	if isObject || neighbor == "" {
		return neighbor, nil
	}
	for v, err := range b.Client.ListVersions(ctx, b.name, client.WithPrefix(name), client.WithPageSize(1)) {
		if err == nil && v.Name == name {
			return neighbor, nil
		} else if err != nil && protocol.KindOf(err) != protocol.NoSuchBucket {
			return "", err
		}
		break
	}
	return "", nil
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
