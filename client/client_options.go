package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Level is the consistency level, which says how fresh a read must be.
type Level int

const (
	// Linearizable sees every change that was acknowledged before the call. It is the
	// default and needs a leader.
	Linearizable Level = iota
	// Session reads reflect at least every change that this client has already seen. Any replica can respond.
	Session
	// Stale returns whatever the replica has. It works without a leader.
	Stale
)

func (l Level) toWire() pb.Level {
	switch l {
	case Session:
		return pb.Level_LEVEL_SESSION
	case Stale:
		return pb.Level_LEVEL_STALE
	}
	return pb.Level_LEVEL_LINEARIZABLE
}

// verb is a set of calls that an option applies to.
type verb uint

const (
	verbPut verb = 1 << iota
	verbGet
	verbStat
	verbList
	verbFind
	verbDelete
	verbBlock
	verbUndelete
	verbListDeleted
	verbEmptyTrash
	verbBucket
	verbSetBucket
	verbAttributes
	verbCompose
	verbListVersions
	verbLock
	verbPull
	verbSnapshot
	verbFS
	verbPages
	verbVersionAt
)

// Option changes one call. Calls fail with ErrInvalidArgument for an option that does not
// apply to them.
type Option struct {
	name  string
	verbs verb
	set   func(*options)
}

type options struct {
	precondition *pb.Precondition
	ifVersion    *pb.Version
	versionID    string
	// at is the log version at which the call reads, or nil.
	at          *pb.Version
	contentType string
	// hasContentType tells an empty content type from none. metadata is nil if there was no option for it.
	hasContentType bool
	metadata       []*pb.Meta
	// headers has the values of WithCacheControl and the like, by their metadata keys.
	headers      map[string]string
	attributes   *pb.Attributes
	noAttributes bool
	lock         *pb.LockChange
	imported     *pb.Import
	bypass       bool
	inBucket     *pb.BucketCondition
	settings     []pb.SettingKind
	// removes is an object that the call deletes too.
	removes      *pb.ObjectVersion
	copied       bool
	slowSource   bool
	isWholeName  bool
	blockSize    int
	compression  *Compression
	cutByContent bool
	resync       bool
	offset       int64
	length       int64
	ranged       bool
	onDemand     bool
	accept       func(Object) error
	memory       *ReadMemory
	level        Level
	progress     func(int64)
	throttle     func(context.Context, int) error
	stats        *Stats
	prefix       string
	delimiter    string
	startAfter   string
	startAfterID string
	pageSize     int
	onPage       func(after string) bool
	// trashed is the object version that Undelete restores. replace lets Undelete overwrite a live object. due receives
	// the time when the trash will delete the object permanently.
	trashed *pb.Version
	replace bool
	keepID  bool
	former  bool
	due     *time.Time
	// final returns more metadata when the whole content has been read.
	final func() (map[string]string, error)
	// acceptsIncomplete lets VersionAt return a time of which object versions may be missing.
	acceptsIncomplete bool
	withSenders       bool
	// ciphertext lets the call take the bytes of an encrypted object.
	ciphertext bool
	trailer    []byte
	sizeHint   int64
	// codeOf names the target object when this put is a part of a multipart upload. That object's erasure code then
	// applies to the part's blocks.
	codeOf           struct{ bucket, name string }
	noDigest         bool
	takeStripeMemory func(bytes int64) (giveBack func())
}

// applyOptions collects opts for a call of kind v.
func applyOptions(v verb, opts []Option) (options, error) {
	var o options
	for _, opt := range opts {
		if opt.verbs&v == 0 || opt.set == nil {
			return o, protocol.Errorf(protocol.InvalidArgument, "option %s does not apply to this call; remove it", opt.name)
		}
		opt.set(&o)
	}
	return o, nil
}

// IfAbsent lets a put succeed only if the object does not exist.
func IfAbsent() Option {
	return Option{"IfAbsent", verbPut | verbCompose, func(o *options) {
		o.precondition = &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
	}}
}

// IfVersion makes a call depend on the object's version being v. Otherwise a put or
// delete fails with ErrPreconditionFailed, and a get or stat with ErrChanged. For
// Undelete, v is the version of the live object that may be replaced. For SetBucket, v is
// the version of the settings that may be replaced; otherwise SetBucket fails with
// ErrChanged.
func IfVersion(v Version) Option {
	return Option{"IfVersion", verbPut | verbCompose | verbDelete | verbGet | verbStat | verbUndelete | verbSetBucket | verbAttributes, func(o *options) {
		o.precondition = &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: pbversion.To(v)}
		o.ifVersion = pbversion.To(v)
	}}
}

