package client

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// TestVerifyInline: a used Hasher remembers nothing, so the end of some content does not pass for the whole.
func TestVerifyInline(t *testing.T) {
	for _, size := range []int{2, 1 << 10, 4 << 10, protocol.MaxInlineSizeLevel2} {
		content := bytes.Repeat([]byte{7}, size)
		digest := protocol.HashOf(content)
		if err := verifyInline(digest, content); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		for _, part := range [][]byte{content[:size/2], content[size/2:], nil} {
			if err := verifyInline(digest, part); protocol.KindOf(err) != protocol.HashMismatch {
				t.Errorf("%d bytes of %d: got %v", len(part), size, err)
			}
		}
	}
}
