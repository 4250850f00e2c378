package apply

import (
	"strings"
	"testing"
)

func TestCodesInAFile(t *testing.T) {
	for text, want := range map[string]string{
		"buckets: {photos: {code: auto}}":           "depends on the nodes",
		"buckets: {photos: {code: 6}}":              "as in 6+3, or off",
		"buckets: {photos: {code: 6+3, copies: 2}}": "remove one of them",
		"cluster: {code-after: -1h}":                "expected a time",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	w := startWorld(t)
	w.apply("buckets: {photos: {copies: 2}}", "bucket photos: create", "bucket photos: copies: default -> 2")
	w.apply("buckets: {photos: {code: 2+1}}", "bucket photos: code: off -> 2+1")
	w.apply("buckets: {photos: {code: 2+1, copies: default}}")
	w.refused("buckets: {photos: {code: 6+3}}", "this needs 9 nodes, and the cluster has 3")
	w.apply("buckets: {photos: {code: off}}", "bucket photos: code: 2+1 -> off")
	w.apply("cluster: {code-after: 0, recode-within: 7d}", "cluster: code-after: 1d -> 1ms", "cluster: recode-within: 30d -> 7d")
}
