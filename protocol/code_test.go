package protocol_test

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestParseCode(t *testing.T) {
	for text, stored := range map[string]protocol.Code{"2+1": 0x0201, "6+3": 0x0603, "16+4": 0x1004} {
		code, err := protocol.ParseCode(text)
		if err != nil || code != stored || code.String() != text || code.Check() != nil {
			t.Errorf("ParseCode(%q) = %#x, %v; want %#x", text, uint32(code), err, uint32(stored))
		}
	}
	for _, text := range []string{"", "6", "6+", "+3", "1+2", "17+1", "6+0", "6+5", "6+259", "6++3", "6+3+1", " 6+3", "-6+3"} {
		if code, err := protocol.ParseCode(text); err == nil {
			t.Errorf("ParseCode(%q) = %s", text, code)
		}
	}
}

func TestNoNumberOfCopiesIsACode(t *testing.T) {
	for copies := range protocol.Code(protocol.MaxRedundancy + 1) {
		if copies.Check() == nil {
			t.Errorf("%d is a code", uint32(copies))
		}
	}
}

func TestStrengthOfAStripe(t *testing.T) {
	for pieces, want := range map[int]int{9: 4, 8: 3, 6: 1, 5: 0, 0: 0} {
		if got := protocol.Code(0x0603).Strength(pieces); got != want {
			t.Errorf("6+3 with %d pieces has strength %d, want %d", pieces, got, want)
		}
	}
}
