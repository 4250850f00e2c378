//go:build scenarios

package rights

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// quickSeed gives the quick tier the same worlds in every run. The higher tiers search for new failures.
const quickSeed = 1

// inWorlds runs a test in new worlds. They depend only on the seed and their number.
func inWorlds(t *testing.T, test func(*world)) {
	t.Parallel()
	seed := uint64(quickSeed)
	if tier.Includes(tier.Full) || os.Getenv("ASHLAR_SEED") != "" {
		seed = chance.New(t).Uint64()
	}
	for i := range tier.Sample(1, 2, 25) {
		t.Run(strconv.Itoa(i), func(t *testing.T) { test(newWorld(t, rand.New(rand.NewPCG(seed, uint64(i))))) })
	}
}

func (w *world) observeAt(s *site) rights { return s.observe(w.principals, w.roles, buckets) }

func (w *world) expectNone(what string, requests []string) {
	w.t.Helper()
	if len(requests) > 0 {
		w.t.Fatalf("%s:\n%s", what, strings.Join(requests, "\n"))
	}
}

// A change returns what it has done.
type change func() string

func (w *world) add(effect string) string {
	for _, h := range shuffle(w.rand, w.holders) {
		if rule := h.draw(effect); rule != nil {
			h.rules = slices.Insert(h.rules, w.rand.IntN(len(h.rules)+1), rule)
			h.store(h.rules)
			return fmt.Sprintf("adding %s to the %s", toJSON(rule), h.name)
		}
	}
	panic("no holder takes " + effect)
}

// thrice saves observations: rights overlap, so one Allow often changes nothing.
func thrice(c change) change { return func() string { return c() + ", " + c() + " and " + c() } }

func (w *world) addAllow() string { return w.add(allow) }

func (w *world) addDeny() string { return w.add(deny) }

func (w *world) removeAllow() string {
	for _, h := range shuffle(w.rand, w.holders) {
		for _, i := range w.rand.Perm(len(h.rules)) {
			if rule := h.rules[i]; rule["Effect"] == allow {
				h.rules = slices.Delete(h.rules, i, i+1)
				h.store(h.rules)
				return fmt.Sprintf("removing %s from the %s", toJSON(rule), h.name)
			}
		}
	}
	return "nothing"
}

func (w *world) disabling(refs ...*pb.IdentityRef) (all []change) {
	for _, ref := range shuffle(w.rand, refs) {
		all = append(all, func() string {
			w.update(ref, func(x *pb.Identity) { x.Disabled = true })
			return "disabling the " + identities.KindName(ref.Kind) + " " + ref.Name
		})
	}
	return all
}

func (w *world) disableKey() string {
	key, err := w.admin.SetKeyActive(w.t.Context(), pick(w.rand, w.userKeys...), false)
	w.must(err)
	return "disabling the key " + key.GetName()
}

// expectNoGain returns the rights after the last change.
func (w *world) expectNoGain(before rights, changes ...change) rights {
	w.t.Helper()
	for _, c := range changes {
		what, after := c(), w.observeAt(w.site)
		w.expectNone(what+" has allowed", after.beyond(before))
		w.t.Logf("%d requests succeed after %s", len(after), what)
		before = after
	}
	return before
}

func TestAllowsOnlyGiveAndDeniesOnlyTake(t *testing.T) {
	inWorlds(t, func(w *world) {
		w.mayDenyOperator = true
		before := w.observeAt(w.site)
		for range tier.Sample(4, 8, 12) {
			what, after := thrice(w.addAllow)(), w.observeAt(w.site)
			w.expectNone(what+" has refused", before.beyond(after))
			before = w.expectNoGain(after, thrice(w.removeAllow), w.addDeny)
		}
	})
}

