package jsonbody_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc/jsonbody"
)

func TestJSONShowsDigits(t *testing.T) {
	hash := protocol.HashOf([]byte("stone"))
	m := &pb.CommitRequest{
		Call: &pb.Call{Session: bytes.Repeat([]byte{0xab}, 16), Sequence: 1 << 60}, Bucket: "bkt", Name: "näme\"",
		Precondition: &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}, Digest: hash[:], Inline: []byte{0xff, 0},
		Blocks: &pb.Blocks{Hashes: hash[:], PlainSizes: []uint32{5}, StoredSizes: []uint32{4}},
		Claims: []*pb.Claim{{Node: 1}, {Node: 2}},
	}
	var out bytes.Buffer
	jsonbody.Append(&out, m)
	text := out.Bytes()
	for _, want := range []string{
		`"digest":"` + hash.String() + `"`, `"session":"abababababababababababababababab"`, `"inline":"/wA="`,
		`"kind":"IF_ABSENT"`, `"sequence":"1152921504606846976"`, `"plain_sizes":[5]`, `"version":null`, `"size":"0"`,
	} {
		if !bytes.Contains(text, []byte(want)) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	back := &pb.CommitRequest{}
	if err := jsonbody.Decode(text, back); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(m, back) {
		t.Errorf("got %v, want %v", back, m)
	}
}

// TestJSONRefuses: bodies that could be misunderstood are refused with an error that
// names the problem.
func TestJSONRefuses(t *testing.T) {
	for _, c := range []struct {
		name, body, says string
		into             proto.Message
	}{
		{"not UTF-8", "{\"name\":\"caf\xe9\"}", "byte 12 (0xe9) is not", &pb.CommitRequest{}},
		{"half a character", `{"name":"\ud800"}`, "unpaired UTF-16 surrogate", &pb.CommitRequest{}},
		{"the other half", `{"name":"\udc00\ud800"}`, "unpaired UTF-16 surrogate", &pb.CommitRequest{}},
		{"half a character in a name", `{"\ud800":1}`, "unpaired UTF-16 surrogate", &pb.CommitRequest{}},
		{"another document", `{"name":"a"} {"name":"b"}`, "unexpected data", &pb.CommitRequest{}},
		{"a brace too many", `{"name":"a"}}`, "unexpected data", &pb.CommitRequest{}},
		{"a bracket too many", `{"name":"a"} ]`, "unexpected data", &pb.CommitRequest{}},
		{"text behind", `{"name":"a"}x`, "unexpected data", &pb.CommitRequest{}},
		{"a name twice", `{"name":"a","name":"b"}`, `"name" occurs twice`, &pb.CommitRequest{}},
		{"a name in two spellings", `{"content_type":"a","contentType":"b"}`, "duplicate", &pb.CommitRequest{}},
		{"an unknown name", `{"precondition":{"kind":"IF_ABSENT","vers":null}}`, `"precondition.vers"`, &pb.CommitRequest{}},
		{"an unknown name in a list", `{"claims":[{},{"nod":1}]}`, `"claims[1].nod"`, &pb.CommitRequest{}},
		{"a precondition without kind", `{"precondition":{"version":{"generation":1,"counter":"9"}}}`, "precondition.kind is missing", &pb.CommitRequest{}},
		{"an empty precondition", `{"items":[{"name":"a","precondition":{}}]}`, "items[0].precondition.kind is missing", &pb.DeleteRequest{}},
		{"a kind that is null", `{"precondition":{"kind":null}}`, "precondition.kind is missing", &pb.CommitRequest{}},
		{"an unknown kind", `{"precondition":{"kind":9}}`, "NONE, IF_ABSENT, IF_VERSION", &pb.CommitRequest{}},
		{"an unknown word", `{"level":"STALE"}`, "LEVEL_STALE", &pb.LookupRequest{}},
		{"a kind of another sort", `{"level":true}`, "level must be one of", &pb.LookupRequest{}},
		{"a number below its range", `{"size":-1}`, "uint64", &pb.CommitRequest{}},
		{"a number above its range", `{"limit":4294967296}`, "uint32", &pb.ListRequest{}},
		{"a 64-bit number above its range", `{"size":"18446744073709551616"}`, "uint64", &pb.CommitRequest{}},
		{"half a number", `{"limit":1.5}`, "uint32", &pb.ListRequest{}},
		{"odd digits", `{"hashes":"abc"}`, "hexadecimal", &pb.PrepareRequest{}},
		{"no digits", `{"hashes":"xyz"}`, "hexadecimal", &pb.PrepareRequest{}},
		{"a number for digits", `{"hashes":5}`, "bytes", &pb.PrepareRequest{}},
		{"nothing", " ", "unexpected end", &pb.PrepareRequest{}},
		{"cut off", `{"hashes":"ab"`, "unexpected end", &pb.PrepareRequest{}},
		{"no object", `5`, "JSON object", &pb.PrepareRequest{}},
		{"null", `null`, "JSON object", &pb.PrepareRequest{}},
		{"deep", strings.Repeat("[", 1<<20), "nested", &pb.PrepareRequest{}},
	} {
		err := jsonbody.Decode([]byte(c.body), c.into)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", c.name, err, c.says)
		}
	}
}

