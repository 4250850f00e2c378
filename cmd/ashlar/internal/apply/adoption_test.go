package apply

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

// TestPlansAdoptions: a plan adopts, in one step, just the buckets that get a setting which the previous release lacks.
// integration/secure runs such a plan.
func TestPlansAdoptions(t *testing.T) {
	w := startWorld(t)
	for _, name := range []string{"kept", "limited", "owned"} {
		_, err := w.c.Put(t.Context(), s3.StateBucket, "bucket/"+name, strings.NewReader(""))
		w.check(err)
	}
	w.apply("buckets: {kept: {trash: 1d, tags: {team: web}, versioning: off, policy: none}}", "bucket kept: trash: off -> 1d", "bucket kept: tags: none -> team=web")
	p, err := w.parse("buckets: {new: {quota: 1GB}, limited: {quota: 1GB}, kept: {acl: public-read}, owned: {owner: web}}").Plan(t.Context(), w.c)
	w.check(err)
	const want = `bucket limited: state: marked -> created
bucket owned: state: marked -> created
bucket new: create
bucket new: quota: off -> 1 GB
bucket limited: quota: off -> 1 GB
bucket kept: acl: private -> public-read
bucket owned: owner: ashlar -> web`
	if got := lines(p.Changes()); got != want || len(p.steps[0].changes) != 2 || len(p.Warnings) != 1 || !strings.HasSuffix(p.Warnings[0], ": limited, owned") {
		t.Errorf("%s\n%v", got, p.Warnings)
	}
	if left := w.plan(w.parse("buckets: {kept: {quota: 1GB}}")); !strings.HasPrefix(left, "bucket kept: state: marked") {
		t.Errorf("the settings of the previous release have adopted the bucket:\n%s", left)
	}
}
