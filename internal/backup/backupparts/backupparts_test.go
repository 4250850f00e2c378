package backupparts

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// texts is a snapshot whose parts are short texts. The table file with the index damaged fails after its last byte.
type texts struct{ damaged int }

func (texts) WriteHead(w io.Writer) error {
	_, err := io.WriteString(w, "head")
	return err
}

func (s texts) WriteTable(w io.Writer, index int) (protocol.Hash, error) {
	_, err := fmt.Fprint(w, " table", index)
	if index == s.damaged {
		err = errors.New("damaged")
	}
	return protocol.Hash{byte(index)}, err
}

func (texts) WriteTail(w io.Writer, hashes []protocol.Hash) error {
	_, err := fmt.Fprint(w, " tail", hashes[0][0], hashes[1][0], hashes[2][0])
	return err
}

func writeStream(damaged int) []byte {
	var stream bytes.Buffer
	_ = Write(&stream, Request{Stored: map[string]protocol.Hash{"b": {7}}}, []string{"a", "b", "c"}, texts{damaged})
	return stream.Bytes()
}

func readStream(stream []byte) (string, error) {
	r, err := Open(io.NopCloser(bytes.NewReader(stream)))
	if err != nil {
		return "", err
	}
	out := bytes.NewBufferString(fmt.Sprint(r.Files))
	if err := r.CopyPart(out); err != nil {
		return "", err
	}
	for range 2 {
		hash, err := r.CopyTable(out)
		if err != nil {
			return out.String(), err
		}
		fmt.Fprint(out, "=", hash[0])
	}
	err = r.CopyPart(out)
	return out.String(), err
}

func TestOnlyAWholeStreamIsRead(t *testing.T) {
	stream := writeStream(-1)
	if got, err := readStream(stream); err != nil || got != "[a b c]head table0=0 table2=2 tail0 7 2" {
		t.Errorf("%q, %v", got, err)
	}
	for size := range stream {
		if _, err := readStream(stream[:size]); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("the first %d bytes: %v", size, err)
		}
	}
	if got, err := readStream(writeStream(2)); err == nil || got != "[a b c]head table0=0 table2" {
		t.Errorf("with a damaged file: %q, %v", got, err)
	}
}

func FuzzReader(f *testing.F) {
	f.Add(writeStream(-1))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(_ *testing.T, stream []byte) { _, _ = readStream(stream) })
}
