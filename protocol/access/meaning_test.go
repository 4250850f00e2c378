package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// statement writes one from words, as in "Allow Action=GetObject,ListBucket Resource=books/*". What is left of text
// after a brace is its Condition.
func statement(text string) string {
	text, condition, _ := strings.Cut(text, "{")
	words := strings.Fields(text)
	out := fmt.Sprintf(`{"Effect":%q`, words[0])
	for _, word := range words[1:] {
		field, list, _ := strings.Cut(word, "=")
		prefix := map[string]string{"Action": actionPrefix, "Resource": resourcePrefix}[strings.TrimPrefix(field, "Not")]
		out += fmt.Sprintf(`,%q:["%s"]`, field, prefix+strings.ReplaceAll(list, ",", `","`+prefix))
	}
	if condition != "" {
		out += `,"Condition":{` + condition
	}
	return strings.Replace(out, `"Principal":["*"]`, `"Principal":"*"`, 1) + "}"
}

func policyOf(statements ...string) []byte {
	for i, text := range statements {
		statements[i] = statement(text)
	}
	return []byte(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}

func mustParse(t *testing.T, text []byte) *Policy {
	t.Helper()
	p, err := ParseKeyPolicy(text)
	if strings.Contains(string(text), `"Principal"`) {
		p, err = ParseBucketPolicy(text, "books")
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

func TestAnonymousHasIAMsValues(t *testing.T) {
	get := Request{Action: GetObject, Bucket: "books", Name: "a"}
	for _, key := range []string{"aws:userid", "aws:PrincipalAccount"} {
		condition := `{"StringEquals":{"` + key + `":"anonymous"}}`
		b := &Bucket{Owner: "o", Policy: mustParse(t, policyOf("Allow Principal=* Action=GetObject Resource=books/*", "Deny Principal=* Action=GetObject Resource=books/* "+condition))}
		if Decide(&Principal{}, get, b, nil).Allowed || !Decide(&Principal{Key: "k", Owner: "p"}, get, b, nil).Allowed {
			t.Errorf("a Deny of the %s anonymous does not keep out exactly the unsigned requests", key)
		}
		if !mustParse(t, policyOf("Allow Principal=* Action=GetObject Resource=books/* "+condition)).IsPublic() {
			t.Errorf("an Allow for the %s anonymous does not count as public", key)
		}
	}
}

func TestConditionsMeanWhatTheySay(t *testing.T) {
	put, list := Request{Action: PutObject, Bucket: "books", Name: "a"}, Request{Action: ListBucket, Bucket: "books"}
	// Amazon's policy for conditional writes.
	conditional := []string{
		`Allow Action=PutObject Resource=books/* {"Null":{"s3:if-none-match":"false"}}`,
		`Allow Action=PutObject Resource=books/* {"Bool":{"s3:ObjectCreationOperation":"false"}}`,
	}
	const all = "Allow Action=* Resource=*"
	for _, c := range []struct {
		statements []string
		q          Request
		facts      Facts
		want       bool
	}{
		{conditional, put, nil, false},
		{conditional, put, Facts{{KeyIfNoneMatch, "*"}}, true},
		{conditional, put, Facts{{KeyCreatesObject, "false"}}, true},
		{[]string{all, `Deny Action=ListBucket Resource=books {"Null":{"s3:prefix":"true"}}`}, list, nil, false},
		{[]string{all, `Deny Action=ListBucket Resource=books {"Null":{"s3:prefix":"true"}}`}, Request{Action: ListBucket, Bucket: "books", Name: "a/"}, nil, true},
		{[]string{all, `Deny Action=ListBucket Resource=books {"StringLikeIfExists":{"s3:prefix":"secret/*"}}`}, list, nil, false},
		{[]string{`Allow Action=ListBucket Resource=books {"StringLikeIfExists":{"s3:prefix":"open/*"}}`}, list, nil, false},
		{[]string{all, `Deny Action=* Resource=* {"Bool":{"aws:SecureTransport":"false","aws:PrincipalIsAWSService":"false"}}`}, put, Facts{{KeySecureTransport, "false"}}, false},
		{[]string{`Allow Action=* Resource=* {"StringEquals":{"s3:ResourceAccount":"o"}}`}, put, nil, true},
		{[]string{`Allow Action=* Resource=* {"StringEquals":{"aws:ResourceAccount":"other"}}`}, put, nil, false},
		{[]string{"Allow NotAction=Get* Resource=*"}, Request{Action: ReadPast, Bucket: "books", Name: "a"}, nil, false},
		{[]string{"Allow NotAction=ListBucket Resource=*"}, Request{Action: ListPast, Bucket: "books"}, nil, false},
		{[]string{"Allow NotAction=DeleteObjectVersion Resource=*"}, Request{Action: DeleteSnapshot, Bucket: "books"}, nil, false},
		{[]string{"Allow NotAction=Put* Resource=*"}, Request{Action: ReadPast, Bucket: "books", Name: "a"}, nil, true},
	} {
		p := &Principal{Key: "k", Owner: "o", Policy: mustParse(t, policyOf(slices.Clone(c.statements)...)), Facts: c.facts}
		if d := Decide(p, c.q, &Bucket{Owner: "o"}, nil); d.Allowed != c.want || p.Policy.Check() != nil {
			t.Errorf("%q, %s with %v: %s; %v", c.statements, c.q.Action, c.facts, d, p.Policy.Check())
		}
	}
}

// TestMistakesAreNotStored: each of these is read, because a release may have stored it.
func TestMistakesAreNotStored(t *testing.T) {
	for text, want := range map[string]string{
		`Deny Action=* Resource=* {"StringEquals":{"aws:SourceIp":"192.0.2.0/24"}}`:                   "use IpAddress",
		`Deny Action=* Resource=* {"StringEquals":{"aws:SecureTransport":"False"}}`:                   "true, false",
		`Deny Action=* Resource=* {"StringEquals":{"s3:object-lock-mode":"governance"}}`:              "GOVERNANCE",
		`Deny Action=* Resource=* {"StringEquals":{"aws:PrincipalType":"anonymous"}}`:                 "Anonymous",
		`Deny Action=* Resource=* {"NumericGreaterThan":{"s3:prefix":"5"}}`:                           "not a number",
		`Deny Action=* Resource=* {"Bool":{"s3:x-amz-server-side-encryption":"false"}}`:               "Null asks",
		`Deny Action=GetObject Resource=books/* {"StringLike":{"s3:prefix":"secret/*"}}`:              "only listings",
		`Deny Action=ListBucket Resource=books {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`:       "about objects",
		`Deny Action=DeleteObject Resource=books`:                                                     "add /*",
		`Deny Principal=* Action=DeleteBucket Resource=books/*`:                                       "without /*",
		`Deny Action=ListBucket Resource=books/secret/*`:                                              "without /*",
		`Deny Action=DeleteBucket Resource=books/*`:                                                   "",
		`Deny Action=* Resource=* {"StringEqualsIgnoreCase":{"s3:object-lock-mode":"governance"}}`:    "",
		`Deny Action=* Resource=* {"StringLike":{"aws:SourceIp":"192.0.2.*","s3:authType":"REST-*"}}`: "",
	} {
		err := mustParse(t, policyOf(text)).Check()
		if want == "" && err != nil || want != "" && (protocol.KindOf(err) != protocol.MalformedPolicy || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "statement 1")) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestTranslationDecidesAsMinIO has what a MinIO server has allowed with each policy, in a bucket with versioning.
func TestTranslationDecidesAsMinIO(t *testing.T) {
	requests := []struct {
		name   string
		action Action
		id     string
	}{
		{"list", ListBucket, ""},
		{"listv", ListBucketVersions, ""},
		{"loc", GetBucketLocation, ""},
		{"get", GetObject, ""},
		{"getv", GetObject, "v"},
		{"tag", GetObjectTagging, ""},
		{"tagv", GetObjectTagging, "v"},
		{"puttagv", PutObjectTagging, "v"},
		{"delv", DeleteObject, "v"},
		{"del", DeleteObject, ""},
	}
	for _, c := range []struct {
		statements []string
		differs    bool
		allowed    string
	}{
		{[]string{"Allow Action=* Resource=books/*"}, true, "list listv loc get getv tag tagv puttagv delv del"},
		{[]string{"Allow Action=GetObject,DeleteObject,GetObjectTagging,PutObjectTagging,ListBucket Resource=books/*"}, true, "list listv get getv tag tagv puttagv delv del"},
		{[]string{"Allow Action=GetObjectVersion,ListBucketVersions Resource=books/*"}, true, "listv get getv"},
		{[]string{"Allow Action=* Resource=books/a*"}, false, "get getv tag tagv puttagv delv del"},
		{[]string{"Allow Action=* Resource=books"}, false, "list listv loc"},
		{[]string{"Allow Action=* Resource=books/*", "Allow Action=* Resource=books"}, false, "list listv loc get getv tag tagv puttagv delv del"},
		{[]string{"Allow Action=* Resource=*", "Deny Action=ListBucket,ListBucketVersions Resource=books/*"}, true, "loc get getv tag tagv puttagv delv del"},
		{[]string{"Allow Action=* Resource=*", "Deny Action=DeleteObjectVersion,GetObjectVersion,ListBucketVersions Resource=books,books/*"}, true, "list loc tag tagv puttagv del"},
		{[]string{"Allow NotAction=GetObject,DeleteObject Resource=*"}, true, "list listv loc tag tagv puttagv"},
		{[]string{"Allow Action=* NotResource=books/*"}, true, ""},
	} {
		text := policyOf(slices.Clone(c.statements)...)
		translated, err := JoinKeyPolicies([][]byte{text}, true)
		if err != nil {
			t.Fatal(err)
		}
		p := &Principal{Key: "k", Owner: "o", Policy: mustParse(t, translated)}
		var allowed []string
		for _, r := range requests {
			if Decide(p, Request{Action: r.action, Bucket: "books", Name: "a", VersionID: r.id}, &Bucket{Owner: "o", IsVersioned: true}, nil).Allowed {
				allowed = append(allowed, r.name)
			}
		}
		if got := strings.Join(allowed, " "); got != c.allowed {
			t.Errorf("%q allows %q, and in MinIO %q:\n%s", c.statements, got, c.allowed, translated)
		}
		warns := func(p *Policy) bool { return strings.Contains(fmt.Sprint(p.Warnings()), "MinIO") }
		if before := mustParse(t, text); warns(before) != c.differs || warns(p.Policy) {
			t.Errorf("%q has the warnings %q, and its translation %q", c.statements, before.Warnings(), p.Policy.Warnings())
		}
	}
	if _, err := JoinKeyPolicies([][]byte{policyOf("Allow Action=* Resource=*-logs/*")}, true); protocol.KindOf(err) != protocol.MalformedPolicy {
		t.Errorf("the resource *-logs would match objects of all buckets: %v", err)
	}
}

func TestWarningOfPower(t *testing.T) {
	for want, statements := range map[string][]string{
		"s3:DeleteObjectVersion, s3:BypassGovernanceRetention, which": {"Allow Action=* Resource=*"},
		"allows s3:DeleteObjectVersion, which":                        {"Allow Action=* Resource=*", "Deny Action=Bypass* Resource=*"},
		"":                                                            {"Allow Action=DeleteObjectVersion,BypassGovernanceRetention Resource=*"},
	} {
		if got := strings.Join(mustParse(t, policyOf(statements...)).Warnings(), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q", statements, got)
		}
	}
}

func TestPoliciesOfMcAreJoined(t *testing.T) {
	info := `{"PolicyName":"p","Policy":` + string(policyOf("Allow Action=* Resource=*")) + `,"CreateDate":"2026-01-01T00:00:00Z"}`
	asJSON := `{"status":"success","policy":"p","policyInfo":{"PolicyName":"p","Policy":` + string(policyOf(`Deny Action=DeleteObject Resource=* {"Bool":{"aws:ViaAWSService":false}}`)) + `},"isGroup":false}`
	joined, err := JoinKeyPolicies([][]byte{[]byte(asJSON), []byte(info)}, false)
	if err != nil {
		t.Fatal(err)
	}
	for text, deletes := range map[string]bool{info: true, string(joined): false} {
		p := &Principal{Key: "k", Owner: "o", Policy: mustParse(t, []byte(text))}
		for action, want := range map[Action]bool{PutObject: true, DeleteObject: deletes} {
			if d := Decide(p, Request{Action: action, Bucket: "books", Name: "a"}, &Bucket{Owner: "o"}, nil); d.Allowed != want {
				t.Errorf("%s, %s: %s", text, action, d)
			}
		}
	}
}
