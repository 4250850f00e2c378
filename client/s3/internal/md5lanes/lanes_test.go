package md5lanes

import (
	"bytes"
	"crypto/md5"
	"encoding"
	"encoding/binary"
	"hash"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	quiet  = slog.New(slog.DiscardHandler)
	source = sync.OnceValue(func() []byte {
		content := make([]byte, 9<<20)
		_, _ = rand.NewChaCha8([32]byte{1}).Read(content)
		return content
	})
)

func needKernel(t testing.TB) kernel {
	if findKernel() == nil {
		t.Skip("this processor has no vector code")
	}
	return findKernel()
}

// countLanes returns how many pieces the kernel of l has hashed, and in how many passes.
func countLanes(l *Lanes) (pieces, passes *atomic.Int64) {
	pieces, passes = new(atomic.Int64), new(atomic.Int64)
	inner := l.kernel
	l.kernel = func(state *[4][width]uint32, content *[width]*buffer, from, to int) {
		if from == 0 {
			distinct := map[*buffer]bool{}
			for _, b := range content {
				distinct[b] = true
			}
			pieces.Add(int64(len(distinct)))
			passes.Add(1)
		}
		inner(state, content, from, to)
	}
	return pieces, passes
}

func checkSum(t testing.TB, s *Stream, content []byte) {
	t.Helper()
	if got, want := s.Sum(), md5.Sum(content); !bytes.Equal(got, want[:]) {
		t.Errorf("%d bytes: %x, want %x", len(content), got, want)
	}
}

// checkIdle lets abandoned streams stall, and then expects that l holds nothing.
func checkIdle(t *testing.T, l *Lanes) {
	t.Helper()
	time.Sleep(stallAfter)
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ready) != 0 || l.busy != 0 || l.fast != 0 || l.queued != 0 || l.workers != 0 {
		t.Errorf("left over: %d ready and %d busy streams, %d pieces, %d workers", len(l.ready), l.busy, l.queued, l.workers)
	}
}

// play runs a script of at most 200 steps. Its first three bytes choose the set-up. Each step has four bytes: an action
// with a stream, and a length. Every stream has its own goroutine.
func play(t *testing.T, script []byte) {
	if len(script) < 3 {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		l := New(int64(script[0])*pieceSize, quiet)
		l.cpus = 1 + int(script[1]%8)
		if script[1] >= 240 {
			l = &Lanes{}
		}
		steps := make([][][]byte, 1+script[2]%20)
		for rest := script[3:min(len(script), 803)]; len(rest) >= 4; rest = rest[4:] {
			i := int(rest[0]) % len(steps)
			steps[i] = append(steps[i], rest[1:4])
		}
		var all sync.WaitGroup
		for i, own := range steps {
			all.Go(func() { playStream(t, l, source()[i*1001:], own) })
		}
		all.Wait()
		checkIdle(t, l)
	})
}

func playStream(t *testing.T, l *Lanes, content []byte, steps [][]byte) {
	s, at := l.NewStream(-1), 0
	for _, step := range steps {
		n := int(binary.BigEndian.Uint16(step[1:]))
		switch step[0] % 16 {
		case 0: // The client stalls, for up to a little more than stallAfter.
			time.Sleep(time.Duration(n) * 5 * time.Microsecond)
			continue
		case 1: // It is cancelled, and another begins.
			s, at = l.NewStream(-1), 0
			continue
		case 2: // It ends, and another begins.
			checkSum(t, s, content[:at])
			s, at = l.NewStream(int64(n)*4), 0
			continue
		case 3:
			s.Flush()
			continue
		case 4: // It comes within a byte of the end of a piece.
			n = pieceSize - s.filling.size + n%3 - 1
		case 5, 6:
		default:
			n = n<<4 | int(step[0]>>4)
		}
		own := bytes.Clone(content[at:min(at+n, len(content))])
		_, _ = s.Write(own)
		clear(own)
		at += len(own)
	}
	checkSum(t, s, content[:at])
}

func drawScript(r *rand.Rand, steps int) []byte {
	script := make([]byte, 3+4*steps)
	for i := range script {
		script[i] = byte(r.Uint32())
	}
	return script
}

// FuzzStreams: every sum equals that of crypto/md5, while streams stall, end and are cancelled at any byte.
func FuzzStreams(f *testing.F) {
	for seed := range uint64(4) {
		f.Add(drawScript(rand.New(rand.NewPCG(seed, 0)), 30))
	}
	f.Fuzz(play)
}

func TestRandomStreams(t *testing.T) {
	r := chance.New(t)
	for range tier.Sample(4, 100, 1000) {
		play(t, drawScript(r, 100))
	}
}

// FuzzKernel: the lanes equal crypto/md5 from any state and length, with any content.
func FuzzKernel(f *testing.F) {
	k := needKernel(f)
	f.Add([]byte{0xff}, uint64(1<<32-md5.BlockSize), uint8(7))
	f.Add([]byte("a pattern that differs from lane to lane"), uint64(0), uint8(2))
	f.Fuzz(func(t *testing.T, pattern []byte, length uint64, lanes uint8) {
		if len(pattern) == 0 {
			return
		}
		content := bytes.Repeat(pattern, (pieceSize+width)/len(pattern)+1)
		var got, want []hash.Hash
		var buffers []*buffer
		for lane := range 1 + int(lanes%width) {
			state, _ := md5.New().(encoding.BinaryMarshaler).MarshalBinary()
			copy(state[wordsAt:wordsAt+md5.Size], content[2*lane:])
			binary.BigEndian.PutUint64(state[lengthAt:], length&^(md5.BlockSize-1))
			got, want = append(got, md5.New()), append(want, md5.New())
			for _, h := range []hash.Hash{got[lane], want[lane]} {
				if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(state); err != nil {
					t.Fatal(err)
				}
			}
			buffers = append(buffers, (*buffer)(content[lane:]))
			want[lane].Write(buffers[lane][:])
		}
		k.write(got, buffers)
		for lane := range got {
			if !bytes.Equal(got[lane].Sum(nil), want[lane].Sum(nil)) {
				t.Errorf("lane %d of %d is wrong", lane, len(got))
			}
		}
	})
}

