package miniofolder

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/minio/sio"
)

func TestDamagedCiphertextIsRefused(t *testing.T) {
	const whole = packagePayload + packageOverhead
	key, plain := make([]byte, 32), bytes.Repeat([]byte("a"), 2*packagePayload+1)
	sealed := must(io.ReadAll(must(sio.EncryptReader(bytes.NewReader(plain), sio.Config{Key: key}))))
	same(t, true, bytes.Equal(plain, must(decryptAll(key, sealed))))
	for name, text := range map[string][]byte{
		"no bytes":                 nil,
		"half a header":            sealed[:8:8],
		"a cut within a package":   sealed[:whole+100],
		"a missing last package":   sealed[:2*whole],
		"a missing middle package": slices.Concat(sealed[:whole], sealed[2*whole:]),
		"bytes after the end":      slices.Concat(sealed, []byte{0}),
		"DARE 1.0":                 must(io.ReadAll(must(sio.EncryptReader(bytes.NewReader(plain), sio.Config{Key: key, MaxVersion: sio.Version10})))),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := decryptAll(key, text)
			expect(t, err, errCiphertext)
			_, err = io.ReadAll(must(decrypt(key, bytes.NewReader(text), 0)))
			expect(t, asFailure(err), errCiphertext)
		})
	}
}
