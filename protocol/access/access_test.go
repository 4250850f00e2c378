package access_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// sampleSecret has the bytes 1 to 32.
func sampleSecret() (s access.Secret) {
	for i := range s {
		s[i] = byte(i + 1)
	}
	return s
}

// TestGolden: stored and sent forms never change.
func TestGolden(t *testing.T) {
	id := access.MakeID([10]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10})
	for _, c := range []struct{ what, got, want string }{
		{"id", id, "ASHKAEBAGBAFAYDQQCIK"},
		{"secret", sampleSecret().Text(), "ashlar_AEBAGBAFAYDQQCIKBMGA2DQPCAIREEYUCULBOGAZDINRYHI6D4QK4ILM"},
		{"proof", sampleSecret().Prove(id, []byte("binding")), "9gK2EaD2toxP0Kf81K25yoGoNfNpOh_a_4H54_8KauQ"},
		{"verbs", fmt.Sprint(uint32(access.Read), uint32(access.Write), uint32(access.Delete), uint32(access.List), uint32(access.Admin)), "1 2 4 8 16"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %s, want %s", c.what, c.got, c.want)
		}
	}
}

func TestSecretText(t *testing.T) {
	text := sampleSecret().Text()
	if got, err := access.ParseSecret(text); err != nil || got != sampleSecret() {
		t.Fatalf("parsed %v", err)
	}
	for i := range text {
		other := byte('A')
		if text[i] == other {
			other = 'B'
		}
		changed := text[:i] + string(other) + text[i+1:]
		if _, err := access.ParseSecret(changed); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), changed[8:]) {
			t.Errorf("with another character %d: %v", i, err)
		}
	}
	for _, wrong := range []string{"", text[:len(text)-1], text + "A", text + "\n", strings.ToLower(text)} {
		if _, err := access.ParseSecret(wrong); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

// TestHiddenSecret: a secret that is printed or logged by accident does not show.
func TestHiddenSecret(t *testing.T) {
	s := sampleSecret()
	asJSON, err := json.Marshal(struct{ Secret access.Secret }{s})
	if err != nil {
		t.Fatal(err)
	}
	for _, printed := range []string{fmt.Sprint(s), fmt.Sprintf("%v %+v %#v %s", s, s, s, s), string(asJSON)} {
		if strings.Contains(printed, "AEBAG") || strings.Contains(printed, "1 2 3") || strings.Contains(printed, "0x1") {
			t.Errorf("shows the secret: %s", printed)
		}
	}
}

// TestCheckID: the error does not show what was given, because this may be the secret.
func TestCheckID(t *testing.T) {
	id := access.MakeID([10]byte{1})
	if err := access.CheckID(id); err != nil {
		t.Error(err)
	}
	for _, wrong := range []string{"", id[:19], id + "A", strings.ToLower(id), id[:19] + "\n", sampleSecret().Text()} {
		if err := access.CheckID(wrong); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), "AEBAG") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	if !access.LooksLikeID(strings.ToLower(id)) || access.LooksLikeID("backup") || access.LooksLikeID("ash") {
		t.Error("only an id with a mistake looks like one")
	}
}

