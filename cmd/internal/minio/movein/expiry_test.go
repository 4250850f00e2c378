package movein

import (
	"encoding/json"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/movemark"
)

func TestLeaderFindsTheCursorInTheRecord(t *testing.T) {
	for _, p := range []phase{copying, servingBoth} {
		content, err := json.Marshal(record{Phase: p, Passed: passed{Last: objectName{"files", []byte("b")}}})
		must(t, err)
		cursor := movemark.ReadPassed(content)
		if cursor.Includes("files", "b") != (p == servingBoth) || cursor.Includes("files", "c") || cursor.Includes("later", "a") {
			t.Errorf("in the phase %s: %+v", p, cursor)
		}
	}
}
