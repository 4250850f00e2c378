package apply

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w world) file(name, text string) *Setup {
	w.Helper()
	s := w.parse(text)
	s.Source.Name = name
	return s
}

// start returns the changes and the refusals of a machine's start with the file setup.yaml.
func (w world) start(machine, text string) (changes, skipped string) {
	w.Helper()
	r, err := w.file("setup.yaml", text).AtStartOf(machine).Ensure(w.Context(), w.c)
	w.check(err)
	return lines(r.Changes), lines(r.Skipped)
}

func (w world) starts(machine, text, wantChanges string, wantSkipped ...string) {
	w.Helper()
	changes, skipped := w.start(machine, text)
	isAbsent := func(part string) bool { return !strings.Contains(skipped, part) }
	if changes != wantChanges || slices.ContainsFunc(wantSkipped, isAbsent) || strings.Count(skipped, ": refused: ") != len(wantSkipped) {
		w.Errorf("a start of %s with %s has made\n%s\nand skipped\n%s", machine, text, changes, skipped)
	}
}

// byHand makes the changes of a file, and leaves nothing in the memory, as a command does.
func (w world) byHand(text string) {
	w.Helper()
	p := &Plan{}
	w.check(w.parse(text).compare(w.Context(), p, w.c))
	w.check(p.Check())
	w.check(p.Run(w.Context(), &Result{}))
}

// place is a setting in a setup file, with a declared value and the one that an operator then sets.
type place struct{ declared, byHand string }

func statementFor(effect, action, more string) string {
	return fmt.Sprintf(`{Version: "2012-10-17", Statement: [{Effect: %s, Action: "%s", %s}]}`, effect, action, more)
}

func allowing(action string) string {
	return statementFor("Allow", action, `Resource: "arn:aws:s3:::docs/*"`)
}

func trusting(user string) string {
	return statementFor("Allow", "sts:AssumeRole", `Principal: {AWS: "arn:aws:iam::ashlar:user/`+user+`"}`)
}

func publicPolicy(bucket string) string {
	return statementFor("Allow", "s3:GetObject", `Principal: "*", Resource: "arn:aws:s3:::`+bucket+`/*"`)
}

// fieldsIn returns the names that the parser lists when it refuses the field zzzzzz.
func fieldsIn(t *testing.T, text string) []string {
	_, err := parse(text)
	message := fmt.Sprint(err)
	first := strings.Index(message, ", ")
	if !strings.Contains(message, "zzzzzz") || first < 0 {
		t.Fatalf("%s: %v", text, err)
	}
	return strings.Split(message[strings.LastIndex(message[:first], " ")+1:], ", ")
}

func listSections(t *testing.T) []string {
	return slices.DeleteFunc(fieldsIn(t, "zzzzzz: 1"), func(name string) bool { return name == "source" })
}

