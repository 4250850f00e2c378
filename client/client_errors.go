package client

import "github.com/ashlar/ashlar/protocol"

// Kinds of errors, for errors.Is. Each matches every error of its kind (protocol.Kind).
// Use protocol.KindOf, or errors.As to *protocol.Error, for details. If the cluster cannot
// store a write, errors.As to *protocol.Obstacle gives the cause and the next step.
//
// Errors also match those of package fs:
//
//   - fs.ErrNotExist: ErrNotFound and ErrNoSuchBucket.
//   - fs.ErrExist: ErrBucketExists, ErrVersionExists, and the ErrPreconditionFailed of IfAbsent.
//   - fs.ErrPermission: ErrUnauthorized, ErrLocked and ErrReadOnly.
//   - fs.ErrInvalid: ErrInvalidArgument.
//   - fs.ErrClosed: the ErrCanceled of a closed Reader or Writer.
var (
	// ErrNotFound: no such object, block or bucket.
	ErrNotFound = errorOfKind(protocol.NotFound)
	// ErrNoSuchBucket: a call that needs a bucket, such as List, found none. The error of Stat and Get then also matches
	// ErrNotFound.
	ErrNoSuchBucket = errorOfKind(protocol.NoSuchBucket)
	// ErrIncomplete: a fork, a restore, an import or a replication has not filled the bucket, so a listing would be short, and
	// an object that is not there may exist.
	ErrIncomplete = errorOfKind(protocol.Incomplete)
	// ErrBucketExists: CreateBucket found a bucket with this name.
	ErrBucketExists = errorOfKind(protocol.BucketExists)
	// ErrBucketNotEmpty: DeleteBucket found objects.
	ErrBucketNotEmpty = errorOfKind(protocol.BucketNotEmpty)
	// ErrNotAdopted: the bucket's S3 settings are still in the format of release 0.2. The leader moves them into the
	// metadata by itself, so try again later.
	ErrNotAdopted = errorOfKind(protocol.NotAdopted)
	// ErrMalformedPolicy: a policy was refused; the error names the position in the policy.
	ErrMalformedPolicy = errorOfKind(protocol.MalformedPolicy)
	// ErrACLsDisabled: the bucket's object ownership is BucketOwnerEnforced, so it takes no ACL.
	ErrACLsDisabled = errorOfKind(protocol.ACLsDisabled)
	// ErrLocked: an object lock retention or a legal hold forbids the operation. For a delete, the error is a
	// *LockedError.
	ErrLocked = errorOfKind(protocol.Locked)
	// ErrNoObjectLock: the bucket does not have object lock.
	ErrNoObjectLock = errorOfKind(protocol.NoObjectLock)
	// ErrNeedsVersioning: object lock, and imports of version ids, need a bucket with versioning.
	ErrNeedsVersioning = errorOfKind(protocol.NeedsVersioning)
	// ErrCursorExpired: the change feed lacks events after this cursor. Take a new cursor, then list the bucket again.
	ErrCursorExpired = errorOfKind(protocol.CursorExpired)
	// ErrNoFeed: the bucket has no change feed; see BucketChange.FeedKeep.
	ErrNoFeed = errorOfKind(protocol.NoFeed)
	// ErrReadOnly: the bucket is a published snapshot or an unfinished fork, which cannot change.
	ErrReadOnly = errorOfKind(protocol.ReadOnly)
	// ErrConflict: an import would replace or hide an object that was written in this cluster.
	ErrConflict = errorOfKind(protocol.Conflict)
	// ErrVersionExists: the bucket already has the version being imported.
	ErrVersionExists = errorOfKind(protocol.VersionExists)
	// ErrPreconditionFailed: the condition of IfAbsent or IfVersion was not met.
	ErrPreconditionFailed = errorOfKind(protocol.PreconditionFailed)
	// ErrInvalidArgument: the call is invalid; repeating it cannot help.
	ErrInvalidArgument = errorOfKind(protocol.InvalidArgument)
	// ErrTooLarge: something is larger than its limit, which the error names.
	ErrTooLarge = errorOfKind(protocol.TooLarge)
	// ErrRangeInvalid: the range lies outside the content.
	ErrRangeInvalid = errorOfKind(protocol.RangeInvalid)
	// ErrChanged: the object is no longer the version that was being read.
	ErrChanged = errorOfKind(protocol.Changed)
	// ErrUnavailable: no server could handle the call. Nothing was changed; try again
	// later.
	ErrUnavailable = errorOfKind(protocol.Unavailable)
	// ErrUnknownOutcome: the change may have happened, or may still happen. Read the
	// object before you decide what to do.
	ErrUnknownOutcome = errorOfKind(protocol.UnknownOutcome)
	// ErrCanceled: the context was done or the client was closed; nothing was
	// changed. It also wraps the context's own error.
	ErrCanceled = errorOfKind(protocol.Canceled)
	// ErrBusy: a server had too many requests at the same time, at every attempt.
	ErrBusy = errorOfKind(protocol.Busy)
	// ErrFull: the blockservers have no free space.
	ErrFull = errorOfKind(protocol.Full)
	// ErrQuotaExceeded: the object does not fit into the quota of its bucket or of that bucket's owner.
	ErrQuotaExceeded = errorOfKind(protocol.QuotaExceeded)
	// ErrBeyondHorizon: the requested point in time cannot be read, because no snapshot has it, the bucket's trash
	// does not go back that far, and object versions of that time are missing.
	ErrBeyondHorizon = errorOfKind(protocol.BeyondHorizon)
	// ErrLayoutUnready: fewer blockservers are known than a write needs.
	ErrLayoutUnready = errorOfKind(protocol.LayoutUnready)
	// ErrClaimsRefused: copies of a block were lost during the put, and the source could
	// not be read again. Put the object again.
	ErrClaimsRefused = errorOfKind(protocol.ClaimsRefused)
	// ErrDataLost: every copy of a block is missing or corrupt.
	ErrDataLost = errorOfKind(protocol.DataLost)
	// ErrHashMismatch: the bytes do not match their hash.
	ErrHashMismatch = errorOfKind(protocol.HashMismatch)
	// ErrWrongCluster: the servers belong to another cluster.
	ErrWrongCluster = errorOfKind(protocol.WrongCluster)
	// ErrLimitExceeded: a count, such as the number of sessions, is at its limit.
	ErrLimitExceeded = errorOfKind(protocol.LimitExceeded)
	// ErrUnauthorized: authentication has failed, or the key may not do this.
	ErrUnauthorized = errorOfKind(protocol.Unauthorized)
)

func errorOfKind(k protocol.Kind) error { return &protocol.Error{Kind: k} }
