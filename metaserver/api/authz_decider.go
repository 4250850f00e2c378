package api

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// decider authorizes one client request. It reads the inputs of access.Decide from the state, and records which ones it
// has read. It is also the context of the request's handler.
type decider struct {
	context.Context
	api    *API
	caller caller
	// effects says what the request's route reveals and changes.
	effects effects
	// pending is the request's authorization check, or nil once it has been done.
	pending func() error

	// view is valid only during a decision. cluster is the cluster row in that view, and last caches the access rules
	// of the most recently checked bucket.
	view    state.Reader
	cluster *record.Cluster
	last    bucketRules
	// deleted temporarily holds the former access rules of a deleted bucket, to authorize access to its trash or
	// history (authz_deletedbucket.go).
	deleted deletedRules
	// hidesUsage is set if a reservation of quota is authorized for the bucket, but not for the object that it names.
	hidesUsage bool
	// changesExportSnapshot is set if the request creates or deletes the snapshot of an export.
	changesExportSnapshot bool
	// holdsForRead is set if the request protects the blocks of a read from garbage collection.
	holdsForRead bool
	// unmoved stands for the stored object, if it is set (authz_unmoved.go).
	unmoved *miniopolicy.Unmoved
	// encryption holds the encryption condition values for the puts that are being authorized (authz_encryption.go).
	encryption access.Facts
	// check is attached to the request's Raft command, so that the state machine can verify that the authorization
	// still holds. It is nil for a read, except for prefixCheck.
	check *record.AccessCheck
}

type deciderKey struct{}

func (a *API) newDecider(ctx context.Context, namesObjects bool) (*decider, error) {
	c, err := a.findCaller(ctx, namesObjects)
	return &decider{Context: ctx, api: a, caller: c}, err
}

// Value implements context.Context.
func (d *decider) Value(key any) any {
	if key == (deciderKey{}) {
		return d
	}
	return d.Context.Value(key)
}

// deciderOf returns nil if ctx is not that of a client's request.
func deciderOf(ctx context.Context) *decider {
	d, _ := ctx.Value(deciderKey{}).(*decider)
	return d
}

// decideOn runs the pending authorization check, if any, against the same metadata view that serves the read.
func (d *decider) decideOn(r state.Reader) error {
	if d == nil || d.pending == nil {
		return nil
	}
	err := d.run(r, d.pending)
	if err == nil {
		d.pending = nil
	}
	return err
}

// run calls decide with r as the view.
func (d *decider) run(r state.Reader, decide func() error) (err error) {
	if d.cluster, err = state.ClusterRow(r); err != nil {
		return err
	}
	d.view = r
	err = decide()
	d.view = nil
	return err
}

// decideNow makes the pending authorization decision, if any, for a command. A stale local state is enough to allow the
// command, because apply verifies d.check. A denial requires the newest state.
func (d *decider) decideNow() error {
	if d.pending == nil {
		return nil
	}
	decide := d.pending
	err := d.decideAt(pb.Level_LEVEL_STALE, decide)
	isTooEarly := movemark.IsRefusal(err) || protocol.KindOf(err) == protocol.Incomplete
	refusesItems := err == nil && len(d.check.RefusedItems) > 0
	if isRefusal(err) || isTooEarly || refusesItems {
		err = d.decideAt(pb.Level_LEVEL_LINEARIZABLE, decide)
	}
	if err == nil {
		d.pending = nil
	}
	return err
}

func (d *decider) decideAt(level pb.Level, decide func() error) error {
	v, err := d.api.openView(d.Context, level, nil)
	if err != nil {
		return err
	}
	d.check = &record.AccessCheck{}
	if d.caller.Owner != protocol.DefaultOwner {
		d.check.Owner = d.caller.Owner
	}
	err = d.run(v, decide)
	d.check.At = pbversion.To(state.PresentVersion(d.cluster))
	return cmp.Or(err, v.Close())
}

// isRefusal reports whether err comes from the rules of access, and not from a failure to read them.
func isRefusal(err error) bool {
	if err == nil {
		return false
	}
	kind := protocol.KindOf(err)
	return kind == protocol.Unauthorized || kind == protocol.NoSuchBucket || kind == protocol.ACLsDisabled
}

