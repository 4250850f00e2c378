package link

import (
	"bytes"
	"io"
	"reflect"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

const keptBytes = "\x00\x00\x00\x00\x00\x00\x01\x00" + "\x00\x00\x00\x02" + "\x00\x01a" + "\x00\x02bc"

func TestAskKept(t *testing.T) {
	want := Kept{Space: 256, Files: []string{"a", "bc"}}
	member := startLayer(t, "b", func(cfg *Config) { cfg.Kept = func() (Kept, error) { return want, nil } })
	earlier := startLayer(t, "c", nil)
	addresses := map[string][]string{"b": {member.Addr().String()}, "c": {earlier.Addr().String()}}
	leader := startLayer(t, "a", func(cfg *Config) { cfg.Places = func(id string) []string { return addresses[id] } })
	if got, err := leader.AskKept("b"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := leader.AskKept("c"); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a member without the role: %v", err)
	}
	c, err := leader.dialMember(t.Context(), "", "b", 6)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := io.ReadAll(c); err != nil || string(got) != keptBytes {
		t.Errorf("the response is %q, %v", got, err)
	}
}

func FuzzKept(f *testing.F) {
	f.Add([]byte(keptBytes))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if kept, err := readKept(bytes.NewReader(b)); err == nil && len(kept.Files) > len(b)/2 {
			t.Fatalf("%d files from %d bytes", len(kept.Files), len(b))
		}
	})
}
