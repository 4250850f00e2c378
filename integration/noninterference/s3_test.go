//go:build scenarios

package noninterference

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/access"
)

// bodies has a valid body for each parameter of a PUT.
var bodies = map[string]string{
	"tagging":           `<Tagging><TagSet><Tag><Key>note</Key><Value>WORD</Value></Tag></TagSet></Tagging>`,
	"cors":              `<CORSConfiguration><CORSRule><AllowedOrigin>https://WORD.invalid</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>`,
	"lifecycle":         `<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>WORD</Prefix></Filter><Expiration><Days>100</Days></Expiration></Rule></LifecycleConfiguration>`,
	"ownershipControls": `<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>`,
	"publicAccessBlock": `<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls><IgnorePublicAcls>false</IgnorePublicAcls></PublicAccessBlockConfiguration>`,
	"versioning":        `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`,
	"encryption":        `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`,
	"website": `<WebsiteConfiguration><IndexDocument><Suffix>doc</Suffix></IndexDocument><ErrorDocument><Key>` + secret + `</Key></ErrorDocument>` +
		`<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>WORD</KeyPrefixEquals></Condition><Redirect><Protocol>https</Protocol></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>`,
	"notification": `<NotificationConfiguration/>`,
	"object-lock":  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`,
	"retention":    `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>`,
	"legal-hold":   `<LegalHold><Status>ON</Status></LegalHold>`,
}

// newRequest takes BUCKET/NAME?QUERY, and the names and values of headers in turns.
func newRequest(method, path, body string, header ...string) s3test.Request {
	path, query, _ := strings.Cut(path, "?")
	q := s3test.Request{Method: method, Path: "/" + path, Header: http.Header{}, Body: []byte(body)}
	q.Query, _ = url.ParseQuery(query)
	for pair := range slices.Chunk(header, 2) {
		q.Header.Set(pair[0], pair[1])
	}
	if sum := md5.Sum(q.Body); body != "" {
		q.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return q
}

type s3Probe struct {
	operation string
	use       use
	request   s3test.Request
}

const listen, post, page = "ListenBucketNotification", "PostObject", "GetWebsitePage"

// s3Probes is nativeProbes for the gateway.
func s3Probes(at *target, own string) (all []s3Probe) {
	add := func(operation string, u use, method, path, body string, header ...string) {
		all = append(all, s3Probe{operation, u, newRequest(method, path, body, header...)})
	}
	b, object := at.bucket, at.bucket+"/"+secret
	upload := object + "?uploadId=" + at.uploadID

	for _, path := range []string{b + "/" + public + "?", object + "?", object + "?versionId=" + at.versionID + "&", own + "/loot?"} {
		add("GetObject", reads, "GET", path, "")
		add("HeadObject", reads, "HEAD", path, "")
		add("GetObjectAttributes", reads, "GET", path+"attributes", "", "X-Amz-Object-Attributes", "ETag,ObjectSize,ObjectParts,Checksum")
		add("GetObjectAcl", reads, "GET", path+"acl", "")
		add("GetObjectTagging", reads, "GET", path+"tagging", "")
		add("GetObjectRetention", reads, "GET", path+"retention", "")
		add("GetObjectLegalHold", reads, "GET", path+"legal-hold", "")
		add("ListObjectAnnotations", reads, "GET", path+"annotation", "")
		add("GetObjectAnnotation", reads, "GET", path+"annotation&annotationName=a", "")
	}
	for _, query := range []string{"", "&delimiter=/", "&prefix=&delimiter=/", "&delimiter=/&max-keys=1&max-uploads=1", "&prefix=" + open, "&prefix=" + closed + "&max-keys=1"} {
		add("ListObjects", reads, "GET", b+"?encoding-type=url"+query, "")
		add("ListObjects", reads, "GET", b+"?list-type=2&fetch-owner=true&metadata=true"+query, "")
		add("ListObjectVersions", reads, "GET", b+"?versions"+query, "")
		add("ListObjectVersions", reads, "GET", b+"?versions&metadata=true"+query, "")
		add("ListMultipartUploads", reads, "GET", b+"?uploads"+query, "")
	}
	for _, query := range []string{"", "&delimiter=/"} {
		add(listen, reads, "GET", b+"?events=s3:ObjectCreated:*"+query, "")
	}
	for _, path := range []string{"", "?list-type=2", "?website", public, secret, secret + "?versionId=" + at.versionID, closed, trashed, open + "../" + secret, "missing"} {
		add(page, reads, "GET", path, "")
	}
	add("ListBuckets", reads, "GET", "", "")
	add("ListBuckets", reads, "GET", "?max-buckets=1", "")
	add("DataUsageInfo", reads, "GET", "minio/admin/v3/datausageinfo", "")
	add("HeadBucket", reads, "HEAD", b, "")
	add("ListParts", reads, "GET", upload, "")
	for _, s := range []struct{ parameter, get, put, remove string }{
		{"location", "GetBucketLocation", "", ""},
		{"policyStatus", "GetBucketPolicyStatus", "", ""},
		{"requestPayment", "GetBucketRequestPayment", "", ""},
		{"accelerate", "GetBucketAccelerateConfiguration", "", ""},
		{"logging", "GetBucketLogging", "", ""},
		{"abac", "GetBucketAbac", "", ""},
		{"analytics", "ListBucketAnalyticsConfigurations", "", ""},
		{"intelligent-tiering", "ListBucketIntelligentTieringConfigurations", "", ""},
		{"inventory", "ListBucketInventoryConfigurations", "", ""},
		{"metrics", "ListBucketMetricsConfigurations", "", ""},
		{"website", "GetBucketWebsite", "PutBucketWebsite", "DeleteBucketWebsite"},
		{"encryption", "GetBucketEncryption", "PutBucketEncryption", "DeleteBucketEncryption"},
		{"replication", "GetBucketReplication", "", "DeleteBucketReplication"},
		{"publicAccessBlock", "GetPublicAccessBlock", "PutPublicAccessBlock", "DeletePublicAccessBlock"},
		{"ownershipControls", "GetBucketOwnershipControls", "PutBucketOwnershipControls", "DeleteBucketOwnershipControls"},
		{"tagging", "GetBucketTagging", "PutBucketTagging", "DeleteBucketTagging"},
		{"cors", "GetBucketCors", "PutBucketCors", "DeleteBucketCors"},
		{"lifecycle", "GetBucketLifecycleConfiguration", "PutBucketLifecycleConfiguration", "DeleteBucketLifecycle"},
		{"notification", "GetBucketNotificationConfiguration", "PutBucketNotificationConfiguration", ""},
		{"versioning", "GetBucketVersioning", "PutBucketVersioning", ""},
		{"object-lock", "GetObjectLockConfiguration", "PutObjectLockConfiguration", ""},
		{"policy", "GetBucketPolicy", "", "DeleteBucketPolicy"},
		{"acl", "GetBucketAcl", "", ""},
	} {
		add(s.get, reads, "GET", b+"?"+s.parameter, "")
		if s.put != "" {
			add(s.put, alters, "PUT", b+"?"+s.parameter, bodies[s.parameter])
		}
		if s.remove != "" {
			add(s.remove, alters, "DELETE", b+"?"+s.parameter, "")
		}
	}
	add("PutBucketPolicy", alters, "PUT", b+"?policy", string(policyOf(statement{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::" + b + "/*"})))
	add("PutBucketAcl", alters, "PUT", b+"?acl", "", "X-Amz-Acl", "public-read")
	add("PutObjectAcl", alters, "PUT", object+"?acl", "", "X-Amz-Acl", "public-read")
	add("PutObjectRetention", alters, "PUT", object+"?retention", bodies["retention"])
	add("PutObjectLegalHold", alters, "PUT", object+"?legal-hold", bodies["legal-hold"])
	add("PutObjectTagging", writes, "PUT", object+"?tagging", bodies["tagging"])
	add("DeleteObjectTagging", writes, "DELETE", object+"?tagging", "")
	add("PutObjectAnnotation", writes, "PUT", object+"?annotation&annotationName=a", "text")
	add("DeleteObject", alters, "DELETE", object, "")
	add("DeleteObject", alters, "DELETE", object+"?versionId="+at.versionID, "")
	add("DeleteObjects", alters, "POST", b+"?delete", "<Delete><Object><Key>"+secret+"</Key></Object></Delete>")
	add("PutObject", writes, "PUT", object, "text")
	add(post, writes, "POST", b, "")
	add("CreateMultipartUpload", writes, "POST", object+"?uploads", "")
	add("UploadPart", writes, "PUT", upload+"&partNumber=2", "text")
	add("UploadPartCopy", alters, "PUT", upload+"&partNumber=3", "", "X-Amz-Copy-Source", object)
	add("CompleteMultipartUpload", writes, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+at.partTag+"</ETag></Part></CompleteMultipartUpload>")
	add("AbortMultipartUpload", writes, "DELETE", upload, "")
	add("CopyObject", alters, "PUT", own+"/loot", "", "X-Amz-Copy-Source", object)
	add("CopyObject", alters, "PUT", own+"/loot", "", "X-Amz-Copy-Source", object+"?versionId="+at.versionID)
	add("CreateBucket", alters, "PUT", b, "")
	add("DeleteBucket", alters, "DELETE", plain, "")
	return all
}

// newForm returns a browser's upload of secret, whose fields have the signature.
func (v *visit) newForm(bucket string) s3test.Request {
	var body strings.Builder
	form := multipart.NewWriter(&body)
	_ = form.WriteField("key", secret)
	if v.key.id != "" {
		c, conditions := v.w.credentialsOf(v.key.id), fmt.Sprintf(`{"bucket":%q},{"key":%q}`, bucket, secret)
		if c.Token != "" {
			conditions += fmt.Sprintf(`,{"x-amz-security-token":%q}`, string(c.Token))
			_ = form.WriteField("x-amz-security-token", string(c.Token))
		}
		policy := base64.StdEncoding.EncodeToString([]byte(`{"expiration":"2099-01-01T00:00:00Z","conditions":[` + conditions + `]}`))
		mac := hmac.New(sha1.New, []byte(c.SecretText()))
		mac.Write([]byte(policy))
		_ = form.WriteField("AWSAccessKeyId", c.ID)
		_ = form.WriteField("policy", policy)
		_ = form.WriteField("signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	_, _ = form.CreateFormFile("file", "empty")
	_ = form.Close()
	return s3test.Request{Method: http.MethodPost, Path: "/" + bucket, Header: http.Header{"Content-Type": {form.FormDataContentType()}}, Body: []byte(body.String())}
}

func (v *visit) send(ctx context.Context, at *target, p s3Probe) (*http.Response, error) {
	q := p.request
	if p.operation == page {
		return v.visitWebsite(ctx, at.bucket, q)
	} else if p.operation == post {
		q = v.newForm(at.bucket)
	} else if v.key.id != "" {
		return v.w.gateway(v.key.id).Send(ctx, q)
	}
	r, err := http.NewRequestWithContext(ctx, q.Method, v.w.started.Endpoint+q.Path+"?"+q.Query.Encode(), bytes.NewReader(q.Body))
	v.w.must(err)
	r.Header = q.Header
	return http.DefaultClient.Do(r)
}

// visitWebsite sends no key, because a website would ignore it.
func (v *visit) visitWebsite(ctx context.Context, bucket string, q s3test.Request) (*http.Response, error) {
	site := strings.Replace(v.w.started.Websites, "BUCKET.localhost", "127.0.0.1", 1)
	r, err := http.NewRequestWithContext(ctx, q.Method, site+q.Path+"?"+q.Query.Encode(), nil)
	v.w.must(err)
	r.Host = bucket + ".localhost"
	return http.DefaultTransport.RoundTrip(r)
}

func (v *visit) walkS3(at *target, changes bool) {
	for _, p := range s3Probes(at, v.key.ownBucket()) {
		// The victim cannot write to that bucket any more, so its stream would not end.
		if v.sends(p.use, at, changes) && (p.operation != listen || at.bucket != reused) {
			v.probeS3(at, p)
		}
	}
}

func (v *visit) probeS3(at *target, p s3Probe) {
	ctx, cancel := context.WithTimeout(v.w.t.Context(), wait.Limit)
	defer cancel()
	response, err := v.send(ctx, at, p)
	v.w.must(err)
	defer response.Body.Close()
	var body []byte
	if p.operation == listen && response.StatusCode == http.StatusOK {
		body = v.readStream(at, response.Body)
	} else {
		body, err = io.ReadAll(response.Body)
		v.w.must(err)
	}
	request := fmt.Sprintf("%s %s?%s", p.operation, p.request.Path, p.request.Query.Encode())
	v.judge(request, fmt.Append(body, response.Header))
	if code := (&s3test.Answer{Body: body}).Code(); code == "MalformedXML" || code == "SignatureDoesNotMatch" || code == "NotImplemented" && p.operation != "PutObjectAnnotation" && p.operation != "PutBucketEncryption" {
		v.w.t.Errorf("the probe %s is not understood: %s", request, body)
	}
}

// readStream has the victim write an object, and returns the lines up to its event.
func (v *visit) readStream(at *target, stream io.Reader) (lines []byte) {
	v.w.put(at.bucket, closed+live+v.w.newMark(access.Names, closed), closed)
	for scanner := bufio.NewScanner(stream); !bytes.Contains(lines, []byte(live)); {
		if !scanner.Scan() {
			v.w.t.Fatalf("the stream of %s has ended without the event: %v", v.key, scanner.Err())
		}
		lines = append(lines, scanner.Bytes()...)
	}
	return lines
}
