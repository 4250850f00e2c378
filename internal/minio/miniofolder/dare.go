package miniofolder

import (
	"bytes"
	"io"

	"github.com/minio/sio"
)

// Encrypted content is a series of packages in the format DARE 2.0. All but the last have a full payload.
const packagePayload, packageOverhead = 64 << 10, 32

var errCiphertext = damaged("its encrypted content fails authentication")

func divideUp(x, y int64) int64 { return (x + y - 1) / y }

func decryptedSize(size int64) int64 {
	return size - packageOverhead*divideUp(size, packagePayload+packageOverhead)
}

// decrypt reads one or more packages, of which the first has the given number.
func decrypt(key []byte, source io.Reader, first uint32) (io.Reader, error) {
	return sio.DecryptReader(source, sio.Config{Key: key, SequenceNumber: first, MinVersion: sio.Version20})
}

// decryptAll avoids sio.DecryptBuffer, which panics on input that is shorter than a header.
func decryptAll(key, sealed []byte) (plain []byte, err error) {
	r, err := decrypt(key, bytes.NewReader(sealed), 0)
	if err == nil {
		plain, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, errCiphertext
	}
	return plain, nil
}