// Deleting lets Copy or Compose delete another object in the same change. If that object no longer has version v, the
// call fails with ErrChanged, and stores and deletes nothing.
func Deleting(bucket, name string, v Version) Option {
	return Option{"Deleting", verbCompose, func(o *options) {
		o.removes = &pb.ObjectVersion{Bucket: bucket, Name: name, Version: pbversion.To(v)}
	}}
}

// WithContentType stores a content type with the object.
func WithContentType(s string) Option {
	return Option{"WithContentType", verbPut | verbCompose, func(o *options) { o.contentType, o.hasContentType = s, true }}
}

// WithUserMetadata stores keys and values with the object, at most protocol.MaxUserMetadata bytes in all. Ashlar's own
// keys have a separate limit (protocol.MaxOwnMetadata).
//
// If m comes from an object of the S3 gateway, it has the key protocol.GatewayMark. Then the
// ETag and the checksums of that object are left out, because the content may differ.
func WithUserMetadata(m map[string]string) Option {
	return Option{"WithUserMetadata", verbPut | verbCompose, func(o *options) {
		o.metadata = make([]*pb.Meta, 0, len(m))
		o.addMetadata(m)
		if _, marked := m[protocol.GatewayMark]; marked {
			o.metadata = slices.DeleteFunc(o.metadata, func(m *pb.Meta) bool { return protocol.IsContentKey(m.GetKey()) })
		}
	}}
}

// addMetadata adds m to the metadata, replacing entries with the same keys.
func (o *options) addMetadata(m map[string]string) {
	o.metadata = slices.DeleteFunc(o.metadata, func(old *pb.Meta) bool { _, found := m[old.GetKey()]; return found })
	for k, v := range m {
		o.metadata = append(o.metadata, &pb.Meta{Key: k, Value: v})
	}
	slices.SortFunc(o.metadata, func(a, b *pb.Meta) int { return strings.Compare(a.GetKey(), b.GetKey()) })
}

// WithFinalMetadata is for metadata that depends on the content, such as a checksum. fn is
// called once, when the put or copy has the whole content. What it returns is added to the metadata
// of WithUserMetadata, and wins where both have a key. An error of fn ends the put, and nothing
// is stored.
func WithFinalMetadata(fn func() (map[string]string, error)) Option {
	return Option{"WithFinalMetadata", verbPut | verbCompose, func(o *options) { o.final = fn }}
}

// AsCopy makes the change feed report a Put or a Compose as a copy, as it does for Copy and Move. It is for the S3
// gateway, which copies in all these ways.
func AsCopy() Option {
	return Option{"AsCopy", verbPut | verbCompose, func(o *options) { o.copied = true }}
}

// WithSlowSource is for a put whose reader may keep it waiting, such as the body of a request
// to a server. A block then counts for Config.MemoryBudget only when all of it has arrived,
// so slow sources cannot hold up other puts. Each such put needs memory for one more block.
func WithSlowSource() Option {
	return Option{"WithSlowSource", verbPut, func(o *options) { o.slowSource = true }}
}

// WithCodeOf erasure codes a put's blocks as if they belonged to the named object, whose bucket has Bucket.CodeWrites.
// It is for the S3 gateway, which keeps the parts of multipart uploads in a separate bucket.
func WithCodeOf(bucket, name string) Option {
	return Option{"WithCodeOf", verbPut, func(o *options) { o.codeOf.bucket, o.codeOf.name = bucket, name }}
}

// WithoutDigest skips hashing the object as a whole. An object of several blocks then has no digest, like the result of
// Compose. Each block is still verified by its own hash.
func WithoutDigest() Option {
	return Option{"WithoutDigest", verbPut, func(o *options) { o.noDigest = true }}
}

// WithBlockSize cuts this put into blocks of n bytes, 1 KiB to protocol.MaxBlockSize, instead of Config.BlockSize or
// the bucket's chunking settings.
func WithBlockSize(n int) Option {
	return Option{"WithBlockSize", verbPut, func(o *options) { o.blockSize = n }}
}

// CutByContent uses content-defined chunking for this put (FastCDC). Inserting bytes in the middle of a file then
// leaves most blocks unchanged. Each block is between a quarter of the block size and the whole.
func CutByContent() Option {
	return Option{"CutByContent", verbPut, func(o *options) { o.cutByContent = true }}
}

// CutLikeBucket uses the content-defined chunking of Bucket.CutByContent for this put. Its boundaries differ from those
// of the option CutByContent, which takes precedence. CutLikeBucket is for the S3 gateway, which keeps the parts of
// multipart uploads in a bucket of its own.
func CutLikeBucket() Option {
	return Option{"CutLikeBucket", verbPut, func(o *options) { o.resync = true }}
}

