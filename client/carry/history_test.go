package carry

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// parseHistory makes a version of each word. "~" is a provisional delete marker.
func parseHistory(words string) (versions []Version) {
	for id := range strings.FieldsSeq(words) {
		v := Version{ID: id}
		if id == "~" {
			v = Version{ID: protocol.ProvisionalIDPrefix + "1", Marker: true}
		}
		versions = append(versions, v)
	}
	return versions
}

func TestPlanName(t *testing.T) {
	for _, c := range []struct {
		theirs, ours string
		want         []Need
	}{
		{"a b", "", []Need{Missing, Missing}},
		{"a b", "a own", []Need{Present, Missing}},
		{"a b c", "b", []Need{Late, Present, Missing}},
		{"a ~", "a", []Need{Present, Missing}},
		{"a ~ b", "", []Need{Missing, Covered, Missing}},
		{"a ~ b", "a b", []Need{Present, Covered, Present}},
	} {
		if got := PlanName(parseHistory(c.theirs), parseHistory(c.ours)); !slices.Equal(got, c.want) {
			t.Errorf("%q into %q: got %v, want %v", c.theirs, c.ours, got, c.want)
		}
	}
}

func TestSameVersion(t *testing.T) {
	source := Version{ID: "null", Modified: time.UnixMilli(1500), Size: 3, ETag: "e"}
	for name, c := range map[string]struct {
		change func(*Version)
		isSame bool
	}{
		"an unknown ETag":  {func(v *Version) { v.ETag = "" }, true},
		"a truncated date": {func(v *Version) { v.Modified, v.MayBeTruncated = time.UnixMilli(1000), true }, true},
		"another date":     {func(v *Version) { v.Modified = time.UnixMilli(1000) }, false},
		"another id":       {func(v *Version) { v.ID = "1" }, false},
		"another size":     {func(v *Version) { v.Size = 4 }, false},
		"another ETag":     {func(v *Version) { v.ETag = "f" }, false},
		"a marker":         {func(v *Version) { v.Marker = true }, false},
	} {
		copied := source
		c.change(&copied)
		if copied.Same(source) != c.isSame {
			t.Errorf("a copy with %s is the same: %v", name, !c.isSame)
		}
	}
}
