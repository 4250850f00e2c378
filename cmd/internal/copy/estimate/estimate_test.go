package estimate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

const fourTwo = protocol.Code(4<<8 | 2)

func newConfig(t *testing.T) Config {
	return Config{
		Copies: 3, Code: fourTwo, Parallel: 4, Progress: &terminal.Progress{},
		Failed: func(name string, err error) { t.Errorf("%s: %v", name, err) }, Vanished: func(name string) { t.Errorf("%s has vanished", name) },
	}
}

func mustRun(t *testing.T, cfg Config, source Source) Result {
	t.Helper()
	r, err := Run(t.Context(), cfg, source)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// generate returns a source of n items. content is called in order.
func generate(n int, content func(i int) io.Reader) Source {
	return func(_ context.Context, visit func(Item) error, _ func(string, error)) error {
		for i := range n {
			r, name := content(i), fmt.Sprint(i)
			if err := visit(Item{name, name, func(_ context.Context, use func(io.Reader) error) error { return use(r) }}); err != nil {
				return err
			}
		}
		return nil
	}
}

func sourceOf(files ...[]byte) Source {
	return generate(len(files), func(i int) io.Reader { return bytes.NewReader(files[i]) })
}

func noise(seed uint64, size int) []byte {
	var key [32]byte
	copy(key[:], fmt.Sprint(seed))
	content := make([]byte, size)
	_, _ = rand.NewChaCha8(key).Read(content)
	return content
}

func TestAnInsertionCostsLittleByContent(t *testing.T) {
	first := noise(1, 17<<20)
	r := mustRun(t, newConfig(t), sourceOf(first, first, slices.Concat([]byte("new"), first), make([]byte, protocol.MaxInlineSizeLevel2)))
	fixed, inParts, whole := r.Ways[0], r.Ways[1], r.Ways[2]
	if r.Objects != 4 || r.Bytes != 51<<20+3+4096 || fixed.UniqueBytes != 34<<20+3 || fixed.Blocks != 35 || fixed.WithCopies.MarginBytes != 0 {
		t.Errorf("%+v", r)
	}
	if whole.UniqueBytes > 18<<20+3 || inParts.UniqueBytes <= whole.UniqueBytes || inParts.UniqueBytes > 26<<20 {
		t.Errorf("%d bytes in one piece, and %d in parts", whole.UniqueBytes, inParts.UniqueBytes)
	}
	if best := r.ChooseBest(); best.Cut == Fixed {
		t.Errorf("the best is %+v", best)
	}
}

func TestTheSimplestGoodChoiceIsBest(t *testing.T) {
	for want, sizes := range map[Choice][3][2]uint64{
		{Fixed, false, 100}:           {{100, 95}, {99, 95}, {99, 91}},
		{Fixed, true, 50}:             {{100, 50}, {99, 52}, {99, 49}},
		{ByContentInParts, false, 20}: {{100, 50}, {20, 21}, {19, 20}},
		{ByContent, true, 10}:         {{100, 50}, {30, 15}, {20, 10}},
	} {
		var r Result
		for i, s := range sizes {
			r.Ways = append(r.Ways, Outcome{Cut: ways[i], WithCopies: Space{Bytes: s[0]}, WithCode: Space{Bytes: s[1]}})
		}
		if got := r.ChooseBest(); got != want {
			t.Errorf("of %v, the best is %+v and not %+v", sizes, got, want)
		}
	}
}

func TestWhatIsNotReadIsCounted(t *testing.T) {
	cfg, broken := newConfig(t), errors.New("broken")
	var failed, vanished []string
	cfg.Failed = func(name string, err error) {
		if failed = append(failed, name); !errors.Is(err, broken) {
			t.Errorf("%s: %v", name, err)
		}
	}
	cfg.Vanished = func(name string) { vanished = append(vanished, name) }
	contents := []io.Reader{
		iotest.ErrReader(broken), io.MultiReader(bytes.NewReader(noise(1, 2<<20)), iotest.ErrReader(broken)), iotest.ErrReader(fs.ErrNotExist), bytes.NewReader(nil),
	}
	r := mustRun(t, cfg, generate(len(contents), func(i int) io.Reader { return contents[i] }))
	if slices.Sort(failed); r.Unread != 2 || r.Objects != 1 || fmt.Sprint(failed, vanished) != "[0 1] [2]" {
		t.Errorf("%v failed, and %v vanished: %+v", failed, vanished, r)
	}
}

func TestCancelEndsAnEndlessItem(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := Run(ctx, newConfig(t), generate(math.MaxInt, func(i int) io.Reader {
		if i == 2 {
			cancel()
		}
		return rand.NewChaCha8([32]byte{})
	}))
	if protocol.KindOf(err) != protocol.Canceled {
		t.Error(err)
	}
}

func checkMargins(t *testing.T, exact, sampled Outcome) (widest float64) {
	t.Helper()
	for _, pair := range [][2]Space{{exact.WithCopies, sampled.WithCopies}, {exact.WithCode, sampled.WithCode}} {
		want, got := pair[0], pair[1]
		if want.MarginBytes != 0 || math.Abs(float64(got.Bytes)-float64(want.Bytes)) > float64(got.MarginBytes) {
			t.Errorf("the sample says %+v, and all blocks %+v", got, want)
		}
		widest = max(widest, float64(got.MarginBytes)/float64(want.Bytes))
	}
	return widest
}

// TestTheMarginHolds samples made-up blocks of awkward kinds many times.
func TestTheMarginHolds(t *testing.T) {
	tier.Need(t, tier.CI)
	random := chance.New(t)
	const count, kept = 40_000, 4_000
	for name, c := range map[string]struct {
		block func() block
		// widest is the share of the result that the margin may have.
		widest float64
	}{
		"alike": {func() block { return block{1 << 20, 1 << 20} }, 0.12},
		"mixed": {func() block { n := 4097 + random.Uint32N(1<<20); return block{n, 1 + random.Uint32N(n)} }, 0.2},
		"a few large ones": {func() block {
			if random.IntN(500) == 0 {
				return block{1 << 20, 1 << 20}
			}
			return block{5000, 2000}
		}, 0.12},
		"a few that do not shrink": {func() block {
			if random.IntN(5000) == 0 {
				return block{1 << 20, 1 << 20}
			}
			return block{1 << 20, 200}
		}, 2},
	} {
		for range 10 {
			all, some := newSample(count), newSample(kept)
			for range count {
				key, b := random.Uint64(), c.block()
				all.add(key, b)
				some.add(key, b)
			}
			outcomeOf := func(s *sample) Outcome {
				return model{sample: s, copies: 3, metaservers: 3, code: fourTwo}.findOutcome(Fixed)
			}
			if widest := checkMargins(t, outcomeOf(all), outcomeOf(some)); widest > c.widest || len(some.blocks) > kept {
				t.Errorf("%s: the margin is %.2f of the result, from %d blocks", name, widest, len(some.blocks))
			}
		}
	}
}

func TestAForcedSampleSeesDuplicates(t *testing.T) {
	random := chance.New(t)
	var files [][]byte
	for range 800 {
		content := noise(random.Uint64(), 4097+random.IntN(20<<10))
		files = append(files, slices.Repeat([][]byte{content}, 1+random.IntN(3))...)
	}
	cfg := newConfig(t)
	exact := mustRun(t, cfg, sourceOf(files...))
	cfg.MaxBlocks = 400
	sampled := mustRun(t, cfg, sourceOf(files...))
	for i, o := range sampled.Ways {
		// Without deduplication it would be twice as much.
		if widest := checkMargins(t, exact.Ways[i], o); o.SampledBlocks > 400 || widest == 0 || widest > 0.5 {
			t.Errorf("%+v", o)
		}
	}
	slices.Reverse(files)
	if reversed := mustRun(t, cfg, sourceOf(files...)); !reflect.DeepEqual(reversed, sampled) {
		t.Errorf("in the other order, it is\n%+v, not\n%+v", reversed, sampled)
	}
}

// TestMemoryAtTenTimesTheSize has many files and a large one, and looks at the heap when all are read.
func TestMemoryAtTenTimesTheSize(t *testing.T) {
	tier.Need(t, tier.Full)
	// Each core has an encoder, which takes 8 MiB at its first large block. Random bytes reach it only by chance.
	// So there is one core, and the first file is compressible.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	heapAfter := func(files int) (heap int64) {
		cfg := newConfig(t)
		cfg.MaxBlocks, cfg.Parallel = 500, 1
		measure := readerFunc(func([]byte) (int, error) {
			var m runtime.MemStats
			runtime.GC() // Pools take two.
			runtime.GC()
			runtime.ReadMemStats(&m)
			heap = int64(m.HeapAlloc)
			return 0, io.EOF
		})
		r := mustRun(t, cfg, generate(files+1, func(i int) io.Reader {
			if i == 0 {
				return bytes.NewReader(make([]byte, protocol.DefaultBlockSize))
			}
			if i < files {
				return bytes.NewReader(noise(uint64(i), 4200))
			}
			return io.MultiReader(io.LimitReader(rand.NewChaCha8([32]byte{}), int64(files)<<13), measure)
		}))
		t.Logf("%d objects, %d bytes: a heap of %d", r.Objects, r.Bytes, heap)
		return heap
	}
	// All blocks of the larger source would take 2.5 MB more.
	if small, large := heapAfter(4000), heapAfter(40_000); large > small+1<<20 {
		t.Errorf("the heap grows from %d to %d bytes", small, large)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