// TestEverySettingIsRemembered takes all sections and fields from the parser. Each must be a line whose digest follows its
// value, and which can be withheld.
func TestEverySettingIsRemembered(t *testing.T) {
	const (
		isName   = "it names the entry"
		isSecret = "the cluster refuses a former secret"
		isSent   = "it gives no access to the cluster, and its digest would help to guess it"
		isOfFile = "it needs a file, and is the same line as without -file"
		isText   = "it needs a file, and is remembered like every field of an identity"
	)
	exempt := map[string]string{
		"keys id": isName, "keys id-env": isName, "keys key-file": isSecret, "keys secret-env": isSecret, "keys secret-file": isSecret,
		"keys user": "it cannot change", "keys revoked": "it only ends access", "limits users owner": isName,
		"webhooks token-env": isSent, "providers client-secret-env": isSent,
		"providers ca-file": isText, "providers jwks-file": isText, "webhooks ca-file": "showWebhook has it",
	}
	words, numbers, sizes, days := place{"one", "two"}, place{"1", "2"}, place{"1MiB", "2MiB"}, place{"7d", "8d"}
	switches := place{"false", "true"}
	policies, urls := place{allowing("s3:*"), allowing("s3:GetObject")}, place{"'https://127.0.0.1:1'", "'https://127.0.0.1:2'"}
	values := map[string]place{
		"allow": {"'all:docs'", "'read:docs'"}, "policy": policies, "document": policies, "trust": {trusting("a"), trusting("b")},
		"buckets policy": {publicPolicy("docs"), none}, "acl": {"public-read", "private"}, "ownership": {"ObjectWriter", "BucketOwnerEnforced"},
		"disabled": switches, "lock": switches, "block-public-access": switches, "mirror": {"'p:a'", "'p:b'"}, "max-session": {"1h", "2h"},
		"issuer": urls, "jwks-url": urls, "url": urls, "format": {"s3", "minio"},
		"webhooks buckets": {"[one]", "[two]"}, "code": {"off", "2+1"}, "code-writes": {"off", "on"}, "versioning": {"enabled", "suspended"},
		"cut": {"fixed", "by-content"}, "compression": {"off", "better"}, "retention": {none, "'governance:1d'"},
		"snapshots": {"off", "daily=7"}, "website": {"off", "index=index.html"}, "tags": {"{}", "{a: b}"},
		"cors": {"[]", "[{origins: '*', methods: GET}]"}, "notifications": {"[]", "[{webhook: hook}]"},
		"lifecycle": {"[{expire-after: 7d}]", "[{expire-after: 8d}]"},
		"quota":     sizes, "bandwidth": sizes, "block-size": sizes, "batch": numbers, "copies": numbers, "quorum": numbers,
		"requests": numbers, "quota-objects": numbers, "quota-buckets": numbers, "trash": days, "feed": days, "expires": days,
		"gc-grace": days, "code-after": days, "recode-within": days, "pause-keys-after": days,
	}
	// The fields that an entry needs come from a merge, which the field under test overrides.
	forms := map[string]string{
		"cluster": "cluster: {%s}", "buckets": "buckets: {docs: {%s}}", "keys": "keys: {x: {<<: {allow: 'list:docs'}, %s}}",
		"webhooks": "webhooks: {x: {<<: {url: 'https://127.0.0.1:3'}, %s}}", "users": "users: {x: {%s}}", "groups": "groups: {x: {%s}}",
		"roles": "roles: {x: {<<: {trust: " + trusting("c") + "}, %s}}", "providers": "providers: {x: {<<: {issuer: 'https://127.0.0.1:3'}, %s}}",
		"policies": "policies: {x: {<<: {document: " + allowing("s3:PutObject") + "}, %s}}",
	}
	sections := slices.DeleteFunc(listSections(t), func(name string) bool { return name == "limits" })
	for _, scope := range fieldsIn(t, "limits: {zzzzzz: 1}") {
		sections, forms["limits "+scope] = append(sections, "limits "+scope), "limits: {"+scope+": {x: {%s}}}"
	}
	places := 0
	for _, section := range sections {
		if forms[section] == "" {
			t.Fatalf("the section %s is not checked", section)
		}
		isOfIdentities := slices.ContainsFunc(identitysetting.All, func(k *identitysetting.Kind) bool { return k.Plural == section })
		fields := fieldsIn(t, fmt.Sprintf(forms[section], "zzzzzz: 1"))
		for _, field := range fields {
			places++
			base, needsFile := strings.CutSuffix(field, "-file")
			if needsFile && (slices.Contains(fields, base) || slices.Contains(fields, base+"-env")) {
				exempt[section+" "+field] = isOfFile
			}
			if exempt[section+" "+field] != "" || isOfIdentities && field == "owner" {
				continue
			}
			v := words
			for _, name := range []string{field, section + " " + field} {
				if special, found := values[name]; found {
					v = special
				}
			}
			form := forms[section]
			if field == "retention" {
				form = "buckets: {docs: {lock: true, %s}}"
			}
			checkIsLine(t, fmt.Sprintf(form, field+": "+v.declared), fmt.Sprintf(form, field+": "+v.byHand))
		}
	}
	t.Logf("%d places in %d sections", places, len(sections))
}

func checkIsLine(t *testing.T, text, other string) {
	declare := func(text string, omits func(line) bool) (before, after map[line]string) {
		s, err := parse(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			return nil, nil
		}
		all, rest := s.declare(protocol.ID{1}, omits)
		left, _ := rest.declare(protocol.ID{1}, omits)
		return all.values, left.values
	}
	a, _ := declare(text, func(line) bool { return false })
	b, _ := declare(other, func(line) bool { return false })
	differing := slices.DeleteFunc(slices.Collect(maps.Keys(a)), func(l line) bool { return a[l] == b[l] })
	if len(differing) != 1 {
		t.Errorf("%s and %s differ in the lines %v, not in one", text, other, differing)
		return
	}
	if _, left := declare(text, func(l line) bool { return l == differing[0] }); left[differing[0]] != "" {
		t.Errorf("%s: the line %v cannot be withheld", text, differing[0])
	}
}

