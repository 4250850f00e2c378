package replicate

import "context"

// The source may begin to require encryption at rest during continuous replication, and can never undo that. So the
// requirement is read whenever the source's status or change feed is polled, and checked before each batch.

// surveyEncryption checks whether the source requires encryption at rest. It runs before anything is copied, including
// access keys.
func (r *replicator) surveyEncryption(ctx context.Context) error {
	source, err := r.Source.Status(ctx)
	if err != nil {
		return atSource(err)
	}
	return r.noteEncryption(ctx, source.GetEncryptionRequired())
}

func (r *replicator) noteEncryption(ctx context.Context, sourceRequires bool) error {
	if sourceRequires {
		r.sourceEncrypts.Store(true)
	}
	return r.checkEncryption(ctx)
}

// checkEncryption refuses to copy data that the source encrypts at rest onto unencrypted disks.
func (r *replicator) checkEncryption(ctx context.Context) error {
	if !r.sourceEncrypts.Load() || r.AllowUnencrypted || r.targetEncrypts.Load() {
		return nil
	}
	target, err := r.Target.Status(ctx)
	if err != nil {
		return err
	}
	if !target.GetEncryptionRequired() {
		return refuse("the source requires encryption at rest, and this cluster does not; " +
			"encrypt this cluster (`ashlar cluster set --encryption required`), or replicate with --allow-unencrypted")
	}
	r.targetEncrypts.Store(true)
	return nil
}
