package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Config describes an import.
type Config struct {
	// Client needs an operator's rights.
	Client *client.Client
	Export *export.Reader
	Run    export.Run
	// Places are the buckets to import, with paths as in access.Grant.WithPath. None means all buckets of Run.
	Places []s3.ImportPlace
	// Match, unless it is empty, makes all paths of Places whole names or bare prefixes.
	Match string
	// Parallel is the number of names that are imported at once.
	Parallel int
	// Keys also imports access keys, identities, owners' quotas and rate limits.
	Keys bool
	// AllKeys accepts that Keys imports all of them, whatever Places has.
	AllKeys bool
	// DryRun changes nothing, and reads only the catalog.
	DryRun bool
	// Overwrite lets the export's versions, attributes and identities replace or hide those of the cluster.
	Overwrite bool
	// SkipFailed completes a bucket without the versions that cannot be restored.
	SkipFailed bool
	// AcceptWiderAccess imports even if clients may then read what they could not read at the source.
	AcceptWiderAccess bool
	// AcceptOldKeys imports keys and identities that a later run or, with Overwrite, the cluster shows as revoked or changed,
	// and those of an earlier run if Run has none.
	AcceptOldKeys bool
	// AllowUnencrypted accepts that the source required encryption at rest, and this cluster does not.
	AllowUnencrypted bool
	// Progress and Problem must be set. Their calls do not overlap.
	Progress func(s3.ImportProgress)
	Problem  func(s3.ImportProblem)
}

