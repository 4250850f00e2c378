package cut

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ashlar/ashlar/protocol"
)

// countingPool is a Pool that only counts.
type countingPool struct{ out int }

func (h *countingPool) Get(n int) []byte { h.out++; return make([]byte, n) }
func (h *countingPool) Put([]byte)       { h.out-- }

// cutAll cuts r and returns all pieces.
func cutAll(t testing.TB, r io.Reader, size int, byContent bool) ([][]byte, error) {
	t.Helper()
	return cutWith(t, Config{Source: r, Size: size, ByContent: byContent})
}

func cutWith(t testing.TB, cfg Config) (out [][]byte, err error) {
	t.Helper()
	b := NewBudget(1<<20, 4)
	h := &countingPool{}
	cfg.Budget, cfg.Pool = b, h
	k, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for {
		offset := k.Offset()
		more, lookErr := k.HasMore()
		p, err := k.Next(context.Background())
		if err == nil && !more || err == io.EOF && more {
			t.Fatalf("More says %v, %v and Next %v", more, lookErr, err)
		}
		if err == io.EOF {
			if h.out != 0 {
				t.Fatalf("%d buffers were lost", h.out)
			}
			if cost, err := b.Acquire(context.Background(), 1<<20); err != nil || cost != 1<<20 {
				t.Fatalf("the budget is not whole: %v", err)
			}
			return out, nil
		}
		if err != nil {
			return out, err
		}
		if p.Offset != offset || len(p.Plain) == 0 || len(p.Plain) > cfg.Size {
			t.Fatalf("a piece of %d bytes at %d, expected at %d", len(p.Plain), p.Offset, offset)
		}
		out = append(out, bytes.Clone(p.Plain))
		h.Put(p.Plain)
		b.Release(p.Cost)
	}
}

func TestFixed(t *testing.T) {
	content := make([]byte, 300_001)
	for i := range content {
		content[i] = byte(i * 7)
	}
	for _, size := range []int{1 << 10, 64 << 10, 64<<10 + 1, 100_000, 300_000, 300_001, 300_002} {
		got, err := cutAll(t, bytes.NewReader(content), size, false)
		if err != nil || len(got) != (len(content)+size-1)/size || !bytes.Equal(bytes.Join(got, nil), content) {
			t.Errorf("size %d: %d pieces, %v", size, len(got), err)
		}
	}
	if got, err := cutAll(t, strings.NewReader(""), 100, false); err != nil || len(got) != 0 {
		t.Errorf("of nothing: %d pieces, %v", len(got), err)
	}
}

func TestSameBytesSamePieces(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	content := make([]byte, 500_000)
	for i := range content {
		content[i] = byte(rng.Uint32())
	}
	for _, byContent := range []bool{false, true} {
		want, err := cutAll(t, bytes.NewReader(content), 32<<10, byContent)
		if err != nil {
			t.Fatal(err)
		}
		for name, r := range map[string]io.Reader{
			"bytes":    iotest.OneByteReader(bytes.NewReader(content)),
			"halves":   iotest.HalfReader(bytes.NewReader(content)),
			"data+EOF": iotest.DataErrReader(bytes.NewReader(content)),
		} {
			got, err := cutAll(t, r, 32<<10, byContent)
			if err != nil || len(got) != len(want) {
				t.Errorf("%s, by content %v: %d pieces, want %d, %v", name, byContent, len(got), len(want), err)
				continue
			}
			for i := range got {
				if !bytes.Equal(got[i], want[i]) {
					t.Errorf("%s, by content %v: piece %d differs", name, byContent, i)
				}
			}
		}
	}
}

// failingOnce returns content together with an error, and io.EOF after that.
type failingOnce struct {
	content []byte
	err     error
}

