//go:build scenarios

package sts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// runScript runs real clients in dir. Each service of AWS is the gateway for them.
func (a *account) runScript(dir, script string) ([]byte, error) {
	cmd := exec.CommandContext(a.Context(), "bash", "-o", "pipefail", "-euxc", script)
	cmd.Dir, cmd.Env = dir, []string{
		"PATH=" + strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"), ":"), "HOME=" + dir,
		"AWS_ACCESS_KEY_ID=" + a.key.ID, "AWS_SECRET_ACCESS_KEY=" + a.key.Secret, "AWS_DEFAULT_REGION=us-east-1",
		"AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "TF_INPUT=0", "TF_CLI_ARGS=-no-color",
	}
	for _, service := range []string{"", "_IAM", "_STS", "_S3", "_S3_CONTROL"} {
		cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL"+service+"="+a.server.URL)
	}
	return cmd.CombinedOutput()
}

func (a *account) mustRun(dir, script string) string {
	a.Helper()
	out, err := a.runScript(dir, script)
	if err != nil {
		a.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

const awsScript = `
text() { aws iam "$@" --output text; }
aws iam create-group --group-name staff --path /shop/
aws iam add-user-to-group --group-name staff --user-name ann
arn=$(text create-policy --policy-name odd --policy-document file://odd.json --tags Key=team,Value=a --query Policy.Arn)
aws iam attach-group-policy --group-name staff --policy-arn $arn
[ "$(text get-policy-version --policy-arn $arn --version-id v1 --query 'PolicyVersion.Document.Statement[0].Resource')" = 'arn:aws:s3:::docs/a+b %20&<ü>/*' ]
[ "$(text list-policies --page-size 2 --only-attached --query 'Policies[].PolicyName' | xargs)" = "AmazonS3ReadOnlyAccess odd" ]
[ "$(text get-account-summary --query SummaryMap.Groups)" = 1 ]
aws iam wait user-exists --user-name ann
read -r id secret < <(text create-access-key --user-name ann --query 'AccessKey.[AccessKeyId,SecretAccessKey]')
[ "$(AWS_ACCESS_KEY_ID=$id AWS_SECRET_ACCESS_KEY=$secret aws s3 cp s3://docs/a/1 -)" = a/1 ]
if aws iam delete-user --user-name ann 2> error; then false; fi
grep DeleteConflict error
`

func TestIAMWithAWS(t *testing.T) {
	tier.Need(t, tier.Full)
	a, dir := newWorld(t, 1).newAccount(protocol.DefaultOwner, "identity"), t.TempDir()
	a.noError(os.WriteFile(filepath.Join(dir, "odd.json"), []byte(oddDocument), 0o600))
	example := regexp.MustCompile(`(?m)^aws iam .*$`).FindAllString(readIAMReference(t, "Who may call it"), -1)
	a.mustRun(dir, "export LC_ALL=C.UTF-8\n"+strings.Join(example, "\n")+awsScript)
}

// tofuResources has every resource that the reference names. Each of them changes with the variable step.
const tofuResources = `
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
variable "step" { type = number }
data "aws_caller_identity" "me" {}
data "aws_iam_policy" "builtin" { name = var.step == 1 ? "readonly" : "writeonly" }
data "aws_iam_policy_document" "read" {
  statement {
    actions   = ["s3:GetObject"]
    resources = ["arn:aws:s3:::docs/${var.step == 1 ? "a" : "b"}/*", "arn:aws:s3:::docs/a+b %20&<ü>/&{aws:username}"]
  }
}
locals {
  document = data.aws_iam_policy_document.read.json
  tags     = { step = var.step, "only in ${var.step}" = "" }
}

resource "aws_s3_bucket" "plain" { bucket = "plain" }
resource "aws_s3_bucket" "tagged" {
  bucket = "tagged"
  tags   = local.tags
}

resource "aws_iam_policy" "read" {
  name        = "read"
  path        = "/shop/"
  description = "reads one folder"
  policy      = local.document
  tags        = local.tags
}
resource "aws_iam_user" "ann" {
  name = "ann"
  tags = local.tags
}
resource "aws_iam_user" "moved" {
  name          = "moved${var.step}"
  path          = "/${var.step}/"
  force_destroy = true
}
resource "aws_iam_access_key" "ann" { user = aws_iam_user.ann.name }
resource "aws_iam_access_key" "spare" {
  user   = aws_iam_user.ann.name
  status = var.step == 1 ? "Active" : "Inactive"
}
resource "aws_iam_user_policy" "ann" {
  user   = aws_iam_user.ann.name
  policy = local.document
}
resource "aws_iam_user_policy_attachment" "ann" {
  user       = aws_iam_user.ann.name
  policy_arn = aws_iam_policy.read.arn
}

resource "aws_iam_group" "team" {
  count = 3
  name  = "team${count.index}"
}
resource "aws_iam_group" "moved" {
  name = "moved${var.step}"
  path = "/${var.step}/"
}
resource "aws_iam_user_group_membership" "ann" {
  user   = aws_iam_user.ann.name
  groups = [aws_iam_group.team[var.step].name]
}
resource "aws_iam_group_membership" "team" {
  name  = "team"
  group = aws_iam_group.team[0].name
  users = var.step == 1 ? [aws_iam_user.ann.name] : [aws_iam_user.moved.name]
}
resource "aws_iam_group_policy" "team" {
  group  = aws_iam_group.team[0].name
  policy = local.document
}
resource "aws_iam_group_policy_attachment" "team" {
  group      = aws_iam_group.team[var.step].name
  policy_arn = aws_iam_policy.read.arn
}

resource "aws_iam_openid_connect_provider" "ci" {
  url             = "https://` + issuerName + `"
  client_id_list  = ["ashlar", "step${var.step}"]
  thumbprint_list = [sha1(var.step)]
  tags            = local.tags
}
resource "aws_iam_openid_connect_provider" "without_port" {
  url            = "https://localhost/shop/"
  client_id_list = ["ashlar"]
}
resource "aws_iam_role" "ci" {
  name                 = "ci"
  description          = "step ${var.step}"
  max_session_duration = 3600 * var.step
  tags                 = local.tags
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRoleWithWebIdentity"
      Principal = { Federated = aws_iam_openid_connect_provider.ci.arn }
      Condition = { StringEquals = { "` + issuerName + `:sub" = "job${var.step}" } }
      }, {
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { AWS = "arn:aws:iam::${data.aws_caller_identity.me.account_id}:root" }
    }]
  })
}
resource "aws_iam_role_policy" "ci" {
  role   = aws_iam_role.ci.id
  policy = local.document
}
resource "aws_iam_role_policy_attachment" "ci" {
  role       = aws_iam_role.ci.name
  policy_arn = data.aws_iam_policy.builtin.arn
}
resource "aws_iam_policy_attachment" "all" {
  name       = "all"
  policy_arn = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
  roles      = [aws_iam_role.ci.name]
  groups     = var.step == 1 ? [aws_iam_group.team[2].name] : []
}
output "key" { value = "key=${aws_iam_access_key.ann.id}:${nonsensitive(aws_iam_access_key.ann.secret)}=" }
`

func TestIAMWithOpenTofu(t *testing.T) {
	tier.Need(t, tier.Full)
	a, dir := newWorld(t, 1).newAccount(protocol.DefaultOwner, "admin"), t.TempDir()
	if out, err := a.runScript(dir, otherstores.UseAWSProvider); err != nil {
		lackCondaTool(t, "OpenTofu with the provider aws", out)
	}
	reference := readIAMReference(t, "OpenTofu and Terraform")
	for _, name := range regexp.MustCompile(`aws_(iam|s3)_\w+`).FindAllString(reference, -1) {
		if !strings.Contains(tofuResources, `resource "`+name+`"`) {
			t.Errorf("the reference says that %s is tested", name)
		}
	}
	provider := manual.FirstBlockIn(t, reference, "hcl")
	a.noError(os.WriteFile(filepath.Join(dir, "main.tf"), []byte(provider+tofuResources), 0o600))

	for _, step := range []struct{ number, rights string }{{"1", "a"}, {"2", "b"}} {
		out := a.mustRun(dir, "export TF_VAR_step="+step.number+"; tofu apply -auto-approve; tofu plan -detailed-exitcode")
		key := regexp.MustCompile(`key=(\w+):(\S+)="`).FindStringSubmatch(out[strings.Index(out, "Apply complete"):])
		a.expectRights("step "+step.number, credentials{ID: key[1], Secret: key[2]}, step.rights)
	}
	a.has(a.must("GetPolicy", "PolicyArn", a.arn("policy/shop/read")), "DefaultVersionId", "v2")
	// force_destroy has to find these.
	a.createKey("moved2")
	a.must("PutUserPolicy", "UserName", "moved2", "PolicyName", "p", "PolicyDocument", oddDocument)

	a.mustRun(dir, "TF_VAR_step=2 tofu destroy -auto-approve")
	for _, action := range []string{"ListUsers", "ListGroups", "ListRoles", "ListOpenIDConnectProviders"} {
		a.has(a.must(action), "member")
	}
	a.has(a.must("ListPolicies", "Scope", "Local"), "member")
}
