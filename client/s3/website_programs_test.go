package s3_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestProgramsWithWebsite(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	t.Run("aws", func(t *testing.T) {
		s := w.in(t).newSite("aws")
		s.runProgram("aws", `
			aws s3api delete-bucket-website --bucket aws
			aws s3api put-bucket-website --bucket aws --website-configuration file://rules.json
			aws s3api get-bucket-website --bucket aws | python3 -c 'import json, sys; assert json.load(sys.stdin) == json.load(open("rules.json"))'
			aws s3 website s3://aws --index-document home.html --error-document lost.html
			aws s3 sync --acl public-read --exclude '*' --include '*.html' . s3://aws
			aws s3 cp --acl public-read --website-redirect /home.html lost.html s3://aws/moved`,
			map[string]string{"home.html": "home", "lost.html": "lost", "rules.json": `{"IndexDocument": {"Suffix": "a"}, "RoutingRules": [
				{"Condition": {"KeyPrefixEquals": "v1/"}, "Redirect": {"HostName": "a.test", "HttpRedirectCode": "302", "ReplaceKeyPrefixWith": ""}}]}`})
		if got := s.want(200, "/", "home").header.Get("Content-Type"); got != "text/html" {
			t.Errorf("the page is %s", got)
		}
		s.want(404, "/none", "lost")
		s.want(301, "/moved", "/home.html")
	})
	t.Run("tofu", func(t *testing.T) {
		w.in(t).runProgram("tofu", `
			tofu apply -auto-approve -input=false -no-color
			tofu plan -detailed-exitcode -input=false -no-color`, map[string]string{"main.tf": tofuProvider + tofuWebsite})
	})
}

const tofuWebsite = `
resource "aws_s3_bucket" "b" { bucket = "tofu" }
resource "aws_s3_bucket_website_configuration" "w" {
  bucket = aws_s3_bucket.b.id
  index_document { suffix = "index.html" }
  routing_rule {
    condition { key_prefix_equals = "docs/" }
    redirect { replace_key_prefix_with = "documents/" }
  }
}`