// TestJSONTakes: unusual but clear bodies are accepted.
func TestJSONTakes(t *testing.T) {
	for body, want := range map[string]*pb.CommitRequest{
		`{"name":"caf\u00e9 \ud83d\ude00 \\ud800 \ufffd"}`:                          {Name: "café 😀 \\ud800 \ufffd"},
		" {\"name\":\"\ufffd\"}\r\n\t ":                                             {Name: "\ufffd"},
		`{"contentType":"a","size":7,"precondition":null}`:                          {ContentType: "a", Size: 7},
		`{"size":"18446744073709551615","precondition":{"kind":"NONE"}}`:            {Size: 1<<64 - 1, Precondition: &pb.Precondition{}},
		`{"precondition":{"kind":2,"version":{"generation":1,"counter":"5"}}}`:      {Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: &pb.Version{Generation: 1, Counter: 5}}},
		`{"digest":"AB","inline":"/wA=","user_metadata":[{"key":"k","value":"v"}]}`: {Digest: []byte{0xab}, Inline: []byte{0xff, 0}, UserMetadata: []*pb.Meta{{Key: "k", Value: "v"}}},
	} {
		got := &pb.CommitRequest{}
		if err := jsonbody.Decode([]byte(body), got); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s: %v, %v; want %v", body, got, err, want)
		}
	}
}

// FuzzDecode: an accepted body means the same after it is written and read again, and the
// standard library reads it the same way.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		`{"name":"caf\u00e9","size":"9"}`, "{\"name\":\"caf\xe9\"}", `{"name":"\ud800"}`, `{"name":"\ud83d\ude00"}`, `{"name":"a"}}`, `{"name":"a"}{}`,
		`{"name":"a","Name":"b"}`, `{"precondition":{}}`, `{"precondition":{"kind":"IF_ABSENT"}}`, `{"size":1e3}`, `{"claims":[null]}`, `{"digest":"ab","inline":"/wA="}`, `\`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		m := &pb.CommitRequest{}
		err := jsonbody.Decode(body, m)
		if err != nil {
			if protocol.KindOf(err) != protocol.InvalidArgument {
				t.Fatalf("%q: %v", body, err)
			}
			return
		}
		if !json.Valid(body) || !utf8.Valid(body) {
			t.Fatalf("%q was taken", body)
		}
		var out bytes.Buffer
		jsonbody.Append(&out, m)
		again := &pb.CommitRequest{}
		if err := jsonbody.Decode(out.Bytes(), again); err != nil || !proto.Equal(m, again) {
			t.Fatalf("%q became %s, which is read as %v, %v", body, out.Bytes(), again, err)
		}
	})
}
