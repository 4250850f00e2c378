package s3_test

import (
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestReplacedBeforeItsFirstBlock: no blockserver responds, so a GET waits for its first block. Meanwhile the object is
// replaced by one without blocks. The GET must return that one, because nothing was sent yet. That is so even
// if it has waited long enough to hold the first version.
func TestReplacedBeforeItsFirstBlock(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	w.must(http.StatusOK, http.MethodPut, "/replaced", "")
	w.must(http.StatusOK, http.MethodPut, "/replaced/object", strings.Repeat("0123456789", 10_000))
	address := w.cluster.BlockEndpoints()[0]
	if err := w.cluster.KillBlockserver(0); err != nil {
		t.Fatal(err)
	}
	asked, replaced := make(chan struct{}), make(chan struct{})
	noteAsked := sync.OnceFunc(func() { close(asked) })
	silent := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/blocks/") {
			noteAsked()
			<-replaced
		}
		panic(http.ErrAbortHandler)
	})}
	port, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = silent.Serve(port) }()
	defer silent.Close()

	replies := make(chan reply)
	go func() { replies <- w.do(http.MethodGet, "/replaced/object", "") }()
	<-asked
	wait.Until(t, "the GET holds the first version", func() bool {
		s, err := w.c.Status(t.Context())
		return err == nil && s.GetCounters().GetHolds() == 1
	})
	w.must(http.StatusOK, http.MethodPut, "/replaced/object", "second")
	close(replaced)
	if r := <-replies; r.status != http.StatusOK || r.body != "second" {
		t.Errorf("the GET was answered %d %q", r.status, r.body)
	}
}
