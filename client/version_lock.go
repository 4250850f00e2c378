package client

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// LockMode says who can end a retention early.
type LockMode int

// The modes of a retention.
const (
	NoRetention = LockMode(pb.LockMode_LOCK_MODE_NONE)
	// Governance can be overridden by a call with BypassingGovernance, if its key may do that.
	Governance = LockMode(pb.LockMode_LOCK_MODE_GOVERNANCE)
	// Compliance cannot be overridden by anybody. It can only be extended.
	Compliance = LockMode(pb.LockMode_LOCK_MODE_COMPLIANCE)
)

// String returns "none", "governance" or "compliance".
func (m LockMode) String() string { return retention.ModeName(pb.LockMode(m)) }

// MarshalText returns the text of String.
func (m LockMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads the text of String.
func (m *LockMode) UnmarshalText(text []byte) error {
	for _, mode := range []LockMode{NoRetention, Governance, Compliance} {
		if mode.String() == string(text) {
			*m = mode
			return nil
		}
	}
	return protocol.Errorf(protocol.InvalidArgument, "the retention mode must be governance or compliance, not %s", protocol.Quote(string(text)))
}

// Lock keeps an object version from being deleted: by a retention, by a legal hold, or both.
type Lock struct {
	// Mode and Until describe the retention. It lasts until that date and for at least the requested duration, even if
	// a clock jumps forward.
	Mode      LockMode  `json:"mode,omitempty"`
	Until     time.Time `json:"until,omitzero"`
	LegalHold bool      `json:"legal_hold,omitempty"`
}

func lockFromWire(l *pb.ObjectLock) Lock {
	return Lock{Mode: LockMode(l.GetMode()), Until: timeFromWire(l.GetRetainUntilUnixMs()), LegalHold: l.GetLegalHold()}
}

// Retention asks to keep an object version until a date. The zero Retention removes one.
type Retention struct {
	Mode  LockMode
	Until time.Time
	// Asked is when Until was chosen, by the same clock; zero means now. The cluster measures the duration from Asked
	// to Until itself, so changing a clock later cannot end the retention early.
	Asked time.Time
}

// LockChange changes the retention of an object version, its legal hold, or both. A nil field is left unchanged.
type LockChange struct {
	Retention *Retention
	LegalHold *bool
}

// ToWire returns the change in its wire format, or nil if it changes nothing.
func (ch LockChange) ToWire() *pb.LockChange {
	if ch == (LockChange{}) {
		return nil
	}
	wire := &pb.LockChange{LegalHold: ch.LegalHold}
	if r := ch.Retention; r != nil {
		wire.Retention = &pb.Retention{Mode: pb.LockMode(r.Mode), AskedUnixMs: r.Asked.UnixMilli()}
		if r.Asked.IsZero() {
			wire.Retention.AskedUnixMs = time.Now().UnixMilli()
		}
		if !r.Until.IsZero() {
			wire.Retention.RetainUntilUnixMs = r.Until.Add(time.Millisecond - 1).UnixMilli()
		}
	}
	return wire
}

// DefaultRetention is what the new object versions of a bucket get, unless they have a retention of their own. It has
// either days or years. The zero value means none.
type DefaultRetention struct {
	Mode        LockMode
	Days, Years int
}

// String returns a form such as "compliance:30d", "governance:1y" or "none".
func (d DefaultRetention) String() string { return retention.DefaultText(d.toWire()) }

// Check returns an ErrInvalidArgument if no bucket can have this default.
func (d DefaultRetention) Check() error { return retention.CheckDefault(d.toWire()) }

func (d *DefaultRetention) toWire() *pb.DefaultRetention {
	if d == nil {
		return nil
	}
	// A negative number is converted to a huge one, which validation rejects.
	return &pb.DefaultRetention{
		Mode: pb.LockMode(d.Mode), Days: uint32(min(uint64(d.Days), math.MaxUint32)), Years: uint32(min(uint64(d.Years), math.MaxUint32)),
	}
}

func defaultRetentionFromWire(d *pb.DefaultRetention) DefaultRetention {
	return DefaultRetention{Mode: LockMode(d.GetMode()), Days: int(d.GetDays()), Years: int(d.GetYears())}
}

// WithLock stores the object with a retention or a legal hold. The bucket needs object lock. A copy never inherits
// the lock of its source.
func WithLock(change LockChange) Option {
	return Option{"WithLock", verbPut | verbCompose, func(o *options) { o.lock = change.ToWire() }}
}

// BypassingGovernance lets a delete by version id, or SetLock, override a governance retention. The access key needs
// permission to do so.
func BypassingGovernance() Option {
	return Option{"BypassingGovernance", verbDelete | verbLock, func(o *options) { o.bypass = true }}
}

// SetLock changes the lock of an object, which keeps its version and its date. It takes WithVersionID and
// BypassingGovernance. A running retention can be extended; any other change of it fails with ErrLocked.
func (c *Client) SetLock(ctx context.Context, bucket, name string, change LockChange, opts ...Option) error {
	wire := change.ToWire()
	o, err := applyOptions(verbLock, opts)
	if err = cmp.Or(err, protocol.CheckBucket(bucket), protocol.CheckName(name), retention.Check(wire.GetRetention())); err != nil {
		return err
	}
	return c.mutate(ctx, protocol.PathLock, func(call *pb.Call) rpc.Message {
		return &pb.LockRequest{Call: call, Bucket: bucket, Name: name, VersionId: o.versionID, Change: wire, BypassGovernance: o.bypass}
	}, &pb.LockAnswer{})
}

// LockedError is the ErrLocked of a delete.
type LockedError struct {
	Lock Lock
	// Left is the minimum remaining retention time, capped at the largest time.Duration.
	Left  time.Duration
	cause error
}

// Error says which lock holds, and for how long.
func (e *LockedError) Error() string { return e.cause.Error() }

// Unwrap returns an error of the kind protocol.Locked.
func (e *LockedError) Unwrap() error { return e.cause }

// explainLocked sets a LockedError in done for each item that the delete response reports as protected by object lock.
func explainLocked(q *pb.DeleteRequest, ans *pb.DeleteAnswer, done []Deleted) {
	for _, r := range ans.GetLocked() {
		if at := r.GetItem(); at < uint32(len(done)) {
			item := q.GetItems()[at]
			done[at].Err = &LockedError{
				Lock: lockFromWire(r.GetLock()), Left: time.Duration(min(r.GetLeftMs(), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
				cause: retention.RefusalError("version "+item.GetVersionId()+" of "+protocol.Quote(item.GetName()), r),
			}
		}
	}
}
