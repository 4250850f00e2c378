package export

import "context"

// A plain file that the target cannot read may be intact, and the only copy that a kept run has. So it keeps its path and
// its entries until the target recovers, the same content has been sent again, or those runs expire.

func (b *bucketRun) holdPlainFile(r record) {
	b.namer.reserve(r.Path)
	b.held.put(r.contentKey(), r)
	b.outcomes.put(r.contentKey(), outcome{})
}

// releaseHeldFiles deletes the held files whose content is durable at another path.
func (b *bucketRun) releaseHeldFiles(ctx context.Context) error {
	return b.held.scan(func(r record) error {
		if done, _ := b.outcomes.get(r.contentKey()); done.SHA256 == "" || done.Path == r.Path {
			return nil
		}
		return b.removePlainFile(ctx, r.Path)
	})
}

// removePlainFile goes on if the target fails for this file alone. Later runs take it for the user's.
func (b *bucketRun) removePlainFile(ctx context.Context, file string) error {
	err := b.files.Remove(ctx, file)
	if !isUnavailable(err) {
		return err
	}
	b.warnf(b.name, "cannot delete the outdated file %q: %v", file, err)
	return nil
}

// describeFault says why the target cannot serve the content of e.
func (b *bucketRun) describeFault(e Entry) string {
	if size, _ := b.versionFiles.get(e.File); size == unreadableSize && !b.encrypted || b.held.has(e.contentKey()) {
		return "unreadable"
	}
	return "missing or damaged"
}