func (o *failingOnce) Read(p []byte) (int, error) {
	n := copy(p, o.content)
	o.content = o.content[n:]
	if err := o.err; len(o.content) == 0 && err != nil {
		o.err = nil
		return n, err
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

type stalled struct{}

func (stalled) Read([]byte) (int, error) { return 0, nil }

// TestBrokenSource: only io.EOF ends a source.
func TestBrokenSource(t *testing.T) {
	for _, broken := range []error{errors.New("the cable came off"), io.ErrUnexpectedEOF, fmt.Errorf("connection reset: %w", io.EOF), io.ErrNoProgress} {
		for _, byContent := range []bool{false, true} {
			for _, good := range []int{0, 1, 4096, 8 << 10, 10_000, 64 << 10, 100_000} {
				content := make([]byte, good)
				rest := iotest.ErrReader(broken)
				if broken == io.ErrNoProgress {
					rest = stalled{}
				}
				for name, r := range map[string]io.Reader{
					"after":    io.MultiReader(bytes.NewReader(content), rest),
					"together": &failingOnce{content, broken},
				} {
					if _, err := cutAll(t, r, 8<<10, byContent); !errors.Is(err, broken) {
						t.Errorf("%v %s %d bytes, by content %v: %v", broken, name, good, byContent, err)
					}
				}
			}
		}
	}
}

// TestFileCutShorter: a file that is truncated while it is read causes an error.
func TestFileCutShorter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, begin := range []int64{0, 10_000} {
		for _, after := range []int64{50_000, 100_000} {
			if err := os.WriteFile(path, make([]byte, 100_000), 0o600); err != nil {
				t.Fatal(err)
			}
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if _, err := f.Seek(begin, io.SeekStart); err != nil {
				t.Fatal(err)
			}
			s := NewSource(f)
			head := make([]byte, 20_000)
			if n, err := ReadFull(s, head); n != len(head) || err != nil {
				t.Fatalf("%d, %v", n, err)
			}
			if err := os.Truncate(path, after); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(s); (err != nil) != (after < 100_000) {
				t.Errorf("from %d on, cut to %d: %v", begin, after, err)
			}
		}
	}
}

func TestBudget(t *testing.T) {
	b := NewBudget(1000, 4)
	for _, tc := range []struct{ n, cost int64 }{{0, 250}, {1, 250}, {251, 251}, {1000, 1000}, {5000, 5000}} {
		if got := b.CostOf(int(tc.n)); got != tc.cost {
			t.Errorf("%d bytes cost %d, want %d", tc.n, got, tc.cost)
		}
	}
	cost, err := b.Acquire(t.Context(), 5000)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.Acquire(ctx, 1); protocol.KindOf(err) != protocol.Canceled || !errors.Is(err, context.Canceled) {
		t.Errorf("waiting ends with %v", err)
	}
	p := &Piece{Cost: cost}
	b.Shrink(p, 300)
	if p.Cost != 300 {
		t.Errorf("a piece of 300 still costs %d", p.Cost)
	}
	if _, err := b.Acquire(t.Context(), 700); err != nil {
		t.Error(err)
	}
	if _, err := New(Config{Source: strings.NewReader(""), Size: 1024, ByContent: true, Budget: b, Pool: &countingPool{}}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("cutting 1 KiB by content: %v", err)
	}
}

// FuzzCutter checks that the pieces together are the input, however it is cut.
func FuzzCutter(f *testing.F) {
	f.Add([]byte("short"), uint16(1024), false)
	f.Add(bytes.Repeat([]byte("a longer one "), 3000), uint16(4096), true)
	f.Fuzz(func(t *testing.T, content []byte, size uint16, byContent bool) {
		n := max(int(size), 1)
		if byContent {
			n = max(n, MinByContent)
		}
		got, err := cutAll(t, bytes.NewReader(content), n, byContent)
		if err != nil || !bytes.Equal(bytes.Join(got, nil), content) {
			t.Fatalf("%d bytes became %d pieces, %v", len(content), len(got), err)
		}
	})
}
