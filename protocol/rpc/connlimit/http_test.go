package connlimit

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAHijackedConnectionCountsUntilItsHandlerReturns(t *testing.T) {
	l := New(10, 10)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		if open, _ := l.Count(); open != 1 {
			t.Errorf("%d connections count while the handler runs", open)
		}
	}))
	l.Apply(s.Config, func(_ http.ResponseWriter, _ *http.Request, err error) { t.Error(err) })
	limited, returned := s.Config.Handler, make(chan struct{})
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(returned)
		limited.ServeHTTP(w, r)
	})
	s.Start()
	defer s.Close()
	if response, err := s.Client().Get(s.URL); err == nil {
		t.Fatalf("a closed connection has the response %s", response.Status)
	}
	<-returned
	if open, _ := l.Count(); open != 0 {
		t.Errorf("%d connections count after the handler has returned", open)
	}
}
