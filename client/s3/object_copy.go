package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/protocol"
)

const (
	copySource        = "X-Amz-Copy-Source"
	metadataDirective = "X-Amz-Metadata-Directive"
)

// withContentKeys returns an option that stores metadata including an ETag or checksums. It adds protocol.GatewayMark,
// so that client.WithUserMetadata drops those values if the metadata is later reused for other content.
func withContentKeys(metadata map[string]string) client.Option {
	metadata[protocol.GatewayMark] = ""
	return client.WithFinalMetadata(func() (map[string]string, error) { return metadata, nil })
}

// copiedObject is the object that a copy takes its content from.
type copiedObject struct {
	client.Object
	// byID is the version id by which the request names it, if any.
	byID string
}

func (o copiedObject) source() client.Source {
	return client.Source{Bucket: o.Bucket, Name: o.Name, Version: o.Version, VersionID: o.byID}
}

// parseCopySource reads BUCKET/NAME, perhaps with a slash before it and a version after it.
func parseCopySource(text string) (bucket, name, version string, err error) {
	path, version, _ := strings.Cut(text, "?versionId=")
	// Unlike in a path, S3 reads + as a space here.
	path, err = url.QueryUnescape(path)
	bucket, name, found := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if err != nil || !found || name == "" {
		return "", "", "", refuse("InvalidArgument", "the copy source must be BUCKET/NAME with URL encoding, not "+protocol.Quote(text))
	}
	return bucket, name, version, checkOpenBucket(bucket)
}

// findCopySource returns the object that the request wants to copy, if the key may read it and if it
// meets the conditions.
func (q *request) findCopySource() (o copiedObject, err error) {
	bucket, name, err := q.allowCopySource()
	if err != nil {
		return o, err
	}
	if o.Object, err = q.gateway.client.Stat(q.ctx(), bucket, name, q.inVersion()); err != nil {
		return o, nameMissing(q.explainMissing(err), name)
	}
	o.byID = q.wantedID()
	return o, q.checkCopySource(o.Object)
}

// allowCopySource returns the name of the source, if the caller may read it.
func (q *request) allowCopySource() (bucket, name string, err error) {
	bucket, name, version, err := parseCopySource(q.http.Header.Get(copySource))
	if err != nil {
		return "", "", err
	}
	if !q.key.allows(Read, bucket, name) {
		return "", "", refuse("AccessDenied", "the access key may not read the copy source; `ashlar key can` says why")
	}
	if err := q.readSourceVersion(bucket, version); err != nil {
		return "", "", err
	}
	if wanted := q.http.Header.Get("X-Amz-Source-Expected-Bucket-Owner"); wanted != "" {
		row, err := q.rowOf(bucket)
		if err != nil {
			return "", "", err
		}
		if !namesOwnerOf(wanted, row) {
			return "", "", refuse("AccessDenied", "the owner of the copy source's bucket differs from x-amz-source-expected-bucket-owner")
		}
	}
	if err := q.checkGrant(bucket, name, readObject); err != nil {
		return "", "", nameMissing(err, name)
	}
	return bucket, name, q.takeName(q.ctx(), bucket, name, q.wantedID())
}

// checkCopySource fails unless this version of the source may be read and meets the conditions.
func (q *request) checkCopySource(o client.Object) error {
	if err := q.checkAllowed(o); err != nil {
		return err
	}
	if _, err := q.encryption.sourceKey.open(o); err != nil {
		return err
	}
	conditions := http.Header{}
	for _, condition := range []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"} {
		conditions[condition] = q.http.Header.Values(copySource + "-" + condition)
	}
	if checkRead(conditions, o) != nil {
		return refuse("PreconditionFailed", "the copy source does not meet the condition of the request")
	}
	if o.VersionID != "" {
		q.response.Header().Set(sourceVersionHeader, o.VersionID)
	}
	return nil
}

type copyResult struct {
	XMLName      xml.Name
	LastModified string
	ETag         string
	checksums
}

func (q *request) writeCopy(element string, o client.Object, sum *checksum) {
	out := copyResult{XMLName: xml.Name{Space: namespace, Local: element}, LastModified: formatTime(q.timeOf(o)), ETag: etagOf(o), checksums: sum.forXML()}
	q.writeXML(http.StatusOK, out)
}

// timeOf returns the time of an object that was just stored, as later reads will show it. The commit does not return it.
func (q *request) timeOf(o client.Object) time.Time {
	if stored, err := q.gateway.client.Stat(q.ctx(), o.Bucket, o.Name); err == nil && stored.Version == o.Version {
		return stored.Modified
	}
	return q.gateway.cfg.Now()
}

// copyObject stores the content of another object.
func (q *request) copyObject() error {
	o, err := client.Object{}, client.ErrChanged
	for again := 0; errors.Is(err, client.ErrChanged) && again <= maxReopens && q.keepsBlocks(); again++ {
		o, err = q.copyBlocks()
	}
	if errors.Is(err, client.ErrChanged) {
		o, err = q.copyBytes()
	}
	if err != nil {
		return err
	}
	q.endWrite()
	q.describeNewVersion(o)
	q.showNewExpiration(o)
	q.showETagLikeMinIO(o)
	q.writeCopy("CopyObjectResult", o, storedChecksum(q.reveal(o)))
	return nil
}

// copyBlocks makes a copy that shares the blocks of its source, so no bytes move. It returns ErrChanged if the source
// was replaced meanwhile.
func (q *request) copyBlocks() (o client.Object, err error) {
	from, err := q.findCopySource()
	if err != nil {
		return o, err
	}
	plan, err := q.planCopy(from.Object)
	if err != nil {
		return o, err
	}
	defer q.keepAlive(from.Size)()
	if o, err = q.storeCopy(from, plan); err == nil {
		q.copyPartTable(from.Object, o)
	}
	return o, q.explain(q.ctx(), plan.condition, err)
}

