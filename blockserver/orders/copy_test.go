package orders_test

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestASourceIsReadAgainOnlyIfTheSizeWasWrong(t *testing.T) {
	const size = 16 << 10
	for _, c := range []struct {
		name        string
		seed        uint64
		orderedSize uint32
		outcome     pb.Outcome
		downloads   int64
	}{
		{"a corrupt source", 1, size, pb.Outcome_OUTCOME_FAILED, 1},
		{"a wrong size in the order", 0, size - 1, pb.Outcome_OUTCOME_HELD, 2},
	} {
		var downloads atomic.Int64
		source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				downloads.Add(1)
			}
			w.Header().Set(protocol.HeaderRequest, r.Header.Get(protocol.HeaderRequest))
			w.Header().Set("Content-Length", strconv.Itoa(size))
			_, _ = w.Write(storetest.Random(c.seed, size))
		}))
		t.Cleanup(source.Close)
		b := newBed(t)
		q, _ := b.orderSmallCopies(1)
		q.Orders[0].Sources, q.Orders[0].PlainSize = []string{source.Listener.Addr().String()}, c.orderedSize
		ans, err := b.w.CarryOut(t.Context(), q)
		if err != nil || ans.Answers[0].Outcome != c.outcome || downloads.Load() != c.downloads {
			t.Errorf("%s: %d downloads: %v, %v", c.name, downloads.Load(), ans, err)
		}
	}
}
