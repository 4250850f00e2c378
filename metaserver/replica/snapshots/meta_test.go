package snapshots

import (
	"bytes"
	"reflect"
	"testing"
)

func TestNoChangedBitChangesTheMembers(t *testing.T) {
	want := Snapshot{Format: format, ID: "7-2-0", Index: 7, Term: 2, Level: checksumLevel, Servers: []Server{{ID: "a", Address: "host:1", Voter: true}}}
	want.Cluster[0] = 1
	stored, _ := encodeMeta(want)
	if _, err := parseMeta(stored); err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(stored) {
		changed := bytes.Clone(stored)
		changed[bit/8] ^= 1 << (bit % 8)
		if got, err := parseMeta(changed); err == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("accepted:\n%s", changed)
		}
	}
	want.Level--
	if earlier, _ := encodeMeta(want); bytes.Contains(earlier, []byte("checksum")) {
		t.Error("the format has changed before its feature level")
	}
}
