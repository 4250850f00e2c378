package s3

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
)

// Most SDKs put the bucket into the host name. A gateway that does not know the domain takes the start of the path for the
// bucket. Then an upload looks like CreateBucket, and a listing like ListBuckets, which clients read as an empty bucket.

// maxBucketLabels bounds how many labels of a host name are tried as the name of a bucket.
const maxBucketLabels = 3

// splitSignedPath is splitPath for an authenticated request, whose host may also be BUCKET before one of Config.Hosts.
// Such a name may be the gateway's own, as gw1.s3.example.com is. So it counts only for a bucket of the caller's owner,
// and no tenant can take the requests of another by creating one.
func (q *request) splitSignedPath() (bucket, name string, err error) {
	g := q.gateway
	bucket, name = g.splitPath(q.http)
	if len(g.cfg.Hosts) == 0 || g.cfg.Domain != "" || q.anonymous {
		return bucket, name, nil
	}
	host := hostOf(q.http)
	labels := cutLongestHost(host, g.cfg.Hosts)
	if labels == "" || slices.Contains(g.cfg.Hosts, host) || checkOpenBucket(labels) != nil {
		return bucket, name, nil
	}
	b, isCached := g.rows.Find(labels)
	if !isCached {
		b, err = g.describeBucket(asGateway(q.ctx()), labels)
	}
	exists, err := isFound(err)
	if !exists || b.State == client.BucketAbsent || ownerOfBucket(b) != q.caller() {
		return bucket, name, err
	}
	return labels, strings.TrimPrefix(q.http.URL.Path, "/"), nil
}

// cutLongestHost returns what precedes the longest of the names with which host ends, or "".
func cutLongestHost(host string, names []string) (shortest string) {
	for _, name := range names {
		labels, found := strings.CutSuffix(host, "."+name)
		isShorter := shortest == "" || len(labels) < len(shortest)
		if found && isShorter {
			shortest = labels
		}
	}
	return shortest
}

// mayHaveBucketInHost reports whether the host name could be BUCKET.DOMAIN with an unknown domain.
func (q *request) mayHaveBucketInHost() bool {
	host := hostOf(q.http)
	_, notAddress := netip.ParseAddr(host)
	cfg := &q.gateway.cfg
	isOwn := strings.EqualFold(host, cfg.Domain) || host == cfg.MachineName || slices.Contains(cfg.Hosts, host)
	isKnown := isOwn || q.gateway.bucketInHost(host) != ""
	isRead := q.bucket != "" && q.bucket == cutLongestHost(host, cfg.Hosts)
	return notAddress != nil && !isKnown && !isRead && strings.Contains(host, ".") && !strings.HasPrefix(host, "s3.")
}

// findBucketInHost returns the existing bucket with which the host name begins, or "". Only a client with a key may learn that.
func (q *request) findBucketInHost() (string, error) { return q.searchHost("") }

// findOwnBucketInHost is findBucketInHost for the buckets of the caller's owner, so that no tenant can stop the requests of
// another by creating one. Every write asks, so the result is cached.
func (q *request) findOwnBucketInHost() (name string, err error) {
	key := hostOf(q.http) + " " + q.caller()
	name, isCached := q.gateway.hostedBuckets.Find(key)
	if isCached {
		return name, nil
	}
	if name, err = q.searchHost(q.caller()); err == nil {
		q.gateway.hostedBuckets.Add(key, name)
	}
	return name, err
}

// searchHost considers the buckets of owner, or all if that is empty.
func (q *request) searchHost(owner string) (string, error) {
	if !q.verified || !q.mayHaveBucketInHost() {
		return "", nil
	}
	labels := strings.Split(hostOf(q.http), ".")
	for n := 1; n < len(labels) && n <= maxBucketLabels; n++ {
		name := strings.Join(labels[:n], ".")
		if checkOpenBucket(name) != nil {
			continue
		}
		b, err := q.gateway.describeBucket(asGateway(q.ctx()), name)
		found, err := isFound(err)
		if err != nil {
			return "", err
		}
		isOfOwner := owner == "" || ownerOfBucket(b) == owner
		if found && b.State != client.BucketAbsent && isOfOwner {
			return name, nil
		}
	}
	return "", nil
}

