package store

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
)

// SeekStored returns the block's file at the beginning of its frames, for the kernel to send. It is valid until Close. The result
// is nil if AppendStored has to read the frames: the file system is not the real one, the file is encrypted or has a wrong length, or its
// first frame is not one that every client can decode.
func (b *Block) SeekStored() *os.File {
	file := durable.SystemFile(b.file)
	if file == nil || b.head.Encrypted {
		return nil
	}
	if size, err := b.file.Size(); err != nil || size != b.head.FileSize() {
		return nil
	}
	offset := int64(blockfile.HeaderSize + b.head.IndexSize())
	var begin [blockfile.MaxFrameHeader]byte
	if _, err := file.ReadAt(begin[:], offset); err != nil || !blockfile.BeginsPortably(begin[:]) {
		return nil
	}
	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		return nil
	}
	b.disk.fresh.noteRead(b.Info.Hash)
	return file
}

// ExplainSend finds out whether a failed sendfile was caused by the block's file. It returns Corrupt if the file ended
// early, Disk for a read error, and otherwise nil. The kernel reports one error for both the file and the socket, and
// either can time out, so the file is read again to tell them apart.
func (b *Block) ExplainSend(cause error) error {
	if errors.Is(cause, io.ErrUnexpectedEOF) {
		return shortFileError()
	}
	if !durable.IsIO(cause) && !durable.IsUnreadable(cause) || b.store.beginOperation(context.Background()) != nil {
		return nil
	}
	defer b.store.endOperation()
	if errors.Is(cause, syscall.EIO) { // No socket returns this, and a second read may succeed.
		return b.disk.wrapError("read", cause)
	}
	buf := buffers.Get(int(b.head.StoredSize))
	defer buffers.Put(buf)
	var err error
	buf.Data, err = b.AppendStored(buf.Data)
	return err
}
