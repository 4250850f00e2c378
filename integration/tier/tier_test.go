package tier

import "testing"

func TestTheVariableChooses(t *testing.T) {
	sizes := []Tier{Quick: Quick, CI: Quick, Full: Full, Release: Release}
	for value, want := range map[string]Tier{"": Quick, "quick": Quick, "ci": CI, "full": Full, "release": Release} {
		t.Setenv(Variable, value)
		if got := Pick(Quick, Full, Release); got != sizes[want] || !Includes(want) || Includes(want+1) {
			t.Errorf("%q chooses tier %d, want %d", value, got, want)
		}
	}
}

func TestATypoIsNoTier(t *testing.T) {
	t.Setenv(Variable, "ful")
	defer func() {
		if recover() == nil {
			t.Error("a mistyped tier runs as another one")
		}
	}()
	Includes(Full)
}
