package s3

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/ssec"
	"github.com/ashlar/ashlar/protocol"
)

// sizeOf returns the size that S3 clients see, which for an SSE-C object is the plaintext size. It needs no encryption
// key.
func sizeOf(o client.Object) int64 {
	if o.IsEncrypted() {
		if m, err := markOf(o); err == nil {
			return m.Part.Size
		}
	}
	return o.Size
}

func markOf(o client.Object) (ssec.Mark, error) {
	return ssec.ParseMark(o.UserMetadata[protocol.EncryptedKey])
}

// decryptedObject is an object as a client with its SSE-C key sees it: with the size and checksums of the plaintext.
type decryptedObject struct {
	client.Object
	storedSize int64
	mark       ssec.Mark
	// keys is nil if the object is not encrypted.
	keys *ssec.Keys
	// parts is loaded on demand.
	parts []ssec.Part
}

// open returns o's decrypted metadata. It fails unless k is o's SSE-C key, or k is nil and o is not encrypted.
func (k *customerKey) open(o client.Object) (d decryptedObject, err error) {
	d.Object, d.storedSize = o, o.Size
	switch {
	case k == nil && !o.IsEncrypted():
		return d, nil
	case k == nil:
		return d, refuseWithoutKey()
	case !o.IsEncrypted():
		return d, refuse("InvalidRequest",
			"the object is not encrypted with a customer-provided key (SSE-C); remove "+strings.ToLower(k.headers.key)+" and the other two SSE-C headers")
	}
	if d.mark, err = markOf(o); err == nil {
		d.keys, err = ssec.Open(k.secret, d.mark)
	}
	if errors.Is(err, ssec.ErrWrongKey) {
		return d, k.refuseAsWrong()
	} else if err != nil {
		return d, err
	}
	d.Size = d.mark.Part.Size
	if sealed := o.UserMetadata[protocol.SealedChecksumsKey]; sealed != "" {
		d.UserMetadata = maps.Clone(o.UserMetadata)
		err = d.openChecksums(sealed)
	}
	return d, err
}

func refuseWithoutKey() error {
	return refuse("InvalidRequest", "the object is encrypted with a customer-provided key (SSE-C); send that key with the request")
}

func (k *customerKey) refuseAsWrong() error {
	return refuse("InvalidArgument", strings.ToLower(k.headers.key)+" is not the key that the object was encrypted with")
}

// reveal returns o with its plaintext size, and with its checksums if the request's SSE-C key decrypts them. It is for
// responses in which checksums are optional.
func (q *request) reveal(o client.Object) client.Object {
	if q.encryption.key != nil {
		if d, err := q.encryption.key.open(o); err == nil {
			return d.Object
		}
	}
	o.Size = sizeOf(o)
	return o
}

// unlock checks the SSE-C key of a request that reads o, and returns o as its client sees it.
func (q *request) unlock(o client.Object) (client.Object, error) {
	if q.held.original != nil {
		return q.unlockUnmoved(o)
	}
	d, err := q.encryption.key.open(o)
	if err == nil && d.keys != nil {
		q.encryption.opened = new(d)
	}
	return d.Object, err
}

// getStored opens the stored bytes of exactly the version that d describes.
func (q *request) getStored(d *decryptedObject, offset, length int64, opts ...client.Option) (*client.Reader, error) {
	opts = append(opts, q.inVersion(), client.IfVersion(d.Version), client.WithRange(offset, length), client.Ciphertext(),
		client.WithReadMemory(q.gateway.admission.blocks))
	return q.gateway.client.Get(q.ctx(), d.Bucket, d.Name, opts...)
}

// loadIndex loads the part index of an SSE-C object into d.parts, unless it is loaded already.
func (q *request) loadIndex(d *decryptedObject) (err error) {
	if d.parts != nil {
		return nil
	}
	index := make([]byte, d.mark.IndexLength())
	if length := int64(len(index)); length > d.storedSize {
		return ssec.ErrDamaged
	} else if length > 0 {
		r, err := q.getStored(d, d.storedSize-length, length)
		if err != nil {
			return err
		}
		defer r.Close()
		if _, err := io.ReadFull(r, index); err != nil {
			return err
		}
	}
	d.parts, err = d.mark.Parts(index, d.storedSize)
	return err
}