func TestDisablingGivesNothing(t *testing.T) {
	inWorlds(t, func(w *world) {
		// Groups come first, while their members can still show a difference.
		others := append(w.disabling(slices.Concat(w.users, w.roles, []*pb.IdentityRef{w.provider})...), w.disableKey)
		left := w.expectNoGain(w.observeAt(w.site), slices.Concat(w.disabling(w.groups...), shuffle(w.rand, others))...)
		maps.DeleteFunc(left, func(q request, _ bool) bool {
			return q.action != "AssumeRole" && (q.who == "anonymous" || q.who == "program")
		})
		w.expectNone("with everything disabled, these succeed", left.beyond(nil))
	})
}

func TestForkRevealsNoMoreThanItsSource(t *testing.T) {
	inWorlds(t, func(w *world) {
		for _, source := range shuffle(w.rand, buckets) {
			fork := pick(w.rand, "docs-", "test-") + source
			_, err := w.copyBucket("bucket", "fork", source, fork)
			w.must(err)
			seen := w.observe(w.principals, w.roles, []string{source, fork})
			w.expectNone("the fork of "+source+" reveals", seen.revealedBy(fork, seen, source))
		}
	})
}

// revealedBy lists what r may read in a copy, and what ofSource may not read in its source.
func (r rights) revealedBy(copied string, ofSource rights, source string) []string {
	// A copy's past begins with the source's present.
	present := map[string]string{"GetObject": "GetObject", "ReadPast": "GetObject", "GetObjectTagging": "GetObjectTagging", "ListBucket": "ListBucket", "ListPast": "ListBucket"}
	revealed := rights{}
	for q := range r {
		plain, reads := present[q.action]
		isKnown := ofSource[request{q.who, plain, source, q.name}] || ofSource[request{q.who, q.action, source, q.name}]
		if reads && q.bucket == copied && !isKnown {
			revealed[q] = true
		}
	}
	return revealed.beyond(nil)
}

// copyBucket removes rules until a command is no longer refused. So it tests a world that is only just accepted.
func (w *world) copyBucket(command ...string) (hasRemoved bool, err error) {
	_, err = w.Try(command...)
	hasRemoved = err != nil
	for _, h := range shuffle(w.rand, w.holders) {
		if err != nil && len(h.rules) > 0 && !strings.HasPrefix(h.name, "trust") && !strings.Contains(h.name, "bucket") {
			h.rules = nil
			h.store(nil)
			w.t.Logf("the %s is emptied after: %v", h.name, err)
			_, err = w.Try(command...)
		}
	}
	return hasRemoved, err
}

func TestFailoverGivesNothing(t *testing.T) {
	inWorlds(t, func(w *world) {
		second, hasOwnGroup := startSite(w.t), w.rand.IntN(2) == 0
		if hasOwnGroup {
			second.Run("group", "create", "guests", "--attach", "readwrite")
		}
		for _, bucket := range buckets {
			w.Run("bucket", "set", bucket, "--feed", "1d")
		}
		w.Run("key", "create", "--allow", "replicate", "--allow", "secrets", "--save", "site.key")
		replicate := []string{"replicate", "--keys", "--from-login", w.logIn("client"), "--from-key", filepath.Join(w.Dir, "site.key")}
		second.Run(replicate...)
		// What is taken away between two runs must not come back.
		others := w.disabling(slices.Concat(w.users, w.roles, []*pb.IdentityRef{w.provider})...)
		for _, c := range []change{thrice(w.removeAllow), w.addDeny, w.addDeny, w.disableKey, w.disabling(w.groups...)[0], others[0]} {
			w.t.Log(c())
		}
		second.Run(replicate...)
		before := w.observeAt(w.site)
		w.Kill()
		if out, err := second.Try("replicate", "promote", "--all"); err != nil && (!hasOwnGroup || !strings.Contains(out+err.Error(), "guests")) {
			w.t.Fatalf("%v: %s", err, out)
		}
		after := w.observeAt(second)
		if w.expectNone("the failover has allowed", after.beyond(before)); !hasOwnGroup {
			w.expectNone("the failover has refused", before.beyond(after))
		}
	})
}
