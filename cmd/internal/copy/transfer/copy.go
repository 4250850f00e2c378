package transfer

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// keyETag is the key of user metadata in which the S3 gateway keeps an object's ETag.
const keyETag = protocol.S3KeyPrefix + "etag"

// pair is an object of the source, and the object that already has its name in the target, if there is one.
type pair struct {
	name   string
	source client.Object
	have   *client.Object
}

// Copy copies the objects below from to the folder to, without moving their bytes. Identical objects are skipped. It
// returns InvalidArgument if one folder contains the other, unless it reads an earlier point in time, which the copy
// cannot change.
func Copy(ctx context.Context, cfg Config, from, to location.Object) (Summary, error) {
	m, err := newMover(cfg, "copy")
	if err != nil {
		return Summary{}, err
	}
	if m.At.IsZero() && from.Bucket == to.Bucket && (strings.HasPrefix(from.Below(), to.Below()) || strings.HasPrefix(to.Below(), from.Below())) {
		return Summary{}, protocol.Errorf(protocol.InvalidArgument, "%s and %s overlap; choose a target that is neither above nor below the source",
			protocol.Quote(from.String()), protocol.Quote(to.String()))
	}
	if m.Progress.IsShown() {
		first := prescan{mover: m}
		if err := m.pairObjects(ctx, from, to, nil, func(p pair) error {
			first.add(m.isCopied(p), p.source.Size)
			return nil
		}); err != nil {
			return m.summarize(err)
		}
		m.Progress.AddTotal(first.bytes)
	}
	err = runWorkers(ctx, m, func(emit func(pair) error) error {
		return m.pairObjects(ctx, from, to, m.noteExtra(), func(p pair) error {
			if m.isCopied(p) && !p.source.MayHaveTags {
				m.skipped.Add(1)
				return nil
			}
			return emit(p)
		})
	}, func(ctx context.Context, p pair) (string, error) {
		return from.Bucket + "/" + p.source.Name, m.copyObject(ctx, p, to)
	})
	m.previewQuota(ctx, to.Bucket)
	if err == nil && m.hasExtra && m.mayDelete(to.String()) {
		err = m.deleteObjects(ctx, to, func(emit func(client.Object) error) error {
			if err := m.checkFilled(ctx, from, to.String()); err != nil {
				return err
			}
			return m.pairObjects(ctx, from, to, emit, func(pair) error { return nil })
		})
	}
	return m.summarize(err)
}

// pairObjects calls fn for each object of the source, and extra for those that only the target has.
func (m *mover) pairObjects(ctx context.Context, from, to location.Object, extra func(client.Object) error, fn func(pair) error) error {
	there := m.listTarget(ctx, to, extra)
	defer there.stop()
	err := m.visitSource(ctx, from, func(name string, o client.Object) error {
		if to.Below()+name == "" {
			return nil // A bucket has no folder mark.
		}
		have, err := there.find(to.Below() + name)
		if err != nil {
			return err
		}
		return fn(pair{name, o, have})
	})
	if err != nil {
		return err
	}
	return there.finish()
}

// isCopied reports whether the target has the content, the content type and the user metadata of the source.
func (m *mover) isCopied(p pair) bool {
	a, b := &p.source, p.have
	switch {
	case b == nil || a.Size != b.Size || a.Digest != b.Digest || a.ContentType != b.ContentType:
		return false
	case !maps.Equal(withoutContentKeys(a.UserMetadata), withoutContentKeys(b.UserMetadata)):
		return false
	case !a.Digest.IsZero() || a.Version == b.Version:
		return true
	case a.UserMetadata[keyETag] != "":
		return a.UserMetadata[keyETag] == b.UserMetadata[keyETag]
	}
	// A composed object has no content hash. The log versions show whether it has changed since the copy. That does not
	// work for a point-in-time source, which is older than the object that has replaced it.
	return !m.Checksum && m.At.IsZero() && a.Version.Less(b.Version)
}

// hasCopiedTags reports whether the target has the tags of the source, which listings lack. A source without tags asks for
// none, as in the job that copies a prefix. After an error it is false, so that the copy reports the cause.
func (m *mover) hasCopiedTags(ctx context.Context, p pair) bool {
	source, err := m.Client.Stat(ctx, p.source.Bucket, p.source.Name, client.At(m.At))
	if err != nil || len(source.Tags) == 0 {
		return err == nil
	}
	target, err := m.Client.Stat(ctx, p.have.Bucket, p.have.Name)
	return err == nil && maps.Equal(source.Tags, target.Tags)
}

func withoutContentKeys(metadata map[string]string) map[string]string {
	out := maps.Clone(metadata)
	maps.DeleteFunc(out, func(key, _ string) bool { return protocol.IsContentKey(key) })
	return out
}

func (m *mover) copyObject(ctx context.Context, p pair, to location.Object) error {
	if m.isCopied(p) {
		if m.hasCopiedTags(ctx, p) {
			m.skipped.Add(1)
			return nil
		}
		m.Progress.AddTotal(p.source.Size)
	}
	name := to.Below() + p.name
	from := client.Source{Bucket: p.source.Bucket, Name: p.source.Name, At: m.At}
	var leftOut []*carry.VersionProperty
	o, err := storeOnce(ctx, m.Client, to.Bucket, name, func() (o client.Object, err error) {
		if m.DryRun {
			leftOut, err = previewCopy(ctx, m.Client, from, to.Bucket)
		} else {
			o, leftOut, err = CopyObject(ctx, m.Client, carry.Copy, from, to.Bucket, name)
		}
		return o, err
	}, func(o client.Object) bool {
		var err error
		leftOut, err = previewCopy(ctx, m.Client, from, to.Bucket)
		return err == nil && m.isCopied(pair{p.name, p.source, &o})
	})
	switch {
	case err != nil:
	case m.DryRun:
		m.countLeftOut(leftOut)
		err = m.planPut(ctx, to.Bucket, name, Step{Name: p.name, Size: p.source.Size}, 0)
	default:
		m.countLeftOut(leftOut)
		m.files.Add(1)
		m.bytes.Add(o.Size)
	}
	m.Progress.Add(p.source.Size)
	if errors.Is(err, client.ErrNotFound) {
		if _, gone := m.Client.Stat(ctx, p.source.Bucket, p.source.Name, client.At(m.At)); errors.Is(gone, client.ErrNotFound) {
			m.noteLoss(p.source.Bucket+"/"+p.source.Name, wasDeleted)
			return nil
		}
	}
	return err
}
