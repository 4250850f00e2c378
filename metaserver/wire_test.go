package metaserver

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api"
)

// TestTheQuestionsOfADiagnosisDoNotQueue: far away, the round trip of waiting for a connection would use up the timeout.
func TestTheQuestionsOfADiagnosisDoNotQueue(t *testing.T) {
	t.Parallel()
	s, err := Start(t.Context(), Config{
		Dir: t.TempDir(), Bootstrap: true,
		ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	wait.Until(t, "all questions arrive before the first response", func() bool {
		const questions = 3
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var arrived atomic.Int32
		other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			if arrived.Add(1) == questions {
				cancel()
			}
			<-ctx.Done()
		}))
		defer other.Close()
		addr := other.Listener.Addr().String()
		var asking sync.WaitGroup
		asking.Go(func() { _, _, _ = s.askClock(ctx, api.RoleMetaserver, addr) })
		asking.Go(func() { _, _ = s.askRelease(ctx, addr) })
		asking.Go(func() { s.askRepairs(ctx, "other", addr) })
		asking.Wait()
		return arrived.Load() == questions
	})
}
