package s3

import (
	"net/http"

	"github.com/ashlar/ashlar/client"
)

func (q *request) putObject() error {
	o, sum, err := q.storeObject()
	if err != nil {
		return err
	}
	q.response.Header().Set("Etag", etagOf(o))
	q.describeNewVersion(o)
	q.showNewExpiration(o)
	sum.write(q.response.Header())
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// storeObject stores the body of the request as an object, with what its headers say.
func (q *request) storeObject() (o client.Object, sum *checksum, err error) {
	h := q.http.Header
	if err := refuseSnowball(h); err != nil {
		return o, nil, err
	}
	metadata, err := readMetadata(h, q.originals)
	if err != nil {
		return o, nil, err
	}
	at, err := q.readAttributes()
	if err != nil {
		return o, nil, err
	}
	condition, err := q.beginWrite()
	if err != nil {
		return o, nil, err
	}
	src, err := q.openContent()
	if err == nil {
		err = q.checkQuota(q.bucket, q.name, src)
	}
	if err != nil {
		return o, nil, err
	}
	opts, err := q.reserveBlocks(q.http.ContentLength)
	if err != nil {
		return o, nil, err
	}
	opts = append(append(opts, q.storeOptions(at, metadata)...), condition.options...)
	opts = append(opts, client.WithUserMetadata(metadata), client.WithContentType(h.Get("Content-Type")),
		client.WithSlowSource(), q.stripeMemory(), client.WithSizeHint(q.storedSize(src.body.Size)))
	kept, stop := q.keepUploading(src)
	defer stop()
	stored, final := q.encrypt(kept, src.metadata)
	o, err = q.gateway.client.Put(q.ctx(), q.bucket, q.name, stored, append(opts, final)...)
	if err != nil {
		return o, nil, q.explain(q.ctx(), condition, err)
	}
	q.endWrite()
	return o, src.sum, nil
}
