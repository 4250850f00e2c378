package notify

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
)

const oddName = "a\r\nBcc: b\n.\n~!c $(echo d) ``` @everyone <!channel> \x1b[2J"

func newOddMessage() message {
	f := advice.QuorumLost.New(oddName, oddName, advice.Run("give up", "--accept-loss").Losing())
	f.Evidence = []string{oddName}
	one := summarize(f, time.Now())
	one.Event = began
	return newMessage(oddName, []finding{one})
}

func TestFormatsKeepTextAsText(t *testing.T) {
	requests, bodies := make(chan *http.Request, 1), make(chan []byte, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- r
		bodies <- body
	}))
	defer server.Close()
	post := func(urls ...string) (*http.Request, []byte) {
		must(t, newNotifier(t, Config{URLs: urls}).receivers[0].send(t.Context(), newOddMessage()))
		return <-requests, <-bodies
	}

	r, body := post(strings.Replace(server.URL, "//", "//:token@", 1)+"/topic?tags=a", "b")
	if _, password, _ := r.BasicAuth(); password != "token" || r.RequestURI != "/topic?tags=a,b" || r.Header.Get("X-Priority") != "high" {
		t.Errorf("%+v", r)
	}
	if got := string(body); strings.Count(got, "\n") != 4 || strings.ContainsAny(got, "\r\x1b") || strings.Contains(got, "give up") {
		t.Errorf("%q", got)
	}

	var chat struct{ Text string }
	_, body = post("slack+" + server.URL)
	must(t, json.Unmarshal(body, &chat))
	if strings.ContainsAny(chat.Text, "@<") || strings.Count(chat.Text, "`") != 6 || !strings.Contains(chat.Text, "BEGAN quorum-lost") {
		t.Error(chat.Text)
	}

	var m message
	_, body = post("json+" + server.URL)
	must(t, json.Unmarshal(body, &m))
	if m.Severity != critical || m.Findings[0].Code != "quorum-lost" {
		t.Errorf("%s", body)
	}
}

func TestErrorsHaveNoSecrets(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.RawQuery {
		case "move":
			http.Redirect(w, r, "/SECRET", http.StatusFound)
		case "drop":
			panic(http.ErrAbortHandler)
		default:
			http.Error(w, r.RequestURI, http.StatusBadRequest)
		}
	}))
	defer server.Close()
	for query, want := range map[string]string{"move": "final URL", "drop": "EOF", "SECRET": "slack+"} {
		var log strings.Builder
		url := strings.Replace(server.URL, "//", "//SECRET:SECRET@", 1) + "/SECRET?" + query
		n := newNotifier(t, Config{URLs: []string{url}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		got := fmt.Sprint(n.Test(t.Context(), "one"), n.Failures(), log.String())
		if strings.Count(got, want) != 3 || strings.Contains(got, "SECRET") {
			t.Error(got)
		}
	}
	for _, cfg := range []Config{
		{URLs: []string{""}},
		{URLs: []string{"localhost/SECRET"}},
		{URLs: []string{"http://localhost/SECRET%"}},
		{URLs: []string{"irc+http://localhost/SECRET"}},
		{URLs: []string{"http://localhost/SECRET,http://localhost/b"}},
		{Command: "KEY=SECRET mail"},
		{Command: "echo SECRET | mail"},
	} {
		if _, err := New(cfg); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}
