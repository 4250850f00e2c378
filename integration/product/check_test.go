//go:build scenarios

package product

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// checkChanges compares what the last step has changed with the model.
func (s *site) checkChanges() {
	for _, name := range bucketNames {
		if b := s.buckets[name]; b != nil && len(b.changed) > 0 {
			s.check(b, func(name string) bool { return b.changed[name] })
		}
	}
}

// checkAll compares all that clients can read with the model.
func (s *site) checkAll() {
	for _, name := range bucketNames {
		if b := s.buckets[name]; b != nil {
			s.check(b, everything)
		} else if s.observe(operator, name, everything) != nil {
			s.w.fail("%s has a bucket %s, and the model has none", s.name, name)
		}
	}
	if s == s.w.active {
		for _, p := range s.w.principals {
			s.checkPrincipal(p)
		}
		s.checkLimits()
	}
}

// keyFor returns the key that reads a bucket. Tenants need not have access to a copy before it is promoted.
func (s *site) keyFor(b *bucket) string {
	if s == s.w.standby {
		return operator
	}
	return b.owner
}

func (s *site) check(b *bucket, isWanted func(name string) bool) {
	got := s.observe(s.keyFor(b), b.name, isWanted)
	if got == nil {
		s.w.fail("%s has no bucket %s", s.name, b.name)
	}
	var differences []string
	if isWanted("") {
		differences = compareSettings(b, got, settingNames)
	}
	for name := range got.versions {
		if !slices.Contains(objectNames, name) {
			differences = append(differences, fmt.Sprintf("nobody has written %q", name))
		}
	}
	for _, name := range objectNames {
		if !b.learn(name, got.versions[name], isWanted(name)) {
			differences = append(differences, fmt.Sprintf("%q has%s\nand in the model%s", name, list(got.versions[name]), list(b.versions[name])))
		}
	}
	if len(differences) > 0 {
		s.w.fail("%s, bucket %s: %s", s.name, b.name, strings.Join(differences, "\n"))
	}
	if s == s.w.active {
		s.checkAccess(b, isWanted)
	}
	clear(b.changed)
}

func compareSettings(want, got *bucket, names []string) (differences []string) {
	for _, name := range names {
		if got.settings[name] != want.settings[name] {
			differences = append(differences, fmt.Sprintf("the setting %s is %q, and should be %q", name, got.settings[name], want.settings[name]))
		}
	}
	return differences
}

// learn takes over what the server has chosen for new versions, and reports whether all else is as in the model.
func (b *bucket) learn(name string, got []*version, areRead bool) bool {
	return slices.EqualFunc(b.versions[name], got, func(want, got *version) bool {
		if want.ID == "" && got.ID != nullID {
			want.ID = got.ID
		}
		want.Modified = cmp.Or(want.Modified, got.Modified)
		if want.Mode != "" && want.Until == "" && isDefaultRetention(got.Until) {
			want.Until = got.Until
		}
		b.w.written[b.identify(name, want)] = true
		return want.facts == got.facts || !areRead && want.ID == got.ID && want.Modified == got.Modified && want.ETag == got.ETag
	})
}

// isDefaultRetention reports whether a date is about a day from now.
func isDefaultRetention(until string) bool {
	date, err := time.Parse(time.RFC3339, until)
	return err == nil && (time.Until(date)-24*time.Hour).Abs() < time.Hour
}

func list(versions []*version) (text string) {
	for _, v := range versions {
		text += fmt.Sprintf("\n    %+v", v.facts)
	}
	return cmp.Or(text, " no version")
}

// checkAccess reads without version ids, as the owner and as the other tenant.
func (s *site) checkAccess(b *bucket, isWanted func(name string) bool) {
	for _, name := range objectNames {
		if !isWanted(name) && !isWanted("") {
			continue
		}
		v, want := b.current(name), http.StatusNotFound
		if v != nil {
			want = http.StatusOK
		}
		if a := s.read(request{key: b.owner, method: "HEAD", path: b.path(name)}); a.Status != want || v != nil && a.Header.Get("ETag") != v.ETag {
			s.w.fail("%s: a HEAD of %q has got %d with the ETag %s, and the model has%s", s.name, b.path(name), a.Status, a.Header.Get("ETag"), list(b.versions[name]))
		}
		if v != nil {
			s.expectAccess(otherTenant(b.owner), b.path(name), b.shares(name))
		}
	}
	if isWanted("") {
		s.expectAccess(otherTenant(b.owner), b.name, false)
	}
}

func (s *site) expectAccess(key, path string, isAllowed bool) {
	want := http.StatusForbidden
	if isAllowed {
		want = http.StatusOK
	}
	if a := s.read(request{key: key, method: "HEAD", path: path}); a.Status != want {
		s.w.fail("%s: a HEAD of %q by the tenant %s has got %d, and should get %d", s.name, path, key, a.Status, want)
	}
}

func otherTenant(tenant string) string { return tenants[1-slices.Index(tenants, tenant)] }
