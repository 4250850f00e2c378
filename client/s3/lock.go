package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/retention"
)

const (
	lockEnabledHeader = "X-Amz-Bucket-Object-Lock-Enabled"
	lockModeHeader    = "X-Amz-Object-Lock-Mode"
	retainUntilHeader = "X-Amz-Object-Lock-Retain-Until-Date"
	legalHoldHeader   = "X-Amz-Object-Lock-Legal-Hold"
	eventHoldHeader   = "X-Amz-Object-Lock-Event-Hold"
	bypassHeader      = "X-Amz-Bypass-Governance-Retention"

	// keyLock is the metadata key under which a multipart upload's record stores the object lock for the future object.
	keyLock = own + "lock"

	// retainUntilLayout is how S3 writes a retain-until date.
	retainUntilLayout = "2006-01-02T15:04:05.000Z"

	// maxLockWait is how long a delete waits for a retention that is still active just after its retain-until date. The
	// cluster enforces the duration from the lock request's signing time to that date, so the lock ends slightly late.
	// Programs that sleep until the date expect the delete to work.
	maxLockWait = 10 * time.Second
)

var (
	// lockHeaders are the headers that set object lock on an upload.
	lockHeaders = []string{lockModeHeader, retainUntilHeader, legalHoldHeader}
	lockModes   = map[string]client.LockMode{"GOVERNANCE": client.Governance, "COMPLIANCE": client.Compliance}
	legalHolds  = map[string]bool{"ON": true, "OFF": false}
)

func lockModeText(mode client.LockMode) string { return strings.ToUpper(mode.String()) }

type lockConfiguration struct {
	ObjectLockEnabled string
	Rule              *lockRule
}

type lockRule struct {
	DefaultRetention struct {
		Mode        string
		Days, Years *int
	}
}

type objectRetention struct {
	Mode, RetainUntilDate string
	// EventHold must be OFF, if it is set.
	EventHold string `xml:",omitempty"`
}

func (r objectRetention) hasEventHold() bool { return r.EventHold != "" && r.EventHold != "OFF" }

type legalHold struct{ Status string }

// readBucketLock adds object lock to a new bucket, if the request asks for it.
func (q *request) readBucketLock(change *client.BucketChange) error {
	switch text := strings.ToLower(listIn(q.http.Header, lockEnabledHeader)); text {
	case "", "false":
	case "true":
		change.ObjectLock, change.Versioning = true, client.VersioningEnabled
	default:
		return refuse("InvalidArgument", "the header "+strings.ToLower(lockEnabledHeader)+" must be true or false, not "+protocol.Quote(text))
	}
	return nil
}

func (q *request) getLockConfiguration() error {
	if !q.row.ObjectLock {
		return refuse("ObjectLockConfigurationNotFoundError", "the bucket has no object lock; enable it with PutObjectLockConfiguration")
	}
	out := lockConfiguration{ObjectLockEnabled: "Enabled"}
	if d := q.row.DefaultRetention; d.Mode != client.NoRetention {
		out.Rule = &lockRule{}
		rule := &out.Rule.DefaultRetention
		if rule.Mode = lockModeText(d.Mode); d.Years > 0 {
			rule.Years = &d.Years
		} else {
			rule.Days = &d.Days
		}
	}
	return q.writeSetting(inNamespace{"ObjectLockConfiguration", out})
}

