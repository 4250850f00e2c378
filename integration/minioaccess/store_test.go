//go:build scenarios

package minioaccess

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const root, anonymous, region = miniotest.RootUser, "anonymous", "us-east-1"

func secretOf(key string) string {
	if key == root {
		return miniotest.RootPassword
	}
	return key + "-secret"
}

// store is one of the compared servers.
type store struct {
	t              *testing.T
	name, endpoint string
	// home is the folder of mc.
	home string
}

func (s *store) admin(args ...string) error {
	cmd := exec.CommandContext(s.t.Context(), otherstores.FindProgram(s.t, "mc"), append([]string{"admin"}, args...)...)
	alias := strings.Replace(s.endpoint, "//", "//"+root+":"+secretOf(root)+"@", 1)
	cmd.Dir, cmd.Env = s.home, []string{"HOME=" + s.home, "PATH=" + os.Getenv("PATH"), "MC_HOST_store=" + alias}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("mc admin %q at %s: %w: %s", args, s.name, err, out)
	}
	return nil
}

type response struct {
	status int
	header http.Header
	body   string
}

// isAllowed counts the statuses that reveal what exists. A delete of several objects has its refusals in the body.
func (r response) isAllowed() bool {
	return r.status/100 == 2 && !strings.Contains(r.body, "<Error>") || r.status == http.StatusNotFound || r.status == http.StatusConflict
}

// MinIO may close a connection once it has refused a request.
var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

// send sends a call: METHOD PATH?QUERY, then headers as NAME=VALUE, and a body that begins with < or {. Besides HTTP's
// methods, FORM and MULTIPART are whole uploads, and PRESIGNED is a GET.
func (s *store) send(key, call string) response {
	words := strings.Fields(call)
	method, target, header, body := words[0], words[1], http.Header{}, ""
	for _, word := range words[2:] {
		if name, value, _ := strings.Cut(word, "="); strings.ContainsAny(word[:1], "<{") {
			body = word
			sum := md5.Sum([]byte(body))
			header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		} else {
			header.Set(name, value)
		}
	}
	switch method {
	case "MULTIPART":
		return s.uploadInParts(key, target, strings.Join(words[2:], " "))
	case "FORM":
		target, header, body = s.encodeForm(key, target, header)
		method, key = http.MethodPost, anonymous
	}
	r, err := http.NewRequestWithContext(s.t.Context(), strings.Replace(method, "PRESIGNED", "GET", 1), s.endpoint+target, strings.NewReader(body))
	must(s.t, err)
	r.Header, r.URL.RawQuery = header, r.URL.Query().Encode()
	switch sum := sha256.Sum256([]byte(body)); {
	case key == anonymous:
	case strings.HasPrefix(call, adminCall):
		sigv4.Sign(r, key, secretOf(key), "", hex.EncodeToString(sum[:]), time.Now())
	case method == "PRESIGNED":
		r.URL, err = r.URL.Parse(sigv4.Presign(r.Method, *r.URL, key, secretOf(key), region, time.Now(), time.Hour))
		must(s.t, err)
	default:
		sigv4.Sign(r, key, secretOf(key), region, hex.EncodeToString(sum[:]), time.Now())
	}
	got, err := httpClient.Do(r)
	must(s.t, err)
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil || got.StatusCode >= 500 && got.StatusCode != http.StatusNotImplemented {
		s.t.Fatalf("%s of %s at %s: %s %s %v", call, key, s.name, got.Status, text, err)
	}
	return response{got.StatusCode, got.Header, string(text)}
}

func (s *store) sendAsRoot(call string) response {
	r := s.send(root, call)
	if r.status/100 != 2 {
		s.t.Fatalf("%s at %s: %d %s", call, s.name, r.status, r.body)
	}
	return r
}

func (r response) uploadID() string {
	var upload struct {
		ID string `xml:"UploadId"`
	}
	_ = xml.Unmarshal([]byte(r.body), &upload) // A refusal has none.
	return upload.ID
}

func (s *store) uploadInParts(key, path, headers string) response {
	begun := s.send(key, "POST "+path+"?uploads "+headers)
	if begun.status != http.StatusOK {
		return begun
	}
	path += "?uploadId=" + begun.uploadID()
	part := s.send(key, "PUT "+path+"&partNumber=1 <data/>")
	if part.status != http.StatusOK {
		return part
	}
	return s.send(key, "POST "+path+" <CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
		part.header.Get("Etag")+"</ETag></Part></CompleteMultipartUpload>")
}

func (s *store) encodeForm(key, path string, asked http.Header) (target string, header http.Header, body string) {
	bucket, name, _ := strings.Cut(path[1:], "/")
	fields := map[string]string{"bucket": bucket, "key": name}
	for field := range asked {
		fields[strings.Replace(strings.ToLower(field), "x-amz-acl", "acl", 1)] = asked.Get(field)
	}
	if now := time.Now().UTC(); key != anonymous {
		day := now.Format("20060102")
		fields["x-amz-algorithm"], fields["x-amz-date"] = "AWS4-HMAC-SHA256", now.Format("20060102T150405Z")
		fields["x-amz-credential"] = key + "/" + day + "/" + region + "/s3/aws4_request"
		var conditions [][]string
		for field, value := range fields {
			conditions = append(conditions, []string{"eq", "$" + field, value})
		}
		policy := toJSON(object{"expiration": now.Add(time.Hour).Format(time.RFC3339), "conditions": conditions})
		fields["policy"] = base64.StdEncoding.EncodeToString([]byte(policy))
		mac := hmac.New(sha256.New, sigv4.DeriveKey(secretOf(key), day, region))
		mac.Write([]byte(fields["policy"]))
		fields["x-amz-signature"] = hex.EncodeToString(mac.Sum(nil))
	}
	var text bytes.Buffer
	form := multipart.NewWriter(&text)
	for field, value := range fields {
		must(s.t, form.WriteField(field, value))
	}
	file, err := form.CreateFormFile("file", "file")
	must(s.t, err)
	fmt.Fprint(file, "data")
	must(s.t, form.Close())
	return "/" + bucket, http.Header{"Content-Type": {form.FormDataContentType()}}, text.String()
}