func TestProof(t *testing.T) {
	s, id := sampleSecret(), access.MakeID([10]byte{1})
	proof := s.Prove(id, []byte("connection"))
	other := s
	other[0]++
	for _, c := range []struct {
		what   string
		proven bool
		want   bool
	}{
		{"same connection", s.IsProven(id, []byte("connection"), proof), true},
		{"another connection", s.IsProven(id, []byte("other"), proof), false},
		{"another id", s.IsProven(access.MakeID([10]byte{2}), []byte("connection"), proof), false},
		{"another secret", other.IsProven(id, []byte("connection"), proof), false},
		{"no proof", s.IsProven(id, []byte("connection"), ""), false},
	} {
		if c.proven != c.want {
			t.Errorf("%s: proven is %v", c.what, c.proven)
		}
	}
	gotID, gotProof, err := access.ParseHeader(access.FormatHeader(id, proof))
	if err != nil || gotID != id || gotProof != proof {
		t.Errorf("header: %s %s %v", gotID, gotProof, err)
	}
	for _, wrong := range []string{"", "Ashlar", "Ashlar " + id, "Bearer " + id + "." + proof, "Ashlar ." + proof} {
		if _, _, err := access.ParseHeader(wrong); protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestParseGrant(t *testing.T) {
	for text, want := range map[string]access.Grant{
		"read:docs":                  {Verbs: access.Read, Bucket: "docs"},
		"read,list:docs/2026/":       {Verbs: access.Read | access.List, Bucket: "docs", Prefix: "2026/"},
		"write:docs/a:b":             {Verbs: access.Write, Bucket: "docs", Prefix: "a:b/", IsPlace: true},
		"write:docs/a*":              {Verbs: access.Write, Bucket: "docs", Prefix: "a", IsStarred: true},
		"all:*":                      {Verbs: access.All},
		"all:docs":                   {Verbs: access.All, Bucket: "docs"},
		"admin":                      {Verbs: access.Admin},
		"read,write,delete:docs/a/b": {Verbs: access.Read | access.Write | access.Delete, Bucket: "docs", Prefix: "a/b/", IsPlace: true},
	} {
		got, err := access.ParseGrant(text)
		if err != nil || got != want || got.String() != text {
			t.Errorf("%s: %+v, printed %s, %v", text, got, got, err)
		}
	}
	for _, wrong := range []string{"", "read", "all", "see:docs", "read,:docs", "read:", "read:/a", "read:D", "read:*/a", "admin:docs", "admin,read:*", "admin,read", "read:docs/\x00"} {
		if g, err := access.ParseGrant(wrong); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%q: %+v, %v", wrong, g, err)
		}
	}
}

func TestAllow(t *testing.T) {
	for _, c := range []struct {
		grants string
		need   access.Need
		want   bool
	}{
		{"read:docs", access.Need{Verb: access.Read, Bucket: "docs", Name: "a"}, true},
		{"read:docs", access.Need{Verb: access.Read, Bucket: "other", Name: "a"}, false},
		{"read:docs", access.Need{Verb: access.Write, Bucket: "docs", Name: "a"}, false},
		{"read:docs", access.Need{Verb: access.Admin}, false},
		{"read:docs", access.Need{Verb: access.Read}, false},
		{"read:docs", access.Need{Bucket: "docs"}, false},
		{"all:docs/a/", access.Need{Verb: access.Delete, Bucket: "docs", Name: "a/1"}, true},
		{"all:docs/a/", access.Need{Verb: access.Delete, Bucket: "docs", Name: "a"}, false},
		{"all:docs/a/", access.Need{Verb: access.List, Bucket: "docs"}, false},
		{"all:docs/a/", access.Need{Verb: access.List, Bucket: "docs", Name: "a/b/"}, true},
		{"list:*", access.Need{Verb: access.List}, true},
		{"all:*", access.Need{Verb: access.Admin}, false},
		{"admin", access.Need{Verb: access.Admin}, true},
		{"admin", access.Need{Verb: access.Write, Bucket: "docs", Name: "a"}, true},
		// Two grants together do not allow what needs both verbs at once.
		{"read:docs write:docs", access.Need{Verb: access.Read | access.Write, Bucket: "docs", Name: "a"}, false},
		{"read:docs write:other", access.Need{Verb: access.Write, Bucket: "other", Name: "a"}, true},
		{"", access.Need{Verb: access.Read, Bucket: "docs", Name: "a"}, false},
	} {
		var grants access.Grants
		for text := range strings.FieldsSeq(c.grants) {
			g, err := access.ParseGrant(text)
			if err != nil {
				t.Fatal(err)
			}
			grants = append(grants, g)
		}
		if got := grants.Allow(c.need); got != c.want {
			t.Errorf("%q, %s: allowed is %v", c.grants, c.need, got)
		}
	}
}

func FuzzParseGrant(f *testing.F) {
	f.Add("read,list:docs/2026/")
	f.Add("admin")
	f.Fuzz(func(t *testing.T, text string) {
		g, err := access.ParseGrant(text)
		if err != nil {
			return
		}
		if again, err := access.ParseGrant(g.String()); err != nil || again != g {
			t.Errorf("%q means %+v, and its text %q %+v, %v", text, g, g, again, err)
		}
	})
}

// TestSigningKey compares with the example in Amazon's description of signatures.
func TestSigningKey(t *testing.T) {
	const want = "c4afb1cc5771d871763a393e44b703571b55cc28424d1a5e86da6ed3c154a4b9"
	got := access.DeriveSigningKey("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", "20150830", "us-east-1", "iam")
	if hex.EncodeToString(got) != want {
		t.Errorf("derived %x", got)
	}
}

// TestHasSignedV2 compares with test case 2 of RFC 2202.
func TestHasSignedV2(t *testing.T) {
	signature, _ := hex.DecodeString("effcdf6ae5eb2fa2d27416d5f184df9c259a7c79")
	texts := [][]byte{[]byte("another text"), []byte("what do ya want for nothing?")}
	if !access.HasSignedV2("Jefe", texts, signature) {
		t.Error("the right signature is refused")
	}
	if access.HasSignedV2("Jeff", texts, signature) || access.HasSignedV2("Jefe", texts[:1], signature) || access.HasSignedV2("Jefe", texts, nil) {
		t.Error("a wrong signature is accepted")
	}
}

func TestParseKey(t *testing.T) {
	k := access.Key{ID: access.MakeID([10]byte{1}), Secret: sampleSecret()}
	if got, err := access.ParseKey(k.Text() + "\n"); err != nil || got != k {
		t.Errorf("parsed %v, %v", got, err)
	}
	for _, wrong := range []string{"", k.ID, k.Secret.Text(), k.ID + ":", ":" + k.Secret.Text()} {
		if _, err := access.ParseKey(wrong); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), "AEBAG") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}
