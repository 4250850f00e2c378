package export

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DefaultParallel is the number of files that are transferred at once.
const DefaultParallel = 16

// Config describes a run.
type Config struct {
	Client *client.Client
	// Target must not be wrapped by target.Encrypt. The run locks it, and the caller closes it.
	Target target.Target
	// Keys encrypts the export, unless it is nil.
	Keys *target.Keys
	// Buckets is empty for all buckets.
	Buckets []string
	// Keep is how long a run stays after a later one has completed. Zero keeps only the latest.
	Keep time.Duration
	// KeepUnstated replaces Keep with the period that the export remembers.
	KeepUnstated bool
	// KeepDoubt is an ErrAmbiguous, or nil. With it, no run expires, and the remembered period stays.
	KeepDoubt error
	// AcceptShorterKeep lets Keep be shorter than that period.
	AcceptShorterKeep bool
	// Identities, if set, returns the cluster's identities with their secrets, and warnings.
	Identities func(context.Context, *client.Client) (data []byte, notes []string, err error)
	// AllowUnencrypted lets secrets, and the content of an encrypted cluster, be written without Keys.
	AllowUnencrypted bool
	// AcceptRollback continues an export although the cluster was restored, from a backup or from this export, since its last run.
	AcceptRollback bool
	// RebuildCatalog drops damaged catalog files. Earlier runs then lack their entries permanently.
	RebuildCatalog bool
	// PortableNames makes a new export map names for Windows and macOS, even if the target could hold them.
	PortableNames bool
	// VerifyPercent is the share of the stored files that the run reads and repairs. nil means DefaultVerifyPercent.
	VerifyPercent *float64
	// Parallel is DefaultParallel if it is zero.
	Parallel int
	// TempDir takes intermediate results. If it is empty, they stay in memory.
	TempDir string
	// Every is the expected interval between runs, for the cluster's record.
	Every time.Duration
	// Progress and Notice may be nil. Their calls never overlap.
	Progress func(Progress)
	Notice   func(Notice)

	tuning tuning
}

// writer is one run. Its Reader has the committed manifest.
type writer struct {
	Config
	*Reader
	run      Run
	journals map[string][]segment
	// buckets and catalogs begin as those of the previous run.
	buckets  map[string]Bucket
	catalogs map[string]catalog
	// updated has the folders of the buckets that this run has brought up to date.
	updated map[string]bool
	// lastRunDamaged means that buckets began empty, so a bucket that is not updated would drop out of the export.
	lastRunDamaged bool
	// compareAll means that the cluster was restored since the last run.
	compareAll bool
	// keepsOldAttributes means that the cluster's snapshots preserve tags and ACLs.
	keepsOldAttributes bool
	// keep is the retention period that this run applies.
	keep time.Duration
	// uncommitted has the final progress of the buckets that were copied since the last checkpoint.
	uncommitted     []Progress
	checkpointed    time.Time
	triedIdentities bool
	// targetFull is the first error of a bucket that did not fit into the target.
	targetFull error
	shrunk     []*pb.ShrunkBucket
	// lostRunFiles have no intact copy. lostFiles counts all files that reportLosses has reported.
	lostRunFiles []Ref
	lostFiles    int64

	// work holds the intermediate results that outlast a bucket.
	work    *scratch
	removed *removedObjects
	// size is the result of measureExport, and verified that of verifyShare for the current bucket.
	size     *summary
	verified scrubResult
	// hasSuspects spares a lookup for each entry while suspectsOf is empty for all buckets.
	hasSuspects bool

	mu           sync.Mutex
	progress     Progress
	reported     time.Time
	result       Result
	firstProblem string
}

// Write adds a run to an export, or begins one. A nil error does not mean success: see Result.Problems.
func Write(ctx context.Context, cfg Config) (Result, error) {
	w, status, err := newWriter(ctx, cfg)
	if err != nil {
		return Result{}, err
	}
	w.work = newScratch(w.TempDir)
	defer w.work.close()
	w.removed = newRemovedObjects(w.work)
	err = w.recordOutcome(ctx, w.write(ctx, status))
	return w.result, err
}

