package remote

import (
	"context"
	"crypto/sha256"
	"io"
	"net/http"
)

// In a versioned bucket, a change that is repeated after a lost response leaves a second version, which object lock may
// keep for years. These functions find out whether the first attempt has taken effect. They compare content, because a
// damaged file that is being replaced has the ETag of the sound one.

// fingerprint identifies the content and the date of an object.
type fingerprint struct {
	sum   [sha256.Size]byte
	mtime string
}

func (w Writer) readFingerprint(ctx context.Context, name string) (fingerprint, error) {
	response, err := w.Store.send(ctx, call{bucket: w.Bucket, name: name})
	if err != nil {
		return fingerprint{}, err
	}
	defer response.Body.Close()
	if etagIn(response.Header) == "" {
		return fingerprint{}, lasting{ErrGone} // SeaweedFS serves a folder in this way.
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, response.Body); err != nil {
		return fingerprint{}, lasting{err} // Stores break the body of a damaged object, which must be written again.
	}
	return fingerprint{[sha256.Size]byte(hash.Sum(nil)), response.Header.Get(mtimeHeader)}, nil
}

func (w Writer) isStored(ctx context.Context, name, mtime string, content []byte) (bool, error) {
	found, err := w.readFingerprint(ctx, name)
	return err == nil && found == fingerprint{sha256.Sum256(content), mtime}, err
}

func (w Writer) isCopied(ctx context.Context, from, to string) (bool, error) {
	found, err := w.readFingerprint(ctx, to)
	if err != nil {
		return false, err
	}
	original, err := w.readFingerprint(ctx, from)
	return found == original, err
}

func (w Writer) isDeleted(ctx context.Context, name string) (bool, error) {
	response, err := w.Store.send(ctx, call{method: http.MethodHead, bucket: w.Bucket, name: name})
	switch {
	case StatusOf(err) == http.StatusNotFound:
		return true, nil
	case err != nil:
		return false, err
	}
	return false, response.Body.Close()
}