// entryOfEachKind returns a setup with an entry of each kind, and with what an operator then takes away.
func entryOfEachKind(t *testing.T) (declared, byHand map[string]string) {
	all := map[string]place{
		"buckets":   {"{site: {policy: " + publicPolicy("site") + "}, docs: {acl: public-read}}", "{site: {policy: none}, docs: {acl: private}}"},
		"keys":      {"{app: {id: app, secret-env: APP_SECRET_KEY, allow: 'all:docs'}}", "{app: {id: app, allow: 'read:docs'}}"},
		"cluster":   {"{pause-keys-after: 20d}", "{pause-keys-after: 7d}"},
		"webhooks":  {"{hook: {url: 'https://127.0.0.1:1', buckets: [docs, site], token-env: APP_SECRET_KEY}}", "{hook: {url: 'https://127.0.0.1:1', buckets: [docs]}}"},
		"limits":    {"{keys: {app: {requests: 100}}}", "{keys: {app: {requests: 1}}}"},
		"users":     {"{ann: {groups: [staff]}}", "{ann: {groups: []}}"},
		"groups":    {"{staff: {allow: 'all:docs'}}", "{staff: {allow: 'read:docs'}}"},
		"roles":     {"{ci: {trust: " + trusting("ann") + ", disabled: false}}", "{ci: {trust: " + trusting("ann") + ", disabled: true}}"},
		"policies":  {"{p: {document: " + allowing("s3:*") + "}}", "{p: {document: " + allowing("s3:GetObject") + "}}"},
		"providers": {"{sso: {issuer: 'https://127.0.0.1:1', audiences: [a, b]}}", "{sso: {issuer: 'https://127.0.0.1:1', audiences: [a]}}"},
	}
	declared, byHand = map[string]string{}, map[string]string{}
	for _, section := range listSections(t) {
		if all[section].declared == "" {
			t.Fatalf("the section %s is not checked", section)
		}
		declared[section], byHand[section] = all[section].declared, all[section].byHand
	}
	return declared, byHand
}

func join(sections map[string]string) (text string) {
	for name, content := range sections {
		text += name + ": " + content + "\n"
	}
	return text
}

func TestAnUnchangedSourceWidensNothing(t *testing.T) {
	for _, isUpgrade := range []bool{false, true} {
		t.Run(fmt.Sprint("upgrade=", isUpgrade), func(t *testing.T) {
			w := startWorld(t)
			declared, byHand := entryOfEachKind(t)
			if isUpgrade {
				delete(declared, "limits") // They give no access, so a first start applies them.
				w.byHand(join(declared))
			} else {
				w.start("a", join(declared))
			}
			w.byHand(join(byHand))
			for _, machine := range []string{"a", "a", "b"} {
				if changes, skipped := w.start(machine, join(declared)); changes != "" || strings.Count(skipped, "--overwrite") != len(declared)+1 {
					t.Fatalf("a start of %s has made\n%s\nand skipped\n%s", machine, changes, skipped)
				}
			}
			for _, name := range []string{"", "moved.yaml", "setup.yaml"} {
				if _, err := w.file(name, join(declared)).Apply(t.Context(), w.c); protocol.KindOf(err) != protocol.PreconditionFailed {
					t.Errorf("apply %q: %v", name, err)
				}
			}
			s := w.file("setup.yaml", join(declared))
			s.Source.Overwrites = true
			_, err := s.Apply(t.Context(), w.c)
			w.check(err)
			w.starts("a", join(declared), "")
		})
	}
}

