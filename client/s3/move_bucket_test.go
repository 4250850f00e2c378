package s3_test

import (
	"errors"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestDenyKeepsAnOperatorFromUnmovedObjects(t *testing.T) {
	tier.Need(t, tier.CI)
	u := newUnmoved(t, "one-drive")
	u.must(204, "PUT", "/plain?policy", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::plain/large"}]}`)
	bucket := s3.ViewMovingBucket(u.move, "plain", u.c, nil)
	_, content, err := bucket.Open(t.Context(), "headers")
	u.noError(err)
	u.noError(content.Close())
	if _, _, err := bucket.Open(t.Context(), "large"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("got %v, want a refusal", err)
	}
}
