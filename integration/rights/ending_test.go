//go:build scenarios

package rights

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// The rules that must hold after every step.
const (
	nameIsNoIdentity = "a name is not an identity"
	takenIsGone      = "what is taken away is gone"
	copyIsNoMoreOpen = "a copy is no more open than its source"
)

// story is a world in which access ends and is copied. It remembers what must stay refused.
type story struct {
	*world
	names       int
	clientLogin string
	// foreign are buckets with a used name, whose owner has no key.
	foreign []string
	// shared are buckets whose policy admits one deleted user or role, and nobody else.
	shared []string
	// twins maps a principal to one that differs only in a name that was never used.
	twins map[string]string
	// ended are credentials that were taken away, and endedLogins are files of removed disks.
	ended       []principal
	endedLogins []string
	copies      []bucketCopy
	// secrets are those that the server's settings have had, the present one last.
	secrets []string
	// broken has what the last step has found by itself.
	broken map[string][]string
}

// bucketCopy is a fork or a published snapshot. Later rules of its source do not follow it. So it is judged for the
// principals of its time, by all that they have been allowed in the source since.
type bucketCopy struct {
	name, source string
	principals   []string
	allowed      rights
}

// A step returns what it has done.
type step func(*story) string

func newStory(w *world) *story {
	return &story{world: w, twins: map[string]string{}, broken: map[string][]string{}, clientLogin: w.logIn("client")}
}

func (s *story) newName(kind string) string {
	s.names++
	return fmt.Sprintf("%s-%d", kind, s.names)
}

// play returns the first rule that a step breaks, and how.
func (s *story) play(steps ...step) (rule, how string) {
	for _, do := range steps {
		what := do(s)
		s.t.Log(what)
		s.check()
		for _, rule := range slices.Sorted(maps.Keys(s.broken)) {
			return rule, fmt.Sprintf("after %s:\n%s", what, strings.Join(s.broken[rule], "\n"))
		}
	}
	return "", ""
}

func (s *story) refute(rule string, requests []string) {
	if len(requests) > 0 {
		s.broken[rule] = append(s.broken[rule], requests...)
	}
}

func (s *story) check() {
	all := slices.Concat(buckets, s.foreign, s.shared)
	for _, c := range s.copies {
		all = append(all, c.name)
	}
	seen := s.observe(s.principals, s.roles, all)
	s.refute(nameIsNoIdentity, seen.in(s.foreign...).beyond(nil))
	for namesake, twin := range s.twins {
		s.refute(nameIsNoIdentity, seen.of(namesake, namesake).beyond(seen.of(twin, namesake)))
	}
	s.refute(takenIsGone, s.tryEnded())
	for _, c := range s.copies {
		maps.Copy(c.allowed, seen.in(c.source))
		for _, who := range c.principals {
			s.refute(copyIsNoMoreOpen, seen.of(who, who).revealedBy(c.name, c.allowed, c.source))
		}
	}
}

func (r rights) in(buckets ...string) rights {
	some := maps.Clone(r)
	maps.DeleteFunc(some, func(q request, _ bool) bool { return !slices.Contains(buckets, q.bucket) })
	return some
}

// of returns the rights of one principal, under another name.
func (r rights) of(who, as string) rights {
	some := rights{}
	for q := range r {
		if q.who == who {
			q.who = as
			some[q] = true
		}
	}
	return some
}

// tryEnded lists the credentials that were taken away, and still read or assume a role.
func (s *story) tryEnded() (working []string) {
	for _, p := range s.ended {
		for _, bucket := range buckets {
			allowed, err := s.try(p, request{p.name, "GetObject", bucket, objects[0]})
			s.must(err)
			if allowed {
				working = append(working, p.name+" reads "+bucket)
			}
		}
		for _, role := range s.roles {
			if _, ok := s.assume(p, role); ok {
				working = append(working, p.name+" assumes "+role.Name)
			}
		}
	}
	return append(working, s.findWorkingLogins()...)
}

func TestAccessEnds(t *testing.T) {
	steps := []step{
		(*story).reuseBucketName, (*story).reuseUserName, (*story).reuseRoleName, (*story).grantFolder,
		(*story).rotateKey, (*story).revokeKey, (*story).forkBucket, (*story).publishSnapshot, (*story).restoreIntoEmptiedBucket,
	}
	if tier.Includes(tier.Full) {
		steps = slices.Concat(steps, steps, []step{
			(*story).changeSecret, (*story).changeSecret, (*story).startWithOldSecret, (*story).swapDisk, (*story).restoreElsewhere,
		})
	}
	inWorlds(t, func(w *world) {
		if rule, how := newStory(w).play(append(shuffle(w.rand, steps), (*story).failOver)...); rule != "" {
			w.t.Fatalf("%s, but %s", rule, how)
		}
	})
}