func (w *writer) write(ctx context.Context, status *pb.ClusterStatus) error {
	if err := lastrun.Expect(ctx, w.Client, w.Target, w.Config.Buckets, w.Every); err != nil && !refusesRecord(err) {
		return err
	}
	live, isNew, err := w.checkRun(ctx, status)
	if err == nil {
		err = w.lock(ctx, status, isNew)
	}
	if err != nil {
		return err
	}
	if refusal := w.choosePeriod(status, false); refusal != nil { // A doubtful flag is no reason to skip a backup.
		w.problemf("", "%s", protocol.AsError(refusal).Detail)
	}
	w.run = Run{Number: w.manifest.Runs.last().Number + 1, Time: time.Now().UTC(), Chosen: w.Config.Buckets}
	if err := lastrun.Begin(ctx, w.Client, w.Target, w.Config.Buckets, w.run.Time); err != nil && !refusesRecord(err) {
		return err
	}
	if err := w.updateLosses(ctx); err != nil {
		return err
	}
	if err := w.exportBuckets(w.exemptFromPolicies(ctx), status, live); err != nil {
		return err
	}
	if w.targetFull != nil && len(w.updated) == 0 {
		return cmp.Or(w.expireRuns(ctx, status), w.targetFull)
	}
	if err := w.commitRun(ctx, status); err != nil {
		return err
	}
	if err := w.prune(ctx); err != nil {
		return fmt.Errorf("run %d is stored, but expired files could not be deleted: %w", w.run.Number, err)
	}
	if err := w.reportLosses(ctx); err != nil {
		return err
	}
	return cmp.Or(ignoreFull(w.fillReserve(ctx)), w.targetFull)
}

// Prune deletes expired runs and copies nothing. It makes space in a target that is too full for another run.
func Prune(ctx context.Context, cfg Config) (Result, error) {
	w, status, err := newWriter(ctx, cfg)
	if err != nil {
		return Result{}, err
	}
	err = w.openChecked(ctx)
	if err == nil {
		err = w.lock(ctx, status, false)
	}
	if err == nil {
		err = w.choosePeriod(status, true)
	}
	if err == nil {
		err = w.expireRuns(ctx, status)
	}
	return w.result, err
}

func newWriter(ctx context.Context, cfg Config) (*writer, *pb.ClusterStatus, error) {
	cfg.Parallel = cmp.Or(cfg.Parallel, DefaultParallel)
	cfg.Buckets = slices.Compact(slices.Sorted(slices.Values(cfg.Buckets)))
	status, err := cfg.Client.Status(ctx)
	return &writer{
		Config: cfg, buckets: map[string]Bucket{}, catalogs: map[string]catalog{}, updated: map[string]bool{},
		keepsOldAttributes: status.GetFeatureLevel() >= protocol.AttributeHistoryLevel,
	}, status, err
}

func (w *writer) checkClearText(clusterEncrypts bool) error {
	const advice = "encrypt the export with --age-identity, or add --allow-unencrypted"
	switch {
	case w.Keys != nil || w.AllowUnencrypted:
	case clusterEncrypts:
		return protocol.Errorf(protocol.PreconditionFailed, "the cluster requires encryption at rest, and the export would be unencrypted; %s", advice)
	case w.Config.Identities != nil:
		return protocol.Errorf(protocol.PreconditionFailed, "--keys would store the secrets of access keys unencrypted; %s", advice)
	}
	return nil
}

// checkRun makes the checks that need no lock, because taking it writes to the target. It returns the cluster's buckets.
func (w *writer) checkRun(ctx context.Context, status *pb.ClusterStatus) (live []string, isNew bool, err error) {
	if err := w.checkClearText(status.GetEncryptionRequired()); err != nil {
		return nil, false, err
	}
	if live, err = w.listBuckets(ctx); err != nil {
		return nil, false, err
	}
	err = w.openChecked(ctx)
	if isNew = errors.Is(err, ErrNoExport); isNew {
		err = cmp.Or(w.checkNotNested(ctx), lastrun.CheckNew(ctx, w.Client, w.Target))
	}
	return live, isNew, cmp.Or(err, w.checkOutsideDataFolders(status.GetCluster(), live))
}