// rulesOf returns a bucket's access rules, and records that the authorization decision depends on them.
func (d *decider) rulesOf(bucket string) (rules bucketRules, err error) {
	rules, err = d.api.rules.find(d.view, d.cluster, bucket)
	if d.last = rules; err != nil || protocol.CheckBucket(bucket) != nil {
		return rules, err
	}
	if d.check != nil && !slices.Contains(d.check.Buckets, bucket) {
		d.check.Buckets = append(d.check.Buckets, bucket)
	}
	switch {
	case rules.isCreated && rules.Policy != nil:
		var isExempt bool
		if isExempt, err = d.isExemptExport(bucket); !isExempt && err == nil {
			isExempt, err = d.isExemptMove(bucket)
		}
		if isExempt {
			rules.Bucket = new(*rules.Bucket) // The cache shares the original.
			rules.Policy = nil
		}
	case rules.isCreated:
	case d.deleted.bucket == bucket:
		rules.Bucket = d.deleted.rules
	case d.caller.Owner != protocol.DefaultOwner:
		// For a legacy bucket, take the owner from the marker object that an S3 gateway wrote. That marker has never
		// restricted the access keys of the default owner (tenant).
		rules.Bucket = &access.Bucket{}
		rules.Owner, err = state.FindOwner(d.view, d.cluster, bucket)
		if rules.Owner == "" || bucket == protocol.GatewayBucket {
			rules.Owner = access.Nobody
		}
	case rules.hasFormerOwner:
		// If another tenant's deleted bucket still has objects in its trash, treat the name as owned by nobody, so that
		// a wildcard grant gives no access to them.
		var isTaken bool
		if isTaken, err = state.HasTrashed(d.view, bucket); isTaken {
			rules.Bucket = &access.Bucket{Owner: access.Nobody}
		}
	}
	if err == nil && !rules.isCreated && rules.Owner == protocol.DefaultOwner && d.caller.IsUserOrRole() {
		// A legacy bucket's owner is recorded in a marker object that an S3 gateway wrote. Unlike the default tenant's
		// plain access keys, its users and roles are restricted by that ownership.
		var owner string
		if owner, err = state.FindOwner(d.view, d.cluster, bucket); owner != "" && owner != protocol.DefaultOwner && d.deleted.bucket != bucket {
			rules.Bucket = &access.Bucket{Owner: owner}
		}
	}
	d.last = rules
	return rules, err
}

// decide returns the authorization decision for q.
func (d *decider) decide(q access.Request, rules *access.Bucket) (decision access.Decision, err error) {
	if q.VersionID != "" && d.hasPolicy(rules) {
		if q.VersionID, err = d.findOwnID(q); err != nil {
			return decision, err
		}
	}
	var object *access.Object
	if access.NeedsObject(&d.caller.Principal, q, rules) {
		checked := &record.CheckedObject{Bucket: q.Bucket, Name: q.Name, VersionId: q.VersionID}
		if object, err = d.findObjectAccess(checked); err != nil {
			return decision, err
		}
		if checked.Missing = object == nil; d.check != nil {
			d.noteObject(checked)
		}
	}
	return d.evaluate(q, rules, object), nil
}

// findOwnID returns the canonical id, which policies use, of the object version that q names. A request can also name
// the version by its log position, and would otherwise bypass a condition on s3:VersionId.
func (d *decider) findOwnID(q access.Request) (string, error) {
	found, err := state.FindReadable(d.view, d.cluster, q.Bucket, q.Name, q.VersionID)
	if found != nil {
		return state.VersionID(found.Object), nil
	}
	if _, isPosition := protocol.ParsePosition(q.VersionID); isPosition && d.check != nil { // apply may find a version there
		d.noteObject(&record.CheckedObject{Bucket: q.Bucket, Name: q.Name, VersionId: q.VersionID, Missing: true})
	}
	return q.VersionID, err
}

func (d *decider) noteObject(o *record.CheckedObject) {
	if n := len(d.check.Objects); n == 0 || d.check.Objects[n-1].Bucket != o.Bucket ||
		d.check.Objects[n-1].Name != o.Name || d.check.Objects[n-1].VersionId != o.VersionId {
		d.check.Objects = append(d.check.Objects, o)
	}
}

// evaluate is access.Decide for the caller.
func (d *decider) evaluate(q access.Request, rules *access.Bucket, object *access.Object) access.Decision {
	c := &d.caller
	if c.limit != nil && !c.limit.Allows(q, rules) {
		return access.Decision{}
	}
	if c.via == nil && c.Facts == nil && d.hasPolicy(rules) {
		c.Facts = connectionFacts(d.Context)
	}
	if d.encryption != nil && storesObject(q.Action) {
		q.Facts = slices.Concat(q.Facts, d.encryption)
	}
	if d.followsMinIO(rules.Policy) {
		return miniopolicy.Decide(&c.Principal, q, rules, object)
	}
	return access.Decide(&c.Principal, q, rules, object)
}

