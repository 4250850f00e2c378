package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
)

// shortPolicy expands statements of the form EFFECT ACTION [!]RESOURCE [CONDITION].
func shortPolicy(principal string, statements ...string) []byte {
	var all []string
	for _, s := range statements {
		f := strings.Fields(s + " {}")
		field := "Resource"
		if f[2][0] == '!' {
			field, f[2] = "NotResource", f[2][1:]
		}
		all = append(all, fmt.Sprintf(`{%s"Effect":%q,"Action":"s3:%s",%q:"arn:aws:s3:::%s","Condition":%s}`, principal, f[0], f[1], field, f[2], f[3]))
	}
	return []byte(`{"Statement":[` + strings.Join(all, ",") + `]}`)
}

func shortRights(t *testing.T, statements ...string) Rights {
	t.Helper()
	p, err := ParseKeyPolicy(shortPolicy("", statements...))
	if err != nil {
		t.Fatal(err)
	}
	return Rights{Policies: []NamedPolicy{{Policy: p}}}
}

func annWith(r Rights) *Principal {
	return &Principal{Key: "key", Owner: "o", Actor: &Actor{User: "ann", ID: "id", Rights: []Rights{r}}}
}

func forkOfDocs(t *testing.T, statements ...string) *Fork {
	t.Helper()
	f := &Fork{Source: "docs", Target: "ann-docs", SourceRules: &Bucket{Owner: "o"}, TargetRules: &Bucket{Owner: "o"}}
	text := shortPolicy(`"Principal":"*",`, statements...)
	carried, err := f.Policy(text)
	if err == nil {
		f.SourceRules.Policy, err = ParseBucketPolicy(text, f.Source)
	}
	if err == nil && carried != nil {
		f.TargetRules.Policy, err = ParseBucketPolicy(carried, f.Target)
	}
	if err != nil {
		t.Fatalf("%q becomes %s: %v", statements, carried, err)
	}
	return f
}

const withoutTLS = `{"Bool":{"aws:SecureTransport":"false"}}`

func TestWhomAForkOpensTo(t *testing.T) {
	f := forkOfDocs(t, "Deny * * "+withoutTLS, "Deny GetObject docs/hr/*", "Allow GetObject docs/pub/*")
	for rights, want := range map[string]bool{
		"Allow * *":                              false,
		"Allow * other/*":                        false,
		"Allow PutObject ann-docs/*":             false,
		"Allow GetObject */${aws:username}/*":    false,
		"Allow GetObject ann-docs/pub/*":         false,
		"Allow * *;Deny * */secret/*":            false,
		"Allow * *;Deny * *docs*":                false,
		"Allow * *;Deny DeleteObject docs/*":     false,
		"Allow * *;Deny GetObject docs/secret/*": true,
		"Allow * *;Deny ListBucket docs":         true,
		"Allow * !docs/*":                        true,
		"Allow * ${aws:username}-*":              true,
		"Allow * ${jwt:team}-docs/*":             true,
	} {
		if got := f.Opens(annWith(shortRights(t, strings.Split(rights, ";")...))); got != want {
			t.Errorf("%s: %t", rights, got)
		}
	}
	if f.OfPast = true; !f.Opens(annWith(shortRights(t, "Allow * *", "Deny ReadPast *"))) || f.Opens(annWith(shortRights(t, "Allow GetObject *"))) {
		t.Error("a fork of the past must count a Deny of the past, and nothing else")
	}
}

// TestComparisonsAgreeWithDecisions checks Fork.Policy, Fork.Opens and Rights.Includes against Decide.
func TestComparisonsAgreeWithDecisions(t *testing.T) {
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices string) string {
		list := strings.Split(choices, " ")
		return list[random.IntN(len(list))]
	}
	draw := func(places string) (statements []string) {
		for range 1 + random.IntN(3) {
			statements = append(statements, pick("Allow Allow Deny")+" "+pick("* GetObject ListBucket")+" "+pick("   !")+pick(places)+" "+pick("  "+withoutTLS))
		}
		return statements
	}
	const inSource = "* docs docs/* d*s docs?hr* */hr/* docs/hr/* docs/${aws:username}/* docs/${*} *s/?r/a"
	const anywhere = inSource + " * ann-docs ann-docs/hr/* ${aws:username}-*"
	for range 1000 {
		ofBucket, own, other := draw(inSource), draw(anywhere), draw(anywhere)
		f, rights, otherRights := forkOfDocs(t, ofBucket...), shortRights(t, own...), shortRights(t, other...)
		p := annWith(rights)
		switch f.SourceRules.Owner = pick("o o eve"); random.IntN(3) {
		case 0:
			p.Actor.Limits = []Rights{otherRights}
		case 1:
			p.Actor, p.Policy = nil, rights.Policies[0].Policy
		}
		opens, includes := f.Opens(p), rights.Includes(otherRights)
		for i, names := 0, strings.Fields("a hr/a x/hr/a ann/a news *"); i < 4*len(names); i++ {
			q := Request{Action: []Action{GetObject, ListBucket}[i%2], Bucket: f.Source, Name: names[i/4], Facts: Facts{{KeySecureTransport, strconv.FormatBool(i&2 == 0)}}}
			inFork := q
			inFork.Bucket = f.Target
			if !opens && Decide(p, inFork, f.TargetRules, nil).Allowed && !Decide(p, q, f.SourceRules, nil).Allowed {
				t.Fatalf("%q with %q and %q opens %v", ofBucket, own, other, q)
			}
			if includes && Decide(annWith(otherRights), q, f.SourceRules, nil).Allowed && !Decide(annWith(rights), q, f.SourceRules, nil).Allowed {
				t.Fatalf("%q lacks %v of %q", own, q, other)
			}
			q.UnlessDenied, inFork.UnlessDenied = true, true
			if nobody := annWith(Rights{}); Decide(nobody, inFork, f.TargetRules, nil).Allowed != Decide(nobody, q, f.SourceRules, nil).Allowed {
				t.Fatalf("the fork of %q decides %v differently", ofBucket, q)
			}
		}
		if !shortRights(t, append(own, "Allow * "+pick(anywhere))...).Includes(rights) || !rights.Includes(rights.Denials()) {
			t.Fatalf("one more Allow takes something from %q", own)
		}
	}
}

func TestFolders(t *testing.T) {
	r := shortRights(t, `Allow ListBucket docs {"StringLike":{"s3:prefix":"home/${aws:username}/*"}}`, "Allow PutObject d*s/inbox/*", "Allow * other/a/*", "Deny * docs/old/*")
	r.Grants = Grants{{Verbs: All, Bucket: "docs", Prefix: "team/"}, {Verbs: Write, Bucket: "docs", Prefix: "old/"}}
	got := annWith(r).Folders("docs", forkOfDocs(t, "Allow PutObject docs/drop/*").SourceRules)
	if want := []string{"drop/", "home/ann/", "inbox/", "team/"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
