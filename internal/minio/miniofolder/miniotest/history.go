package miniotest

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
)

const (
	minPart = 5 << 20
	sse     = "X-Amz-Server-Side-Encryption"
)

var checksums = map[string]func() hash.Hash{
	"SHA1": sha1.New, "SHA256": sha256.New,
	"CRC32":     func() hash.Hash { return crc32.NewIEEE() },
	"CRC32C":    func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"CRC64NVME": func() hash.Hash { return crc64.New(crc64.MakeTable(0x9a6c9329ac4bc9b5)) },
}

func checksumHeader(algorithm string, content []byte) []string {
	h := checksums[algorithm]()
	h.Write(content)
	return []string{"X-Amz-Checksum-" + algorithm, base64.StdEncoding.EncodeToString(h.Sum(nil))}
}

type history struct {
	*Server
	source *rand.ChaCha8
	random *rand.Rand
}

// WriteHistory fills an empty server: the buckets plain, versioned, suspended and locked with their settings, an object of
// every kind, the identities in [Keys], and then a number of random changes.
func (s *Server) WriteHistory(seed uint64, steps int) {
	s.t.Logf("seed %d", seed)
	source := rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, seed)))
	h := history{s, source, rand.New(source)}
	h.createBuckets()
	h.writeEveryKind()
	h.writeVersions()
	if s.config.KMS {
		h.writeEncrypted()
	}
	s.createIdentities()
	for range steps {
		h.step()
	}
}

// isOld reports whether the release is that of 2023. It does not show the checksums of multipart objects, and serves wrong
// bytes after a compressed object was copied onto itself.
func (h history) isOld() bool { return strings.HasSuffix(h.config.Program, "2023") }

func (h history) configure(target, document string) { h.Do(http.MethodPut, target, []byte(document)) }

