package export

import (
	"errors"
	"io"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestCommitDuringARead(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.tuning.pageSize = pageSize{entries: 1, index: 2, maxBytes: 1}
	const second = "m"
	for _, name := range []string{"a", "a", second} {
		w.put("versioned/"+name, name)
	}
	w.put("plain/a", "1")
	w.export()
	first, replaced := w.open(), w.latestEntry("plain", "a")
	read := func(r *Reader, e Entry) ([]byte, error) {
		content, err := r.Open(w.Context(), e)
		if err != nil {
			return nil, err
		}
		defer content.Close()
		return io.ReadAll(content)
	}
	var got []string
	for e, err := range first.Versions(w.Context(), first.Runs()[0], "versioned", "") {
		if check(err); got == nil {
			w.purgeNewest("a") // e becomes a plain file.
			w.put("versioned/"+second, "2")
			w.put("plain/a", "2")
			w.export()
		}
		got = append(got, string(must(read(first, e))))
	}
	w.equal("contents", []string{"a", "a", second}, got)

	both := w.open()
	w.cfg.Keep = 0
	must(w.call(Prune, &faulty{}))
	for _, r := range []*Reader{first, both} {
		_, ofContent := read(r, replaced)
		_, ofRun := r.Buckets(w.Context(), r.Runs()[0])
		for _, err := range []error{ofContent, ofRun} {
			w.equal("reading an expired run", protocol.Changed, protocol.KindOf(err))
			w.equal("the reader's latest run is kept", r == both, errors.Is(err, ErrExpired))
		}
	}
}
