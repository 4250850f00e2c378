package movemark

import "testing"

func TestRuleOfOwnership(t *testing.T) {
	for name, want := range map[Name]bool{
		{}:                              false,
		{IsKept: true}:                  false,
		{IsKept: true, IsPassed: true}:  false,
		{IsPassed: true}:                true,
		{IsTaken: true}:                 true,
		{IsTaken: true, IsKept: true}:   true,
		{IsTaken: true, IsPassed: true}: true,

		{IsTaken: true, IsKept: true, IsPassed: true}: true,
	} {
		if got := name.IsAshlars(); got != want {
			t.Errorf("%+v: got %v, want %v", name, got, want)
		}
	}
}

func TestCursorIncludesEarlierBucketsAndItsOwnName(t *testing.T) {
	// The name is "m" and a byte that is not UTF-8, in Base64.
	cursor := ReadPassed([]byte(`{"phase":"serving-both","passed":{"last":{"bucket":"middle","name":"bf8="}}}`))
	for name, want := range map[Passed]bool{
		{"early", "z"}: true, {"middle", "a"}: true, {"middle", "m\xff"}: true, {"middle", "m\xff\x00"}: false, {"next", "a"}: false,
	} {
		if got := cursor.Includes(name.Bucket, name.Name); got != want {
			t.Errorf("%q: got %v, want %v", name, got, want)
		}
	}
}

func TestCursorThatIsNotFinalHasPassedNothing(t *testing.T) {
	for _, record := range []string{
		``, `{"phase":"copying","passed":{"last":{"bucket":"z"}}}`, `{"phase":"serving-both","passed":{"last":{"bucket":"z","name":1}}}`,
	} {
		if got := ReadPassed([]byte(record)); got.Includes("a", "a") {
			t.Errorf("%s: got %q", record, got)
		}
	}
}
