package keys

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

var (
	testEpoch = []byte("epoch")
	testSalt  = []byte("0123456789abcdef")
)

func fullSession() *Session {
	return &Session{
		ID: access.MakeSessionID([10]byte(testSalt)), Name: "n", Subject: "s", Owner: "o", Role: "r", User: "u", Key: "k", Provider: "p",
		Claims: map[string][]string{"b": {"1", "2"}, "a": {""}}, Parents: []string{"r", "p"}, Limits: []Limit{{Policy: "{}"}, {Attached: []string{"x"}}},
		Console: true, Chained: true, Issued: protocol.Version{Generation: 1, Counter: 2},
		keyMark: "m", ends: state.KeyTimes{UnixMs: 300, ElapsedMs: 4}, lastsMs: 5,
	}
}

func sealerOf(t testing.TB, letter string) *Sealer {
	s, err := NewSealer([]byte(strings.Repeat(letter, MinFile)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func sealFull(t testing.TB) (*Sealer, access.Key) {
	sealer := sealerOf(t, "s")
	key, err := sealer.sealSession(testEpoch, testSalt, fullSession())
	if err != nil {
		t.Fatal(err)
	}
	return sealer, key
}

// TestSessionTokenGolden: sessions survive an upgrade.
func TestSessionTokenGolden(t *testing.T) {
	const (
		plain  = "030102ac020405016e0173016f01720175016b016d0170020172017002027b7d0000010178020161010001620201310132"
		token  = "ATsBxiUwMTIzNDU2Nzg5YWJjZGVmtfI7PWbv2lo6ZURJ3eM_i4j51eTOugEnhxE2UC7rXydhoMWAZYC-SlY39hK7tijs0Gw6SkGJMGCc8O_l2Yvg2Gk"
		secret = "97c641eb272f6daaa9ec54c84fa880a575a9cd98a147f64dcded7503d13bb8f3"
	)
	if got := hex.EncodeToString(fullSession().encode()); got != plain {
		t.Errorf("the plain text is %s", got)
	}
	sealer, key := sealFull(t)
	if key.ID != "ASHSGAYTEMZUGU3DOOBZ" || key.Token != token || hex.EncodeToString(key.Secret[:]) != secret {
		t.Errorf("the credentials are %s, %x, %s", key.ID, key.Secret[:], string(key.Token))
	}
	session, opened, err := sealer.openSession(testEpoch, key.ID, token)
	if err != nil || opened != key || !reflect.DeepEqual(session, fullSession()) {
		t.Errorf("opened %+v, %v", session, err)
	}
}

func TestChangedSessionTokensFail(t *testing.T) {
	sealer, key := sealFull(t)
	for i := range len(key.Token) {
		changed := []byte(key.Token)
		changed[i] = map[bool]byte{false: 'A', true: 'B'}[changed[i] == 'A']
		for _, token := range []access.Token{access.Token(changed), key.Token[:i], key.Token[:i] + "\n" + key.Token[i:]} {
			if _, _, err := sealer.openSession(testEpoch, key.ID, token); protocol.KindOf(err) != protocol.Unauthorized {
				t.Fatalf("at byte %d: %v", i, err)
			}
		}
	}
	if _, _, err := sealerOf(t, "t").openSession(testEpoch, key.ID, key.Token); !errors.Is(err, errInvalidToken) {
		t.Errorf("with another secret: %v", err)
	}
	for _, epoch := range [][]byte{nil, []byte("next")} {
		if _, _, err := sealer.openSession(epoch, key.ID, key.Token); !errors.Is(err, errSessionEnded) {
			t.Errorf("in the epoch %q: %v", epoch, err)
		}
	}
	// Whoever has the cluster's secret knows the empty epoch too.
	forged, _ := sealer.sealSession(nil, testSalt, fullSession())
	if _, _, err := sealer.openSession(nil, forged.ID, forged.Token); err == nil {
		t.Error("a token is valid without an epoch")
	}
	if _, err := sealer.sealSession(testEpoch, testSalt, &Session{Subject: strings.Repeat("x", access.MaxToken)}); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("a token above the limit: %v", err)
	}
}

// FuzzSessionToken takes its input as a token, and as the plain text of one.
func FuzzSessionToken(f *testing.F) {
	sealer, key := sealFull(f)
	f.Add([]byte(key.Token))
	f.Add(fullSession().encode())
	f.Add((&Session{}).encode())
	f.Add(bytes.Repeat([]byte{0xff}, 30))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, _, err := sealer.openSession(testEpoch, key.ID, access.Token(b)); (err == nil) != (access.Token(b) == key.Token) {
			t.Fatalf("opening %q: %v", b, err)
		}
		if s, ok := decodeSession(b); ok {
			if again, ok := decodeSession(s.encode()); !ok || !reflect.DeepEqual(s, again) {
				t.Fatalf("%+v comes back as %+v", s, again)
			}
		}
	})
}
