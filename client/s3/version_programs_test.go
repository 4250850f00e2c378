package s3_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
)

// runProgram runs a script with an S3 client against the gateway, in a folder that has these files. mc knows
// the gateway as a, and so does rclone. tofu has the provider for AWS.
func (w *world) runProgram(program, script string, files map[string]string) {
	t, dir := w.t, w.t.TempDir()
	t.Helper()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := append(slices.DeleteFunc(os.Environ(), func(one string) bool { return strings.HasPrefix(one, "AWS_") || strings.HasPrefix(one, "TF_") }),
		"HOME="+dir, "PATH="+strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"), ":"),
		"AWS_ENDPOINT_URL="+w.server.URL, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID="+w.key.ID, "AWS_SECRET_ACCESS_KEY="+w.key.Secret,
		"AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "MC_UPDATE=off", "MINIO_UPDATE=off",
		"MC_HOST_a=http://"+w.key.ID+":"+w.key.Secret+"@"+w.server.Listener.Addr().String(),
		"RCLONE_CONFIG_A_TYPE=s3", "RCLONE_CONFIG_A_PROVIDER=Other", "RCLONE_CONFIG_A_ENDPOINT="+w.server.URL,
		"RCLONE_CONFIG_A_ACCESS_KEY_ID="+w.key.ID, "RCLONE_CONFIG_A_SECRET_ACCESS_KEY="+w.key.Secret)
	bash := func(script string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-euxc", script)
		cmd.Dir, cmd.Env = dir, env
		return cmd.CombinedOutput()
	}
	probe := probeFor(program)
	if program == "tofu" {
		probe = otherstores.UseAWSProvider
	}
	if out, err := bash(probe); err != nil && isRequired(program) {
		t.Fatalf("this run needs a client that is missing: %v\n%s", err, out)
	} else if err != nil {
		t.Skipf("this machine lacks the client:\n%s", out)
	}
	if out, err := bash(script); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// tofuProvider lets the provider for AWS ask nobody but the gateway.
const tofuProvider = `
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
provider "aws" {
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}
`

// TestProgramsWithVersions is TestPrograms for versioning.
func TestProgramsWithVersions(t *testing.T) {
	if tier.Raced {
		t.Skip("TestVersioning sends the same kinds of requests")
	}
	tier.Need(t, tier.Full)
	w := newWorld(t)
	t.Run("mc", func(t *testing.T) {
		w.in(t).runProgram("mc", `
			mc mb a/minio
			mc version enable a/minio
			mc version info a/minio | grep 'is enabled'
			for content in one two three; do echo $content | mc pipe a/minio/name; done
			mc rm a/minio/name
			[ "$(mc ls --versions a/minio | grep -o -w -E 'PUT|DEL' | xargs)" = "DEL PUT PUT PUT" ]
			mc undo a/minio/name
			[ "$(mc cat a/minio/name)" = three ]
			mc undo a/minio/name
			[ "$(mc cat a/minio/name)" = two ]
			first=$(mc ls --versions a/minio | grep -o -E 'v[0-9]+[.][0-9]+' | tail -n 1)
			mc cp --version-id $first a/minio/name a/minio/name
			[ "$(mc cat a/minio/name)" = one ]
			mc version suspend a/minio
			mc version info a/minio | grep 'is suspended'
			mc rb --force a/minio`, nil)
	})
	t.Run("rclone", func(t *testing.T) {
		w.in(t).runProgram("rclone", `
			rclone mkdir a:rclone
			rclone backend versioning a:rclone Enabled
			mkdir -p before/sub after
			echo old > before/changed
			echo old > before/sub/deleted
			echo newer > after/changed
			echo new > after/added
			rclone sync before a:rclone
			moment=$(date -u +%FT%T.%NZ)
			rclone sync after a:rclone
			rclone copy --s3-version-at $moment a:rclone back
			diff -r back before
			rclone backend cleanup-hidden a:rclone
			rclone check after a:rclone
			[ $(rclone lsf -R --files-only --s3-versions a:rclone | wc -l) = 2 ]
			rclone purge a:rclone`, nil)
	})
	t.Run("tofu", func(t *testing.T) {
		w.in(t).runProgram("tofu", `
			tofu apply -auto-approve -input=false -no-color
			tofu plan -detailed-exitcode -input=false -no-color`, map[string]string{"main.tf": tofuProvider + `
			resource "aws_s3_bucket" "b" { bucket = "tofu" }
			resource "aws_s3_bucket_versioning" "v" {
			  bucket = aws_s3_bucket.b.id
			  versioning_configuration { status = "Enabled" }
			}`})
	})
}
