package s3_test

import (
	"encoding/pem"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestProgramsWithEncryption: the file is so large that they upload it in parts, and download it in ranges.
func TestProgramsWithEncryption(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newEncryptableWorld(t).overTLS()
	w.requireEncryption()
	files := map[string]string{
		"large": text(17<<20 + 11), "red": string(redKey), "blue": string(blueKey), "script.py": botoEncryptionScript,
		"main.tf": tofuProvider + tofuEncryption, "play.yaml": ansiblePlay,
		"authority.pem": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.server.Certificate().Raw})),
	}
	const trust = "export AWS_CA_BUNDLE=$PWD/authority.pem SSL_CERT_FILE=$PWD/authority.pem\n"
	for program, script := range map[string]string{
		"aws": `
			aws s3 mb s3://aws
			aws s3 cp --sse-c --sse-c-key fileb://red large s3://aws/red
			aws s3 cp --sse-c-copy-source --sse-c-copy-source-key fileb://red --sse-c --sse-c-key fileb://blue s3://aws/red s3://aws/blue
			aws s3 cp --sse-c --sse-c-key fileb://blue s3://aws/blue back
			cmp back large
			aws s3 cp --sse AES256 large s3://aws/managed`,
		"python3": "python3 script.py",
		"tofu": `
			tofu apply -auto-approve -input=false -no-color
			tofu plan -detailed-exitcode -input=false -no-color
			tofu destroy -auto-approve -input=false -no-color`,
		"ansible-playbook": `
			export LC_ALL=C.UTF-8 AWS_URL=$AWS_ENDPOINT_URL
			ansible-playbook -i localhost, play.yaml < /dev/null | cat
			cmp back large
			ansible-playbook -i localhost, play.yaml < /dev/null | grep changed=0`,
		"mc": `
			export MC_HOST_a=${MC_HOST_a/http:/https:}
			red=$(base64 < red | tr -d =) blue=$(base64 < blue | tr -d =)
			mc mb a/minio
			mc cp --enc-c a/minio/red=$red large a/minio/red
			mc cp --enc-c a/minio/red=$red --enc-c a/minio/blue=$blue a/minio/red a/minio/blue
			mc cat --enc-c a/minio/blue=$blue a/minio/blue | cmp - large
			(mc cat a/minio/blue 2>&1 || true) | grep -i 'unable to read'
			mc cp --enc-s3 a/minio/managed large a/minio/managed
			mc encrypt set sse-s3 a/minio
			mc encrypt info a/minio | grep sse-s3`,
		"rclone": `
			unset AWS_CA_BUNDLE
			export RCLONE_S3_SSE_CUSTOMER_ALGORITHM=AES256 RCLONE_S3_SSE_CUSTOMER_KEY=$(< red)
			rclone copyto --s3-upload-cutoff 5M large a:rclone/large
			rclone copyto red a:rclone/small
			rclone moveto a:rclone/large a:rclone/moved
			rclone cat a:rclone/moved | cmp - large
			rclone cat a:rclone/small | cmp - red`,
	} {
		t.Run(program, func(t *testing.T) { w.in(t).runProgram(program, trust+script, files) })
	}
}

const tofuEncryption = `
resource "aws_s3_bucket" "b" { bucket = "tofu" }
resource "aws_s3_bucket_server_side_encryption_configuration" "e" {
  bucket = aws_s3_bucket.b.id
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
  }
}
resource "aws_s3_bucket" "open" { bucket = "tofu-open" }
resource "aws_s3_bucket_server_side_encryption_configuration" "open" {
  bucket = aws_s3_bucket.open.id
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
    blocked_encryption_types = ["NONE"]
  }
}`

// ansiblePlay keeps the defaults of s3_object, which ask for SSE-S3.
const ansiblePlay = `
- hosts: localhost
  connection: local
  gather_facts: false
  vars: {ansible_python_interpreter: "{{ ansible_playbook_python }}"}
  tasks:
    - amazon.aws.s3_bucket: {name: ansible}
    - amazon.aws.s3_object: {bucket: ansible, object: large, src: large, mode: put}
    - amazon.aws.s3_object: {bucket: ansible, object: small, content: small, mode: put}
    - amazon.aws.s3_object: {bucket: ansible, object: large, dest: back, mode: get}
`

const botoEncryptionScript = `
import base64, boto3, botocore.config, hashlib, os, urllib3
s3 = boto3.client("s3", config=botocore.config.Config(signature_version="s3v4"))
key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": open("red").read()}
want = open("large", "rb").read()
s3.create_bucket(Bucket="boto")
s3.upload_file("large", "boto", "large", ExtraArgs=key)
s3.download_file("boto", "large", "back", ExtraArgs=key)
assert open("back", "rb").read() == want
s3.put_object(Bucket="boto", Key="small", Body=b"small", **key)
got = s3.get_object(Bucket="boto", Key="small", ChecksumMode="ENABLED", **key)
assert got["Body"].read() == b"small" and got["ChecksumCRC32"]
assert [o["Size"] for o in s3.list_objects_v2(Bucket="boto")["Contents"]] == [len(want), 5]

url = s3.generate_presigned_url("get_object", {"Bucket": "boto", "Key": "small", **key})
secret, prefix = key["SSECustomerKey"].encode(), "x-amz-server-side-encryption-customer-"
headers = {prefix + "algorithm": "AES256", prefix + "key": base64.b64encode(secret), prefix + "key-md5": base64.b64encode(hashlib.md5(secret).digest())}
http = urllib3.PoolManager(ca_certs=os.environ["AWS_CA_BUNDLE"])
assert http.request("GET", url, headers=headers).data == b"small"
assert http.request("GET", url).status >= 400

rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}, "BucketKeyEnabled": True}]
s3.put_bucket_encryption(Bucket="boto", ServerSideEncryptionConfiguration={"Rules": rules})
assert s3.get_bucket_encryption(Bucket="boto")["ServerSideEncryptionConfiguration"]["Rules"] == [{**rules[0], "BlockedEncryptionTypes": {"EncryptionType": ["NONE"]}}]
`
