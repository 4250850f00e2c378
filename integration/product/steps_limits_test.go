//go:build scenarios

package product

import (
	"fmt"
	"net/http"
)

var limitSteps = []step{
	{name: "owner-quota", weight: 4, run: fillOwnerQuota},
}

// ownerLine is an owner in the output of `ashlar limit list`.
type ownerLine struct {
	Requests int `json:"requests_per_second"`
	Quota    int `json:"quota_objects"`
	Usage    struct{ Bytes, Objects, Buckets int }
}

// fillOwnerQuota lowers a tenant's quota to what the model has, and tries to grow. Then it leaves limits that no step
// reaches, which must survive faults and failovers.
func fillOwnerQuota(w *world) bool {
	s, b := w.active, w.pickBucket(func(b *bucket) bool { return len(b.currents()) > 0 })
	if b == nil {
		return false
	}
	if w.fullKey != replicatorKey {
		carryKeys(w)
	}
	buckets, objects := s.countOwned(b.owner)
	s.run("limit", "set", "--owner", b.owner, "--quota-objects", fmt.Sprint(objects), "--quota-buckets", fmt.Sprint(buckets))
	for _, q := range []request{
		{method: "PUT", path: "above-quota"},
		{method: "PUT", path: b.path("above-quota"), body: []byte("x")},
		{method: "POST", path: b.path("above-quota"), query: "uploads"},
	} {
		q.key = b.owner
		if a := s.attempt(q); a.Status != http.StatusForbidden || a.Code() != "QuotaExceeded" {
			w.fail("%s: %s has got %d, although %s is at its quota", s.name, q, a.Status, b.owner)
		}
	}
	w.limits[b.owner] = 1_000_000 + w.next()
	high := fmt.Sprint(w.limits[b.owner])
	s.run("limit", "set", "--owner", b.owner, "--quota-objects", high, "--requests", high, "--quota-buckets", "off")
	s.checkLimits()
	return true
}

// countOwned returns the buckets of a tenant, and their versions other than delete markers.
func (s *site) countOwned(tenant string) (buckets, objects int) {
	for _, b := range s.buckets {
		if b == nil || b.owner != tenant {
			continue
		}
		buckets++
		for _, v := range b.all {
			if !v.Marker {
				objects++
			}
		}
	}
	return buckets, objects
}

// checkLimits compares limits and usage with the model. The usage may have more objects, in the trash and in snapshots.
func (s *site) checkLimits() {
	for tenant, want := range s.w.limits {
		buckets, objects := s.countOwned(tenant)
		got := decode[ownerLine](s.w, s.run("limit", "list", "--owner", tenant))
		if got.Quota != want || got.Requests != want || got.Usage.Buckets != buckets || got.Usage.Objects < objects {
			s.w.fail("%s: %s has %+v, and the model the limit %d, %d buckets and %d objects", s.name, tenant, got, want, buckets, objects)
		}
	}
}