func (q *request) storeCopy(from copiedObject, plan copyPlan) (client.Object, error) {
	c := q.gateway.client
	if plan.newChecksum == nil {
		return c.Copy(q.ctx(), from.source(), q.bucket, q.name, append(plan.options, client.WithUserMetadata(plan.metadata), client.WithoutAttributes())...)
	}
	sum, err := q.checksumWhole(from, plan.newChecksum)
	if err != nil {
		return client.Object{}, err
	}
	replaceChecksum(plan.metadata, plan.newChecksum, sum)
	// Use Compose, because Client.Copy would keep the old checksum.
	return c.Compose(q.ctx(), q.bucket, q.name, []client.Source{from.source()}, append(plan.options, withContentKeys(plan.metadata))...)
}

// copyBytes copies a source that gets another SSE-C key, or is overwritten too often for copyBlocks to succeed. It
// reads the version that it finds, and stores it again.
func (q *request) copyBytes() (o client.Object, err error) {
	bucket, name, err := q.allowCopySource()
	if err != nil {
		return o, err
	}
	r, err := q.openSource(bucket, name, 0, 0)
	if err != nil {
		return o, err
	}
	defer r.close()
	from := r.Object
	plan, err := q.planCopy(from)
	if err != nil {
		return o, err
	}
	onItself := bucket == q.bucket && name == q.name && q.wantedID() == "" && len(plan.condition.options) == 0
	if onItself {
		// The old content must not overwrite newer content.
		plan.options = append(plan.options, client.IfVersion(from.Version))
	}
	cutting, err := q.reserveBlocks(from.Size)
	if err != nil {
		return o, err
	}
	plan.options = append(plan.options, cutting...)
	defer q.keepAlive(from.Size)()
	content, final := io.Reader(r), withContentKeys(plan.metadata)
	if q.encryption.hasKey() {
		content, final = q.recode(r, plan)
	} else if a := plan.newChecksum; a != nil {
		sum := a.start()
		content, final = io.TeeReader(r, sum), client.WithFinalMetadata(func() (map[string]string, error) {
			replaceChecksum(plan.metadata, a, sum.Sum(nil))
			return plan.metadata, nil
		})
	}
	o, err = q.gateway.client.Put(q.ctx(), q.bucket, q.name, content,
		append(plan.options, final, client.WithSlowSource(), q.stripeMemory(), client.WithSizeHint(q.storedSize(from.Size)))...)
	if err == nil {
		q.copyPartTable(from, o)
	}
	if onItself && statebucket.IsGone(err) {
		if q.encryption.hasKey() { // The other change may be a copy too, which has kept the old key.
			return o, refuse("ConditionalRequestConflict", "the object was written at the same time, and may still have its old key; try again")
		}
		// Last writer wins: report success, as if the copy had happened just before the concurrent write that replaced
		// the object.
		return from, nil
	}
	return o, q.explain(q.ctx(), plan.condition, err)
}

// copyPlan is what a copy stores beside its content, and under which condition.
type copyPlan struct {
	condition writeCondition
	metadata  map[string]string
	// newChecksum is nil if the copy keeps the checksum of its source.
	newChecksum *algorithm
	// options have the condition, the attributes and the content type.
	options []client.Option
}

func (q *request) planCopy(from client.Object) (p copyPlan, err error) {
	at, err := q.readAttributes()
	if err == nil {
		err = q.copyTags(from, &at)
	}
	if err != nil {
		return p, err
	}
	if p.condition, err = q.beginWrite(); err != nil {
		return p, err
	}
	if err := q.checkAbsentEarly(from.Size); err != nil {
		return p, err
	}
	if p.newChecksum, err = q.findNewChecksum(from); err != nil {
		return p, err
	}
	metadata, contentType, err := q.copyMetadata(from)
	if err != nil {
		return p, err
	}
	p.metadata, p.options = metadata, slices.Concat(q.storeOptions(at, metadata),
		p.condition.options, []client.Option{client.WithContentType(contentType), client.AsCopy()})
	return p, nil
}

// copyMetadata returns the metadata of a copy: that of its source, or that of the request.
func (q *request) copyMetadata(from client.Object) (metadata map[string]string, contentType string, err error) {
	h := q.http.Header
	switch directive := cmp.Or(h.Get(metadataDirective), "COPY"); directive {
	case "COPY":
		if from.Bucket == q.bucket && from.Name == q.name && q.wantedID() == "" &&
			h.Get(storageClassHeader)+h.Get(checksumAlgorithm)+h.Get(encryptionHeader) == "" &&
			h.Get(redirectHeader) == "" && !q.encryption.hasKey() {
			return nil, "", refuse("InvalidRequest",
				"to copy an object to its own name, replace its metadata or name a storage class, a checksum or an encryption")
		}
		metadata = map[string]string{}
		maps.Copy(metadata, from.UserMetadata)
		setStorageClass(metadata, h)
		return metadata, from.ContentType, setRedirect(metadata, h)
	case "REPLACE":
		if metadata, err = readMetadata(h, q.originals); err != nil {
			return nil, "", err
		}
		// Copy the ETag and checksums explicitly. Objects from older gateways lack protocol.GatewayMark, so the SDK
		// would not keep their ETag.
		for key, value := range from.UserMetadata {
			if protocol.IsContentKey(key) {
				metadata[key] = value
			}
		}
		return metadata, h.Get("Content-Type"), nil
	default:
		return nil, "", refuse("InvalidArgument", "the metadata directive must be COPY or REPLACE, not "+protocol.Quote(directive))
	}
}