func (q *request) putLockConfiguration() error {
	var wanted lockConfiguration
	if err := q.requireSetting(&wanted); err != nil {
		return err
	}
	if wanted.ObjectLockEnabled != "Enabled" {
		return refuse("MalformedXML", "ObjectLockEnabled must be Enabled; object lock cannot be turned off")
	}
	d, err := wanted.Rule.toDefault()
	if err != nil {
		return err
	}
	if q.row.Versioning != client.VersioningEnabled {
		return refuse("InvalidBucketState", "object lock needs versioning; enable that for the bucket first")
	}
	if err := q.changeBucket(client.BucketChange{ObjectLock: true, DefaultRetention: &d}); err != nil {
		return err
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

func (r *lockRule) toDefault() (d client.DefaultRetention, err error) {
	if r == nil {
		return d, nil
	}
	rule := r.DefaultRetention
	switch d.Mode = lockModes[rule.Mode]; {
	case d.Mode == client.NoRetention || (rule.Days == nil) == (rule.Years == nil):
		return d, refuse("MalformedXML", "a default retention must have the mode GOVERNANCE or COMPLIANCE, and either Days or Years")
	case rule.Days != nil:
		d.Days = *rule.Days
	default:
		d.Years = *rule.Years
	}
	if err := d.Check(); err != nil {
		return d, refuse("InvalidRetentionPeriod", protocol.AsError(err).Detail)
	}
	return d, nil
}

// refuseUnlocked refuses a request about locks in a bucket without object lock.
func refuseUnlocked() error {
	return refuse("InvalidRequest", "Bucket is missing Object Lock Configuration") // Programs compare this text.
}

// statLock returns the object version whose lock the request is about.
func (q *request) statLock() (client.Object, error) {
	if !q.row.ObjectLock {
		return client.Object{}, refuseUnlocked()
	}
	return q.statTarget()
}

func (q *request) getRetention() error {
	o, err := q.statLock()
	if err != nil {
		return err
	}
	if o.Lock.Mode == client.NoRetention {
		return refuse("NoSuchObjectLockConfiguration", "the object has no such lock")
	}
	out := objectRetention{Mode: lockModeText(o.Lock.Mode), RetainUntilDate: o.Lock.Until.UTC().Format(retainUntilLayout)}
	return q.writeSetting(inNamespace{"Retention", out})
}

func (q *request) getLegalHold() error {
	o, err := q.statLock()
	if err != nil {
		return err
	}
	out := legalHold{"OFF"}
	if o.Lock.LegalHold {
		out.Status = "ON"
	}
	return q.writeSetting(inNamespace{"LegalHold", out})
}

func (q *request) putRetention() (err error) {
	var wanted objectRetention
	if err := q.requireSetting(&wanted); err != nil {
		return err
	}
	if wanted.hasEventHold() {
		return notImplemented("the element EventHold, unless it is OFF; " + useLegalHold)
	}
	r := &client.Retention{}
	if wanted != (objectRetention{}) {
		if r, err = q.parseRetention(wanted, "MalformedXML"); err != nil {
			return err
		}
	}
	return q.setLock(client.LockChange{Retention: r})
}

func (q *request) putLegalHold() error {
	var wanted legalHold
	if err := q.requireSetting(&wanted); err != nil {
		return err
	}
	hold, known := legalHolds[wanted.Status]
	if !known {
		return refuse("MalformedXML", "the status of a legal hold must be ON or OFF, not "+protocol.Quote(wanted.Status))
	}
	return q.setLock(client.LockChange{LegalHold: &hold})
}

// factsOfLock returns the policy condition values for a lock change.
func (q *request) factsOfLock(change client.LockChange) access.Facts {
	return retention.Facts(change.ToWire(), q.gateway.cfg.Now().UnixMilli())
}

// setLock changes an object's lock without looking the object up first, to save a round trip: backup programs extend
// all their locks every day. The metaservers authorize the change itself.
func (q *request) setLock(change client.LockChange) error {
	if err := q.addFacts(q.factsOfLock(change)); err != nil {
		return err
	}
	if !q.row.ObjectLock {
		return refuseUnlocked()
	}
	if err := q.takeTarget(); err != nil {
		return err
	}
	err := q.gateway.client.SetLock(q.ctx(), q.bucket, q.name, change, append(q.bypassOptions(), q.inVersion())...)
	if errors.Is(err, client.ErrNotFound) { // The lookup tells a delete marker from a missing version.
		_, why := q.statTarget()
		return cmp.Or(why, err)
	}
	if err != nil {
		return err
	}
	if q.versionID != "" {
		q.response.Header().Set(versionHeader, q.versionID)
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// parseRetention parses a retention. An invalid mode or date fails with the given S3 error code.
func (q *request) parseRetention(wanted objectRetention, code string) (*client.Retention, error) {
	until, err := time.Parse(time.RFC3339, wanted.RetainUntilDate)
	// Only Signature Version 4 gives the client's clock, from which the length of the retention follows.
	r := &client.Retention{Mode: lockModes[wanted.Mode], Until: until, Asked: q.signature.SignedAt()}
	if r.Asked.IsZero() {
		r.Asked = q.gateway.cfg.Now()
	}
	switch {
	case r.Mode == client.NoRetention || err != nil:
		return nil, refuse(code, "a retention must have the mode GOVERNANCE or COMPLIANCE, and a retain-until date such as 2035-01-01T00:00:00Z")
	case !until.After(r.Asked):
		return nil, refuse("InvalidArgument", "the retain-until date must be in the future")
	}
	return r, nil
}

// parseLock reads the headers of an upload.
func (q *request) parseLock(h http.Header) (change client.LockChange, err error) {
	wanted := objectRetention{Mode: listIn(h, lockModeHeader), RetainUntilDate: listIn(h, retainUntilHeader)}
	if wanted != (objectRetention{}) {
		change.Retention, err = q.parseRetention(wanted, "InvalidArgument")
	}
	if text := listIn(h, legalHoldHeader); text != "" {
		hold, known := legalHolds[text]
		if change.LegalHold = &hold; !known {
			err = refuse("InvalidArgument", "a legal hold must be ON or OFF, not "+protocol.Quote(text))
		}
	}
	return change, err
}

// readLock returns the lock of an upload, if its bucket can have it and the client may set it.
func (q *request) readLock() (client.LockChange, error) {
	change, err := q.parseLock(q.http.Header)
	if err != nil || change == (client.LockChange{}) {
		return change, err
	}
	if !q.row.ObjectLock {
		if err = q.freshRow(); err == nil && !q.row.ObjectLock {
			err = refuseUnlocked()
		}
	}
	if err == nil && change.Retention != nil {
		err = q.decideEarly(access.PutObjectRetention)
	}
	if err == nil && change.LegalHold != nil {
		err = q.decideEarly(access.PutObjectLegalHold)
	}
	return change, err
}

// decideEarly authorizes an object lock action before the upload's body is received, so that a refusal comes early. It
// skips that round trip for a single-request upload whose access key has a matching grant, because backup programs lock
// every object.
func (q *request) decideEarly(action access.Action) error {
	r := q.asAction()
	r.Action = action
	switch {
	case q.delegate == nil && !q.hasSpecialVerbs():
		return refuse("AccessDenied", "the access key may not lock objects here; it needs the verb retain")
	case q.delegate == nil:
		return nil
	case q.operation.name != "CreateMultipartUpload" && q.hasSpecialVerbs() && (q.ticket == nil || q.ticket.grants.Allows(r, &access.Bucket{})):
		return nil
	}
	return q.decideInstead(r)
}

// hasSpecialVerbs reports whether the caller has the privileged permissions in access.Special, such as purge and
// bypass, when the gateway authorizes requests itself. Neither an ACL nor a Scope can grant them.
func (q *request) hasSpecialVerbs() bool {
	return q.caller() == ownerOfBucket(q.row) && (q.ticket != nil || q.key.Scope == nil)
}

// keepLock saves the requested object lock in the metadata of a multipart upload's record, because the record itself
// must not be locked. The time of this request is saved too, so that completing the upload after the retain-until date
// does not fail.
func keepLock(at *attributes, metadata map[string]string) error {
	if at.lock == (client.LockChange{}) {
		return nil
	}
	text, err := json.Marshal(at.lock)
	metadata[keyLock], at.lock = string(text), client.LockChange{}
	return err
}

// findKeptLock returns the object lock saved in the metadata of a multipart upload's record.
func findKeptLock(metadata map[string]string) (change client.LockChange, err error) {
	if text, kept := metadata[keyLock]; kept {
		err = json.Unmarshal([]byte(text), &change)
	}
	return change, err
}

// takeLock moves the object lock saved with a multipart upload from metadata into the new object's attributes.
func takeLock(at *attributes, metadata map[string]string) (err error) {
	at.lock, err = findKeptLock(metadata)
	delete(metadata, keyLock)
	return err
}

// describeLock sets the headers of an object that was read.
func describeLock(h http.Header, l client.Lock) {
	if l.Mode != client.NoRetention {
		h.Set(lockModeHeader, lockModeText(l.Mode))
		h.Set(retainUntilHeader, l.Until.UTC().Format(retainUntilLayout))
	}
	if l.LegalHold {
		h.Set(legalHoldHeader, "ON")
	}
}

func (q *request) bypassOptions() []client.Option {
	if !strings.EqualFold(first(q.http.Header, bypassHeader), "true") || q.delegate == nil && !q.hasSpecialVerbs() {
		return nil
	}
	return []client.Option{client.BypassingGovernance()}
}

// deleteVersions calls Client.DeleteVersions, and retries the versions whose retention is about to expire.
func (q *request) deleteVersions(ctx context.Context, deletions []client.Deletion) ([]client.Deleted, error) {
	done, err := q.gateway.client.DeleteVersions(ctx, q.bucket, deletions, q.bypassOptions()...)
	var (
		places []int
		again  []client.Deletion
		wait   time.Duration
	)
	for i, d := range done {
		e, locked := errors.AsType[*client.LockedError](d.Err)
		if locked && !e.Lock.LegalHold && e.Left > 0 && e.Left <= maxLockWait && !e.Lock.Until.After(q.gateway.cfg.Now()) {
			places, again, wait = append(places, i), append(again, deletions[i]), max(wait, e.Left)
		}
	}
	if err != nil || len(again) == 0 || !sleep.For(ctx, wait+time.Millisecond) {
		return done, err
	}
	later, err := q.gateway.client.DeleteVersions(ctx, q.bucket, again, q.bypassOptions()...)
	for i, at := range places {
		if done[at] = (client.Deleted{Err: err}); i < len(later) {
			done[at] = later[i]
		}
	}
	return done, nil
}
