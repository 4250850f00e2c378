package apply

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
)

func TestLimits(t *testing.T) {
	w := startWorld(t)
	all := w.parse(`
limits:
  owners: {web: {quota-buckets: 1, requests: 100}}
  users: {ann: {owner: web, bandwidth: 1MiB}}
  keys: {app: {requests: 5}}
users: {ann: {owner: web}}
keys: {app: {allow: "all:one"}}
buckets: {one: {owner: web}, two: {owner: web}}
`)
	r, err := all.Apply(t.Context(), w.c)
	w.check(err)
	warnings := strings.Join(r.Warnings, "\n")
	if strings.Contains(warnings, "spelling") || !strings.Contains(warnings, "SDK") || w.plan(all) != "" {
		t.Errorf("warnings:\n%s\nleft:\n%s", warnings, w.plan(all))
	}
	if x, err := admin.New(w.c).Identity(t.Context(), identities.KeyLimit(r.Secrets[0].ID)); x.GetLimit().GetRequestsPerSecond() != 5 {
		t.Errorf("the key has the limit %v: %v", x, err)
	}

	if _, err := w.parse("limits: {owners: {wbe: {quota: 1GiB}}}").Apply(t.Context(), w.c); err == nil || !strings.Contains(err.Error(), "spelling") {
		t.Errorf("the limit of a mistyped owner: %v", err)
	}

	const third = "buckets: {three: {owner: web}}\n"
	if _, err := w.parse(third).Apply(t.Context(), w.c); protocol.KindOf(err) != protocol.QuotaExceeded {
		t.Errorf("a bucket above the quota: %v", err)
	}
	r, err = w.parse(third+"users: {bob: {}}").Ensure(t.Context(), w.c)
	isOfQuota := func(warning string) bool { return strings.Contains(warning, "quota") }
	if err != nil || !slices.ContainsFunc(r.Warnings, isOfQuota) || lines(r.Changes) != "user bob: create" {
		t.Errorf("a full quota keeps a server from starting, or is not reported: %+v, %v", r, err)
	}
	w.apply(third+"limits: {owners: {web: {quota-buckets: 3}}}", "owner web: quota-buckets: 1 -> 3",
		"bucket three: create", "bucket three: owner: ashlar -> web")
	w.apply("limits: {owners: {web: {requests: off}}}", "owner web: requests: 100 -> off")

	for text, want := range map[string]string{
		"{web: {quota: 1GiB}}":                              "owners, users, keys",
		"{users: {ann: {quota: 1GiB}}}":                     "requests, bandwidth",
		"{users: {ann: {requests: 1}, Ann: {requests: 2}}}": "already",
		"{owners: {web: {requests: 0}}}":                    "off",
		"{owners: {web: {}}}":                               "must have a setting",
		"{keys: {a b: {requests: 1}}}":                      "line 1",
	} {
		if _, err := parse("limits: " + text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", text, err, want)
		}
	}
}
