package apply

import (
	"strings"
	"testing"
)

func TestCodesInAFile(t *testing.T) {
	for text, want := range map[string]string{
		"buckets: {photos: {code: auto}}":           "depends on the nodes",
		"buckets: {photos: {code: 6}}":              "as in 6+3, or off",
		"buckets: {photos: {code: 6+3, copies: 2}}": "remove one of them",
		"cluster: {code-after: -1h}":                "expected a time",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	w := startWorld(t)
	w.apply("buckets: {photos: {copies: 2}}", "bucket photos: create", "bucket photos: copies: default -> 2")
	w.apply("buckets: {photos: {code: 2+1}}", "bucket photos: code: off -> 2+1")
	w.apply("buckets: {photos: {code: 2+1, copies: default}}")
	w.refused("buckets: {photos: {code: 6+3}}", "this needs 9 nodes, and the cluster has 3")
	w.apply("buckets: {photos: {code: off}}", "bucket photos: code: 2+1 -> off")
	w.apply("cluster: {code-after: 0, recode-within: 7d}", "cluster: code-after: 1d -> 1ms", "cluster: recode-within: 30d -> 7d")
}

// TestRedundancyInAFile: a file shows the plan for a bucket's objects, and never lets them survive less.
func TestRedundancyInAFile(t *testing.T) {
	w := startWorld(t)
	ctx := t.Context()
	w.apply("cluster: {copies: 2}", "cluster: copies: 3 -> 2")
	w.apply("buckets: {photos: {copies: 2}, docs: }", "bucket photos: create", "bucket photos: copies: default -> 2", "bucket docs: create")
	for _, bucket := range []string{"photos", "docs"} {
		_, err := w.c.Put(ctx, bucket, "a", strings.NewReader(strings.Repeat(bucket, 20_000)))
		w.check(err)
	}
	expectPlan := func(text, want string) {
		t.Helper()
		p, err := w.parse(text).Plan(ctx, w.c)
		if w.check(err); len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], want) {
			t.Errorf("%s shows %q, want %s", text, p.Warnings, want)
		}
	}
	w.refused("buckets: {photos: {copies: 1}}", "`ashlar bucket set photos --copies 1 --accept-less-redundancy`")
	expectPlan("buckets: {photos: {code: 2+1}}", "bucket photos goes from 2 copies to the erasure code 2+1")
	w.apply("buckets: {photos: {code: 2+1}}", "bucket photos: code: off -> 2+1")

	// In two steps, the objects would be converted twice.
	const both = "buckets: {photos: {code: off, copies: 3}}"
	expectPlan(both, "from the erasure code 2+1 to 3 copies")
	if p, err := w.parse(both).Plan(ctx, w.c); err != nil || len(p.steps) != 1 {
		t.Errorf("%+v, %v", p, err)
	}
	w.apply(both, "bucket photos: copies: default -> 3", "bucket photos: code: 2+1 -> off")
	w.refused("buckets: {photos: {code: 2+1}}", "`ashlar bucket set photos --code 2+1 --accept-less-redundancy`")

	// The code is worth the two copies that the plan sees, but not the three of the step before. A server must start.
	r, err := w.parse("{cluster: {copies: 3}, buckets: {docs: {code: 2+1}}}").Ensure(ctx, w.c)
	if err != nil || lines(r.Changes) != "cluster: copies: 2 -> 3" || !strings.Contains(lines(r.Skipped), "--accept-less-redundancy") {
		t.Errorf("%+v, %v", r, err)
	}
	if b, err := w.c.Bucket(ctx, "docs"); err != nil || b.Code != 0 {
		t.Errorf("%+v, %v", b, err)
	}
}
