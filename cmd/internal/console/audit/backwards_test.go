package audit

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol/pb"
)

// listForwards responds as the metaservers do, with small pages. A real cluster cannot give several generations quickly.
func listForwards(log []*pb.AuditRow, pageRows int) func(*pb.AuditRequest) (*pb.AuditAnswer, error) {
	return func(q *pb.AuditRequest) (*pb.AuditAnswer, error) {
		resp := &pb.AuditAnswer{Oldest: log[0].Version, Version: log[len(log)-1].Version}
		after := position{pbversion.From(q.After), q.AfterSequence}
		for _, row := range log {
			if !after.isBefore(positionOf(row)) {
				continue
			}
			if resp.More = len(resp.Rows) == pageRows; resp.More {
				break
			}
			resp.Rows, resp.Next, resp.NextSequence = append(resp.Rows, row), row.Version, row.Sequence
		}
		return resp, nil
	}
}

// TestPagesReverseTheLog has gaps, crowded versions, rare matches and several generations.
func TestPagesReverseTheLog(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(choices ...int) int { return choices[random.IntN(len(choices))] }
		var log, want, got []*pb.AuditRow
		generation, counter, rarity := uint32(1), uint64(0), pick(1, 3, 100)
		for range pick(1, 20, 100) {
			if random.IntN(30) == 0 {
				generation, counter = generation+uint32(pick(1, 1000)), 0
			}
			counter += uint64(pick(1, 1, 1, 1, 2, 700, 1<<30))
			for sequence := range pick(1, 1, 2, 25) {
				row := &pb.AuditRow{Version: &pb.Version{Generation: generation, Counter: counter}, Sequence: uint32(sequence), AcceptLoss: random.IntN(rarity) == 0}
				if log = append(log, row); row.AcceptLoss {
					want = append(want, row)
				}
			}
		}
		slices.Reverse(want)
		for end, pages := (position{}), 0; pages == 0 || !end.IsZero(); pages++ {
			r := reader{ask: listForwards(log, 10), filter: &pb.AuditRequest{}, keep: (*pb.AuditRow).GetAcceptLoss}
			rows, next, err := r.readBefore(end, 7)
			if err != nil || len(rows) > 7 || r.requests > maxRequests+5 || !end.IsZero() && !next.isBefore(end) {
				t.Fatalf("seed %d: the page before %s has %d rows, ends at %s, and took %d requests: %v", seed, end, len(rows), next, r.requests, err)
			}
			got, end = append(got, rows...), next
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: the pages have %d rows, and the log %d, or their order differs", seed, len(got), len(want))
		}
	}
}
