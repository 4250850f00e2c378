package minioimport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// parallel is how many users or policies are imported at once.
const parallel = 16

// Differences lists the differences between MinIO's and Ashlar's authorization that no policy can remove.
var Differences = []string{
	"a Deny that you add to a bucket's policy also applies to users, not only to anonymous requests",
	"a bucket's policy must name the actions for versions and ACLs",
	"a listing without a prefix must also be allowed with the empty prefix",
	"s3:GetObjectAttributes counts only in a statement that also allows s3:GetObject",
	"copying an object with its tags needs s3:GetObjectTagging",
	"an upload with a legal hold needs s3:PutObjectLegalHold, and shortening a retention both s3:PutObjectRetention and s3:BypassGovernanceRetention",
}

// Import imports an archive into the tenant that owns the client's key. That tenant also gets the buckets that this
// client imports.
type Import struct {
	Client *client.Client
	// Source identifies the MinIO, as by the path of its archive. With it, a run disables what an earlier one has imported
	// and MinIO no longer has.
	Source string
	// RootUser is the name of MinIO's root user, which the archive does not contain. Without it, root's service
	// accounts are skipped.
	RootUser string
	// DryRun changes nothing. Overwrite replaces identities and keys that already exist in this cluster with different
	// content.
	DryRun, Overwrite bool
	// AcceptWiderAccess imports permissions even if they may allow more in Ashlar than they did in MinIO.
	AcceptWiderAccess bool
	// Progress may be nil. It gets the number of policies, groups, users and keys so far.
	Progress func(done int)
}

// Counts says what became of the policies, groups, users or keys.
type Counts struct {
	Created  int `json:"created"`
	Replaced int `json:"replaced"`
	Present  int `json:"present"`
	LeftOut  int `json:"left_out"`
}

// Result is what a run has done, or would do.
type Result struct {
	Owner    string    `json:"owner"`
	Policies Counts    `json:"policies"`
	Groups   Counts    `json:"groups"`
	Users    Counts    `json:"users"`
	Keys     Counts    `json:"keys"`
	Problems []Problem `json:"-"`
}

type nameHere struct {
	kind pb.IdentityKind
	// folded is the identity's name in lower case, for case-insensitive lookups.
	folded string
}

func nameOf(x *pb.Identity) nameHere { return nameHere{x.Kind, strings.ToLower(x.Name)} }

type run struct {
	Import
	admin  *admin.Client
	plan   *plan
	memory *apply.Memory
	// identities holds the tenant's identities, and keys all access keys of the cluster, as they were before the
	// import.
	identities map[nameHere]*pb.Identity
	keys       map[string]*pb.KeyInfo

	// mu guards result, done and the plan's list of problems.
	mu     sync.Mutex
	result Result
	done   int
}

