//go:build scenarios

package sts

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/integration/tier"
)

const botoScript = `
import boto3, botocore.exceptions, urllib.request
from boto3.s3.transfer import TransferConfig
from botocore.config import Config

sts, s3 = boto3.client("sts"), boto3.client("s3")
assert ":assumed-role/pod/" in sts.get_caller_identity()["Arn"]
s3.upload_file("large", "docs", "boto3/large", Config=TransferConfig(multipart_chunksize=5 << 20, use_threads=False))
assert s3.get_object(Bucket="docs", Key="boto3/large")["Body"].read() == open("large", "rb").read()
for version in "s3", "s3v4":
    link = boto3.client("s3", config=Config(signature_version=version)).generate_presigned_url("get_object", {"Bucket": "docs", "Key": "a/1"})
    assert urllib.request.urlopen(link).read() == b"a/1"

policy = '{"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/a/*"}]}'
got = sts.assume_role(RoleArn="arn:aws:iam::ashlar:role/self", RoleSessionName="table", Policy=policy, PolicyArns=[])["Credentials"]
narrow = boto3.client("s3", aws_access_key_id=got["AccessKeyId"], aws_secret_access_key=got["SecretAccessKey"], aws_session_token=got["SessionToken"])
narrow.get_object(Bucket="docs", Key="a/1")
for call in lambda: narrow.get_object(Bucket="docs", Key="b/1"), sts.get_session_token:
    try:
        call()
        assert False
    except botocore.exceptions.ClientError as e:
        assert e.response["Error"]["Code"] == "AccessDenied", e
`

var expiration = regexp.MustCompile(`<Expiration>[^<]*`)

// announceEarlyEnd tells clients that their session ends in four minutes. They renew it from five minutes before its
// end at the latest, and so before each request. The shortest real session would take ten minutes to get there.
func announceEarlyEnd(sts http.Handler) http.HandlerFunc {
	return func(out http.ResponseWriter, r *http.Request) {
		got := httptest.NewRecorder()
		sts.ServeHTTP(got, r)
		out.WriteHeader(got.Code)
		_, _ = out.Write(expiration.ReplaceAll(got.Body.Bytes(), []byte("<Expiration>"+time.Now().Add(4*time.Minute).UTC().Format(time.RFC3339))))
	}
}

// TestPrograms runs real clients that have nothing but a JWT in a file. They are on PATH, or in the folders that
// ASHLAR_S3_CLIENTS names.
func TestPrograms(t *testing.T) {
	tier.Need(t, tier.Full)
	w, dir := newWorld(t, 1), t.TempDir()
	_, issuer := w.newProvider("kubernetes")
	w.newRole("pod", trustingSubject(issuer, "system:serviceaccount:shop:web"), "all:docs")
	short := httptest.NewServer(announceEarlyEnd(w.server.Config.Handler))
	t.Cleanup(short.Close)
	for name, content := range map[string]string{
		"token":   issuer.Token(oidctest.Claims{"sub": "system:serviceaccount:shop:web", "aud": []string{"ashlar"}}),
		"large":   strings.Repeat("0123456789abcdef", 17<<16),
		"boto.py": botoScript,
	} {
		w.noError(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	bash := func(t *testing.T, script string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-euxc", script)
		cmd.Dir, cmd.Env = dir, []string{
			"PATH=" + strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"), ":"), "HOME=" + dir,
			"AWS_ENDPOINT_URL=" + w.server.URL, "AWS_ENDPOINT_URL_STS=" + short.URL, "AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
			"AWS_ROLE_ARN=" + arn("role/pod"), "AWS_WEB_IDENTITY_TOKEN_FILE=" + filepath.Join(dir, "token"), "MC_UPDATE=off", "MINIO_UPDATE=off",
		}
		return cmd.CombinedOutput()
	}
	for _, p := range []struct{ name, script string }{
		{"aws", `
			aws s3 cp large s3://docs/aws/large
			aws s3 cp s3://docs/aws/large - | cmp - large
			aws sts get-caller-identity | grep assumed-role/pod/`},
		{"boto3", "python3 boto.py"},
	} {
		t.Run(p.name, func(t *testing.T) {
			if out, err := bash(t, p.script); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			var sessions []string
			for _, s := range w.log.find(func(s s3.Served) bool { return s.Path == "/docs/"+p.name+"/large" && s.Operation == "UploadPart" }) {
				sessions = append(sessions, s.KeyID)
			}
			if !slices.ContainsFunc(sessions, func(id string) bool { return id != sessions[0] }) {
				t.Errorf("the upload has not refreshed its credentials: %q", sessions)
			}
		})
	}
	t.Run("mc", func(t *testing.T) {
		if out, err := bash(t, "mc --version | grep MinIO"); err != nil {
			lackCondaTool(t, "mc", out)
		}
		const script = `
			export MC_HOST_a=$AWS_ENDPOINT_URL MC_STS_ENDPOINT_a=$AWS_ENDPOINT_URL MC_ROLE_ARN_a=$AWS_ROLE_ARN MC_WEB_IDENTITY_TOKEN_FILE_a=$AWS_WEB_IDENTITY_TOKEN_FILE
			mc cp large a/docs/mc/large
			mc cat a/docs/mc/large | cmp - large`
		if out, err := bash(t, script); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
}

// lackCondaTool ends a test whose program comes from conda-forge. It skips only where .ci/tools cannot install that.
func lackCondaTool(t *testing.T, name string, probe []byte) {
	t.Helper()
	if _, err := exec.LookPath("micromamba"); err != nil {
		t.Skipf("%s comes from conda-forge, and this machine has no micromamba", name)
	}
	t.Fatalf("this run needs %s, which .ci/tools installs:\n%s", name, probe)
}