// WithRange reads length bytes from offset on. A length of 0 or less, or one that reaches
// beyond the end, reads to the end. An offset at or beyond the end fails with
// ErrRangeInvalid, except 0 in an empty object.
func WithRange(offset, length int64) Option {
	return Option{"WithRange", verbGet, func(o *options) { o.offset, o.length, o.ranged = offset, max(length, 0), true }}
}

// OnDemand is for a Reader that may not be read from its start to its end, such as that of a zip file. Get then fetches
// no block. Read-ahead begins after the caller has read a whole block, and grows with each further one.
func OnDemand() Option {
	return Option{"OnDemand", verbGet, func(o *options) { o.onDemand = true }}
}

// IfAccepted calls fn with the object's metadata before Get fetches any block. If fn returns an error, Get fails with
// it. If the object is overwritten concurrently, fn may be called again.
func IfAccepted(fn func(Object) error) Option {
	return Option{"IfAccepted", verbGet, func(o *options) { o.accept = fn }}
}

// WithLevel sets how fresh the response must be.
func WithLevel(l Level) Option {
	return Option{
		"WithLevel", verbGet | verbStat | verbList | verbFind | verbFS | verbListVersions | verbBlock | verbListDeleted | verbBucket,
		func(o *options) { o.level = l },
	}
}

// WithProgress calls fn with the number of bytes done so far: acknowledged by a quorum
// for a put, handed to the caller for a get. Calls do not overlap within one put or get.
// fn should return quickly.
func WithProgress(fn func(done int64)) Option {
	return Option{"WithProgress", verbPut | verbPull | verbCompose | verbGet, func(o *options) { o.progress = fn }}
}

// WithStats fills s with what this call transferred: when Put returns, or when the Reader
// of a get is closed.
func WithStats(s *Stats) Option {
	return Option{"WithStats", verbPut | verbPull | verbCompose | verbGet, func(o *options) { o.stats = s }}
}

// WithName limits the emptying of a trash to the versions of one name.
func WithName(name string) Option {
	return Option{"WithName", verbEmptyTrash, func(o *options) { o.prefix, o.isWholeName = name, true }}
}

// WithPrefix limits a listing, or the emptying of a trash, to names that begin with
// prefix.
func WithPrefix(prefix string) Option {
	return Option{"WithPrefix", verbList | verbFind | verbListVersions | verbListDeleted | verbEmptyTrash, func(o *options) { o.prefix = prefix }}
}

// WithDelimiter groups names: all names with the same part up to the first delimiter
// after the prefix become one prefix entry.
func WithDelimiter(delimiter string) Option {
	return Option{"WithDelimiter", verbList | verbListVersions, func(o *options) { o.delimiter = delimiter }}
}

// StartAfter lists only names that sort after name.
func StartAfter(name string) Option {
	return Option{"StartAfter", verbList | verbFind | verbListVersions, func(o *options) { o.startAfter = name }}
}

// WithPageSize requests n entries per page, at most protocol.MaxListPage. It changes the
// number of requests, not the result.
func WithPageSize(n int) Option {
	return Option{"WithPageSize", verbList | verbFind | verbListVersions | verbListDeleted, func(o *options) { o.pageSize = n }}
}

// OnPage calls fn before List, ListVersions or Find requests a further page. If fn returns false, the iteration ends,
// and StartAfter(after) continues it. Pages of a search or of a point-in-time listing can be empty, so this is how a
// caller limits its time without losing the work. To continue ListVersions, give its last entry to StartAfterVersion.
func OnPage(fn func(after string) bool) Option {
	return Option{"OnPage", verbPages, func(o *options) { o.onPage = fn }}
}

// StartAfterTrashed lets ListDeleted begin after version v of name.
func StartAfterTrashed(name string, v Version) Option {
	return Option{"StartAfterTrashed", verbListDeleted, func(o *options) { o.startAfter, o.trashed = name, pbversion.To(v) }}
}

// Trashed makes Undelete bring back version v instead of the newest one in the trash.
func Trashed(v Version) Option {
	return Option{"Trashed", verbUndelete, func(o *options) { o.trashed = pbversion.To(v) }}
}

// Former makes ListDeleted, Undelete and EmptyTrash use the trash of deleted buckets that had the same name, instead of
// the bucket's own trash. It is for operators.
func Former() Option {
	return Option{"Former", verbUndelete | verbListDeleted | verbEmptyTrash, func(o *options) { o.former = true }}
}

// Replacing lets Undelete replace a live object, which then goes to the trash itself.
func Replacing() Option {
	return Option{"Replacing", verbUndelete, func(o *options) { o.replace = true }}
}

// WithTrashDue sets t to the time when the trash will delete the removed objects permanently. t becomes zero
// if the bucket has no trash or nothing was deleted.
func WithTrashDue(t *time.Time) Option {
	return Option{"WithTrashDue", verbDelete, func(o *options) { o.due, *t = t, time.Time{} }}
}
