package terminal

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// TestBarWaitsForItsTotal: the bar appears only when its total is known. Otherwise it
// would move backwards later.
func TestBarWaitsForItsTotal(t *testing.T) {
	var err bytes.Buffer
	s := &Screen{Err: &err, Live: true}
	p := s.ShowProgress("tree", 0)
	if !p.IsShown() || p.bar != nil {
		t.Fatal("there is a bar without a total")
	}
	p.ShowCompared(3000)
	if got := err.String(); !strings.HasSuffix(got, "tree: 3000 compared") {
		t.Errorf("printed %q", got)
	}
	p.Notef(s, "a note")
	if got := err.String(); !strings.HasSuffix(got, "\r\x1b[Ka note\n") {
		t.Errorf("a note does not begin a line: %q", got)
	}
	p.Add(1)
	p.AddTotal(100)
	part := p.CountPart()
	for _, done := range []int64{10, 5, 20} {
		part(done)
	}
	if got := p.bar.Current(); got != 20 {
		t.Errorf("a part that began again counts %d, want 20", got)
	}
	p.Notef(s, "odd %s", "na\tme")
	p.Done()
	p.Done()
	p.Notef(s, "after")
	if got := err.String(); !strings.Contains(got, "odd na\\u0009me\n") || !strings.HasSuffix(got, "after\n") {
		t.Errorf("printed %q", got)
	}
}

func TestStreamsAreCounted(t *testing.T) {
	for _, s := range []*Screen{{Err: io.Discard, Live: true}, {Err: io.Discard, Live: true, JSON: true}, {Err: io.Discard}} {
		p := s.ShowStream("tar")
		if shown := s.Live && !s.JSON; p.IsShown() != shown {
			t.Errorf("live %v, JSON %v: shown is %v", s.Live, s.JSON, p.IsShown())
		}
		if n, err := io.Copy(io.Discard, p.CountReads(strings.NewReader("text"))); n != 4 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
		if p.bar != nil && p.bar.Current() != 4 {
			t.Errorf("counted %d", p.bar.Current())
		}
		p.Done()
	}
}
