package s3

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
)

// Otherwise a revoked key could go on with a download at a follower that lags.
func TestAResponseEndsTheProofOfItsRequest(t *testing.T) {
	recorder := httptest.NewRecorder()
	w, call := &responseWriter{ResponseWriter: recorder, control: http.NewResponseController(recorder)}, &readproof.Call{}
	call.Show(readproof.Position{Generation: 1, Counter: 5})
	w.proof.Learn(call, 0)
	before, _ := w.proof.Begin()
	w.WriteHeader(http.StatusOK)
	if after, _ := w.proof.Begin(); before.IsZero() || !after.IsZero() {
		t.Errorf("the floor is %s before the response, and %s after its beginning", before, after)
	}
}
