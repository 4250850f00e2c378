package s3_test

import (
	"encoding/pem"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestPrograms runs S3 clients that people use, as far as this machine has them, with the command lines of
// their documentation, and those of our page about them. It finds them on PATH, and in the folders that
// ASHLAR_S3_CLIENTS names. The file is so large that they upload it in parts, and copy it in parts if they can.
// In the release tier, rclone syncs the whole Go tree.
//
// Each command of a script needs a line of its own: bash -e ignores a failure before && and after !.
func TestPrograms(t *testing.T) {
	if tier.Raced {
		t.Skip("the other tests of this package send the same kinds of requests, and much less data")
	}
	tier.Need(t, tier.Full)
	w := newWorld(t)
	dir := t.TempDir()
	for name, content := range map[string]string{
		"tree/large": text(11<<20 + 11), "tree/sub/small": "small", "tree/empty": "", "documents/a.txt": "a", "documents/b/c": "c",
		"rclone.conf":  "[a]\ntype = s3\nprovider = Other\nendpoint = " + w.server.URL + "\naccess_key_id = " + w.key.ID + "\nsecret_access_key = " + w.key.Secret + "\n",
		"s3cfg":        "host_base = " + w.server.Listener.Addr().String() + "\nhost_bucket = " + w.server.Listener.Addr().String() + "\nuse_https = False\naccess_key = " + w.key.ID + "\nsecret_key = " + w.key.Secret + "\n",
		"boto.py":      botoScript,
		"reads.sam":    "@SQ\tSN:one\tLN:99\nread\t0\tone\t1\t9\t4M\t*\t0\t0\tACGT\tIIII\n",
		"page.py":      readExample(t, "boto3", "python"),
		"tofu/main.tf": readExample(t, "OpenTofu and Terraform", "hcl") + tofuResource,
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	secure := httptest.NewTLSServer(w.server.Config.Handler)
	t.Cleanup(secure.Close)
	authority := filepath.Join(dir, "authority.pem")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	// mc must not look for a newer version of itself.
	t.Setenv("MC_UPDATE", "off")
	t.Setenv("MINIO_UPDATE", "off")
	if clients := os.Getenv("ASHLAR_S3_CLIENTS"); clients != "" {
		t.Setenv("PATH", clients+":"+os.Getenv("PATH"))
	}
	scripts := map[string]string{
		"aws": `
			aws s3 mb s3://$BUCKET
			aws s3 cp --recursive tree s3://$BUCKET/tree
			aws s3 cp s3://$BUCKET/tree/large s3://$BUCKET/copy
			aws s3 mv s3://$BUCKET/copy s3://$BUCKET/moved
			aws s3 cp s3://$BUCKET/tree/sub/small s3://$BUCKET/small
			aws s3 mv s3://$BUCKET/small s3://$BUCKET/small-moved
			[ "$(aws s3 cp s3://$BUCKET/small-moved -)" = small ]
			aws s3 cp s3://$BUCKET/moved back-$BUCKET
			cmp back-$BUCKET tree/large
			aws s3 sync s3://$BUCKET/tree back-$BUCKET-tree
			diff -r back-$BUCKET-tree tree
			if [[ $(aws --version) != aws-cli/1* ]]; then
				aws s3 cp --copy-props all s3://$BUCKET/tree/large s3://$BUCKET/properties
			fi
			aws s3 ls s3://$BUCKET/ > list-$BUCKET
			[[ $(< list-$BUCKET) != *copy* ]]`,
		"mc": `
			mc alias set a $AWS_ENDPOINT_URL $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY
			mc mb a/minio
			mc mirror tree a/minio/tree
			mc diff tree a/minio/tree
			mc pipe a/minio/parts < tree/large
			mc cp a/minio/parts a/minio/copy
			mc mv a/minio/copy a/minio/moved
			mc cat a/minio/moved | cmp - tree/large
			mc cp --recursive a/minio/tree/ back-mc
			diff -r back-mc tree
			mc ls --versions a/minio
			mc cp --tags 'k=a b' --attr color=red tree/sub/small a/minio/labelled
			[ "$(mc find a/minio --tags 'k=a b')" = a/minio/labelled ]
			[ "$(mc find a/minio --metadata X-Amz-Meta-Color=red)" = a/minio/labelled ]
			mc stat a/minio | grep 'Objects count: 6'
			(mc admin accesskey list a 2>&1 || true) | grep 'ashlar key create'
			(mc cp --attr X-Amz-Meta-Snowball-Auto-Extract=true tree/sub/small a/minio/a.tar 2>&1 || true) | grep 'unpacking archives'
			(mc sql --query "select * from S3Object" a/minio/parts 2>&1 || true) | grep "does not support"
			mc rb --force a/minio`,
		"rclone": `
			rclone mkdir a:rclone
			rclone copy --s3-upload-cutoff 5M --s3-chunk-size 5M tree a:rclone/tree
			rclone check tree a:rclone/tree
			rclone copy --s3-copy-cutoff 6M a:rclone/tree a:rclone/parts
			rclone moveto a:rclone/tree a:rclone/moved
			rclone check --download tree a:rclone/parts
			rclone check --download tree a:rclone/moved
			touch tree/sub/small
			rclone sync tree a:rclone/moved
			go=$(go env GOROOT)/$GO_FOLDER
			rclone sync --transfers 16 $go a:rclone/go
			rclone check $go a:rclone/go`,
		"s3cmd": `
			s3cmd -c s3cfg mb s3://s3cmd
			s3cmd -c s3cfg put --multipart-chunk-size-mb=5 tree/large s3://s3cmd/large
			s3cmd -c s3cfg cp s3://s3cmd/large s3://s3cmd/copy
			s3cmd -c s3cfg mv s3://s3cmd/copy s3://s3cmd/moved
			s3cmd -c s3cfg get s3://s3cmd/moved back-s3cmd
			cmp back-s3cmd tree/large
			s3cmd -c s3cfg multipart s3://s3cmd`,
		"restic": `
			export RESTIC_PASSWORD=secret RESTIC_CACHE_DIR=cache RESTIC_REPOSITORY=s3:$AWS_ENDPOINT_URL/restic
			restic init
			mkdir changing
			cp -r tree changing
			seq 100000 > changing/gone
			restic backup changing
			rm changing/gone
			restic backup changing
			restic forget --keep-last 1 --prune --max-unused 0 | tee pruned
			grep 'remove 1 snapshots' pruned
			grep -E 'removing [1-9][0-9]* old packs' pruned
			restic check --read-data
			restic restore latest --target back-restic
			diff -r back-restic/changing changing`,
		// It searches for the letters ETag. Without them, it stores nothing and exits with 0.
		"samtools": `
			export HTS_S3_HOST=${AWS_ENDPOINT_URL#http://} HTS_S3_ADDRESS_STYLE=path
			aws s3 mb s3://samtools
			samtools view --no-PG -b -o s3+http://samtools/reads.bam reads.sam
			samtools view --no-PG -h s3+http://samtools/reads.bam | cmp - reads.sam`,
		"python3": `python3 boto.py`,
	}
	goFolder := "src/cmd"
	if tier.Includes(tier.Release) {
		goFolder = "."
	}
	run := func(t *testing.T, program, script, endpoint, bucket string, env ...string) {
		t.Helper()
		bash := func(script string) ([]byte, error) {
			cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-euxc", script)
			cmd.Dir = dir
			// Settings of this user's own clients must not count.
			cmd.Env = slices.DeleteFunc(os.Environ(), func(one string) bool { return strings.HasPrefix(one, "AWS_") || strings.HasPrefix(one, "TF_") })
			cmd.Env = append(cmd.Env, "HOME="+dir, "BUCKET="+bucket, "AWS_ENDPOINT_URL="+endpoint, "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1",
				"AWS_ACCESS_KEY_ID="+w.key.ID, "AWS_SECRET_ACCESS_KEY="+w.key.Secret, "AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1",
				"RCLONE_CONFIG="+filepath.Join(dir, "rclone.conf"), "GO_FOLDER="+goFolder)
			cmd.Env = append(cmd.Env, env...)
			return cmd.CombinedOutput()
		}
		if out, err := bash(probeFor(program)); err != nil {
			if isRequired(program) {
				t.Fatalf("this run needs a client that is missing: %v\n%s", err, out)
			}
			t.Skipf("this machine lacks the client:\n%s", out)
		}
		if out, err := bash(script); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
	programs := slices.Sorted(maps.Keys(scripts))
	for _, program := range programs {
		t.Run(program, func(t *testing.T) { run(t, program, scripts[program], w.server.URL, program) })
	}
	for _, program := range slices.Backward(programs) { // several examples make the same bucket
		if program != "python3" && program != "samtools" {
			t.Run("page about "+program, func(t *testing.T) { run(t, program, readExample(t, program, "bash"), w.server.URL, program) })
		}
	}
	t.Run("page about boto3", func(t *testing.T) {
		w := *w
		w.t = t
		w.do("PUT", "/reports", "") // it exists already if aws has run
		run(t, "python3", "python3 page.py", w.server.URL, "reports")
		if got := w.must(200, "GET", "/reports/a.txt", ""); got.body != "a" {
			t.Errorf("the object has %q", got.body)
		}
	})
	t.Run("tofu", func(t *testing.T) {
		w := *w
		w.t = t
		w.must(200, "PUT", "/states", "")
		run(t, "tofu", tofuScript, w.server.URL, "states")
		w.must(200, "HEAD", "/states/main.tfstate", "")
		w.must(404, "HEAD", "/states/main.tfstate.tflock", "")
	})
	// These send other requests over HTTPS: uploads in chunks, with the checksum behind them.
	for _, program := range []string{"aws", "python3"} {
		t.Run(program+" with TLS", func(t *testing.T) {
			run(t, program, scripts[program], secure.URL, program+"-tls", "AWS_CA_BUNDLE="+authority)
		})
	}
	for e, err := range w.c.List(t.Context(), "ashlar.s3") {
		t.Errorf("%s is left, %v", e.Name, err)
	}
}

// readExample returns the first block of code in this language from the section about a client.
func readExample(t *testing.T, program, language string) string {
	t.Helper()
	return manual.FirstBlockIn(t, manual.Section(t, manual.Read(t, "../../docs/use/s3-clients.md"), program), language)
}

// probeFor returns a command that fails if this machine lacks a client.
func probeFor(program string) string {
	switch program {
	case "mc": // Midnight Commander has the same name
		return "mc --version | grep MinIO"
	case "python3":
		return `python3 -c 'import importlib.util, sys; sys.exit(not importlib.util.find_spec("boto3"))'`
	}
	return "command -v " + program
}

// isRequired reports whether the test fails without a client. These are the clients that .ci/tools installs.
func isRequired(program string) bool {
	if program == "mc" || program == "tofu" {
		_, err := exec.LookPath("micromamba") // they come from conda-forge
		return err == nil
	}
	return slices.Contains([]string{"ansible-playbook", "aws", "python3", "rclone", "restic", "s3cmd", "samtools"}, program)
}

// tofuScript lets ten runs take the state lock at once. Exactly one gets it, and the state has its change.
const tofuScript = `
cd tofu
tofu init -input=false
touch entered ended
for run in {1..10}; do
	(
		if tofu apply -auto-approve -input=false -no-color -var run=$run > log-$run 2>&1; then echo $run >> won; fi
		echo $run >> ended
	) &
done
wait
cat log-*
[ $(wc -l < entered) = 1 ]
cmp entered won
[ $(grep -l 'Error acquiring the state lock' log-* | wc -l) = 9 ]
[ $(grep -l PreconditionFailed log-* | wc -l) = 9 ]
[ "$(tofu output -raw run)" = $(< won) ]
`

// tofuResource needs no provider. It holds the lock until each other run has ended or has got the lock too.
const tofuResource = `
variable "run" { default = "" }
output "run" { value = terraform_data.holder.output }
resource "terraform_data" "holder" {
  input = var.run
  provisioner "local-exec" {
    command = "echo ${var.run} >> entered; while [ -e ended ] && [ $(cat entered ended | wc -l) -lt 10 ]; do sleep 0.1; done"
  }
}
`

const botoScript = `
import boto3, os
from boto3.s3.transfer import TransferConfig
s3 = boto3.client("s3")
bucket = os.environ["BUCKET"]
s3.create_bucket(Bucket=bucket)
parts = TransferConfig(multipart_threshold=5 * 2**20, multipart_chunksize=5 * 2**20)
s3.upload_file("tree/large", bucket, "large", Config=parts, ExtraArgs={"Metadata": {"color": "red"}})
want = open("tree/large", "rb").read()
s3.copy({"Bucket": bucket, "Key": "large"}, bucket, "parts", Config=parts)
s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "large"})
for name in ["large", "parts", "copy"]:
    got = s3.get_object(Bucket=bucket, Key=name)
    assert got["Body"].read() == want, name
assert s3.head_object(Bucket=bucket, Key="copy")["Metadata"] == {"color": "red"}
assert s3.head_object(Bucket=bucket, Key="large", PartNumber=2)["ContentLength"] == 5 * 2**20
upload = s3.create_multipart_upload(Bucket=bucket, Key="none")["UploadId"]
s3.upload_part(Bucket=bucket, Key="none", UploadId=upload, PartNumber=1, Body=b"x")
assert [p["PartNumber"] for p in s3.list_parts(Bucket=bucket, Key="none", UploadId=upload)["Parts"]] == [1]
assert [u["UploadId"] for u in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]] == [upload]
s3.abort_multipart_upload(Bucket=bucket, Key="none", UploadId=upload)
assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)

# Signature Version 2, in headers and in URLs.
import botocore.config, urllib3
old = boto3.client("s3", config=botocore.config.Config(signature_version="s3"))
http = urllib3.PoolManager(ca_certs=os.environ.get("AWS_CA_BUNDLE"))
name = "a b+ü~?.txt"
old.upload_file("tree/large", bucket, name, Config=parts, ExtraArgs={"Metadata": {"color": "red"}, "ContentType": "text/plain"})
assert name in [o["Key"] for o in old.list_objects_v2(Bucket=bucket)["Contents"]]
old.get_bucket_acl(Bucket=bucket)
got = http.request("PUT", old.generate_presigned_url("put_object", {"Bucket": bucket, "Key": name, "Metadata": {"color": "dark blue"}}), body=b"new")
assert got.status == 200, got.data
got = http.request("GET", old.generate_presigned_url("get_object", {"Bucket": bucket, "Key": name, "ResponseContentDisposition": 'attachment; filename="a&b.txt"'}))
assert got.data == b"new" and got.headers["x-amz-meta-color"] == "dark blue", got.data
`
