package tablefile_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
	"github.com/ashlar/ashlar/protocol"
)

// smallDisk takes room bytes.
type smallDisk struct {
	stored []byte
	room   int
}

func (d *smallDisk) Write(p []byte) (int, error) {
	n := min(len(p), d.room)
	d.stored, d.room = append(d.stored, p[:n]...), d.room-n
	if n < len(p) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func readAll(stored []byte, key *atrest.Key) ([]byte, error) {
	r, err := tablefile.NewReader(bytes.NewReader(stored), key)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(r, 0, int64(len(stored))))
}

func TestWriteGoesOnAfterAFullDisk(t *testing.T) {
	key, content := atrest.NewKey(), bytes.Repeat([]byte("planted "), 70_000)
	for _, room := range []int{0, 5, tablefile.HeaderSize, tablefile.HeaderSize + 21, 300_001} {
		disk, given := &smallDisk{room: room}, slices.Clone(content)
		w := tablefile.NewWriter(disk, key)
		n, err := w.Write(given)
		if !errors.Is(err, syscall.ENOSPC) || n != max(room-tablefile.HeaderSize, 0) {
			t.Fatalf("room for %d bytes: %d written, %v", room, n, err)
		}
		disk.room = 1 << 30
		if _, err := w.Write(given[n:]); err != nil || !bytes.Equal(given, content) {
			t.Fatalf("the second write fails, or changes its argument: %v", err)
		}
		got, err := readAll(disk.stored, key)
		if err != nil || !bytes.Equal(got, content) || bytes.Contains(disk.stored, []byte("planted")) || tablefile.ContentSize(key, int64(len(disk.stored))) != int64(len(content)) {
			t.Errorf("room for %d bytes: %d stored, %d read, %v", room, len(disk.stored), len(got), err)
		}
	}
}

func TestHeader(t *testing.T) {
	key, disk := atrest.NewKey(), &smallDisk{room: 1000}
	if _, err := tablefile.NewWriter(disk, key).Write([]byte("content")); err != nil {
		t.Fatal(err)
	}
	stream, err := key.OpenStream("table file", disk.stored[:64])
	if err != nil {
		t.Fatalf("the format has changed: %v", err)
	}
	content := make([]byte, len(disk.stored)-64)
	if stream.XOR(content, disk.stored[64:], 0); string(content) != "content" {
		t.Errorf("the format has changed: %q", content)
	}
	lost := append(make([]byte, tablefile.HeaderSize), disk.stored[tablefile.HeaderSize:]...)
	for _, crashed := range [][]byte{nil, disk.stored[:tablefile.HeaderSize-1], lost} {
		if got, err := readAll(crashed, key); err != nil || len(got) > 0 {
			t.Errorf("%d bytes after a crash read as %q, %v", len(crashed), got, err)
		}
	}
	for i := range tablefile.HeaderSize {
		damaged := slices.Clone(disk.stored)
		damaged[i] ^= 1
		if _, err := readAll(damaged, key); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("with damage in byte %d: %v", i, err)
		}
	}
	if _, err := readAll(disk.stored, atrest.NewKey()); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("with another key: %v", err)
	}
}
