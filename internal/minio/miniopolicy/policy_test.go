package miniopolicy

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/access"
)

// source returns a policy. Each statement is EFFECT ACTIONS RESOURCES [CONDITION], with commas in the lists, and ! for Not.
func source(statements ...string) string {
	d := document{Version: "2012-10-17"}
	for _, text := range statements {
		f := strings.SplitN(text, " ", 4)
		list := func(text, prefix string) (plain, not texts) {
			text, negated := strings.CutPrefix(text, "!")
			for item := range strings.SplitSeq(text, ",") {
				if prefix == "s3:" && strings.Contains(item, ":") {
					prefix = ""
				}
				plain = append(plain, prefix+item)
			}
			if negated {
				return nil, plain
			}
			return plain, nil
		}
		s := statement{Effect: f[0]}
		s.Action, s.NotAction = list(f[1], "s3:")
		s.Resource, s.NotResource = list(f[2], resourcePrefix)
		if len(f) == 4 {
			if err := json.Unmarshal([]byte(f[3]), &s.Condition); err != nil {
				panic(err)
			}
		}
		d.Statement = append(d.Statement, s)
	}
	text, _ := json.Marshal(d)
	return string(text)
}

// allows decides a request of the user ann: ACTION BUCKET[/NAME] [KEY=VALUE]... The key tag is one of the object.
func (t *Translation) allows(request string) bool {
	f := strings.Fields(request)
	q, o := access.Request{Action: access.FindAction(f[0])}, &access.Object{}
	q.Bucket, q.Name, _ = strings.Cut(f[1], "/")
	for _, fact := range f[2:] {
		if key, value, _ := strings.Cut(fact, "="); key == "tag" {
			o.Tags = append(o.Tags, access.Fact{Key: "a", Value: value})
		} else {
			q.Facts = append(q.Facts, access.Fact{Key: key, Value: value})
		}
	}
	return access.Decide(t.holder(), q, &access.Bucket{Owner: "o"}, o).Allowed
}

func (t *Translation) holder() *access.Principal {
	return &access.Principal{Key: "key", Owner: "o", Actor: &access.Actor{User: "ann", ID: "id", Rights: []access.Rights{{Of: "ann", Policies: []access.NamedPolicy{{Policy: t.Policy}}}}}}
}

func TestTranslationsOpenNoRole(t *testing.T) {
	trust, err := access.ParseTrustPolicy([]byte(`{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::o:root"}}}`))
	noError(t, err)
	for _, policy := range []string{"Allow * !b/d/*", "Allow * !b/*", "Allow s*:* !b/*", "Allow !GetObject !b/*", "Allow *:* *", "Allow * b/d/*"} {
		got, err := Translate([]byte(source(policy)), "", false)
		noError(t, err)
		if access.DecideAssume(got.holder(), &access.Role{Owner: "o", Path: "/", Name: "r", Trust: trust}, nil).Allowed {
			t.Errorf("%s opens a role by\n%s", policy, got.Text)
		}
	}
	got, err := Translate([]byte(source("Allow * *", "Deny sts:AssumeRole *")), "", false)
	noError(t, err)
	if access.DecideAssume(got.holder(), nil, nil).Allowed || !got.allows("GetObject b/x") {
		t.Errorf("a Deny of temporary credentials becomes\n%s", got.Text)
	}
}

func TestBucketsAreHiddenAsInMinIO(t *testing.T) {
	for condition, want := range map[string]bool{
		`{"StringLike":{"s3:prefix":"${aws:username}/*"}}`:               true,
		`{"StringEquals":{"s3:prefix":["","home/"],"s3:delimiter":"/"}}`: false,
		`{"StringNotLike":{"s3:prefix":"secret/*"}}`:                     false,
		`{"NumericLessThan":{"s3:max-keys":10}}`:                         true,
		`{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`:                  false,
	} {
		got, err := Translate([]byte(source("Allow ListBucket b "+condition)), "", false)
		noError(t, err)
		if hidesBuckets(got) != want {
			t.Errorf("%s does not hide the buckets as %t", condition, want)
		}
	}
}

