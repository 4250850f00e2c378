package remote

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// The server responds as SeaweedFS does until its cleanup removes the folder, whose time a test cannot choose.
func TestPutNeverReplacesAnEmptyFolder(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut:
			w.WriteHeader(http.StatusInternalServerError)
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNotFound)
		case r.Method != http.MethodGet || r.URL.Path != "/backup/old":
			t.Errorf("unexpected request: %s %s", r.Method, r.URL)
		}
	}))
	defer server.Close()
	store, err := New(Config{Endpoint: server.URL, KeyID: "id", Secret: "secret", Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := (Writer{Store: store, Bucket: "backup"}).Put(t.Context(), "old", "", []byte("x")); StatusOf(err) != http.StatusConflict {
		t.Errorf("the put should be refused: %v", err)
	}
}
