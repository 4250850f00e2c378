package credentials

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

func TestOneShareOfTheSecretsOpensNothing(t *testing.T) {
	secrets := &record.Secrets{Authority: []byte("the key of the CA")}
	spare, err := secrets.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	shareOf := func(disk, disks string, opensAlone bool) []byte {
		text, err := ShareSpare(spare, strings.Fields(disks), disk, opensAlone)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	a, b, c := shareOf("a", "a b c", false), shareOf("b", "a b c", false), shareOf("c", "c b a", false)
	for name, one := range map[string]struct {
		shares [][]byte
		opens  bool
	}{
		"one disk":                          {[][]byte{a}, false},
		"two disks":                         {[][]byte{a, c}, true},
		"a damaged share and two others":    {[][]byte{a[:len(a)/2], b, c}, true},
		"disks that left one after another": {[][]byte{a, shareOf("b", "b c", false)}, false},
		"a share that opens alone":          {[][]byte{shareOf("a", "a", true)}, true},
	} {
		if opens := bytes.Equal(DecodeSpare(one.shares).GetAuthority(), secrets.Authority); opens != one.opens {
			t.Errorf("%s: the secrets open: %v", name, opens)
		}
	}
}