func TestTranslatedDecisions(t *testing.T) {
	const all, tag, keys = "Allow * *", access.KeyRequestTag + "a", requestTagKeys
	for _, c := range []struct{ policy, yes, no, remark string }{
		{"Allow ListBucket b/*", "ListBucket b;ListBucketVersions b;HeadBucket b", "ListBucket bb", ""},
		{"Allow * *-logs/*", "ListBucket a-logs;GetObject a-logs/x", "GetObject other/a-logs;GetObjectAcl other/a-logs/x", "warning: ACLs"},
		{"Allow ListBucket *-logs", "", "ListBucket a-logs", "warning: no effect"},
		{"Allow * b/ann/*", "DeleteObjectVersion b/ann/x", "PutObjectAcl b/ann/x;ListBucket b", ""},
		{"Allow DeleteObjectVersion,GetObjectVersionTagging,GetObjectAttributes *", "", "DeleteObjectVersion b/x;GetObjectVersionTagging b/x;GetObjectAttributes b/x", ""},
		{"Allow List* *", "ListBucket b", "ListPast b;ListSnapshots b", ""},
		{"Allow * b,b/ann/*;Allow * c/*", "ListBucket b;DeleteSnapshot c", "DeleteSnapshot b", ""},
		{"Allow GetBucketPolicy b", "GetObjectAcl b/x;GetBucketAcl b", "GetObject b/x", ""},
		{all + ";Deny GetObjectVersion b/*", "GetObject c/x", "GetObject b/x", ""},
		{all + ";Deny DeleteObjectVersion *", "DeleteObject b/x", "DeleteObjectVersion b/x", ""},
		{all + ";Deny Delete* *", "CreateSnapshot b", "DeleteSnapshot b", ""},
		{all + ";Deny DeleteObject b/keep/*", "DeleteSnapshot c", "DeleteSnapshot b", ""},
		{all + ";Deny DeleteObjectVersion */keep/*", "", "DeleteSnapshot b", ""},
		{all + ";Deny DeleteObject !tmp/*,b/tmp/*", "DeleteSnapshot tmp", "DeleteSnapshot b;DeleteSnapshot c", ""},
		{all + ";Deny Put* *", "", "CreateSnapshot b", ""},
		{all + ";Deny !Get*,List* *", "GetObject b/x", "CreateSnapshot b;DeleteSnapshot b;ReadPast b/x", ""},
		{all + ";Deny PutObject b/d", "PutObject b/d/x", "PutObject b/d;PutObject b/d/", ""},
		{all + ";Deny ListBucket b", "", "ListBucketVersions b", "warning: listing versions"},
		{all + ";Deny ListAllMyBuckets *", "", "ListAllMyBuckets /", "warning: list of buckets"},
		{"Allow * !b/*", "ListBucket c", "ListBucket b;GetObject b/x", ""},
		{"Allow !PutObject *", "GetObject b/x", "PutObject b/x;ReadPast b/x", ""},
		{"Allow admin:* *;Deny admin:CreateUser *", "", "GetObject b/x", "problem: admin:"},
		{"Allow GetObject b/${aws:userid}/*", "GetObject b/ann/x", "GetObject b/id/x", ""},
		{"Allow GetObject b/${ldap:user}/*,c/*", "GetObject c/x", "GetObject b/ann/x", "problem: ${ldap:user}"},
		{all + ";Deny GetObject b/${ldap:user}/*", "GetObject b/x", "GetObject b/bob/x", "problem: any text"},
		{"Allow GetObject !b/${ldap:user}/*", "GetObject b/x", "GetObject b/bob/x", "problem: any text"},
		{`Allow GetObject * {"DateLessThan":{"aws:CurrentTime":"2040-01-01T00:00:00Z"}}`, "", "GetObject b/x", "problem: date or time"},
		{all + `;Deny GetObject * {"StringEquals":{"aws:groups":"a"},"Bool":{"aws:SecureTransport":false}}`, "GetObject b/x", "GetObject b/x aws:SecureTransport=false", "problem: without its condition"},
		{`Allow * * {"StringLike":{"s3:prefix":"a*"}}`, "ListBucket b/ab", "GetObject b/ab;ListBucket b/c", ""},
		{`Allow * b/d/* {"StringNotLike":{"s3:prefix":"a*"}}`, "GetObject b/d/x", "", ""},
		{`Allow ListBucket b {"NumericNotEquals":{"s3:max-keys":5}}`, "ListBucket b s3:max-keys=4", "ListBucket b", ""},
		{`Allow GetObject * {"Null":{"aws:Referer":true}}`, "", "GetObject b/x", "warning: no effect"},
		{`Allow GetObject * {"ForAllValues:StringEquals":{"aws:Referer":"r"}}`, "GetObject b/x aws:Referer=r", "GetObject b/x", ""},
		{all + `;Deny GetObject * {"StringLike":{"aws:Referer":"*"}}`, "", "GetObject b/x", ""},
		{`Allow GetObject * {"StringNotEquals":{"aws:UserAgent":""}}`, "GetObject b/x aws:UserAgent=u", "GetObject b/x", ""},
		{`Allow PutObject * {"ForAllValues:StringNotEquals":{"` + keys + `":"a"}}`, "PutObject b/x " + keys + "=a " + keys + "=b", "PutObject b/x", "warning: a copy inherits"},
		{`Allow PutObject * {"ForAnyValue:StringNotEquals":{"` + keys + `":"a"}}`, "PutObject b/x", "PutObject b/x " + keys + "=a " + keys + "=b", "warning: a copy inherits"},
		{`Allow * * {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`, "GetObject b/x tag=b;PutObject b/x s3:RequestObjectTag/a=b", "DeleteObject b/x tag=b;PutObject b/x tag=b", "warning: when it is copied"},
		{`Allow PutObjectTagging * {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`, "PutObjectTagging b/x tag=b " + tag + "=b", "PutObjectTagging b/x tag=b " + tag + "=c;PutObjectTagging b/x tag=c " + tag + "=b", "warning: old and the new"},
		{all + `;Deny PutObjectTagging * {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`, "PutObjectTagging b/x tag=c " + tag + "=c", "PutObjectTagging b/x tag=b " + tag + "=c;PutObjectTagging b/x tag=c " + tag + "=b", "warning: old and the new"},
		{all + `;Deny GetObjectTagging * {"StringEquals":{"` + tag + `":"b"}}`, "GetObjectTagging b/x tag=c", "GetObjectTagging b/x tag=b", ""},
		{`Allow * * {"ForAllValues:StringEquals":{"` + keys + `":"c"}}`, "PutObject b/x", "GetObject b/x tag=b", "problem: allows less about reading"},
		{all + `;Deny * * {"StringEquals":{"` + keys + `":"a"}}`, "PutObject b/x", "GetObject b/x tag=b", "problem: allows less about reading"},
		{`Allow PutObjectLegalHold * {"StringEquals":{"s3:object-lock-legal-hold":"OFF"}}`, "", "PutObjectLegalHold b/x s3:object-lock-legal-hold=OFF", "warning: no effect"},
		{`Allow GetObject * {"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`, "GetObject b/x aws:SourceIp=192.0.2.1", "GetObject b/x", "warning: --trusted-proxies"},
		{all + `;Deny DeleteObject * {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`, "DeleteObject b/x", "DeleteObject b/x tag=b", "warning: reads the tags"},
		{all + `;Deny PutObject * {"StringLike":{"s3:x-amz-copy-source":"/c/*"}}`, "PutObject b/x", "PutObject b/x s3:x-amz-copy-source=c/x", "warning: as it was sent"},
		{`Allow GetObject * {"BinaryEquals":{"aws:username":"YW5u"}}`, "GetObject b/x", "", ""},
	} {
		got, err := Translate([]byte(source(strings.Split(c.policy, ";")...)), "", true)
		if err != nil {
			t.Errorf("%s: %v", c.policy, err)
			continue
		}
		for want, requests := range map[bool]string{true: c.yes, false: c.no} {
			for request := range strings.SplitSeq(requests, ";") {
				if request != "" && got.allows(request) != want {
					t.Errorf("%s: %s is not decided as %t by\n%s", c.policy, request, want, got.Text)
				}
			}
		}
		kind, part, _ := strings.Cut(c.remark, ": ")
		isNamed := func(r Remark) bool { return r.Warning == (kind == "warning") && strings.Contains(r.Text, part) }
		if c.remark == "" && got.Remarks != nil || c.remark != "" && !slices.ContainsFunc(got.Remarks, isNamed) {
			t.Errorf("%s has the remarks %v; want %q", c.policy, got.Remarks, c.remark)
		}
	}
}

