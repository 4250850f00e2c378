package awsquery_test

import (
	"encoding/xml"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol"
)

func TestParse(t *testing.T) {
	p, err := awsquery.Parse("Action=A&Version=1", "Version=1&Policy=%7B+%22a%22;%7D&&Empty")
	if want := (awsquery.Params{"Action": "A", "Version": "1", "Policy": `{ "a";}`, "Empty": ""}); err != nil || !maps.Equal(p, want) {
		t.Fatalf("got %v, %v", p, err)
	}
	for code, texts := range map[string][][]string{
		"MalformedQueryString":  {{"a=1", "a=SECRET"}, {"a=SECRET%zz"}, {"a=SECRET%ff"}, {strings.Repeat("a=1&", 1001)}},
		"RequestEntityTooLarge": {{"a=1", strings.Repeat("b", awsquery.MaxSize)}},
	} {
		for _, texts := range texts {
			if _, err := awsquery.Parse(texts...); err == nil || awsquery.AsRefusal(err).Code != code || strings.Contains(err.Error(), "SECRET") {
				t.Errorf("%.40q: got %v, want %s without the value", texts, err, code)
			}
		}
	}
}

func TestMembersKeepTheirOrderAcrossGaps(t *testing.T) {
	p, _ := awsquery.Parse("L.member.10=c&L.member.2=b&L.member.0=a&T.member.1.Key=k&T.member.1.Value=v&T.member.3.Key=l&LL.member.1=x")
	if got := p.List("L"); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the list is %q", got)
	}
	if got, want := p.Members("T"), []awsquery.Params{{"Key": "k", "Value": "v"}, {"Key": "l"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("the members are %v", got)
	}
}

func TestInt(t *testing.T) {
	for text, want := range map[string]int{"": 7, "N=1": 1, "N=9": 9, "N=0": 0, "N=10": 0, "N=": 0, "N=x": 0} {
		p, _ := awsquery.Parse(text)
		if got, err := p.Int("N", 1, 9, 7); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v", text, got, err)
		}
	}
}

func TestResponsesGolden(t *testing.T) {
	result, err := awsquery.EncodeResult(awsquery.STS, "Get", "id", struct{ Name string }{"a<b"})
	if err != nil {
		t.Fatal(err)
	}
	empty, _ := awsquery.EncodeResult(awsquery.IAM, "Put", "id", nil)
	refusal := awsquery.AsRefusal(protocol.RefusedGrant.Errorf("no & never")).Encode(awsquery.STS, "id")
	for got, want := range map[string]string{
		string(result):  `<GetResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetResult><Name>a&lt;b</Name></GetResult><ResponseMetadata><RequestId>id</RequestId></ResponseMetadata></GetResponse>`,
		string(empty):   `<PutResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/"><ResponseMetadata><RequestId>id</RequestId></ResponseMetadata></PutResponse>`,
		string(refusal): `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Type>Sender</Type><Code>AccessDenied</Code><Message>no &amp; never</Message></Error><RequestId>id</RequestId></ErrorResponse>`,
	} {
		if got != xml.Header+want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	if e := awsquery.AsRefusal(protocol.Errorf(protocol.Disk, "/var/lib/ashlar has failed")); e != nil {
		t.Errorf("a client would get the fault %v", e)
	}
}

// FuzzParse compares with the parser of the standard library.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"Action=A&L.member.1=%20+&L.member.01.K=b", "a=1&a=1", "a=1&a=2", "%", "=&=", "a;b=c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := awsquery.Parse(text)
		if err != nil {
			if err := xml.Unmarshal(awsquery.AsRefusal(err).Encode(awsquery.STS, "id"), new(struct{})); err != nil {
				t.Fatalf("the refusal is not XML: %v", err)
			}
			return
		}
		want, err := url.ParseQuery(strings.ReplaceAll(text, ";", "%3B"))
		if err != nil || !maps.EqualFunc(p, want, func(got string, all []string) bool { return slices.Equal(slices.Compact(all), []string{got}) }) {
			t.Fatalf("got %q; net/url has %q, %v", p, want, err)
		}
		if members := p.List("L"); len(members) > len(p) {
			t.Fatalf("%d members from %d parameters", len(members), len(p))
		}
	})
}
