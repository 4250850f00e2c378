package export

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// maxMetadataFile bounds the files that are read into memory.
const maxMetadataFile = 256 << 20

// ErrNoExport means that a target has no manifest.
var ErrNoExport = errors.New("there is no export")

// ErrUnavailable means that the target keeps failing for the content of one version.
var ErrUnavailable = errors.New("the store serves other files, so try again later, or check its disks")

var errChecksum = errors.New("its SHA-256 checksum does not match")

// Reader reads an export as it was when it was opened. It takes no lock, writes nothing and is safe for concurrent use.
type Reader struct {
	// files decrypts and encrypts, if the export is encrypted.
	files     target.Target
	encrypted bool
	manifest  manifest
	// manifestDamage is set if manifest comes from the second copy.
	manifestDamage error

	refreshing sync.Mutex
	refreshed  atomic.Pointer[Reader]
}

func newReader(t target.Target, keys *target.Keys) *Reader {
	if keys != nil {
		return &Reader{files: target.Encrypt(t, keys), encrypted: true}
	}
	return &Reader{files: t}
}

// Open reads the manifest of an export. keys must be nil unless the export is encrypted.
func Open(ctx context.Context, t target.Target, keys *target.Keys) (*Reader, error) {
	r := newReader(t, keys)
	if err := r.loadManifest(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Reader) explainNoManifest(ctx context.Context) error {
	other, advice := manifestPath+ageSuffix, "is encrypted; name its identity file with --age-identity"
	if r.encrypted {
		other, advice = manifestPath, "is not encrypted; leave out --age-identity, or use another target"
	}
	if _, err := r.files.Stat(ctx, other); err == nil {
		return protocol.Errorf(protocol.PreconditionFailed, "the export in %s %s", r.files.Name(), advice)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for f, err := range r.files.List(ctx, metadataFolder) {
		if err != nil {
			return err
		}
		if hasHashName(f.Name) {
			return protocol.Errorf(protocol.Corrupt, "%s has files of an export, but %s is missing; put it back, or use another target",
				r.files.Name(), r.withSuffix(manifestPath))
		}
	}
	return protocol.Errorf(protocol.NotFound, "%w in %s; check the path, and that the disk is mounted", ErrNoExport, r.files.Name())
}

// ID identifies the export. It is not secret.
func (r *Reader) ID() string { return r.hashName("id") }

// Cluster returns the id of the source cluster.
func (r *Reader) Cluster() string { return r.manifest.Cluster }

// Runs returns the kept runs, the oldest first. There is none until the first run has finished.
func (r *Reader) Runs() []Run { return slices.Clone(r.manifest.Runs) }

// Catalogs returns the sorted names of the buckets that have a catalog, including deleted ones.
func (r *Reader) Catalogs() []string { return slices.Sorted(maps.Keys(r.manifest.Catalogs)) }

// Buckets returns the buckets of a run that have not expired, sorted by name.
func (r *Reader) Buckets(ctx context.Context, run Run) (buckets []Bucket, err error) {
	data, err := r.readRunFile(ctx, run, run.Buckets)
	if isDamage(err) && run.Unreached != "" {
		return r.bucketsOfCheckpoint(ctx, run, err)
	}
	if err != nil {
		return nil, err
	}
	for b, err := range parseLines(data, func(b Bucket) error { return protocol.CheckBucket(b.Name) }) {
		if err != nil {
			return nil, r.damaged(run.Buckets.File, err)
		}
		if run.keeps(b.Name) {
			buckets = append(buckets, b)
		}
	}
	return buckets, nil
}

// Identities returns what Config.Identities gave to a run, or nil.
func (r *Reader) Identities(ctx context.Context, run Run) ([]byte, error) {
	if run.Identities == nil {
		return nil, nil
	}
	return r.readRunFile(ctx, run, *run.Identities)
}

// Versions iterates over the versions and delete markers that a run has below a prefix: by name, and for each name
// from the oldest to the newest. If the caller continues after the error of a damaged or missing catalog file, the next
// file follows. Any other error ends the iteration.
func (r *Reader) Versions(ctx context.Context, run Run, bucket, prefix string) iter.Seq2[Entry, error] {
	number := run.Number
	if run.Unreached != "" && bucket >= run.Unreached { // The run may still add the bucket's next copy under its number.
		number--
	}
	return func(yield func(Entry, error) bool) {
		for e, err := range r.followEntries(ctx, runList{run}, bucket, prefix) {
			if err == nil && !strings.HasPrefix(e.Name, prefix) {
				return
			}
			if (err != nil || e.isValidIn(number)) && !yield(e, err) {
				return
			}
		}
	}
}

// Contents iterates over the object versions of all kept runs, with one entry for each. Errors are as in Versions.
func (r *Reader) Contents(ctx context.Context, bucket string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var files distinctFiles
		runs := r.manifest.runsOf(bucket)
		for e, err := range r.followEntries(ctx, r.manifest.Runs, bucket, "") {
			hasExpired := !runs.need(e) || r.newest() != r && !r.newest().manifest.runsOf(bucket).need(e)
			if err == nil && (e.DeleteMarker || hasExpired || !files.add(e)) {
				continue
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// Open returns the content of a version. It fails with NotFound if the file is missing, and with DataLost if it was
// never copied. If the content is damaged, Read fails with Corrupt instead of returning the last bytes.
func (r *Reader) Open(ctx context.Context, e Entry) (io.ReadCloser, error) {
	content, err := r.openContent(ctx, e)
	if protocol.KindOf(err) != protocol.NotFound {
		return content, err
	}
	if e, err = r.refreshEntry(ctx, e); err != nil {
		return nil, err
	}
	return r.openContent(ctx, e)
}

func (r *Reader) openContent(ctx context.Context, e Entry) (io.ReadCloser, error) {
	switch {
	case e.DeleteMarker:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s is a delete marker, which has no content", e.describe())
	case e.Unreadable != "":
		return nil, protocol.Errorf(protocol.DataLost, "the export could not copy %s: %q", e.describe(), e.Unreadable)
	}
	// The plain file is opened first: if e.File does not exist after that, no concurrent run had reused the path.
	var plain io.ReadCloser
	plainErr := fs.ErrNotExist
	if e.Path != "" {
		plain, plainErr = r.files.Open(ctx, e.Path)
	}
	file := e.File
	content, err := r.files.Open(ctx, file)
	if errors.Is(err, fs.ErrNotExist) {
		file, content, err = e.Location(), plain, plainErr
	} else if plainErr == nil {
		_ = plain.Close()
	}
	if err != nil {
		return nil, r.contentError(file, err)
	}
	damaged := func(cause error) error {
		_, err := r.refreshEntry(ctx, e) // If e has expired, its path may have other content now.
		return cmp.Or(err, r.damaged(file, cause))
	}
	return &verifier{ReadCloser: content, export: r, damaged: damaged, file: file, size: e.Size, want: e.SHA256, hash: sha256.New()}, nil
}

// verifier checks the size and the checksum of a file, even for a caller that never reads up to io.EOF.
type verifier struct {
	io.ReadCloser
	export     *Reader
	damaged    func(cause error) error
	file, want string
	size, read int64
	hash       hash.Hash
	err        error
}

// Read withholds the last bytes of a damaged file.
func (v *verifier) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	n, err := v.ReadCloser.Read(p)
	_, _ = v.hash.Write(p[:n])
	if v.read += int64(n); err == nil && v.read == v.size {
		var extra int
		extra, err = io.ReadFull(v.ReadCloser, make([]byte, 1))
		v.read += int64(extra)
	}
	switch ended := err == io.EOF; {
	case v.read > v.size || ended && v.read < v.size:
		v.err = v.damaged(fmt.Errorf("its size is not %d bytes", v.size))
	case ended && hex.EncodeToString(v.hash.Sum(nil)) != v.want:
		v.err = v.damaged(errChecksum)
	case ended || err == nil:
		v.err = err
		return n, err
	default:
		v.err = v.export.contentError(v.file, err)
	}
	return 0, v.err
}

func (r *Reader) readFile(ctx context.Context, file string) ([]byte, error) {
	f, err := r.files.Open(ctx, file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxMetadataFile+1))
	if len(data) > maxMetadataFile {
		return nil, tooLarge(file)
	}
	return data, err
}

func tooLarge(file string) error {
	return protocol.Errorf(protocol.LimitExceeded, "the file %s must be at most %d bytes long; export fewer buckets to one target", file, maxMetadataFile)
}

func (r *Reader) readRef(ctx context.Context, ref Ref) ([]byte, error) {
	data, err := r.readFile(ctx, ref.File)
	if err != nil {
		return nil, r.fileError(ref.File, err)
	}
	if checksum(data) != ref.SHA256 {
		return nil, r.damaged(ref.File, errChecksum)
	}
	return data, nil
}

func (r *Reader) fileError(file string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return protocol.Errorf(protocol.NotFound, "the file %q is missing from %s", file, r.files.Name())
	case isUndecryptable(err):
		return r.damaged(file, err)
	}
	return fmt.Errorf("cannot read the file %q: %w", file, err)
}

func (r *Reader) contentError(file string, err error) error {
	if isUnavailable(err) {
		err = fmt.Errorf("%w; %w", err, ErrUnavailable)
	}
	return r.fileError(file, err)
}

// isUndecryptable reports damage to an encrypted file. The identity is right, because it has opened the manifest.
func isUndecryptable(err error) bool {
	return errors.Is(err, target.ErrDamaged) || errors.Is(err, target.ErrWrongIdentity)
}

func (r *Reader) damaged(file string, cause error) error {
	return protocol.Errorf(protocol.Corrupt, "the file %q in %s is damaged: %w", file, r.files.Name(), cause)
}
