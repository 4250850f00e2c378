package sealed

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// An encrypted backup file, big endian:
//
//	"ASHB" │ format uint16: 1 │ cluster 16 bytes │ public key 32 bytes │ wrapped key 80 bytes │ chunks
//
// Each file has a random key, which HPKE wraps for the recovery key and the cluster. The chunks are those of package
// atrest: the last one is marked, so a file that was cut off is refused.
const (
	fileMagic  = "ASHB"
	fileFormat = 1
	clusterAt  = len(fileMagic) + 2
	publicAt   = clusterAt + len(protocol.ID{})
	wrappedAt  = publicAt + publicSize
	headerSize = wrappedAt + atrest.WrappedSize

	filePurpose = "backup"
)

func wrapPurpose(cluster protocol.ID) string { return "key of the backup of " + cluster.String() }

// WriteFile writes a backup file to w, with the backup that fill writes. The file is encrypted for the recovery key
// with this public key, or plain if that is nil. After an error, it lacks its last chunk.
func WriteFile(w io.Writer, public []byte, cluster protocol.ID, fill func(io.Writer) error) error {
	if public == nil {
		return fill(w)
	}
	key := atrest.NewKey()
	wrapped, err := key.Wrap(public, wrapPurpose(cluster))
	if err != nil {
		return err
	}
	if _, err := w.Write(slices.Concat(binary.BigEndian.AppendUint16([]byte(fileMagic), fileFormat), cluster[:], public, wrapped)); err != nil {
		return err
	}
	chunks := key.NewWriter(w, filePurpose)
	if err := fill(chunks); err != nil {
		return err
	}
	return chunks.Close()
}

// File is the header of an encrypted backup file.
type File struct{ header [headerSize]byte }

// ReadFile reads the header of an encrypted backup file. If the file is not encrypted, it reads nothing and returns nil.
func ReadFile(r *bufio.Reader) (*File, error) {
	if magic, _ := r.Peek(len(fileMagic)); string(magic) != fileMagic {
		return nil, nil // the next read meets an error of r again
	}
	f := &File{}
	if _, err := io.ReadFull(r, f.header[:]); err != nil {
		return nil, protocol.Errorf(protocol.Corrupt, "the encrypted backup is truncated in its header: %w", err)
	}
	if format := binary.BigEndian.Uint16(f.header[len(fileMagic):]); format != fileFormat {
		return nil, protocol.Errorf(protocol.Unsupported,
			"the encrypted backup has format %d, and this build knows only %d: use the release that made it, or a newer one", format, fileFormat)
	}
	return f, nil
}

// KeyName returns the non-secret name (the last five characters) of the recovery key that decrypts f.
func (f *File) KeyName() string { return NameOf(f.header[publicAt:wrappedAt]) }

// Decrypt returns the backup in the chunks that follow the header. The reader returns io.EOF only after the last chunk,
// and Corrupt if the file was changed or cut off.
func (f *File) Decrypt(chunks io.Reader, k Key) (io.Reader, error) {
	cluster := protocol.ID(f.header[clusterAt:])
	if err := k.checkPublic(f.header[publicAt:wrappedAt], cluster); err != nil {
		return nil, err
	}
	key, err := atrest.Unwrap(k.private, wrapPurpose(cluster), f.header[wrappedAt:])
	if err != nil {
		return nil, err
	}
	return key.NewReader(chunks, filePurpose), nil
}

// checkPublic refuses k unless it is the key that a backup is for.
func (k Key) checkPublic(public []byte, cluster protocol.ID) error {
	if bytes.Equal(k.Public(), public) {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"this is the wrong recovery key: it ends in %s, and this backup of cluster %s needs the one that ends in %s. A backup needs the key that was valid when it was made",
		k.Name(), cluster, NameOf(public))
}
