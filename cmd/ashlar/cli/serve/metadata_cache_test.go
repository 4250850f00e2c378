package serve

import "testing"

func TestParseMetadataCache(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "16MiB": 16 << 20, "8GiB": 8 << 30} {
		if got, err := parseMetadataCache(text); err != nil || got != want {
			t.Errorf("%q is read as %d, %v", text, got, err)
		}
	}
	for _, bad := range []string{"0", "64", "15MiB", "much"} {
		if got, err := parseMetadataCache(bad); err == nil {
			t.Errorf("%q is read as %d", bad, got)
		}
	}
}
