package directio

import (
	"bytes"
	"errors"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

func TestCopy(t *testing.T) {
	for _, size := range []int{PageSize, hugePage, hugePage + PageSize, MinSize} {
		content := bytes.Repeat([]byte{byte(size / 7)}, size)
		b, err := Copy(content)
		if err != nil {
			t.Fatal(err)
		}
		if uintptr(unsafe.Pointer(&b.Data[0]))%hugePage != 0 || !bytes.Equal(b.Data, content) {
			t.Errorf("the copy of %d bytes has %d, at %p", size, len(b.Data), b.Data)
		}
		b.Release()
	}
}

func TestBuffersStayWithinTheirShare(t *testing.T) {
	defer memlimit.Set(memlimit.Current())
	memlimit.Set(512 << 20)
	block := make([]byte, 4<<20)
	takeAll := func() (taken []*Buffer) {
		for range 100 {
			b, err := Copy(block)
			if errors.Is(err, syscall.ENOMEM) {
				break
			}
			taken = append(taken, b)
		}
		return taken
	}
	// Buffers that nobody releases, as on a hung disk, and those of other tests return when they are garbage.
	takeAll()
	wait.Until(t, "no buffer is left", func() bool {
		dropFree()
		runtime.GC()
		return pool.allocated.Load() == 0
	})
	taken := takeAll()
	if want := memlimit.Current().DirectWrites() / int64(len(block)); int64(len(taken)) != want {
		t.Fatalf("%d buffers are in use, not %d", len(taken), want)
	}
	taken[0].Release()
	if again := takeAll(); len(again) != 1 || again[0] != taken[0] {
		t.Errorf("%d buffers after one was released", len(again))
	}
	runtime.KeepAlive(taken)
}