// lock opens the export for writing, and cleans up after killed runs.
func (w *writer) lock(ctx context.Context, status *pb.ClusterStatus, mayCreate bool) error {
	err := w.withReserve(ctx, w.Target.Lock)
	if err == nil {
		err = w.checkOutsideCluster(ctx)
	}
	if err != nil {
		return err
	}
	if target.KeepsDeletedFiles(ctx, w.Target) {
		w.warnf("", "the bucket of %s has versioning, and keeps every file that an export deletes, so expired runs free no space; "+
			"add a lifecycle rule there that deletes noncurrent versions after some weeks", w.Target.Name())
	}
	if err = w.openChecked(ctx); mayCreate && errors.Is(err, ErrNoExport) {
		err = w.create(ctx, status)
	}
	if err == nil {
		err = w.removeStaleSnapshots(w.exemptFromPolicies(ctx))
	}
	if err == nil {
		err = w.files.Sync(ctx) // A killed run may have left a manifest that is not durable yet.
	}
	if err == nil {
		err = ignoreFull(w.repairCopies(ctx))
	}
	return err
}

func (w *writer) openChecked(ctx context.Context) (err error) {
	if w.Reader, err = Open(ctx, w.Target, w.Keys); err != nil {
		return err
	}
	if err := w.checkSource(ctx); err != nil {
		return err
	}
	m, name := w.manifest, w.Target.Name()
	switch {
	case w.Keys != nil && !slices.Equal(m.Recipients, w.Keys.PublicKeys):
		return protocol.Errorf(protocol.PreconditionFailed,
			"the export in %s is encrypted for other recipients; give the same identities and recipients as in its first run, or use another target", name)
	case w.PortableNames && !m.PortableNames && !w.encrypted:
		return protocol.Errorf(protocol.PreconditionFailed, "the export in %s was begun without --portable-names; leave it out, or use another target", name)
	}
	if m.PortableNames || w.encrypted {
		return nil
	}
	existing := manifestPath
	if w.manifestDamage != nil {
		existing = copyOf(manifestPath)
	}
	if _, err = w.files.Stat(ctx, strings.ToUpper(existing)); err == nil {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%s ignores letter case, but its export was begun on a target that does not, so files could overwrite each other; use another target", name)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// create writes a manifest without runs, which binds the target to the cluster and the keys.
func (w *writer) create(ctx context.Context, status *pb.ClusterStatus) (err error) {
	w.Reader = newReader(w.Target, w.Keys)
	m := manifest{ID: hex.EncodeToString(securerandom.Bytes(idBytes)), Cluster: hex.EncodeToString(status.GetCluster())}
	if !w.KeepUnstated && w.KeepDoubt == nil { // The run that resumes this one may lack the flag.
		m.KeepMs = new(w.Config.Keep.Milliseconds())
	}
	if w.encrypted {
		m.Recipients = w.Keys.PublicKeys
	} else if m.PortableNames = w.PortableNames; !m.PortableNames {
		if m.PortableNames, err = needsPortableNames(ctx, w.Target); err != nil {
			return err
		}
	}
	return w.commit(ctx, m)
}

func (w *writer) exportIdentities(ctx context.Context) error {
	if w.Config.Identities == nil {
		for _, run := range slices.Backward(w.manifest.Runs) {
			if run.Identities != nil {
				w.warnf("", "run %d has keys and identities, and this run has none; add --keys, or they expire with that run", run.Number)
				break
			}
		}
		return nil
	}
	data, notes, err := w.Config.Identities(ctx, w.Client)
	if err != nil {
		w.run.Problems++
		w.problemf("", "cannot export keys and identities: %v", err)
		return ctx.Err()
	}
	for _, note := range notes {
		w.warnf("", "%s", note)
	}
	ref, err := w.putRunFile(ctx, data)
	if err == nil {
		w.run.Identities = &ref
	}
	return err
}

func (w *writer) putRunFile(ctx context.Context, data []byte) (Ref, error) {
	ref := w.refTo(runsFolder, data)
	return ref, w.putWithCopy(ctx, ref.File, data)
}

func (w *writer) commit(ctx context.Context, next manifest) error {
	next.format = treeFormat
	body, err := json.Marshal(next)
	if err == nil {
		err = w.files.Sync(ctx)
	}
	if err == nil {
		err = w.putWithCopy(ctx, w.withSuffix(manifestPath), wrapManifest(next.format, body))
	}
	if err == nil {
		w.manifest, w.result.Run, w.result.KeptRuns = next, next.Runs.last().Number, len(next.Runs)
	}
	return err
}

func (w *writer) putMetadata(ctx context.Context, file string, data []byte, durable bool) error {
	if len(data) > maxMetadataFile {
		return tooLarge(file)
	}
	return w.files.Put(ctx, target.File{Name: file, Size: int64(len(data)), Durable: durable}, bytes.NewReader(data))
}
