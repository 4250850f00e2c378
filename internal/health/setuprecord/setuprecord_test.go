package setuprecord

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestARecordAlwaysFits(t *testing.T) {
	small, huge := Difference{"key a secret", "a -> b", "why"}, Difference{What: strings.Repeat("x", protocol.MaxUserMetadata)}
	if got := Decode(Encode([]Difference{small})); !slices.Equal(got, []Difference{small}) || Encode(nil) != "" {
		t.Errorf("got %v", got)
	}
	content := Encode(append([]Difference{huge}, slices.Repeat([]Difference{small}, 1000)...))
	got := Decode(content)
	if len(Key)+len(content) > protocol.MaxUserMetadata || got[0] != small || !strings.Contains(got[len(got)-1].What, "more differences") {
		t.Errorf("got %s", content)
	}
}