func TestWiderAccessHasToBeAccepted(t *testing.T) {
	for policy, request := range map[string]string{
		"Allow GetObject b/?":                                                          "GetObject b/é",
		"Allow * *;Deny GetObject b/??":                                                "GetObject b/é",
		`Allow ListBucket b {"StringLike":{"s3:prefix":"?"}}`:                          "ListBucket b/é",
		`Allow GetObject * {"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`:            "GetObject b/x tag=b",
		`Allow * *;Deny PutObject * {"StringNotEquals":{"s3:RequestObjectTag/a":"b"}}`: "PutObject b/x s3:RequestObjectTag/a=b",
		`Allow * *;Deny PutObject * {"StringEquals":{"s3:versionid":"v"}}`:             "PutObject b/x",
	} {
		for _, accepts := range []bool{false, true} {
			got, err := Translate([]byte(source(strings.Split(policy, ";")...)), "", accepts)
			noError(t, err)
			namesFlag := slices.ContainsFunc(got.Remarks, func(r Remark) bool { return !r.Warning && strings.Contains(r.Text, orAccept) })
			if got.allows(request) != accepts || namesFlag == accepts {
				t.Errorf("%s, accepted: %t, has the remarks %v and becomes\n%s", policy, accepts, got.Remarks, got.Text)
			}
		}
	}
}

