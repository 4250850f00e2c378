//go:build scenarios

package minioaccess

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

const requests, maxReported = 4000, 40

const wider, unlisted = "ALLOWS what MinIO refuses", "REFUSES what MinIO allows, and the manual does not say so"

func TestAgainstMinIO(t *testing.T) {
	tier.Need(t, tier.Full)
	c := comparison{newWorld(t), map[string]int{}}
	for _, key := range append(c.keys, anonymous) {
		for _, bucket := range buckets {
			c.compare(key, bucket, "GET /")
		}
	}
	for n := range requests {
		key, bucket := c.pick(anonymous, c.pick(c.keys...), c.pick(c.keys...)), c.pick(buckets...)
		call := c.drawCall(bucket, n)
		if c.oneIn(40) {
			key, call = root, c.drawUpload(fmt.Sprintf("/%s/open/%d-new", bucket, n), c.drawACL())
		}
		path, query, _ := strings.Cut(strings.Fields(call)[1], "?")
		if c.compare(key, bucket, call) && (strings.HasSuffix(path, "-new") || query == "acl") { // Has an ACL opened it?
			c.compare(anonymous, bucket, "GET "+path)
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(c.counts)) {
		t.Logf("%5d %s", c.counts[outcome], outcome)
	}
	if min(c.counts["both allow"], c.counts["both refuse"]) < requests/10 {
		t.Error("the requests compare too little")
	}
}

type comparison struct {
	*world
	counts map[string]int
}

// compare sends a call to all stores, and reports whether all have allowed it.
func (c comparison) compare(key, bucket, call string) (allAllow bool) {
	there := c.minio.try(key, bucket, call)
	allAllow = there.isAllowed()
	for _, s := range []*store{c.mode, c.imported, c.moved} {
		here, outcome := s.try(key, bucket, call), "both refuse"
		allAllow = allAllow && here.isAllowed()
		switch {
		case here.isAllowed() && there.isAllowed():
			outcome = "both allow"
		case here.isAllowed():
			outcome = wider
		case there.isAllowed():
			outcome = explain(refusal{c.world, key, bucket, call, here})
		}
		isFault := outcome == wider || outcome == unlisted
		if isFault {
			outcome = s.name + " " + outcome
		}
		c.counts[outcome]++
		if isFault && c.counts[outcome] <= maxReported {
			c.t.Errorf("%s: %s: %s\nMinIO: %d %.150q\nhere: %d %.400q\nkey: %s\nbucket: %s",
				outcome, key, call, there.status, there.body, here.status, here.body, c.policies[key], c.policies[bucket])
		}
	}
	return allAllow
}

// try prepares a call of drawCall, and sends it. A list of buckets counts as refused unless it has this bucket.
func (s *store) try(key, bucket, call string) response {
	path, _, _ := strings.Cut(strings.Fields(call)[1], "?")
	var steps []string
	if strings.HasSuffix(path, "-stored") {
		steps = []string{"PUT " + path + " <old/>", "PUT " + path + " <data/>"}
	} else if strings.Contains(call, "UPLOAD") {
		steps = []string{"POST " + path + "?uploads"}
	}
	for _, step := range steps {
		r := s.send(root, step)
		if !r.isAllowed() { // A bucket's policy can deny it.
			return r
		}
		call = strings.NewReplacer("VERSION", r.header.Get("X-Amz-Version-Id"), "UPLOAD", r.uploadID()).Replace(call)
	}
	r := s.send(key, call)
	if path == "/" && !strings.Contains(r.body, "<Name>"+bucket+"<") {
		r.status = http.StatusForbidden
	}
	return r
}