// loadEncryptedParts returns the part table of the SSE-C object whose key this request has verified (see unlock), or
// nil.
func (q *request) loadEncryptedParts(details bool) (*partTable, error) {
	d := q.encryption.opened
	if d == nil || d.mark.Kind != ssec.Joined {
		return nil, nil
	}
	if details {
		if t, err := q.openSealedTable(d); t != nil || err != nil {
			return t, err
		}
	}
	if err := q.loadIndex(d); err != nil {
		return nil, err
	}
	t := &partTable{parts: make([]tablePart, len(d.parts))}
	for i, p := range d.parts {
		t.parts[i] = tablePart{number: int64(p.Number), size: p.Size}
	}
	return t, nil
}

// openSealedTable decrypts the table of an SSE-C object's parts and their checksums. It returns nil if there is none.
func (q *request) openSealedTable(d *decryptedObject) (*partTable, error) {
	sealed, err := q.gateway.readPartTable(q.ctx(), d.Object)
	if err != nil || len(sealed) == 0 || sealed[0] != sealedTableFormat {
		return nil, err
	}
	encoded, err := d.keys.OpenTable(d.mark, sealed[1:])
	return decodePartTable(encoded), err
}

// openRange opens a range of the content, which must not be empty.
func (q *request) openRange(d *decryptedObject, offset, length int64, opts ...client.Option) (*ssec.Decrypter, *client.Reader, error) {
	if err := q.loadIndex(d); err != nil {
		return nil, nil, err
	}
	decrypter := d.keys.Decrypt(d.parts, offset, length)
	r, err := q.getStored(d, decrypter.Offset, decrypter.Length, opts...)
	return decrypter, r, err
}

// sendDecrypted is sendObject for a request with an SSE-C key. It decrypts the SDK's output, so no cache holds
// plaintext.
func (q *request) sendDecrypted(ranged *byteRange) error {
	o, err := q.gateway.client.Stat(q.ctx(), q.bucket, q.name, q.inVersion())
	if err != nil {
		return q.explainMissing(err)
	}
	offset, length, err := q.beginDownload(o, ranged)
	if err != nil || length == 0 {
		return err
	}
	decrypter, r, err := q.openRange(q.encryption.opened, offset, length, ranged.readOptions()...)
	if err != nil {
		return q.explainMissing(err)
	}
	defer r.Close()
	return q.explainStall(decrypter.Copy(q.response, r))
}

// sourceContent is the content of a copy's source, or a range of it.
type sourceContent struct {
	io.Reader
	// Object is the source as the client sees it.
	Object client.Object
	close  func() error
}

// openSource reads the source of a copy, if that meets the request's conditions. A length of 0 means all.
func (q *request) openSource(bucket, name string, offset, length int64) (s sourceContent, err error) {
	if q.encryption.hasKey() { // Admission has counted a copy that moves no bytes.
		if err := q.takeMemory(charge{q.gateway.admission.transfers, uploadCost, q.charges[memoryCharge].sender}); err != nil {
			return s, err
		}
	}
	if q.encryption.sourceKey != nil {
		for range maxReopens + 1 {
			if s, err = q.openEncryptedSource(bucket, name, offset, length); !errors.Is(err, client.ErrChanged) {
				break
			}
		}
		return s, nameMissing(q.explainMissing(err), name)
	}
	r, err := q.gateway.client.Get(q.ctx(), bucket, name, q.inVersion(), client.WithRange(offset, length), client.IfAccepted(func(from client.Object) error {
		return cmp.Or(q.checkCopySource(from), checkCopyRange(from, offset, length))
	}))
	if err != nil {
		return s, nameMissing(q.explainMissing(err), name)
	}
	return sourceContent{q.limit.Reader(r), r.Object(), r.Close}, nil
}

func (q *request) openEncryptedSource(bucket, name string, offset, length int64) (s sourceContent, err error) {
	o, err := q.gateway.client.Stat(q.ctx(), bucket, name, q.inVersion())
	if err == nil {
		err = q.checkCopySource(o)
	}
	if err != nil {
		return s, err
	}
	d, err := q.encryption.sourceKey.open(o)
	if err = cmp.Or(err, checkCopyRange(d.Object, offset, length)); err != nil {
		return s, err
	}
	if d.Size == 0 {
		return sourceContent{strings.NewReader(""), d.Object, func() error { return nil }}, nil
	}
	decrypter, r, err := q.openRange(&d, offset, cmp.Or(length, d.Size))
	if err != nil {
		return s, err
	}
	return sourceContent{q.limit.Reader(decrypter.Reader(r)), d.Object, r.Close}, nil
}
