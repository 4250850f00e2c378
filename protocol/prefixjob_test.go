package protocol

import "testing"

func TestPrefixJobID(t *testing.T) {
	begun := Version{Generation: 1, Counter: 77}
	for id, kind := range map[string]string{"delete-1.77": JobDelete, "copy-1.77": CopyJobKind(false), "move-1.77": CopyJobKind(true)} {
		if k, v, ok := ParsePrefixJobID(id); k != kind || v != begun || !ok || PrefixJobID(kind, begun) != id {
			t.Errorf("%q is %s, %s, %v", id, k, v, ok)
		}
	}
	for _, bad := range []string{"delete-", "delete-0.0", "delete-77", "delete-1.077", "1.77", "drain-3", "drain-1.77"} {
		if _, v, ok := ParsePrefixJobID(bad); ok {
			t.Errorf("%q is %s", bad, v)
		}
	}
}