func (h history) setVersioning(bucket, status string) {
	h.configure(bucket+"?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

func tagging(value any) string {
	return fmt.Sprintf("<Tagging><TagSet><Tag><Key>team</Key><Value>%v</Value></Tag></TagSet></Tagging>", value)
}

func (h history) createBuckets() {
	for _, bucket := range []string{"plain", "versioned", "suspended"} {
		h.Do(http.MethodPut, bucket, nil)
	}
	h.Do(http.MethodPut, "locked", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
	h.configure("locked?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"+
		"<Mode>GOVERNANCE</Mode><Years>50</Years></DefaultRetention></Rule></ObjectLockConfiguration>")
	h.configure("plain?tagging", tagging("storage"))
	h.configure("plain?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},`+
		`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::plain/public/*"]}]}`)
	h.configure("plain?lifecycle", "<LifecycleConfiguration><Rule><ID>scratch</ID><Status>Enabled</Status><Filter><Prefix>scratch/</Prefix></Filter>"+
		"<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>")
	h.configure("minio/admin/v3/set-bucket-quota?bucket=versioned", `{"quota":10737418240,"quotatype":"hard"}`)
}

func (h history) noise(size int) []byte {
	content := make([]byte, size)
	_, _ = h.source.Read(content) // It cannot fail.
	return content
}

// pattern keeps the fixtures small. Its period is prime, so that shards differ.
func (h history) pattern(size int) []byte {
	const period = 61
	return bytes.Repeat(h.noise(period), size/period+1)[:size]
}

func (h history) put(path string, content []byte, header ...string) {
	h.Do(http.MethodPut, escape(path), content, header...)
}

// upload leaves gaps between the part numbers, unless there is a checksum.
func (h history) upload(path, algorithm string, parts [][]byte, header ...string) {
	if h.isOld() {
		algorithm = ""
	}
	gap := 2
	if algorithm != "" {
		gap = 1
		header = append(slices.Clone(header), "X-Amz-Checksum-Algorithm", algorithm)
	}
	var created struct {
		ID string `xml:"UploadId"`
	}
	_, text := h.Do(http.MethodPost, escape(path)+"?uploads", nil, header...)
	check(h.t, xml.Unmarshal(text, &created))
	target := escape(path) + "?uploadId=" + created.ID
	list := []byte("<CompleteMultipartUpload>")
	var customerKey []string
	if slices.Contains(header, sse+"-Customer-Key") {
		customerKey = header
	}
	for i, part := range parts {
		var sum []string
		list = append(list, "<Part>"...)
		if algorithm != "" {
			sum = checksumHeader(algorithm, part)
			list = fmt.Appendf(list, "<Checksum%s>%s</Checksum%[1]s>", algorithm, sum[1])
		}
		response, _ := h.Do(http.MethodPut, fmt.Sprint(target, "&partNumber=", 1+gap*i), part, slices.Concat(sum, customerKey)...)
		list = fmt.Appendf(list, "<PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", 1+gap*i, response.Get("Etag"))
	}
	h.Do(http.MethodPost, target, append(list, "</CompleteMultipartUpload>"...), customerKey...)
}

func (h history) copyOntoItself(path string, header ...string) {
	h.put(path, nil, append([]string{"X-Amz-Copy-Source", escape(path), "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Meta-Copied", "yes"}, header...)...)
}

func (h history) writeEveryKind() {
	for _, name := range slices.Concat(hiddenNames, []string{"outer", "outer-1", "dir.x", "dir/a", "dir0", "odd/xl.meta/a", "public/a", "ü <&> +%"}) {
		h.put("plain/"+name, h.pattern(33))
	}
	h.put("plain/dir/", nil)
	h.put("plain/empty", nil)
	h.put("plain/headers", h.pattern(1), "Content-Type", "image/png", "Cache-Control", "no-cache", "Content-Language", "de", "Content-Encoding", "br",
		"Content-Disposition", "inline", "Expires", "Thu, 01 Jan 2099 00:00:00 GMT", "X-Amz-Meta-Color", "blue", "X-Amz-Tagging", "b=x%20y&a=1")
	h.put("plain/reduced", h.pattern(1000), "X-Amz-Storage-Class", "REDUCED_REDUNDANCY")
	h.put("plain/large", h.pattern(10))
	h.put("plain/large", h.pattern(1<<20+12345))
	h.put("plain/text.txt", h.pattern(100_000))
	for name, size := range map[string]int{"copied-small": 1001, "copied-large": 300_001} {
		h.put("plain/"+name, bytes.Repeat([]byte(name+"."), size)[:size])
		h.copyOntoItself("plain/" + name)
	}
	for _, algorithm := range []string{"CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"} {
		content := h.pattern(20)
		h.put("plain/sum-"+algorithm, content, checksumHeader(algorithm, content)...)
	}
	h.upload("plain/parts.txt", "", [][]byte{h.pattern(minPart), h.pattern(777)})
	h.upload("plain/parts-composite", "SHA256", [][]byte{h.pattern(500)})
	h.upload("plain/parts-whole", "CRC32C", [][]byte{h.pattern(500)}, "X-Amz-Checksum-Type", "FULL_OBJECT")
	h.Do(http.MethodPost, "plain/unfinished?uploads", nil)
}

func (h history) writeVersions() {
	for _, bucket := range []string{"versioned", "suspended"} {
		h.put(bucket+"/a", h.pattern(5))
		h.setVersioning(bucket, "Enabled")
		h.put(bucket+"/a", h.pattern(40_000))
		h.Do(http.MethodDelete, bucket+"/a", nil)
		h.put(bucket+"/a", h.pattern(7))
		h.configure(bucket+"/a?tagging", tagging("later"))
		h.put(bucket+"/deleted", h.pattern(8))
	}
	h.setVersioning("suspended", "Suspended")
	h.put("suspended/a", h.pattern(9))
	h.Do(http.MethodDelete, "suspended/deleted", nil)
	h.Do(http.MethodDelete, "versioned/deleted", nil)
	h.put("locked/default", []byte("<default>"))
	h.put("locked/held", []byte("<held>"))
	h.configure("locked/held?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
	h.put("locked/strict", []byte("<strict>"), "X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", "2099-01-01T00:00:00Z")
	h.put("locked/released", []byte("<released>"))
	h.Do(http.MethodPut, "locked/released?retention", []byte("<Retention></Retention>"), "X-Amz-Bypass-Governance-Retention", "true")
}

func (h history) writeEncrypted() {
	for _, algorithm := range []string{"AES256", "aws:kms"} {
		stem := "plain/secret-" + strings.TrimPrefix(algorithm, "aws:")
		content := h.pattern(100)
		h.put(stem+"/", nil, sse, algorithm)
		h.put(stem+"/empty", nil, sse, algorithm)
		h.put(stem+"/ü <&>\"", content, append(checksumHeader("CRC32", content), sse, algorithm)...)
		h.put(stem+"/text.txt", h.pattern(100_000), sse, algorithm)
		h.upload(stem+"/one-part", "CRC32", [][]byte{content}, sse, algorithm)
	}
	h.upload("plain/secret-parts.txt", "", [][]byte{h.pattern(minPart), h.pattern(777)}, sse, "AES256")
	h.put("plain/secret-context", h.pattern(10), sse, "aws:kms", sse+"-Context", base64.StdEncoding.EncodeToString([]byte(`{"team":"a"}`)))
}

func pick[T any](h history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

func (h history) step() {
	bucket := pick(h, "plain", "versioned", "suspended")
	path := bucket + "/random/" + pick(h, "a", "a.txt", "b/c", "b/c.txt", "b-c", "é", "d/e/f")
	size := max(0, pick(h, 0, 100, 5000, 16<<10, 64<<10, 128<<10, 256<<10, 1<<20, 2<<20)+pick(h, -1, 0, 1))
	content := pick(h, h.noise, h.pattern)
	var header []string
	if h.config.KMS {
		header = pick(h, nil, []string{sse, "AES256"}, []string{sse, "aws:kms"})
	}
	current, _, err := h.client().try(http.MethodHead, escape(path), nil)
	switch choice := h.random.IntN(20); {
	case choice == 0:
		h.upload(path, pick(h, "", "CRC32", "SHA1"), [][]byte{content(minPart + size), content(size + 1)}, header...)
	case choice < 8 || err != nil:
		h.put(path, content(size), append(header, "X-Amz-Meta-Choice", fmt.Sprint(choice))...)
	case choice < 11:
		h.Do(http.MethodDelete, escape(path), nil)
	case choice < 13:
		h.Do(http.MethodDelete, escape(path)+"?versionId="+cmp.Or(current.Get("X-Amz-Version-Id"), "null"), nil)
	case choice < 15:
		h.configure(escape(path)+"?tagging", tagging(size))
	case choice < 18 && current.Get(sse) == "" && (!h.isOld() || !strings.HasSuffix(path, ".txt")):
		h.copyOntoItself(path)
	default:
		h.put(path+"-copy", nil, append(header, "X-Amz-Copy-Source", escape(path))...)
	}
}