// hasPolicy reports whether any policy applies that could read the request's condition values.
func (d *decider) hasPolicy(rules *access.Bucket) bool {
	return rules.Policy != nil || d.caller.HasPolicy()
}

// require returns Unauthorized unless all requests are allowed.
func (d *decider) require(requests ...access.Request) error {
	for _, q := range requests {
		if q.Bucket == protocol.GatewayBucket {
			if err := d.guardRecords(q); err != nil {
				return err
			}
			if err := d.guardOldSettings(q); err != nil {
				return err
			}
			if d.caller.serves.Action != 0 {
				q = d.caller.serves
			} else if err := cmp.Or(d.guardOldRights(q), d.guardUploads(q)); err != nil {
				return err
			}
		}
		rules, err := d.rulesOf(q.Bucket)
		if err == nil {
			err = d.requireIn(rules.Bucket, q)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// requireIn returns an error unless the caller is authorized for q under the given bucket access rules.
func (d *decider) requireIn(rules *access.Bucket, q access.Request) error {
	decision, err := d.decide(q, rules)
	if err != nil {
		return err
	}
	return d.enforce(q, decision, rules)
}

// enforce returns the error of a decision that refuses q.
func (d *decider) enforce(q access.Request, decision access.Decision, rules *access.Bucket) error {
	switch {
	case decision.Allowed:
		return nil
	case rules.Owner == access.Nobody && q.Bucket != protocol.GatewayBucket:
		return protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s; create it first", q.Bucket)
	}
	return d.refuse(q, decision, rules)
}

// requireSomewhere returns Unauthorized unless the caller may perform the action on at least one object.
func (d *decider) requireSomewhere(action access.Action) error {
	c := &d.caller
	switch {
	case action == access.Connect:
		return nil
	case action == access.Operate && c.via == nil && (c.Key == "" || c.IsOperator()): // without a key, the role has decided
		return nil
	case c.Key == "" && len(c.Grants) == 0 && rpc.HasRole(d, trust.Block): // rolesOfClientPath has decided
		return nil
	case action == access.ManageIdentities && c.via == nil && c.ManagesIdentities(c.Owner):
		return nil
	case action == access.ManageIdentities:
		return d.refuseByGrants("manage users, groups, roles and policies, which requires the grant identity without a limiting policy")
	case action == access.Operate:
		return d.refuseByGrants(access.Need{Verb: access.Admin}.String())
	}
	may, err := d.mayDoSomewhere(c.sender(), action)
	if err == nil && !may {
		err = d.refuseByGrants(action.Verbs().String() + " anything")
	}
	return err
}

// mayDoSomewhere reports whether any rule may allow p the action.
func (d *decider) mayDoSomewhere(p *access.Principal, action access.Action) (bool, error) {
	verbs := action.Verbs() | access.Gateway
	if verbs&access.Read != 0 {
		verbs |= access.Replicate
	}
	if !p.LimitsMayAllow(action) {
		return false, nil
	}
	if p.MayDo(action, verbs) {
		return true, nil
	}
	g, err := d.findGuards()
	return err == nil && slices.ContainsFunc(g.policies, func(policy *access.Policy) bool { return policy.MayAllow(p, action) }), err
}

// limitedHolder returns the sender's name for block access tokens (passes) if any rule may deny it the read of some
// object, and "" otherwise. The digest in a listing can be the hash of a block, so a token for all blocks would bypass
// that rule. Gateways are trusted with all blocks. Users, roles and STS sessions never are.
func (d *decider) limitedHolder() (string, error) {
	p := d.caller.sender()
	if p.IsGateway() {
		return "", nil
	}
	mayDeny := func(policy *access.Policy) bool {
		return policy.MayDeny(p, access.GetObject) || policy.MayDeny(p, access.GetObjectVersion)
	}
	if p.Actor == nil && p.Owner == protocol.DefaultOwner && p.Grants.Allow(access.Need{Verb: access.Read}) && !mayDeny(p.Policy) {
		if g, err := d.findGuards(); err != nil || !g.hasOwners && !slices.ContainsFunc(g.policies, mayDeny) {
			return "", err
		}
	}
	if p.Key == "" {
		return access.HolderOf(rpc.CertificateOf(d)), nil
	}
	return access.HolderOf(p.Key), nil
}

func (d *decider) findGuards() (*guards, error) {
	if d.cluster != nil {
		if g := d.api.rules.knownGuards(d.cluster); g != nil {
			return g, nil
		}
	}
	v, err := d.api.cfg.Log.View(d.Context, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	g, err := d.api.rules.collectGuards(v)
	return g, errors.Join(err, v.Close())
}