func TestTranslationsStayReadable(t *testing.T) {
	for policy, want := range map[string]string{
		"Allow * b/*":                    "Allow * b,b/*",
		"Allow * *":                      "Allow * *",
		"Allow * b/d/*":                  "Allow !*Acl b/d/*",
		"Allow PutObject,ListBucket b/*": "Allow ListBucket,ListBucketVersions,PutObject b,b/*",
		"Deny Delete* team-*":            "Deny DeleteBucket,DeleteBucketPolicy,DeleteObject,DeleteObjectTagging,DeleteObjectVersion,DeleteObjectVersionTagging,DeleteSnapshot,PutBucketCORS team-*",
	} {
		got, err := Translate([]byte(source(policy)), "", false)
		noError(t, err)
		d, err := parseDocument([]byte(source(want)))
		noError(t, err)
		if got.Text != render(d.Statement...) {
			t.Errorf("%s becomes\n%s", policy, got.Text)
		}
	}
}

// modelAllows is what MinIO was seen to do, in its own terms and without conditions.
func modelAllows(d document, request string) bool {
	matches := func(pattern, text string) bool {
		return regexp.MustCompile("^" + strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern)) + "$").MatchString(text)
	}
	action, resource, _ := strings.Cut(request, " ")
	if !strings.Contains(resource, "/") {
		resource += "/"
	}
	says := func(effect, action string) bool {
		return slices.ContainsFunc(d.Statement, func(s statement) bool {
			hasAction := slices.ContainsFunc(slices.Concat(s.Action, s.NotAction), func(a string) bool {
				return matches(a, "s3:"+action) || a == "s3:GetObjectVersion" && action == "GetObject"
			})
			hasResource := slices.ContainsFunc(slices.Concat(s.Resource, s.NotResource), func(r string) bool {
				r = strings.ReplaceAll(strings.TrimPrefix(r, resourcePrefix), "${aws:username}", "ann")
				return matches(r, resource) || r == strings.TrimSuffix(resource, "/")
			})
			return s.Effect == effect && hasAction == (s.NotAction == nil) && hasResource == (s.NotResource == nil)
		})
	}
	may := func(action string) bool { return says(allow, action) && !says(deny, action) }
	switch action {
	case "GetObjectVersion":
		return may("GetObject")
	case "GetObjectVersionTagging":
		return may("GetObjectTagging")
	case "DeleteObjectVersion":
		return may("DeleteObject") && !says(deny, action)
	case "ListBucketVersions":
		return may(action) || may("ListBucket")
	case "HeadBucket":
		return may("ListBucket")
	case "PutObjectAcl":
		resource = resource[:strings.Index(resource, "/")+1]
		return may("PutBucketPolicy")
	}
	return may(action)
}

