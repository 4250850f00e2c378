package sealed_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// written is the recovery key of testdata/end.hex.
const written = "01234-56789-ABCDE-FGHJK-MNPQR-WMNEC"

var cluster = protocol.ID{1, 2, 3}

func newKey(t *testing.T) sealed.Key {
	t.Helper()
	k, err := sealed.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// TestParseKey: a key is read as people may type it. Each typing error is found.
func TestParseKey(t *testing.T) {
	k := newKey(t)
	text := k.Text()
	typed := strings.NewReplacer("0", "o", "1", "l", "-", " ").Replace(strings.ToLower(text)) + "\n"
	for _, one := range []string{text, typed, strings.ReplaceAll(text, "-", "")} {
		if got, err := sealed.ParseKey(one); err != nil || got.Text() != text || !bytes.Equal(got.Public(), k.Public()) {
			t.Errorf("%q: %v", one, err)
		}
	}
	if !strings.HasSuffix(text, "-"+k.Name()) {
		t.Errorf("%s does not end in its name %s", text, k.Name())
	}
	for i := range len(text) {
		if text[i] == '-' {
			continue
		}
		wrong := []byte(text)
		if wrong[i]++; !strings.ContainsRune("0123456789ABCDEFGHJKMNPQRSTVWXYZ", rune(wrong[i])) {
			wrong[i] = '2'
		}
		swapped := []byte(text)
		if i > 0 && text[i-1] != '-' {
			swapped[i], swapped[i-1] = swapped[i-1], swapped[i]
		}
		for _, one := range []string{string(wrong), string(swapped)} {
			if _, err := sealed.ParseKey(one); one != text && (protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "typing error")) {
				t.Errorf("%s instead of %s: %v", one, text, err)
			}
		}
	}
	for name, one := range map[string]string{"nothing": "", "too short": text[:len(text)-1], "too long": text + "0", "a letter that no key has": strings.Repeat("U", 30), "something else": "ashlar-join.abc"} {
		if _, err := sealed.ParseKey(one); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "not a recovery key") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSeal: only the right key opens the secrets, and only those of the same cluster.
func TestSeal(t *testing.T) {
	k, secrets := newKey(t), &record.Secrets{Authority: []byte("authority"), SecretsKey: []byte("file")}
	end, err := sealed.Seal(k.Public(), cluster, secrets)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(end, secrets.Authority) || bytes.Contains(end, secrets.SecretsKey) {
		t.Error("the secrets can be read")
	}
	read := func(of protocol.ID, end []byte) *sealed.Secrets {
		t.Helper()
		s, err := sealed.Read(of, bytes.NewReader(end))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := read(cluster, end)
	if got, err := s.Open(k); err != nil || string(got.Authority) != "authority" || string(got.SecretsKey) != "file" || s.KeyName() != k.Name() {
		t.Errorf("%v, %v", got, err)
	}
	other := newKey(t)
	if _, err := s.Open(other); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "ends in "+other.Name()) || !strings.Contains(err.Error(), "ends in "+k.Name()) {
		t.Errorf("another key: %v", err)
	}
	if _, err := read(protocol.ID{9}, end).Open(k); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("moved to another cluster: %v", err)
	}
	if s, err := sealed.Read(cluster, bytes.NewReader(nil)); s != nil || err != nil {
		t.Errorf("a backup without secrets: %v, %v", s, err)
	}
}

// TestDamaged: no byte of the end of a backup can change or be missing.
func TestDamaged(t *testing.T) {
	end, err := sealed.Seal(newKey(t).Public(), cluster, &record.Secrets{Authority: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	for i := range end {
		damaged, want := bytes.Clone(end), protocol.Corrupt
		damaged[i] ^= 1
		if i == 4 || i == 5 { // a later format
			want = protocol.Unsupported
		}
		if _, err := sealed.Read(cluster, bytes.NewReader(damaged)); protocol.KindOf(err) != want {
			t.Errorf("with another byte %d: %v", i, err)
		}
		if _, err := sealed.Read(cluster, bytes.NewReader(end[:i])); i > 0 && protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("cut after %d bytes: %v", i, err)
		}
	}
	if _, err := sealed.Read(cluster, bytes.NewReader(append(end, make([]byte, sealed.MaxSize)...))); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("an end without end: %v", err)
	}
}

// TestPublic: a public key for which nothing can be sealed is refused before backups need it.
func TestPublic(t *testing.T) {
	k := newKey(t)
	if name, err := sealed.CheckPublic(k.Public()); err != nil || name != k.Name() {
		t.Errorf("%s, %v", name, err)
	}
	for _, public := range [][]byte{nil, k.Public()[1:], make([]byte, 32)} {
		if _, err := sealed.CheckPublic(public); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%x: %v", public, err)
		}
	}
	if _, err := sealed.Seal(k.Public(), cluster, &record.Secrets{SecretsKey: make([]byte, sealed.MaxSize)}); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("a huge file: %v", err)
	}
}

// TestGolden: the end of a backup of the first release with recovery keys can be opened for ever.
func TestGolden(t *testing.T) {
	text, err := os.ReadFile("testdata/end.hex")
	if err != nil {
		t.Fatal(err)
	}
	end, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	k, err := sealed.ParseKey(written)
	if err != nil {
		t.Fatal(err)
	}
	s, err := sealed.Read(cluster, bytes.NewReader(end))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Open(k); err != nil || string(got.Authority) != "authority" || string(got.SecretsKey) != "secrets" {
		t.Errorf("%v, %v", got, err)
	}
}