// refuseBucketInHost refuses a request that would succeed as another operation than the client means. The host name
// alone proves nothing, because backups.example.com may be a gateway that has a bucket named backups.
func (q *request) refuseBucketInHost() error {
	if !q.lacksPartOfPath() {
		return q.refuseWriteToOtherBucket()
	}
	name, err := q.findBucketInHost()
	if name == "" {
		return err
	}
	return forOperator{refuse("InvalidRequest", "the request would be taken for "+q.operation.name+q.adviseDomain(name))}
}

// refuseWriteToOtherBucket refuses a change if an unknown host name begins with one bucket, and the path with another.
func (q *request) refuseWriteToOtherBucket() error {
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead || q.http.Method == http.MethodOptions
	if isRead || q.bucket == "" || q.operation.name == "CreateBucket" || !q.verified || !q.mayHaveBucketInHost() {
		return nil
	}
	name, err := q.findOwnBucketInHost()
	if name == "" || name == q.bucket {
		return err
	}
	return forOperator{refuse("InvalidRequest", "the request would change the bucket "+q.bucket+q.adviseDomain(name))}
}

// lacksPartOfPath reports whether a request to the service is like one to a bucket, or one to a bucket like one to an object.
func (q *request) lacksPartOfPath() bool {
	switch q.operation.at.level {
	case object:
		return false
	case service:
		isPaged := q.query.Has("delimiter") || q.query.Has("max-keys") // Some programs send these with ListBuckets.
		isOfFolder := isPaged && q.query.Has("prefix")
		return isOfFolder || slices.ContainsFunc([]string{"list-type", "encoding-type", "marker"}, q.query.Has) || slices.ContainsFunc(selectors[bucket], q.query.Has)
	}
	if strings.HasSuffix(q.query.Get("x-id"), "Object") { // Some SDKs name their operation.
		return true
	}
	h := q.http.Header
	if q.operation.name != "CreateBucket" {
		return q.query.Has("versionId") || h["X-Amz-Checksum-Mode"] != nil || h["Range"] != nil
	}
	for name := range h {
		isOfEmptyFile := checksumOf(name) != nil && q.http.ContentLength == 0 // minio-java sends Content-MD5 with any request.
		if isOfEmptyFile || name == "X-Amz-Trailer" || strings.HasPrefix(name, metaHeader) {
			return true
		}
	}
	return false
}

func (q *request) adviseDomain(bucket string) string {
	host := hostOf(q.http)
	ownName := "use --domain " + host
	if q.gateway.cfg.Domain != "" { // Other clients need the domain that is set.
		ownName = "give it in --s3-url, or add --https-hosts " + host
	}
	return "; if " + host + " means the bucket " + bucket + ", start the server with --domain " + strings.TrimPrefix(host, bucket+".") +
		", or make the client use path-style addresses; if it is the name of the gateway, " + ownName
}

// suggestDomain adds a hint to an error whose cause may be that the gateway has misread the host name.
func (q *request) suggestDomain(err error) error {
	e, host := asS3(err), hostOf(q.http)
	detailed, isDetailed := errors.AsType[*detailedError](err)
	isOfCopySource := isDetailed && detailed.BucketName != q.bucket
	isUpload := e.Code == "MalformedXML" && q.operation.name == "CreateBucket"
	hasNoRoute := e.Code == "NotImplemented" && q.operation.name == "" && q.name == "" && q.http.Method != http.MethodGet
	var name string
	switch {
	case isOfCopySource:
	case e.Code == "NoSuchBucket" && host == q.bucket+".localhost":
		return forOperator{refuse(e.Code, e.Message+"; if "+host+" is the name of the gateway, start it with --domain "+host)}
	case e.Code == "NoSuchBucket", e.Code == "InvalidBucketName":
		name, _ = q.findBucketInHost()
	case isUpload, hasNoRoute:
		if name, _ = q.findBucketInHost(); name == "" && q.mayHaveBucketInHost() {
			name, _, _ = strings.Cut(host, ".")
		}
	}
	if name == "" {
		return err
	}
	return forOperator{refuse(e.Code, e.Message+q.adviseDomain(name))}
}