func TestEveryKindEndsWhenItIsRemoved(t *testing.T) {
	w := startWorld(t)
	declared, _ := entryOfEachKind(t)
	const stays = "it gives no access by itself"
	ends := map[string]string{
		"buckets": "bucket site: policy: ", "keys": "key app: inactive: false -> true", "users": "user ann: disabled: false -> true",
		"groups": "group staff: disabled: false -> true", "roles": "role ci: disabled: false -> true", "providers": "provider sso: disabled: false -> true",
		"cluster": stays, "limits": stays, "policies": stays, "webhooks": stays,
	}
	keyWorks := func() bool {
		resp, _ := admin.New(w.c).KeyCan(t.Context(), &pb.KeyCanRequest{Id: "app", Action: "s3:PutObject", Bucket: "docs", Name: "a"})
		return resp.GetAllowed()
	}
	w.start("a", join(declared))
	changes, skipped := w.start("a", "cluster: "+declared["cluster"])
	for section := range declared {
		if want, isKnown := ends[section]; !isKnown || want != stays && !strings.Contains(changes, want) || skipped != "" {
			t.Errorf("without %s, a start has made\n%s\nand skipped\n%s", section, changes, skipped)
		}
	}
	if !strings.Contains(changes, "bucket docs: acl: public-read -> private") {
		t.Errorf("the ACL stays:\n%s", changes)
	}
	if keyWorks() {
		t.Error("the removed key works")
	}
	if back, skipped := w.start("a", join(declared)); strings.Count(back, "\n") != strings.Count(changes, "\n") || skipped != "" {
		t.Errorf("with all sections again, a start has made\n%s\nand skipped\n%s", back, skipped)
	}
	if !keyWorks() {
		t.Error("the key that is declared again does not work")
	}
}

func TestARemovedPermissionEnds(t *testing.T) {
	w := startWorld(t)
	groups := "groups: {staff: {allow: 'all:docs'}, guarded: {policy: " + statementFor("Deny", "s3:*", `Resource: "*"`) + "}}\n"
	w.start("a", groups+"users: {ann: {groups: [staff], attach: [readonly]}, bob: {groups: [guarded]}, eve: {allow: 'all:docs'}}")
	w.byHand("users: {eve: {allow: 'read:docs'}}")
	w.starts("a", groups+"users: {ann: {}, bob: {}, eve: {}}", "user ann: attach: readonly -> none\nuser ann: groups: staff -> none")
}

func TestASourceEndsOnlyItsOwn(t *testing.T) {
	w := startWorld(t)
	const one, two = "one: {id: one, allow: 'all:docs'}", "two: {id: two, allow: 'all:docs'}"
	const both, first = "buckets: [docs]\nkeys: {" + one + ", " + two + "}", "buckets: [docs]\nkeys: {" + one + "}"
	w.start("old", first)
	w.start("a", both)
	w.start("b", both)
	for _, name := range []string{"", "other.yaml"} {
		if r, err := w.file(name, "buckets: [other]").Apply(t.Context(), w.c); err != nil || strings.Contains(lines(r.Changes), "key") {
			t.Errorf("the file %q: %+v, %v", name, r, err)
		}
	}
	w.starts("old", first, "", "key two: inactive: false -> true: refused: a newer")
	for _, mistaken := range []string{"{}", "buckets: [docs]", "cluster: {gc-grace: 9d}", "cluster: {gc-grace: 9d}"} {
		if changes, skipped := w.start("a", mistaken); strings.Contains(changes, "key") || strings.Count(skipped, "wrong one") != 2 {
			t.Errorf("%s has made\n%s\nand skipped\n%s", mistaken, changes, skipped)
		}
	}
	w.starts("a", both, "")
	w.starts("a", first, "key two: inactive: false -> true")
	w.starts("b", both, "", "key two: inactive: true -> false")
}

func TestAChangedLineIsAppliedAlone(t *testing.T) {
	w := startWorld(t)
	const key = "keys: {app: {id: app, allow: '%s', secret-env: %s, expires: %s}}"
	w.start("a", fmt.Sprintf(key, "all:docs", "APP_SECRET_KEY", "30d"))
	w.start("b", fmt.Sprintf(key, "all:docs", "APP_SECRET_KEY", "30d"))
	w.byHand("keys: {app: {id: app, allow: 'read:docs', expires: 90d}}")
	w.starts("a", fmt.Sprintf(key, "all:docs", "OTHER_SECRET", "30d"), "key app: secret: (secret) -> (another secret)", "allow: read:docs", "expires: ")
	w.starts("a", fmt.Sprintf(key, "read:docs/a/", "OTHER_SECRET", "90d"), "key app: allow: read:docs -> read:docs/a/")
	w.starts("a", fmt.Sprintf(key, "list:docs", "OTHER_SECRET", "90d"), "key app: allow: read:docs/a/ -> list:docs")
	w.starts("b", fmt.Sprintf(key, "all:docs", "OTHER_SECRET", "30d"), "", "allow: list:docs", "expires: ")
}

