package bucketsetting

import "testing"

func TestParseBlockSize(t *testing.T) {
	for _, size := range []int{0, 128 << 10, 1 << 20, 5_000_000, 8 << 20} {
		if back, err := parseBlockSize(blockSizeText(size)); err != nil || back != size {
			t.Errorf("%d is written as %q, and read as %d, %v", size, blockSizeText(size), back, err)
		}
	}
	for _, bad := range []string{"", "0", "128KB", "8388609", "large"} {
		if size, err := parseBlockSize(bad); err == nil {
			t.Errorf("%q is read as %d", bad, size)
		}
	}
}