// Import restores the chosen buckets, and then the identities, whose outcomes it returns. A failure of one version or
// bucket goes to Config.Problem, and is no error of Import.
func Import(ctx context.Context, cfg Config) ([]replicate.KeyPromotion, error) {
	if err := cmp.Or(checkParallel(cfg.Parallel), cfg.checkMatch(), cfg.checkKeyFlags(), cfg.checkCluster(ctx)); err != nil {
		return nil, err
	}
	buckets, err := cfg.chooseBuckets(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := cfg.readIdentities(ctx)
	if err != nil {
		return nil, err
	}
	if len(cfg.Places) == 0 && !cfg.DryRun { // First, because the disk may be gone when the import is interrupted.
		if err := cfg.Export.RecordRestore(ctx, cfg.Client); err != nil {
			return nil, err
		}
	}
	cfg.warnOfOldAccess(ctx, buckets)
	var unfinished string
	for _, b := range buckets {
		// The policy of a bucket that is open already may deny even this operator.
		if err := b.run(ctx); isRefusal(err) || errors.Is(err, client.ErrUnauthorized) {
			b.fail(export.Entry{}, "%v", err)
			unfinished = b.name
		} else if err != nil {
			return nil, fmt.Errorf("the import of bucket %s has stopped, and the same command resumes it: %w", b.name, err)
		}
		if err := b.endRecord(ctx); err != nil {
			return nil, err
		}
		b.count(func(p *s3.ImportProgress) { p.Done = true })
	}
	switch {
	case !cfg.Keys || cfg.DryRun:
		return nil, nil
	case unfinished != "": // The keys could take its name or reach a foreign bucket, and its owner's quota could refuse it.
		cfg.Problem(s3.ImportProblem{
			Bucket: unfinished, What: "no key or identity was imported; finish this bucket first, or name only the others and give --all-keys",
		})
		return nil, nil
	}
	return cfg.restoreIdentities(ctx, keys)
}

func (cfg Config) restoreIdentities(ctx context.Context, keys []byte) ([]replicate.KeyPromotion, error) {
	exported, err := cfg.Export.Buckets(ctx, cfg.Run)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, b := range exported {
		names = append(names, b.Name)
	}
	promoter := replicate.Promoter{Target: cfg.Client, Overwrite: cfg.Overwrite, AcceptWiderAccess: cfg.AcceptWiderAccess}
	return promoter.RestoreIdentities(ctx, keys, names)
}

func checkParallel(n int) error {
	if n < 1 || n > s3.MaxImportParallel {
		return protocol.Errorf(protocol.InvalidArgument, "--parallel must be 1 to %d, not %d", s3.MaxImportParallel, n)
	}
	return nil
}

// checkKeyFlags keeps a command that is meant for some objects from bringing back revoked access. Keys cannot be
// chosen by bucket, because their rights come from groups, policies and ACLs that span buckets.
func (cfg Config) checkKeyFlags() error {
	switch {
	case cfg.Keys && len(cfg.Places) > 0 && !cfg.AllKeys:
		return protocol.Errorf(protocol.InvalidArgument, "--keys cannot be limited to a bucket or a prefix; "+
			"leave it out, or give --all-keys to restore the keys and identities of the whole cluster")
	case cfg.Keys && cfg.Overwrite && !cfg.AcceptOldKeys:
		return protocol.Errorf(protocol.InvalidArgument, "--overwrite would also bring back the keys and rights that this cluster has revoked; "+
			"restore objects and keys with separate commands, or add --accept-old-keys")
	}
	return nil
}

func (cfg Config) checkCluster(ctx context.Context) error {
	status, err := cfg.Client.Status(ctx)
	if err != nil {
		return err
	}
	if cfg.Run.EncryptionRequired && !status.GetEncryptionRequired() && !cfg.AllowUnencrypted {
		return protocol.Errorf(protocol.PreconditionFailed, "the exported cluster required encryption at rest, and this cluster does not; "+
			"encrypt this cluster (`ashlar cluster set --encryption required`), or import with --allow-unencrypted")
	}
	_, err = cfg.Client.Cursors(ctx, protocol.GatewayBucket) // Only operators may ask.
	return err
}

// chooseBuckets joins the places of each bucket, so that the bucket is opened once, after all of them.
func (cfg Config) chooseBuckets(ctx context.Context) (chosen []*bucket, err error) {
	exported, err := cfg.Export.Buckets(ctx, cfg.Run)
	if err != nil {
		return nil, err
	}
	for _, p := range cfg.Places {
		if !slices.ContainsFunc(exported, func(b export.Bucket) bool { return b.Name == p.Bucket }) {
			// The advice for NoSuchBucket would be about the cluster's buckets.
			return nil, protocol.Errorf(protocol.NotFound, "run %d of the export has no bucket %s; it has %s, and --at chooses another run",
				cfg.Run.Number, protocol.Quote(p.Bucket), nameBuckets(exported))
		}
	}
	for _, from := range exported {
		b := &bucket{Config: cfg, exported: from, name: from.Name}
		for _, p := range cfg.Places {
			if p.Bucket == from.Name {
				b.name, b.prefixes = cmp.Or(p.Into, b.name), append(b.prefixes, p.Prefix)
			}
		}
		if len(cfg.Places) == 0 {
			b.prefixes = []string{""}
		}
		if err := protocol.CheckBucket(b.name); err != nil {
			return nil, err
		}
		if b.name == protocol.GatewayBucket || b.name == protocol.BackupBucket {
			return nil, protocol.Errorf(protocol.InvalidArgument, "bucket %s is reserved for the cluster; import --into another bucket", b.name)
		}
		b.progress.Bucket = b.name
		b.prefixes = cfg.choosePaths(b.prefixes)
		if len(b.prefixes) > 0 {
			chosen = append(chosen, b)
		}
	}
	return chosen, nil
}

func nameBuckets(buckets []export.Bucket) string {
	const maxNamed = 20
	var names []string
	for _, b := range buckets[:min(len(buckets), maxNamed)] {
		names = append(names, b.Name)
	}
	if len(buckets) > maxNamed {
		names = append(names, fmt.Sprintf("%d more", len(buckets)-maxNamed))
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// readIdentities returns the identities of the chosen run, or else of the last earlier run that has some.
func (cfg Config) readIdentities(ctx context.Context) ([]byte, error) {
	if !cfg.Keys {
		return nil, nil
	}
	chosen := cfg.Run.Number
	for _, run := range cfg.Export.Runs() {
		if run.Number <= chosen && run.Identities != nil {
			cfg.Run = run
		}
	}
	switch earlier := fmt.Sprintf("run %d of %s", cfg.Run.Number, text.Time(cfg.Run.Finished.Local())); {
	case cfg.Run.Identities == nil:
		return nil, protocol.Errorf(protocol.NotFound, "run %d was exported without --keys; leave out --keys", chosen)
	case cfg.Run.Number < chosen && !cfg.AcceptOldKeys:
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"run %d has no keys; leave out --keys, or add --accept-old-keys to take those of %s", chosen, earlier)
	case cfg.Run.Number < chosen:
		cfg.Problem(s3.ImportProblem{What: "the keys are those of " + earlier + "; revoke again those that were revoked since", Warning: true})
	}
	keys, err := cfg.Export.Identities(ctx, cfg.Run)
	if err != nil {
		return nil, err
	}
	return keys, cfg.checkOldKeys(ctx, keys)
}

// isRefusal reports whether an error concerns only the version, setting or bucket at hand. Any other ends the import.
func isRefusal(err error) bool {
	if err == nil {
		return false
	}
	switch protocol.KindOf(err) {
	case protocol.Conflict, protocol.PreconditionFailed, protocol.VersionExists, protocol.Locked, protocol.InvalidArgument, protocol.TooLarge,
		protocol.Unsupported, protocol.MalformedPolicy, protocol.ACLsDisabled, protocol.NeedsVersioning, protocol.NoObjectLock,
		protocol.LimitExceeded, protocol.QuotaExceeded, protocol.BucketExists, protocol.NotAdopted, protocol.ReadOnly:
		return true
	}
	return isDamage(err)
}

// isDamage reports whether an error means that one file of the export is missing, corrupt or unreadable.
func isDamage(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.NotFound || kind == protocol.Corrupt || kind == protocol.DataLost || errors.Is(err, syscall.EIO) ||
		errors.Is(err, export.ErrUnavailable)
}
