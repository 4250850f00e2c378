package cli_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestImportHabitsOfMinIO has a quota, a rule for read events, a hidden object and a key with few rights.
func TestImportHabitsOfMinIO(plain *testing.T) {
	if tier.Raced {
		plain.Skip("TestImport of package s3 runs the same code")
	}
	tier.Need(plain, tier.Full)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	plain.Cleanup(receiver.Close)
	minio, t, home := startMinIO(plain, receiver.URL), newImportTest(plain), plain.TempDir()
	mc := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), findTool("mc"), args...)
		cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "MC_HOST_old=http://" + sourceKey.ID + ":" + sourceKey.Secret + "@" + minio}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("mc %q: %v\n%s", args, err, out)
		}
	}
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(home, name)
	}
	from := func(keyFile string, more ...string) []string {
		return append([]string{"import", "http://" + minio, "--source-key", keyFile}, more...)
	}
	mc("mb", "--with-lock", "old/vault")
	mc("cp", write("file", "content"), "old/vault/a")
	mc("cp", write("file", "hidden content"), "old/vault/a/b")
	mc("legalhold", "set", "old/vault/a")
	mc("quota", "set", "old/vault", "--size", "3GiB")
	mc("event", "add", "old/vault", "arn:minio:sqs::PRIMARY:webhook", "--event", "put,get")
	mc("admin", "user", "add", "old", "reader", "reader-secret")
	mc("admin", "policy", "create", "old", "reader", write("policy", `{"Version":"2012-10-17","Statement":[`+
		`{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]},{"Effect":"Deny","Action":["s3:GetObjectLegalHold"],"Resource":["arn:aws:s3:::*"]}]}`))
	mc("admin", "policy", "attach", "old", "reader", "--user", "reader")
	t.expect(0, "", "webhook", "set", "PRIMARY", receiver.URL)

	if said := t.expect(app.ExitPartial, "vault/a, version", from(write("reader.key", "reader:reader-secret\n"))...); !strings.Contains(said, "admin:GetBucketQuota") {
		t.Error("the run does not say that the quota is unknown")
	}
	t.expect(-1, "has left something out: vault", "doctor")
	t.expect(0, `warning: vault: its webhook PRIMARY gets no events "s3:ObjectAccessed:*"`, from(t.keyFile)...)
	t.expect(0, "--cors-origins", from(t.keyFile)...)
	t.expect(0, "3221225472", "bucket", "show", "vault", "-o", "json")
	if strings.Contains(t.expect(-1, "has ended with warnings: vault", "doctor"), "left something out") {
		t.Error("doctor still names the lock")
	}
	wait.Until(plain, "MinIO's scanner counts the hidden object", func() bool {
		return strings.Contains(t.expect(0, "no check can name", from(t.keyFile, "--verify")...), "has counted 2 objects")
	})
	t.expect(0, "copied 1 version", from(t.keyFile, "vault/a/b")...)
	t.expect(0, "hidden content", "get", "vault/a/b", "-")
	if strings.Contains(t.expect(0, "that it does not list", from(t.keyFile, "--verify")...), "has counted") {
		t.Error("an object that is here still counts as hidden")
	}
}
