package directio

import (
	"bytes"
	"testing"
	"unsafe"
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