func TestAChangedListGivesNothingBack(t *testing.T) {
	w := startWorld(t)
	const form = "groups: {a: {}, b: {}, c: {}}\nusers: {ann: {groups: [%s]}}\nkeys: {app: {id: app, allow: [%s]}}\n" +
		"webhooks: {hook: {url: 'https://127.0.0.1:1', buckets: [%s]}}"
	w.start("a", fmt.Sprintf(form, "a, b", "'all:one', 'all:two'", "one, two"))
	w.byHand(fmt.Sprintf(form, "a", "'all:one'", "one"))
	for range 2 {
		w.starts("a", fmt.Sprintf(form, "a, b, c", "'all:one', 'all:two', 'all:new'", "one, two, new"), "", "user ann", "key app", "webhook hook")
	}
	w.starts("a", fmt.Sprintf(form, "", "'read:one'", "one"), "user ann: groups: a -> none\nkey app: allow: all:one -> read:one")
}

func TestAFirstStartOnlyTakesAccessAway(t *testing.T) {
	w := startWorld(t)
	const form = "keys: {one: {id: one, allow: '%s'}, two: {id: two, allow: '%s'}}"
	w.byHand(fmt.Sprintf(form, "all:docs", "read:docs"))
	w.starts("a", fmt.Sprintf(form, "read:docs", "all:docs"), "key one: allow: all:docs -> read:docs", "key two: allow")
	w.starts("late", fmt.Sprintf(form, "all:docs", "read:docs"), "", "key one: allow")

	w.starts("a", "keys: {one: {id: one, allow: 'read:docs'}}", "key two: inactive: false -> true")
	w.starts("later", fmt.Sprintf(form, "read:docs", "read:docs"), "", "key two: inactive: true -> false")
}

func TestTheLossOfTheOnlyKeyIsReported(t *testing.T) {
	w := startWorld(t)
	w.start("a", "keys: {app: {id: app, allow: 'all:docs'}}")
	for range 2 {
		w.starts("a", "keys: {}", "", "key app: inactive: false -> true: refused")
	}
}

func TestAFileInANewFolder(t *testing.T) {
	w := startWorld(t)
	applyCopy := func(text string) Result {
		path := filepath.Join(t.TempDir(), "setup.yaml")
		w.check(os.WriteFile(path, []byte(text), 0o600))
		s, err := ReadFile(path, lookUp)
		w.check(err)
		r, err := s.Apply(t.Context(), w.c)
		w.check(err)
		return r
	}
	applyCopy("users: {ann: {}, bob: {}}")
	if r := applyCopy("users: {ann: {}}"); len(r.Changes) > 0 || !strings.Contains(fmt.Sprint(r.Warnings), "user bob") {
		t.Errorf("without a name: %+v", r)
	}
	applyCopy("{source: ci, users: {eve: {}, joe: {}}}")
	if r := applyCopy("{source: ci, users: {eve: {}}}"); lines(r.Changes) != "user joe: disabled: false -> true" || len(r.Warnings) > 0 {
		t.Errorf("with a name: %+v", r)
	}
}

func TestTheMemoryDependsOnNoSecret(t *testing.T) {
	w := startWorld(t)
	const form = "keys: {app: {id: app, allow: 'all:docs', secret-env: %s}}\nwebhooks: {hook: {url: 'https://127.0.0.1:1', token-env: %[1]s}}\n" +
		"providers: {sso: {issuer: 'https://127.0.0.1:1', client-id: console, client-secret-env: %[1]s}}"
	startWith := func(variable string) (changes, stored string) {
		changes, _ = w.start("a", fmt.Sprintf(form, variable))
		for o, err := range w.c.List(t.Context(), protocol.GatewayBucket, client.WithPrefix(memoryPrefix)) {
			w.check(err)
			stored += fmt.Sprintln(o.Name, o.UserMetadata)
		}
		return changes, stored
	}
	_, before := startWith("APP_SECRET_KEY")
	if changes, after := startWith("OTHER_SECRET"); strings.Count(changes, "(another ") != 3 || before == "" || after != before {
		t.Errorf("other secrets have made\n%s\nand turned\n%s\ninto\n%s", changes, before, after)
	}
}
