package s3_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestProgramsWithLifecycle is TestPrograms for lifecycle rules.
func TestProgramsWithLifecycle(t *testing.T) {
	if tier.Raced {
		t.Skip("TestLifecycle sends the same kinds of requests")
	}
	tier.Need(t, tier.Full)
	w := newWorld(t)
	t.Run("mc", func(t *testing.T) {
		w.in(t).runProgram("mc", `
			mc mb a/minio
			mc ilm rule add --prefix logs/ --expire-days 30 a/minio
			mc ilm rule add --prefix big/ --tags 'a=1&b=2' --size-gt 1MiB --expire-days 7 a/minio
			mc ilm rule add --noncurrent-expire-days 9 --noncurrent-expire-newer 3 --expire-delete-marker a/minio
			mc ilm rule export a/minio > rules.json
			[ $(grep -o '"ID"' rules.json | wc -l) = 3 ]
			echo x | mc pipe a/minio/logs/a
			mc stat a/minio/logs/a | grep lifecycle-rule-id
			mc ilm rule rm --all --force a/minio
			mc ilm rule import a/minio < rules.json
			mc ilm rule export a/minio | cmp - rules.json
			mc ilm rule ls a/minio
			(mc ilm rule add --transition-days 1 --transition-tier COLD a/minio 2>&1 || true) | grep 'no storage classes'`, nil)
	})
	t.Run("tofu", func(t *testing.T) {
		tier.Need(t, tier.Release) // The provider reads the rules back for about a minute.
		w.in(t).runProgram("tofu", `
			tofu apply -auto-approve -input=false -no-color
			tofu plan -detailed-exitcode -input=false -no-color`, map[string]string{"main.tf": tofuProvider + tofuLifecycle})
	})
}

const tofuLifecycle = `
resource "aws_s3_bucket" "b" { bucket = "tofu" }
resource "aws_s3_bucket_lifecycle_configuration" "l" {
  bucket = aws_s3_bucket.b.id
  rule {
    id     = "all"
    status = "Enabled"
    filter {}
    expiration { expired_object_delete_marker = true }
    abort_incomplete_multipart_upload { days_after_initiation = 3 }
    noncurrent_version_expiration {
      noncurrent_days           = 9
      newer_noncurrent_versions = 2
    }
  }
  rule {
    id     = "logs"
    status = "Enabled"
    filter { prefix = "logs/" }
    expiration { days = 30 }
  }
  rule {
    id     = "and"
    status = "Disabled"
    filter {
      and {
        prefix                   = "big/"
        tags                     = { a = "1", b = "2" }
        object_size_greater_than = 500
      }
    }
    expiration { date = "2099-01-31T00:00:00Z" }
  }
}
`