// Run imports an archive. A failure for one user is recorded as a problem, and does not stop the others. After an
// error, the result shows the progress, and repeating the run completes the import.
func (m Import) Run(ctx context.Context, a *Archive) (Result, error) {
	r := &run{Import: m, admin: admin.New(m.Client), identities: map[nameHere]*pb.Identity{}, keys: map[string]*pb.KeyInfo{}}
	if err := r.readCluster(ctx); err != nil {
		return Result{}, err
	}
	r.plan = newPlan(a, m, time.Now())
	r.result.Keys.LeftOut = r.plan.lostKeys
	err := r.importAll(ctx)
	if err == nil {
		err = r.endRemoved(ctx)
	}
	r.result.Problems = r.plan.problems
	slices.SortStableFunc(r.result.Problems, func(a, b Problem) int {
		rank := func(p Problem) int {
			return slices.Index([]string{"archive", "policy", "group", "user", "key"}, p.Kind)
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return r.result, err
}

func (r *run) readCluster(ctx context.Context) error {
	builtIn, err := r.admin.Identity(ctx, &pb.IdentityRef{Kind: identities.Policy, Name: "readwrite"})
	if err != nil {
		return err
	}
	r.result.Owner = builtIn.GetOwner()
	// Only operators may import keys. Others are refused here, before anything has changed.
	if _, err := r.admin.IdentitySettings(ctx, &pb.IdentitySettingsRequest{}); err != nil {
		return err
	}
	for x, err := range r.admin.Identities(ctx, &pb.IdentityListRequest{}) {
		if err != nil {
			return err
		}
		r.identities[nameOf(x)] = x
	}
	for k, err := range r.admin.Keys(ctx) {
		if err != nil {
			return err
		}
		r.keys[k.Id] = k
	}
	return r.recall(ctx)
}

func (r *run) importAll(ctx context.Context) error {
	p := r.plan
	r.refuseSwappedUsers()
	for _, x := range slices.Concat(p.policies, p.groups, p.users) {
		r.compare(x)
	}
	if err := r.checkRoom(); err != nil {
		return err
	}
	if err := forEach(ctx, p.users, r.compareKeys); err != nil {
		return err
	}
	if err := r.refuseOtherBuckets(ctx); err != nil {
		return err
	}
	paused, err := r.pauseUsers(ctx)
	for _, items := range [][]*item{p.policies, p.groups} {
		if err == nil {
			err = forEach(ctx, items, func(ctx context.Context, x *item) error {
				_, err := r.put(ctx, x, r.identities[nameOf(x.want)], x.want.Disabled)
				return err
			})
		}
	}
	if err != nil {
		return err
	}
	return forEach(ctx, p.users, func(ctx context.Context, x *item) error { return r.importUser(ctx, x, paused[nameOf(x.want)]) })
}

func forEach[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, inGroup := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i := 0; i < len(items) && inGroup.Err() == nil; i++ {
		group.Go(func() error { return do(inGroup, items[i]) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

func (r *run) fail(x *item, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.plan.fail(x, format, args...)
}

func (r *run) count(n *int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*n++
	if r.done++; r.Progress != nil {
		r.Progress(r.done)
	}
}

// checkNeeds fails x if one of its groups or policies has failed.
func (r *run) checkNeeds(x *item) {
	if i := slices.IndexFunc(x.needs, func(needed *item) bool { return needed.failed }); i >= 0 && !x.failed {
		r.fail(x, "its %s %s was not imported", x.needs[i].kind(), quote(x.needs[i].name))
	}
}

// refuseSwappedUsers fails each user whose name an earlier import assigned to another user, as when MinIO now has both
// Bob and bob. The other user's keys would get this user's rights.
func (r *run) refuseSwappedUsers() {
	planned := map[nameHere]*item{}
	for _, x := range r.plan.users {
		planned[nameOf(x.want)] = x
	}
	for _, other := range r.plan.users {
		k := r.keys[other.name]
		if k == nil || !r.isOwn(k) {
			continue
		}
		if x := planned[nameHere{identities.User, strings.ToLower(k.User)}]; x != nil && x != other && !x.failed {
			r.fail(x, "its name here belongs to MinIO's user %s; `ashlar user delete %s` frees it, then import with --overwrite", quote(other.name), k.User)
		}
	}
}

// compare checks x against the cluster's existing identities and keys, to decide whether it can be imported under its
// name.
func (r *run) compare(x *item) {
	r.checkNeeds(x)
	have, namesake := r.identities[nameOf(x.want)], r.keys[x.want.Name]
	switch {
	case x.failed:
	case have == nil && x.want.Kind == identities.User && namesake != nil && namesake.User == "":
		r.fail(x, "a key without a user has its name as id; revoke that key, and import with --overwrite")
	case have == nil && !r.Overwrite && r.memory.WasDeclared(r.entryOf(x)):
		r.fail(x, "it was deleted here; --overwrite imports it again")
	case have == nil || findDifference(have, x.want) == "":
	case have.Account != nil || have.Mirror != nil:
		r.fail(x, "the %s belongs to an OIDC provider; rename or delete it", identities.Title(have))
	case r.Overwrite:
		x.replaces = true
	default:
		r.fail(x, "the %s exists here with %s; --overwrite replaces it", identities.Title(have), findDifference(have, x.want))
	}
}

// findDifference names a property of have that may lead to other access decisions than want does; "" if there is none.
func findDifference(have, want *pb.Identity) string {
	isSameSet := func(a, b []string) bool {
		fold := func(list []string) []string {
			return sortedSet(strings.Fields(strings.ToLower(strings.Join(list, " "))))
		}
		return slices.Equal(fold(a), fold(b))
	}
	isSamePolicy := func(a, b *pb.InlinePolicy) bool { return proto.Equal(a, b) }
	// A disabled group from an old import lacks disabledPolicy.
	hasSameInline := slices.EqualFunc(have.InlinePolicies, want.InlinePolicies, isSamePolicy) ||
		want.Kind == identities.Group && len(have.InlinePolicies) == 0
	switch {
	case have.Account != nil || have.Mirror != nil:
		return "a provider"
	case have.Name != want.Name && want.Kind == identities.User:
		return "another spelling"
	case identities.Document(have) != identities.Document(want):
		return "other statements"
	case !isSameSet(have.Attached, want.Attached) || !hasSameInline || len(have.Grants) > 0:
		return "other rights"
	case !isSameSet(have.Groups, want.Groups):
		return "other groups"
	case have.Disabled != want.Disabled:
		return "another status"
	}
	return ""
}

func (r *run) checkRoom() error {
	all, keys := len(r.identities), 0
	for _, k := range r.keys {
		if k.User != "" && r.isOwn(k) {
			keys++
		}
	}
	for _, x := range slices.Concat(r.plan.policies, r.plan.groups, r.plan.users) {
		if x.failed {
			continue
		}
		if r.identities[nameOf(x.want)] == nil {
			all++
		}
		for _, k := range x.keys {
			if r.keys[k.id] == nil {
				keys++
			}
		}
	}
	if all > protocol.MaxIdentitiesOfOwner || keys > protocol.MaxUserKeysOfOwner {
		return protocol.Errorf(protocol.LimitExceeded,
			"the owner %s would have %d identities and %d keys of users, and the limits are %d and %d; nothing was changed; remove those that nobody uses",
			protocol.Quote(r.result.Owner), all, keys, protocol.MaxIdentitiesOfOwner, protocol.MaxUserKeysOfOwner)
	}
	return nil
}

// isRefusal reports whether an error is about one item, so that others may succeed.
func isRefusal(err error) bool {
	return err != nil && slices.Contains([]protocol.Kind{
		protocol.InvalidArgument, protocol.MalformedPolicy, protocol.TooLarge, protocol.LimitExceeded,
		protocol.PreconditionFailed, protocol.Conflict, protocol.Changed, protocol.NotFound,
	}, protocol.KindOf(err))
}

// put creates or updates the identity have, which may be nil, to match x, and counts the outcome. It returns the
// resulting identity.
func (r *run) put(ctx context.Context, x *item, have *pb.Identity, disabled bool) (*pb.Identity, error) {
	counts := map[pb.IdentityKind]*Counts{
		identities.Policy: &r.result.Policies, identities.Group: &r.result.Groups, identities.User: &r.result.Users,
	}[x.want.Kind]
	outcome, q := &counts.Created, &pb.IdentityPutRequest{Identity: proto.CloneOf(x.want)}
	if have != nil {
		outcome, q.IfVersion = &counts.Replaced, have.Version
		q.Identity.Id, q.Identity.Path, q.Identity.Tags = have.Id, have.Path, have.Tags
		if x.want.Kind == identities.Policy {
			q.Identity = proto.CloneOf(have)
			identities.SetDocument(q.Identity, identities.Document(x.want))
		}
	}
	q.Identity.Disabled = disabled
	switch r.checkNeeds(x); {
	case x.failed:
	case have != nil && !x.replaces:
		outcome = &counts.Present
	case !r.DryRun:
		resp, err := r.admin.PutIdentity(ctx, q)
		if have = resp.GetIdentity(); isRefusal(err) {
			r.fail(x, "%s", protocol.AsError(err).Detail)
		} else if err != nil {
			return nil, err
		}
	}
	if x.failed {
		outcome = &counts.LeftOut
	}
	r.count(outcome)
	return have, nil
}

// importUser imports a user with its keys. paused is the user's stored identity if pauseUsers has disabled it or found
// it disabled, and otherwise nil.
func (r *run) importUser(ctx context.Context, x *item, paused *pb.Identity) error {
	have, err := r.put(ctx, x, cmp.Or(paused, r.identities[nameOf(x.want)]), x.want.Disabled || paused != nil)
	for i := 0; err == nil && i < len(x.keys); i++ {
		err = r.importKey(ctx, x, x.keys[i])
	}
	switch {
	case err != nil || paused == nil || r.DryRun:
		return err
	case x.failed || slices.ContainsFunc(x.keys, func(k *key) bool { return k.failed && k.replaces }):
		r.note(Problem{Kind: "user", Name: x.name, What: "stays disabled, because not all its rights could be replaced"})
		return nil
	case x.want.Disabled:
		return nil
	}
	have.Disabled = false
	_, err = r.admin.PutIdentity(ctx, &pb.IdentityPutRequest{Identity: have, IfVersion: have.Version})
	return err
}

func (r *run) note(p Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.plan.problems = append(r.plan.problems, p)
}

// pauseUsers temporarily disables the previously imported users whose permissions this import replaces, and returns
// them. Midway through, a mix of old and new policies could allow more than either set alone.
func (r *run) pauseUsers(ctx context.Context) (map[nameHere]*pb.Identity, error) {
	replaced, comes := map[nameHere]bool{}, map[nameHere]bool{}
	for _, x := range slices.Concat(r.plan.policies, r.plan.groups, r.plan.users) {
		comes[nameOf(x.want)] = !x.failed
		replaced[nameOf(x.want)] = !x.failed && (x.replaces || slices.ContainsFunc(x.keys, func(k *key) bool { return k.replaces }))
	}
	var isTouched func(x *pb.Identity) bool
	isTouched = func(x *pb.Identity) bool {
		return x != nil && (replaced[nameOf(x)] ||
			slices.ContainsFunc(x.Attached, func(name string) bool { return replaced[nameHere{identities.Policy, strings.ToLower(name)}] }) ||
			slices.ContainsFunc(x.Groups, func(name string) bool {
				return isTouched(r.identities[nameHere{identities.Group, strings.ToLower(name)}])
			}))
	}
	var users []*pb.Identity
	for name, x := range r.identities {
		if x.Kind == identities.User && (comes[name] || x.Description == description) && isTouched(x) {
			users = append(users, x)
		}
	}
	paused := map[nameHere]*pb.Identity{}
	return paused, forEach(ctx, users, func(ctx context.Context, x *pb.Identity) error {
		if !comes[nameOf(x)] && !x.Disabled {
			r.note(Problem{Kind: "user", Name: x.Name, What: "is disabled here: its policies are replaced, and this archive does not import it"})
		}
		if !r.DryRun && !x.Disabled {
			x = proto.CloneOf(x)
			x.Disabled = true
			resp, err := r.admin.PutIdentity(ctx, &pb.IdentityPutRequest{Identity: x, IfVersion: x.Version})
			if x = resp.GetIdentity(); err != nil {
				return fmt.Errorf("disabling a user whose rights are replaced: %w", err)
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if comes[nameOf(x)] {
			paused[nameOf(x)] = x
		}
		return nil
	})
}

// warnOfLeftovers warns of users and keys that an earlier import may have created, but that MinIO no longer has. It skips
// those that are reported already.
func (r *run) warnOfLeftovers(reported map[apply.Entry]bool) {
	users, keys := map[nameHere]bool{}, map[string]bool{}
	for _, x := range r.plan.users {
		users[nameOf(x.want)] = true
		for _, k := range x.keys {
			keys[k.id] = true
		}
	}
	for name, x := range r.identities {
		if x.Kind == identities.User && x.Description == description && !users[name] && !x.Disabled && !reported[apply.Entry{Kind: "user", Name: name.folded}] {
			r.plan.warn("user", x.Name, "was imported before, and is not in this archive; `ashlar user delete` removes it")
		}
	}
	for id, k := range r.keys {
		if r.isOwn(k) && users[nameHere{identities.User, strings.ToLower(k.User)}] && !keys[id] && !k.Ended && !k.Inactive &&
			!reported[apply.Entry{Kind: "key", Name: id}] {
			r.plan.warn("key", id, "is a key of the user %s here, and does not come from this archive; `ashlar key revoke` removes it", k.User)
		}
	}
}
