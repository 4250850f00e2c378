package apply

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

const (
	policyInYAML = `
buckets:
  docs:
    policy:
      Version: 2012-10-17
      Statement:
        - Effect: Deny
          Principal: "*"
          Action: [s3:DeleteObject]
          Resource: arn:aws:s3:::docs/*
`
	samePolicy = `{"Statement":[{"Action":["s3:DeleteObject"],"Effect":"Deny","Principal":"*","Resource":"arn:aws:s3:::docs/*"}],"Version":"2012-10-17"}`
	keyPolicy  = `{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}`
)

func TestPolicies(t *testing.T) {
	w := startWorld(t)
	w.apply(policyInYAML, "bucket docs: create", "bucket docs: policy: none -> "+report.PolicyText(samePolicy))
	w.apply("buckets: {docs: {policy: " + samePolicy + "}}")
	w.apply("buckets: {docs: {policy: '" + samePolicy + "'}}")
	w.apply("buckets: {docs: {policy: none}}", "bucket docs: policy: "+report.PolicyText(samePolicy)+" -> none")

	w.apply("keys: {app: {id: app, owner: finance, policy: "+keyPolicy+"}}",
		"key app: create with the id app", "key app: owner: ashlar -> finance", "key app: policy: none -> "+report.PolicyText(keyPolicy))
	w.apply("keys: {app: {id: app, allow: 'read:docs'}}", "key app: allow: none -> read:docs")
	w.apply("keys: {app: {id: app, policy: '" + keyPolicy + "'}}")
	w.apply("keys: {app: {id: app, allow: 'read:docs', owner: ashlar, policy: none}}",
		"key app: owner: finance -> ashlar", "key app: policy: "+report.PolicyText(keyPolicy)+" -> none")
}

func TestMistakesInPolicies(t *testing.T) {
	const bucket = "buckets:\n  docs:\n    "
	for text, want := range map[string]string{
		strings.Replace(policyInYAML, "s3:Delete", "s3:Remove", 1): "line 9: policy: there is no action",
		strings.Replace(policyInYAML, ":::docs", ":::logs", 1):     "line 10: policy: the resource",
		bucket + "policy: |\n      {\n      \"Statement\": 1}":     "line 5: policy: a statement must be an object",
		bucket + "policy: docs.json":                               "write policy-file",
		bucket + "policy:":                                         "write none",
		bucket + "policy-file: missing.json":                       "missing.json",
		"keys: {app: {policy: " + samePolicy + "}}":                "must not have a Principal",
		"keys: {app: {policy: none}}":                              "needs allow",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