// TestLanesFill: streams whose bytes never arrive together still share the lanes.
func TestLanesFill(t *testing.T) {
	needKernel(t)
	synctest.Test(t, func(t *testing.T) {
		l := New(32<<20, quiet)
		pieces, passes := countLanes(l)
		const count, size = 10, 16 * pieceSize
		var all sync.WaitGroup
		for i := range count {
			all.Go(func() {
				s, content := l.NewStream(-1), source()[i:i+size]
				time.Sleep(time.Duration(i) * time.Millisecond)
				for at := 0; at < size; at += pieceSize {
					_, _ = s.Write(content[at : at+pieceSize])
					time.Sleep(count * time.Millisecond)
				}
				checkSum(t, s, content)
			})
		}
		all.Wait()
		if pieces.Load() < count*size/pieceSize*9/10 || pieces.Load() < 7*passes.Load() {
			t.Errorf("%d of %d pieces were hashed in lanes, in %d passes", pieces.Load(), count*size/pieceSize, passes.Load())
		}
	})
}

// TestStalledStreamsDelayNobody: time passes here only if all goroutines wait, so a stream must end in no time.
func TestStalledStreamsDelayNobody(t *testing.T) {
	for stalled := range width + 2 {
		synctest.Test(t, func(t *testing.T) {
			l, begun := New(32<<20, quiet), time.Now()
			for i := range stalled {
				_, _ = l.NewStream(-1).Write(source()[:(1+i%3)*pieceSize+i])
			}
			s, content := l.NewStream(-1), source()[:(maxPieces+2)*pieceSize+1]
			_, _ = s.Write(content)
			checkSum(t, s, content)
			if waited := time.Since(begun); waited != 0 {
				t.Errorf("beside %d stalled streams, one has waited for %v", stalled, waited)
			}
			checkIdle(t, l)
		})
	}
}

// TestFastStreamIsHashedAtOnce: alone or beside slow streams, nothing is left to do at its end.
func TestFastStreamIsHashedAtOnce(t *testing.T) {
	for _, slow := range []int{0, minStreams} {
		synctest.Test(t, func(t *testing.T) {
			l := New(32<<20, quiet)
			for range slow {
				s := l.NewStream(-1)
				_, _ = s.Write(source()[:1])
				time.Sleep(fastWithin)
				_, _ = s.Write(source()[:pieceSize])
			}
			s := l.NewStream(-1)
			_, _ = s.Write(source()[:2*pieceSize])
			synctest.Wait()
			l.mu.Lock()
			if len(s.queue) != 0 {
				t.Errorf("beside %d slow streams, %d pieces wait", slow, len(s.queue))
			}
			l.mu.Unlock()
			checkIdle(t, l)
		})
	}
}

func TestSlowStreamsTakeNoCPUFromFastOnes(t *testing.T) {
	l := &Lanes{kernel: needKernel(t), cpus: 4, fast: 3, busy: 5}
	s := &Stream{lanes: l, isFast: true, isAwaited: true, queue: []piece{{fitsLane: true}}}
	if !l.isBetterAlone(s) {
		t.Error("three fast streams share one CPU of four, because two slow ones run")
	}
	l.fast = 5
	if l.isBetterAlone(s) {
		t.Error("five fast streams on four CPUs use no lanes")
	}
}

// TestMemoryIsBounded: while the lanes stand still, writers stop at their limits.
func TestMemoryIsBounded(t *testing.T) {
	k := needKernel(t)
	synctest.Test(t, func(t *testing.T) {
		const count, shared = 24, 20
		l, resume := New(shared*pieceSize, quiet), make(chan struct{})
		l.cpus = 1
		l.kernel = func(state *[4][width]uint32, content *[width]*buffer, from, to int) {
			<-resume
			k(state, content, from, to)
		}
		content := source()[:3*ownPieces*pieceSize]
		var all sync.WaitGroup
		for range count {
			s := l.NewStream(-1)
			_, _ = s.Write(content[:pieceSize])
			all.Go(func() {
				time.Sleep(time.Millisecond)
				_, _ = s.Write(content[pieceSize:])
				checkSum(t, s, content)
			})
		}
		time.Sleep(time.Second)
		l.mu.Lock()
		if l.queued < count || l.queued > count*ownPieces+shared {
			t.Errorf("%d streams hold %d pieces", count, l.queued)
		}
		l.mu.Unlock()
		close(resume)
		all.Wait()
		checkIdle(t, l)
	})
}

func TestSelfTest(t *testing.T) {
	k := needKernel(t)
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	if New(0, logger).kernel == nil || log.Len() > 0 {
		t.Fatalf("the real kernel is refused: %s", &log)
	}
	for lane := range width {
		wrong := kernel(func(state *[4][width]uint32, content *[width]*buffer, from, to int) {
			k(state, content, from, to)
			state[3][lane] ^= 1
		})
		log.Reset()
		l := newLanes(wrong, wrong.check, 0, logger)
		if l.kernel != nil || !strings.Contains(log.String(), "self-test") {
			t.Errorf("a fault in lane %d is not noticed: %s", lane, &log)
		}
		s := l.NewStream(-1)
		_, _ = s.Write(source()[:2*pieceSize+1])
		checkSum(t, s, source()[:2*pieceSize+1])
	}
}
