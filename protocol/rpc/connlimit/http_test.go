package connlimit

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAHijackedConnectionCountsUntilItIsClosed(t *testing.T) {
	l, hijacked := New(10, 10), make(chan net.Conn, 1)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
		}
		hijacked <- conn
	}))
	l.Apply(s.Config, func(_ http.ResponseWriter, _ *http.Request, err error) { t.Error(err) })
	s.Listener = Listen(s.Listener)
	s.Start()
	defer s.Close()
	client, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	conn := <-hijacked
	if open, _ := l.Count(); open != 1 {
		t.Errorf("%d connections count while one is hijacked", open)
	}
	_ = conn.Close()
	if open, _ := l.Count(); open != 0 {
		t.Errorf("%d connections count after the only one was closed", open)
	}
}