func TestRandomPoliciesKeepTheirDecisions(t *testing.T) {
	tier.Need(t, tier.CI)
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	some := func(choices string) string {
		list := strings.Fields(choices)
		random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		return []string{"", "", "", "", "!"}[random.IntN(5)] + strings.Join(list[:1+random.IntN(3)], ",")
	}
	var requests []string
	for _, bucket := range []string{"a", "ab", "ann", "b-a"} {
		for action := range strings.FieldsSeq("ListBucket ListBucketVersions HeadBucket DeleteBucket PutBucketPolicy") {
			requests = append(requests, action+" "+bucket)
		}
		for action := range strings.FieldsSeq("GetObject GetObjectVersion GetObjectVersionTagging PutObject PutObjectAcl DeleteObject DeleteObjectVersion") {
			for _, name := range []string{"d", "d/", "d/b-a", "b-a/x"} {
				requests = append(requests, action+" "+bucket+"/"+name)
			}
		}
	}
	for range 100 {
		var statements []string
		for _, effect := range []string{allow, allow, deny}[:1+random.IntN(3)] {
			statements = append(statements, fmt.Sprint(effect, " ",
				some("* * Get* *Object Put* List* GetObject GetObjectVersion GetObjectTagging DeleteObject DeleteObjectVersion ListBucket ListBucketVersions PutBucketPolicy"), " ",
				some("* a a/ a/* a* a*/* a? a?* */* *-a *-a/* */d a/d a/d/* ab/d* ${aws:username} ${aws:username}/*")))
		}
		text := []byte(source(statements...))
		got, err := Translate(text, "", false)
		if err != nil {
			t.Fatalf("%q: %v", statements, err)
		}
		d, _ := parseDocument(text)
		for _, request := range requests {
			isNamed := slices.ContainsFunc(got.Remarks, func(r Remark) bool {
				return strings.HasPrefix(request, "ListBucketVersions") && strings.Contains(r.Text, "listing versions") ||
					strings.HasPrefix(request, "PutObjectAcl") && strings.Contains(r.Text, "ACLs")
			})
			if here, there := got.allows(request), modelAllows(d, request); here != there && (here || !isNamed) {
				t.Fatalf("%q: %s is %t here and %t in MinIO, with the remarks %v, by\n%s", statements, request, here, there, got.Remarks, got.Text)
			}
		}
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add(source("Allow * b/${aws:username}/*,*-a/*", `Deny !GetObject !b {"ForAllValues:StringNotLike":{"s3:ExistingObjectTag/a":["b",1]},"Null":{"s3:versionid":true}}`), "")
	f.Add(source(`Allow ListBucket,admin:* b? {"StringLike":{"s3:prefix":"${aws:username}/*"}}`), "root$")
	f.Fuzz(func(t *testing.T, policy, user string) {
		got, err := Translate([]byte(policy), user, false)
		if err != nil || got.Policy == nil {
			return
		}
		d, _ := parseDocument([]byte(policy))
		if !slices.ContainsFunc(d.Statement, func(s statement) bool { return s.Effect == allow }) && got.allows("GetObject b/x") {
			t.Fatalf("a policy without an Allow becomes\n%s", got.Text)
		}
	})
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStoredPoliciesGetTheSameRestrictions(t *testing.T) {
	for _, policy := range []string{
		"Allow * *", "Allow * b/*", "Allow * b/d/*", "Allow * b", "Allow GetObject b/*", "Allow PutObject,ListBucket b/*", "Allow Put* b/*",
		"Allow PutObject,PutBucketPolicy b/*", "Allow !DeleteObject b/*", "Allow ListAllMyBuckets *", "Allow * !b/*", "Deny * b/*",
		`Allow ListBucket b {"StringLike":{"s3:prefix":"d/*"}}`,
	} {
		translated, err := Translate([]byte(source(policy)), "", false)
		noError(t, err)
		stored, err := Inspect(translated.Text)
		noError(t, err)
		got, want := Restrictions([]*Translation{stored}, false), Restrictions([]*Translation{translated}, false)
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s gets %v, and in an import %v", policy, got, want)
		}
	}
}
