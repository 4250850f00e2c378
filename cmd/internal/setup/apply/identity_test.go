package apply

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identitiesInYAML has each section before those that it refers to.
const identitiesInYAML = `
keys:
  laptop: {id: laptop, user: ann, secret-env: APP_SECRET_KEY}
users:
  ann: {groups: [staff]}
roles:
  ci:
    attach: [readonly]
    trust: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {AWS: "arn:aws:iam::ashlar:user/ann"}}]}
groups:
  staff: {allow: ["all:docs"], attach: keep}
  admins: {allow: admin, mirror: "company:admins"}
policies:
  keep:
    document: {Version: "2012-10-17", Statement: [{Effect: Deny, Action: "s3:DeleteObject", Resource: "arn:aws:s3:::docs/*"}]}
providers:
  company: {issuer: "https://127.0.0.1:1", client-id: console, client-secret-env: APP_SECRET_KEY}
buckets:
  docs:
`

func TestIdentities(t *testing.T) {
	w := startWorld(t)
	may := func(action string) bool {
		t.Helper()
		resp, err := admin.New(w.c).KeyCan(t.Context(), &pb.KeyCanRequest{Id: "laptop", Action: action, Bucket: "docs", Name: "a"})
		w.check(err)
		return resp.GetAllowed()
	}
	all := w.parse(identitiesInYAML)
	plan := w.plan(all)
	for _, line := range []string{"user ann: create", "user ann: groups: none -> staff", "provider company: client-secret: none -> (secret)", "key laptop: user: none -> ann"} {
		if !slices.Contains(strings.Split(plan, "\n"), line) || strings.Contains(plan, hush) || plan != w.plan(all) {
			t.Fatalf("the plan has no %q, shows a secret or changes something:\n%s", line, plan)
		}
	}
	var machines sync.WaitGroup
	for range 3 {
		machines.Go(func() {
			if r, err := all.Ensure(t.Context(), w.c); err != nil || len(r.Warnings) > 0 {
				t.Errorf("%v, %v", r.Warnings, err)
			}
		})
	}
	machines.Wait()
	if left := w.plan(all); left != "" || !may("s3:PutObject") || may("s3:DeleteObject") {
		t.Fatalf("the key has other rights than its user, or this is left:\n%s", left)
	}

	// A list is replaced, and what the file does not name stays.
	w.apply("groups: {Staff: {attach: []}}", "group Staff: attach: keep -> none")
	w.apply("users: {ann: {groups: [STAFF], disabled: true}}", "user ann: disabled: false -> true")
	w.apply("users: {ann: {description: away}}", "user ann: description: none -> away")
	if may("s3:PutObject") {
		t.Error("a file that does not name disabled has enabled the user")
	}
	w.apply("users: {ann: {disabled: false}}", "user ann: disabled: true -> false")
	if !may("s3:DeleteObject") {
		t.Error("the policy is still attached")
	}
	w.apply("keys: {laptop: {id: laptop, user: ann, allow: 'read:docs'}}", "key laptop: allow: none -> read:docs")
	w.apply("providers: {company: {issuer: 'https://127.0.0.1:1', client-secret-env: OTHER_SECRET}}", "provider company: client-secret: (secret) -> (another secret)")
	w.apply("providers: {company: {issuer: 'https://127.0.0.1:1', client-secret-env: OTHER_SECRET, scopes: groups}}", "provider company: scopes: none -> groups")
	w.apply("cluster: {pause-keys-after: 7d}", "cluster: pause-keys-after: 30d -> 7d")

	w.refused("keys: {laptop: {id: laptop, allow: 'all:docs'}}", "user of a key cannot be changed")
	w.refused("keys: {phone: {user: bob}}", "add it to the section users")
	w.refused("users: {ann: {groups: [stuff]}}", "add it to the section groups")
	if _, err := w.parse("users: {bob: {owner: finance, groups: [staff]}}").Apply(t.Context(), w.c); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a user in the group of another owner: %v", err)
	}
}

func TestMistakesInIdentities(t *testing.T) {
	for text, want := range map[string]string{
		"users: {ann: {group: staff}}":                  "did you mean groups?",
		"users:\n  ann:\n    groups:":                   "line 3: groups: the value is missing; write []",
		"users: {ann: {}, Ann: {}}":                     "only in the case of its letters",
		"users: {a b: {}}":                              "only ASCII letters",
		"users: {ann: {disabled: perhaps}}":             "expected true or false",
		"groups: {staff: {allow: [read]}}":              "must name a bucket",
		"roles: {ci: {allow: 'all:*'}}":                 "needs its trust policy, in the field trust",
		"policies: {p: {document: none}}":               "the value must not be empty",
		"policies: {p: {document-file: x.json}}":        "x.json",
		"providers: {p: {issuer: x, client-secret: y}}": "did you mean client-secret-env?",
		"users:\n  ann:\n    policy:\n      Statement:\n      - {Effect: Permit, Action: '*'}": "line 5: policy:",
		"users: {ann: {policy: none, policy-file: x.json}}":                                    "another field already sets the inline policy",
	} {
		if _, err := parse(text); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
