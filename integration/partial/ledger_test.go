//go:build scenarios

package partial

import (
	"io"
	"testing"
)

func TestLedgerJudgesReads(t *testing.T) {
	none, a, b := digest{}, digest{1}, digest{2}
	for _, c := range []struct {
		name           string
		before, during []write
		got            digest
		isRight        bool
	}{
		{"the newest", []write{{a, true}, {b, true}}, nil, b, true},
		{"stale", []write{{a, true}, {b, true}}, nil, a, false},
		{"lost", []write{{a, true}}, nil, none, false},
		{"back after a delete", []write{{a, true}, {none, true}}, nil, a, false},
		{"foreign bytes", []write{{a, true}}, nil, b, false},
		{"a failed write without effect", []write{{a, false}}, nil, none, true},
		{"a failed write with a late effect", []write{{a, false}, {b, true}}, nil, a, true},
		{"before a concurrent write", []write{{a, true}}, []write{{b, true}}, a, true},
		{"after a concurrent write", []write{{a, true}}, []write{{b, true}}, b, true},
	} {
		l := NewLedger(0)
		play := func(writes []write) {
			for _, w := range writes {
				_ = l.record("name", w.content, func() error { return map[bool]error{false: io.EOF}[w.isAcknowledged] })
			}
		}
		play(c.before)
		_ = l.check("name", "gateway", func() (digest, error) {
			play(c.during)
			return c.got, nil
		})
		if err := l.Violations(); (err == nil) != c.isRight {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
