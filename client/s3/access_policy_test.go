package s3_test

import (
	"cmp"
	"net/url"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/policycases"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/access"
)

// TestPolicyCases sends through S3 the table that package policycases sends through the native API.
func TestPolicyCases(t *testing.T) {
	g := newGranted(t)
	policycases.Run(t, g.c, func(t *testing.T, w *policycases.World, s policycases.Step) policycases.Outcome {
		key := w.Secrets[s.Who]
		send := g.in(t).as(s3.OneKey{ID: key.ID, Secret: key.SecretText()}).do
		if s.Who == policycases.Anonymous {
			send = g.in(t).anonymous
		}
		method, path, body, header := translateStep(t, w, s)
		got := send(method, path, body, header...)
		if got.status < 300 {
			return policycases.Allowed
		}
		return policycases.Outcome(cmp.Or(got.code(), "no code"))
	})
}

func translateStep(t *testing.T, w *policycases.World, s policycases.Step) (method, path, body string, header []string) {
	bucket, object, tags, tagSet := "/"+w.Bucket, "/"+w.Bucket+"/"+w.NameOf(s), url.Values{}, ""
	for key, value := range s.Tags {
		tags.Set(key, value)
		tagSet += "<Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag>"
	}
	if s.ByID {
		object += "?versionId=" + w.Versions[s.Name]
	}
	if s.ACL != "" {
		header = append(header, "X-Amz-Acl", s.ACL)
	}
	switch s.Action {
	case access.GetObject:
		return "GET", object, "", nil
	case access.PutObject:
		if s.Tags != nil {
			header = append(header, "X-Amz-Tagging", tags.Encode(), "X-Amz-Tagging-Directive", "REPLACE")
		}
		if s.From != "" {
			return "PUT", object, "", append(header, "X-Amz-Copy-Source", w.Bucket+"/"+s.From)
		}
		return "PUT", object, policycases.Content, header
	case access.DeleteObject:
		return "DELETE", object, "", nil
	case access.ListBucket:
		return "GET", bucket + "?" + url.Values{"list-type": {"2"}, "prefix": {w.NameOf(s)}, "delimiter": {s.Delimiter}}.Encode(), "", nil
	case access.GetObjectTagging:
		return "GET", object + "?tagging", "", nil
	case access.PutObjectTagging:
		return "PUT", object + "?tagging", "<Tagging><TagSet>" + tagSet + "</TagSet></Tagging>", nil
	case access.PutObjectACL:
		return "PUT", object + "?acl", "", header
	case access.GetBucketPolicy:
		return "GET", bucket + "?policy", "", nil
	case access.PutBucketPolicy:
		return "PUT", bucket + "?policy", s.Policy, nil
	case access.DeleteBucketPolicy:
		return "DELETE", bucket + "?policy", "", nil
	case access.PutBucketVersioning:
		return "PUT", bucket + "?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", nil
	case access.ListBucketVersions:
		return "GET", bucket + "?versions&prefix=" + url.QueryEscape(w.NameOf(s)), "", nil
	case access.PutObjectRetention:
		return "PUT", object + "?retention", "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + s.Until().UTC().Format(time.RFC3339) + "</RetainUntilDate></Retention>", nil
	case access.PutObjectLegalHold:
		return "PUT", object + "?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>", nil
	case access.PutLifecycleConfiguration:
		return "PUT", bucket + "?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>", nil
	}
	t.Fatalf("the test cannot send %s", s.Action)
	return "", "", "", nil
}

// TestProgramsWithPolicies is TestPrograms for bucket policies, through a gateway that has only the grant gateway.
func TestProgramsWithPolicies(t *testing.T) {
	if tier.Raced {
		t.Skip("TestGatewayGrant sends the same kinds of requests")
	}
	tier.Need(t, tier.Full)
	g := newGranted(t)
	t.Run("mc", func(t *testing.T) {
		w := g.world.in(t)
		w.runProgram("mc", `
			mc mb a/minio
			for name in public/a private; do echo content | mc pipe a/minio/$name; done
			for access in download upload public; do
				mc anonymous set $access a/minio
				mc anonymous get a/minio | grep "is .$access"
			done
			mc anonymous set none a/minio
			mc anonymous get a/minio | grep 'is .private'
			mc anonymous set download a/minio/public
			mc anonymous set upload a/minio/inbox
			mc anonymous list a/minio | grep 'minio/public.* => readonly'
			export MC_HOST_nobody=$AWS_ENDPOINT_URL
			[ "$(mc cat nobody/minio/public/a)" = content ]
			echo content | mc pipe nobody/minio/inbox/a`, nil)
		w.responses(w.anonymous("GET", "/minio/private", ""), 403, "AccessDenied")
		w.responses(w.anonymous("PUT", "/minio/public/a", ""), 403, "AccessDenied")
		w.must(200, "GET", "/minio/inbox/a", "")
	})
	t.Run("tofu", func(t *testing.T) {
		g.world.in(t).runProgram("tofu", `
			tofu apply -auto-approve -input=false -no-color
			tofu plan -detailed-exitcode -input=false -no-color`, map[string]string{"main.tf": tofuProvider + `
			resource "aws_s3_bucket" "b" { bucket = "tofu" }
			resource "aws_s3_bucket_policy" "p" {
			  bucket = aws_s3_bucket.b.id
			  policy = jsonencode({
			    Version   = "2012-10-17"
			    Statement = [{ Effect = "Allow", Principal = "*", Action = ["s3:GetObject"], Resource = "arn:aws:s3:::tofu/*" }]
			  })
			}`})
		g.in(t).has(g.in(t).must(200, "GET", "/tofu?policyStatus", ""), "<IsPublic>true<")
	})
}
