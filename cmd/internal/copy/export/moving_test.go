package export

import (
	"testing"

	"github.com/ashlar/ashlar/client/s3/moving"
)

func TestExportWaitsForMoveFromMinIO(t *testing.T) {
	w := newWorld(t)
	w.put("plain/a", "a")
	move := must(moving.Open(t.Context(), moving.Config{Client: w.c}))
	check(move.Begin(t.Context(), "plain", 0))
	w.expectProblems(&faulty{}, 1)
	w.expectNotice("still moving in from MinIO")
	check(move.Finish(t.Context(), "plain"))
	w.expectProblems(&faulty{}, 0)
}
